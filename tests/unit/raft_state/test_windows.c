/* Windows of other zones, with anchors, and rolling ones. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/check.h"
#include "base/clock.h"
#include "raft/command/calendar.h"
#include "raft/state/ledger.h"
#include "tests/unit/raft_state/kit.h"

static struct kit kit;

static int setup(void **state)
{
    (void)state;
    kit_start(&kit);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    kit_finish(&kit);
    return 0;
}

static void put(const char *window)
{
    char spec[512];

    (void)snprintf(spec, sizeof spec,
                   "{\"match\":{\"team\":\"t\"},\"unit\":\"tokens\",\"limit\":100,\"window\":%s}",
                   window);
    if (kit_put(&kit, KIND_BUDGET, "b", spec) != 0) {
        fail_msg("%s: %s", spec, kit.res.err.text);
    }
}

static int64_t at(const char *text)
{
    int64_t ms;

    assert_int_equal(civil_parse(text, &ms), 0);
    return ms;
}

static void go_to(int64_t t_ms)
{
    struct cmd c = {.type = CMD_TICK, .jump_ok = true};

    kit.t_ms = t_ms;
    fsm_tick_hash(kit.f, &c.tick.hash_index, &c.tick.hash);
    assert_int_equal(kit_apply(&kit, &c), 0);
}

static uint64_t seq;

static void grant(uint32_t wid, i128 S, i128 R, i128 g)
{
    assert_int_equal(kit_sync(&kit, "n1", 1, ++seq, kit_view(&kit, "b").acct, wid, S, R, g), 0);
}

/* --- boundaries --- */

static void check_fill(struct spec_window w, const char *zone, const char *now, size_t n,
                       const char *const *want)
{
    static int64_t bounds[CALENDAR_BOUNDS_MAX];
    char name[CALENDAR_NAME_BYTES];
    struct errmsg err = {{0}};
    struct spec_window again;
    struct arena arena;
    struct tz tz;
    size_t got;

    arena_init(&arena, NULL);
    w.tz = slice_str(zone);
    w.day = w.day == 0 ? 1 : w.day;
    assert_int_equal(tz_load(w.tz, &arena, &tz, &err), 0);
    got = calendar_fill(&w, &tz, at(now), bounds, CALENDAR_BOUNDS_MAX);
    assert_true(got > n);
    for (size_t i = 0; i < n; i++) {
        if (bounds[i] != at(want[i])) {
            char text[CIVIL_TEXT_BYTES];
            civil_text(bounds[i], text);
            fail_msg("%s: boundary %zu is %s, not %s", zone, i, text, want[i]);
        }
    }
    assert_int_equal(calendar_of_name(calendar_name(&w, name), &again), 0);
    assert_true(again.every == w.every && again.day == w.day && again.month == w.month &&
                again.weekday == w.weekday && slice_eq(again.tz, w.tz));
    arena_deinit(&arena);
}

#define FILL(w, zone, now, ...)                                                \
    do {                                                                       \
        const char *const want_[] = {__VA_ARGS__};                             \
        check_fill((struct spec_window)w, zone, now, ARRAY_LEN(want_), want_); \
    } while (0)
#define W(...) {__VA_ARGS__}

static void test_days_have_23_and_25_hours(void **state)
{
    (void)state;
    FILL(W(.every = WINDOW_DAY), "Europe/Paris", "2026-03-28T23:30:00Z", "2026-03-28T23:00:00Z",
         "2026-03-29T22:00:00Z", "2026-03-30T22:00:00Z");
    FILL(W(.every = WINDOW_DAY), "Europe/Paris", "2026-10-25T12:00:00Z", "2026-10-24T22:00:00Z",
         "2026-10-25T23:00:00Z", "2026-10-26T23:00:00Z");
    /* Midnight itself is skipped: the day begins where the clock jumps to. */
    FILL(W(.every = WINDOW_DAY), "America/Santiago", "2026-09-06T12:00:00Z", "2026-09-06T04:00:00Z",
         "2026-09-07T03:00:00Z");
}

