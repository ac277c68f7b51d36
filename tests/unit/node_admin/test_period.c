/* Tests usage by time zone from the state machine to the report's periods, across the archiving of
 * hours into days. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/check.h"
#include "base/rng.h"
#include "node/admin/usage/period.h"
#include "node/gov/view/view_zone.h"
#include "raft/state/usage.h"
#include "tests/unit/raft_state/kit.h"

#define HOUR_MS 3600000ll
#define DAYS    70 /* From KIT_T0, this includes the end of daylight saving time. */

static struct arena arena;
static struct kit kit;

static int setup(void **state)
{
    (void)state;
    arena_init(&arena, NULL);
    kit_start(&kit);
    kit_raise_level(&kit);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    kit_finish(&kit);
    arena_deinit(&arena);
    return 0;
}

static struct period period(const char *zone, const char *from, const char *to)
{
    struct period p;

    assert_null(
        period_parse(slice_str(zone), slice_str(from), slice_str(to), kit.t_ms, &arena, &p));
    return p;
}

/* Spends @cost now, as a node whose reporting zone is that of @in; NULL if it has none. */
static void spend(const struct period *in, uint32_t worker, i128 cost)
{
    char day[USAGE_DAY_BYTES_MAX];
    struct sync_cell cell = {.worker = worker,
                             .hour = (uint32_t)(kit.t_ms / HOUR_MS),
                             .sums = {.requests = 1, .cost_pusd = cost, .tool_fees_pusd = cost}};
    struct cmd_sync sync = {.node = SLICE("n1"), .inc = 1, .cells = &cell, .n_cells = 1};
    struct cmd c = {.type = CMD_BATCH, .jump_ok = true, .batch = {.syncs = &sync, .n_syncs = 1}};

    for (int i = 0; i < USAGE_DIMS; i++) {
        cell.dims.at[i] = SLICE("");
    }
    if (in != NULL) {
        cell.dims.at[USAGE_DAY] =
            usage_dims_day(view_zone_day_of(&in->tz, kit.t_ms), in->zone, day);
    }
    assert_int_equal(kit_apply(&kit, &c), 0);
    assert_int_equal(kit_apply(&kit, &(struct cmd){.type = CMD_TICK}), 0);
}

static i128 total(const struct period *p, unsigned *ret_notes)
{
    struct period_place place;
    struct usage_scan *scan;
    uint32_t first, last;
    struct usage_row r;
    i128 sum = 0;

    period_hours(p, &first, &last);
    scan = usage_scan_new(kit.f, first, last);
    while (usage_scan_next(scan, &r)) {
        if (period_place(p, &r, &place)) {
            assert_true(r.sums.tool_fees_pusd == r.sums.cost_pusd);
            sum += r.sums.cost_pusd;
            *ret_notes |= place.notes;
        }
    }
    usage_scan_free(scan);
    return sum;
}

static i128 total_of_day(const char *zone, uint32_t day, unsigned *ret_notes)
{
    char from[CIVIL_TEXT_BYTES], to[CIVIL_TEXT_BYTES];
    const struct period p = period(zone, arena_strdup(&arena, period_day_text(day, from)),
                                   arena_strdup(&arena, period_day_text(day + 1, to)));

    return total(&p, ret_notes);
}

static void days_are_exact_in(const char *zone)
{
    static const char *const others[] = {"UTC", "Pacific/Kiritimati", "America/St_Johns"};
    const struct period in = period(zone, "", "");
    const uint32_t first = view_zone_day_of(&in.tz, kit.t_ms) - 2;
    i128 expected[DAYS + 6] = {0}, all = 0;
    unsigned notes = 0;
    struct rng rng;

    rng_init_seed(&rng, first + in.zone.n);
    for (uint32_t n = 0; kit.t_ms < KIT_T0 + HOUR_MS * 24 * DAYS; n++) {
        spend(&in, n, n + 1);
        expected[view_zone_day_of(&in.tz, kit.t_ms) - first] += n + 1;
        all += n + 1;
        kit.t_ms += (int64_t)rng_below(&rng, 4 * HOUR_MS);
    }
    assert_true(kit.f->tables[FSM_T_USAGE_DAY].n > 30);
    for (uint32_t i = 0; i < ARRAY_LEN(expected); i++) {
        assert_true(total_of_day(zone, first + i, &notes) == expected[i]);
    }
    assert_int_equal(notes, 0);
    for (size_t z = 0; z < ARRAY_LEN(others); z++) {
        i128 sum = 0;
        notes = 0;
        for (uint32_t i = 0; i < ARRAY_LEN(expected); i++) {
            sum += total_of_day(others[z], first + i, &notes);
        }
        assert_true(sum == all);
        assert_true((notes & PERIOD_OTHER_DAYS) != 0);
    }
}

static void test_days_with_a_half_hour_offset(void **state)
{
    (void)state;
    days_are_exact_in("Asia/Kolkata");
}

static void test_days_with_daylight_saving_time(void **state)
{
    (void)state;
    days_are_exact_in("America/Los_Angeles");
}

static void test_usage_without_a_zone_is_archived_in_utc(void **state)
{
    const uint32_t day = (uint32_t)(KIT_T0 / HOUR_MS / 24);
    unsigned notes = 0;

    (void)state;
    kit.t_ms += 2 * HOUR_MS; /* 16:13 in UTC is the next day in Tokyo. */
    spend(NULL, 0, 5);
    assert_true(total_of_day("Asia/Tokyo", day + 1, &notes) == 5 && notes == 0);
    for (int i = 0; i < 40 * 24 * 6; i++) { /* After a jump, usage would be archived later. */
        kit.t_ms += HOUR_MS / 6;
        assert_int_equal(kit_apply(&kit, &(struct cmd){.type = CMD_TICK}), 0);
    }
    assert_true(total_of_day("Asia/Tokyo", day, &notes) == 5 && notes == PERIOD_OTHER_DAYS);
}

static void test_times(void **state)
{
    static const char *const wrong[][3] = {
        {"Mars/Olympus", "", ""}, {"../etc", "", ""}, {"", "7", ""},
        {"", "2026-02-30", ""},   {"", "1d", "2d"},   {"", "", "tomorrow"}};
    char text[CIVIL_TEXT_BYTES];
    struct period p = period("asia/kathmandu", "2026-09-01", "2026-09-02T10:20:00Z");

    (void)state;
    assert_string_equal(period_hour_text(&p, p.from_ms, text).p, "2026-09-01T00:00:00+05:45");
    assert_int_equal(p.notes, PERIOD_ROUNDED);
    p = period("", "10m", "");
    assert_string_equal(period_hour_text(&p, p.from_ms, text).p, "2026-09-21T14:00:00Z");
    assert_int_equal(p.notes, 0);
    for (size_t i = 0; i < ARRAY_LEN(wrong); i++) {
        assert_non_null(period_parse(slice_str(wrong[i][0]), slice_str(wrong[i][1]),
                                     slice_str(wrong[i][2]), kit.t_ms, &arena, &p));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_days_with_a_half_hour_offset, setup, teardown),
        cmocka_unit_test_setup_teardown(test_days_with_daylight_saving_time, setup, teardown),
        cmocka_unit_test_setup_teardown(test_usage_without_a_zone_is_archived_in_utc, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_times, setup, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