static void test_hours_of_odd_zones(void **state)
{
    (void)state;
    FILL(W(.every = WINDOW_HOUR), "Asia/Kolkata", "2026-01-01T00:10:00Z", "2025-12-31T23:30:00Z",
         "2026-01-01T00:30:00Z", "2026-01-01T01:30:00Z");
    /* 02:00+11 becomes 01:30+10:30: an hour and a half until the clock shows 02:00 again. */
    FILL(W(.every = WINDOW_HOUR), "Australia/Lord_Howe", "2026-04-04T14:30:00Z",
         "2026-04-04T14:00:00Z", "2026-04-04T15:30:00Z", "2026-04-04T16:30:00Z");
}

static void test_anchors(void **state)
{
    (void)state;
    FILL(W(.every = WINDOW_MONTH, .day = 31), "UTC", "2026-02-27", "2026-01-31", "2026-02-28",
         "2026-03-31", "2026-04-30");
    FILL(W(.every = WINDOW_YEAR, .day = 6, .month = 3), "Europe/London", "2026-04-05T22:00:00Z",
         "2025-04-05T23:00:00Z", "2026-04-05T23:00:00Z", "2027-04-05T23:00:00Z");
    FILL(W(.every = WINDOW_QUARTER, .day = 15, .month = 1), "UTC", "2026-11-24", "2026-11-15",
         "2027-02-15", "2027-05-15");
    FILL(W(.every = WINDOW_WEEK, .weekday = 6), "UTC", "2026-11-24", "2026-11-22", "2026-11-29");
    FILL(W(.every = WINDOW_WEEK), "UTC", "2026-11-23", "2026-11-23", "2026-11-30");
}

/* --- calendars in the state machine --- */

static void test_a_budget_waits_for_its_calendar(void **state)
{
    struct account_view v;

    (void)state;
    put("{\"every\":\"month\",\"tz\":\"Europe/Paris\"}");
    v = kit_view(&kit, "b");
    assert_true(v.pending && v.live);
    grant(v.wid, 0, 0, 50);
    assert_true(kit_view(&kit, "b").held == 0);
    kit_calendars(&kit);
    v = kit_view(&kit, "b");
    assert_true(!v.pending);
    assert_int_equal(v.resets_at_ms, at("2026-09-30T22:00:00Z"));
    grant(v.wid, 0, 0, 50);
    assert_true(kit_view(&kit, "b").held == 50);
    go_to(at("2026-09-30T21:59:59Z"));
    assert_int_equal(kit_view(&kit, "b").wid, v.wid);
    go_to(at("2026-09-30T22:00:00Z"));
    assert_int_equal(kit_view(&kit, "b").wid, v.wid + 1);
    assert_true(kit_view(&kit, "b").held == 0);
    grant(v.wid, 30, 20, 0); /* In flight over the boundary: of the window that admitted it. */
    assert_true(kit_view(&kit, "b").posted == 0);
    assert_int_equal(kit_view(&kit, "b").resets_at_ms, at("2026-10-31T23:00:00Z"));
}

/* Its list has come to its end and nobody has made it longer: the window lasts, it does not open
 * anew. */
static void test_a_window_lasts_while_nobody_says_the_next(void **state)
{
    struct account_view v;

    (void)state;
    put("{\"every\":\"year\",\"tz\":\"Europe/Paris\"}");
    kit_calendars(&kit);
    v = kit_view(&kit, "b");
    grant(v.wid, 0, 0, 50);
    go_to(at("2090-01-01"));
    grant(v.wid, 50, 0, 60);
    assert_true(kit_view(&kit, "b").posted == 50);
    kit_calendars(&kit);
    assert_true(kit_view(&kit, "b").wid > v.wid);
    assert_int_equal(kit_view(&kit, "b").resets_at_ms, at("2090-12-31T23:00:00Z"));
}

static void test_a_calendar_is_kept_while_it_is_used(void **state)
{
    struct calendar_view v;

    (void)state;
    put("{\"every\":\"day\",\"tz\":\"Asia/Tokyo\"}");
    kit_calendars(&kit);
    assert_true(fsm_calendar_next(kit.f, 0, &v));
    put("{\"every\":\"day\",\"tz\":\"Asia/Seoul\"}");
    kit_calendars(&kit);
    assert_true(fsm_calendar_next(kit.f, 0, &v));
    assert_true(slice_eq(v.name, SLICE("day Asia/Seoul 0/1/0")));
    assert_false(fsm_calendar_next(kit.f, v.id, &v));
    put("{\"every\":\"day\"}");
    assert_false(fsm_calendar_next(kit.f, 0, &v));
}

static void test_numbers_of_windows_are_never_gone_back_to(void **state)
{
    int64_t bounds[3];
    struct calendar_view v;
    struct cmd c = {.type = CMD_CALENDAR};

    (void)state;
    put("{\"every\":\"day\",\"tz\":\"Asia/Tokyo\"}");
    kit_calendars(&kit);
    assert_true(fsm_calendar_next(kit.f, 0, &v));
    bounds[0] = KIT_T0 - 1000;
    bounds[1] = KIT_T0 + 1000000;
    bounds[2] = KIT_T0 + 2000000;
    c.calendar.id = v.id;
    c.calendar.first = v.present + 1;
    c.calendar.bounds = bounds;
    c.calendar.n = 3;
    assert_int_equal(kit_apply(&kit, &c), Q_ECONFLICT);
    c.calendar.first = v.present; /* Zone files change: the present window ends elsewhere. */
    assert_int_equal(kit_apply(&kit, &c), 0);
    go_to(KIT_T0 + 1000000);
    (void)kit_view(&kit, "b");
    bounds[1] = bounds[0];
    assert_int_equal(kit_apply(&kit, &c), Q_EINVAL);
    c.calendar.id = 77;
    assert_int_equal(kit_apply(&kit, &c), Q_ENOTFOUND);
}

/* --- rolling --- */

static void test_a_rolling_window_forgets_by_and_by(void **state)
{
    struct account_view v;
    int64_t t0;

    (void)state;
    put("{\"every\":\"rolling 60m\"}");
    v = kit_view(&kit, "b");
    assert_int_equal(v.resets_at_ms, 0);
    t0 = (kit.t_ms / 60000 + 1) * 60000; /* A bucket is a minute. */
    go_to(t0);
    grant(v.wid, 0, 0, 60);
    grant(v.wid, 40, 0, 0);
    go_to(t0 + 10 * 60000);
    grant(v.wid, 60, 0, 0);
    v = kit_view(&kit, "b");
    assert_true(v.posted == 60 && v.held == 0);
    assert_int_equal(v.resets_at_ms, t0 + 61 * 60000);
    go_to(t0 + 61 * 60000 - 1);
    assert_true(kit_view(&kit, "b").posted == 60);
    grant(v.wid, 60, 0, 100); /* Clipped. */
    assert_true(kit_view(&kit, "b").held == 40);
    go_to(t0 + 61 * 60000);
    assert_true(kit_view(&kit, "b").posted == 20);
    grant(v.wid, 60, 0, 100);
    assert_true(kit_view(&kit, "b").held == 80);
    go_to(t0 + 71 * 60000);
    assert_true(kit_view(&kit, "b").posted == 0);
    assert_int_equal(kit_view(&kit, "b").wid, v.wid);
}

static void test_rolling_becomes_another_rule_and_back(void **state)
{
    struct account_view v;

    (void)state;
    put("{\"every\":\"rolling 24h\"}");
    v = kit_view(&kit, "b");
    grant(v.wid, 0, 0, 60);
    grant(v.wid, 40, 0, 0);
    put("{\"every\":\"day\",\"tz\":\"Asia/Tokyo\"}");
    kit_calendars(&kit);
    assert_true(kit_view(&kit, "b").posted == 0 && kit_view(&kit, "b").held == 0);
    assert_true(kit_view(&kit, "b").wid > v.wid);
    grant(v.wid, 50, 10, 0); /* Late, of the rolling one. */
    put("{\"every\":\"rolling 24h\"}");
    assert_true(kit_view(&kit, "b").posted == 0);
}

/* A time zone that is put right in the middle of a month is no second budget for it. */
static void test_what_was_spent_stays_under_another_rule(void **state)
{
    struct account_view v;

    (void)state;
    kit_raise_level(&kit);
    put("{\"every\":\"day\"}");
    v = kit_view(&kit, "b");
    grant(v.wid, 0, 0, 60);
    grant(v.wid, 40, 0, 0);
    put("{\"every\":\"day\",\"tz\":\"Asia/Tokyo\"}");
    assert_true(kit_view(&kit, "b").posted == 40);
    kit_calendars(&kit);
    v = kit_view(&kit, "b");
    assert_true(v.posted == 40 && v.held == 20 && v.ends_at_ms > kit.t_ms);
    grant(v.wid, 40, 0, 100);
    assert_true(kit_view(&kit, "b").held == 60);
    put("{\"every\":\"month\"}");
    assert_true(kit_view(&kit, "b").posted == 40 && kit_view(&kit, "b").held == 60);
    put("{\"every\":\"hour\"}"); /* Who knows how much of it was in this hour? */
    assert_true(kit_view(&kit, "b").posted == 40);
    kit.t_ms += 3600 * 1000;
    assert_int_equal(kit_apply(&kit, &(struct cmd){.type = CMD_TICK, .jump_ok = true}), 0);
    assert_true(kit_view(&kit, "b").posted == 0);
}

/* It spends 1 at three times of each day, and a last call stays open. */
static void test_a_shorter_window_takes_over_only_its_own_spending(void **state)
{
    const int64_t first_ms = at("2026-10-01T00:00:00Z");
    static const int hours[] = {3, 11, 19};
    i128 spent = 0;

    (void)state;
    kit_raise_level(&kit);
    go_to(first_ms);
    put("{\"every\":\"month\"}");
    for (int i = 0; i < 25 * 3; i++) {
        go_to(first_ms + (i / 3 * 24 + hours[i % 3]) * 3600000ll);
        grant(kit_view(&kit, "b").wid, spent, 0, 1);
        grant(kit_view(&kit, "b").wid, ++spent, 0, 0);
    }
    grant(kit_view(&kit, "b").wid, spent, 0, 5);
    put("{\"every\":\"day\"}");
    assert_true(kit_view(&kit, "b").posted == 3 && kit_view(&kit, "b").held == 5);
    put("{\"every\":\"rolling 2h\"}");
    assert_true(kit_view(&kit, "b").posted == 1);
    put("{\"every\":\"month\"}");
    assert_true(kit_view(&kit, "b").posted == 75);
    put("{\"every\":\"day\",\"tz\":\"America/New_York\"}"); /* That day began at 04:00. */
    kit_calendars(&kit);
    grant(kit_view(&kit, "b").wid, spent, 0, 1);
    assert_in_range((uint64_t)kit_view(&kit, "b").posted, 2, 3);
}

#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_days_have_23_and_25_hours),
        cmocka_unit_test(test_hours_of_odd_zones),
        cmocka_unit_test(test_anchors),
        T(test_a_budget_waits_for_its_calendar),
        T(test_a_window_lasts_while_nobody_says_the_next),
        T(test_a_calendar_is_kept_while_it_is_used),
        T(test_numbers_of_windows_are_never_gone_back_to),
        T(test_a_rolling_window_forgets_by_and_by),
        T(test_rolling_becomes_another_rule_and_back),
        T(test_what_was_spent_stays_under_another_rule),
        T(test_a_shorter_window_takes_over_only_its_own_spending),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
