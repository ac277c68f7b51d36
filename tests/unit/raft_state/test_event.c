/* Events of budgets: each threshold is told once, whatever is lost or said again; and how fast a
 * budget is spent. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "raft/state/credit/credit.h"
#include "raft/state/forecast/ledger_forecast.h"
#include "raft/state/ledger.h"
#include "raft/state/ledger_refusal.h"
#include "tests/unit/raft_state/kit.h"

static struct kit kit;
static bool has_refused;   /* The next reports say so. */
static uint64_t seq, told; /* The newest event that expect() has seen. */

static int setup(void **state)
{
    kit_start(&kit);
    seq = told = 0;
    has_refused = false;
    *state = &kit;
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    kit_finish(&kit);
    return 0;
}

static void put(const char *limit, const char *every, const char *rest)
{
    char spec[512];

    (void)snprintf(spec, sizeof spec,
                   "{\"match\":{\"team\":\"t\"},\"unit\":\"tokens\",\"limit\":%s,"
                   "\"window\":{\"every\":\"%s\"}%s}",
                   limit, every, rest);
    if (kit_put(&kit, KIND_BUDGET, "b", spec) != 0) {
        fail_msg("%s: %s", spec, kit.res.err.text);
    }
}

/* SYNC: cumulative settled and overrun, and a wish that takes all there is. */
static void report(i128 settled, i128 over)
{
    struct account_view v = kit_view(&kit, "b");
    struct cmd_sync_item item = {.acct = v.acct,
                                 .wid = v.wid,
                                 .S = settled,
                                 .O = over,
                                 .g = 1000000,
                                 .refused = has_refused};
    struct cmd_sync s = {.node = SLICE("n1"), .inc = 1, .seq = ++seq, .items = &item, .n_items = 1};
    struct cmd c = {.type = CMD_BATCH};

    c.batch.syncs = &s;
    c.batch.n_syncs = 1;
    assert_int_equal(kit_apply(&kit, &c), 0);
}

static void pass(int64_t ms)
{
    struct cmd c = {.type = CMD_TICK, .jump_ok = true};

    kit.t_ms += ms;
    fsm_tick_hash(kit.f, &c.tick.hash_index, &c.tick.hash);
    assert_int_equal(kit_apply(&kit, &c), 0);
}

/* The events since the last call: "alert 50:50 overrun 100:7", threshold and amount. */
static void expect(const char *events)
{
    static const char *const names[] = {
        "", "alert", "soft", "overrun", "exhausted", [EVENT_RUNNING_OUT] = "running out"};
    struct event_view e;
    char text[512] = "";
    size_t at = 0;

    for (; fsm_event_next(kit.f, told, &e); told = e.no) {
        assert_true(e.no == told + 1 && e.no <= fsm_event_last(kit.f));
        assert_true(slice_eq(e.budget, SLICE("b")) && e.t_ms == kit.t_ms);
        at += (size_t)snprintf(text + at, sizeof text - at, "%s%s %d:%lld", at > 0 ? " " : "",
                               names[e.what], e.percent, (long long)e.amount);
    }
    assert_string_equal(text, events);
}

static void test_a_threshold_is_told_once_a_window(void **state)
{
    (void)state;
    put("100", "hour", ",\"alerts\":[50,80,100]");
    report(0, 0);
    report(49, 0);
    expect("");
    report(50, 0);
    expect("alert 50:50");
    report(50, 0);
    report(79, 0);
    expect("");
    report(100, 0); /* Two at once, in order. */
    expect("alert 80:100 alert 100:100");
    pass(3600 * 1000);
    report(0, 0);
    report(60, 0);
    expect("alert 50:60");
    kit_replay(&kit); /* The same events under the same numbers. */
    fsm_free(kit_copy(kit.f));
}

/* What is left at the end is too little for a request: the last half percent is no use. */
static void test_a_hard_budget_is_used_up_a_little_before_its_end(void **state)
{
    (void)state;
    put("1000", "once", ",\"alerts\":[100]");
    report(0, 0);
    report(994, 0);
    expect("");
    report(995, 0);
    expect("alert 100:995");
}

/* The first refusal for good is told, whatever the thresholds; not each of those that follow, and
 * not that of one large request while much is left. */
static void test_a_budget_that_refuses_is_told(void **state)
{
    (void)state;
    put("1000", "hour", "");
    report(0, 0);
    has_refused = true;
    report(500, 0);
    expect("");
    report(960, 0);
    expect("exhausted 100:960");
    report(960, 0);
    report(970, 0);
    expect("");
    put("2000", "hour", "");
    report(970, 0);
    report(1500, 0);
    expect("");
    report(1990, 0); /* Exhausted again. */
    expect("exhausted 100:1990");
    pass(3600 * 1000);
    report(0, 0);
    report(950, 0);
    expect("");
    report(1900, 0);
    expect("exhausted 100:1900");
    has_refused = false;
}

static void refuse(i128 need)
{
    const struct credit_cmd c = {.op = CREDIT_OP_SHORT, .budget = SLICE("b"), .need = need};
    struct arena arena;

    arena_init(&arena, NULL);
    assert_int_equal(
        kit_apply(&kit, &(struct cmd){.type = CMD_CREDIT, .credit = credit_cmd_write(&c, &arena)}),
        0);
    arena_deinit(&arena);
}

static bool is_refusing(void)
{
    const struct account_view v = kit_view(&kit, "b");

    return ledger_refusal_holds(kit.f, &v);
}

static void test_a_refusal_holds_until_there_is_more_or_others_are_served(void **state)
{
    (void)state;
    kit_raise_level(&kit);
    put("100", "year", "");
    report(0, 0);
    refuse(50); /* The spending that caused it is still on its way. */
    assert_false(is_refusing());
    report(60, 0);
    assert_true(is_refusing());
    assert_false(ledger_refusal_is_news(kit.f, SLICE("b"), 70));
    pass(600000);
    assert_true(is_refusing());
    report(61, 0);
    assert_false(is_refusing());
    refuse(50);
    assert_true(is_refusing());
    put("200", "year", "");
    refuse(50); /* The raise has overtaken it. */
    assert_false(is_refusing());
    put("200", "hour", "");
    refuse(500);
    assert_true(is_refusing());
    put("150", "hour", "");
    assert_true(is_refusing());
    put("151", "hour", ""); /* It has less left than at the refusal, but has been raised. */
    assert_false(is_refusing());
    refuse(500);
    assert_true(is_refusing());
    pass(3600000);
    assert_false(is_refusing());
}

static void test_what_wavers_is_not_told_again_and_what_has_fallen_is(void **state)
{
    struct cmd c = {.type = CMD_ADJUST};

    (void)state;
    put("100", "once", ",\"alerts\":[50]");
    report(0, 0);
    report(50, 0);
    expect("alert 50:50");
    c.adjust.what = CMD_ADJUST_SPENT;
    c.adjust.budget = SLICE("b");
    c.adjust.credit = true;
    c.adjust.amount = 4;
    assert_int_equal(kit_apply(&kit, &c), 0); /* 46 of 100: not a tenth below. */
    report(54, 0);
    expect("");
    put("200", "once", ",\"alerts\":[50]"); /* 50 of 200. */
    report(99, 0);
    expect("");
    report(104, 0);
    expect("alert 50:100");
    put("200", "once", ",\"alerts\":[10,50]"); /* A new one is told at once, an old one not. */
    expect("alert 10:100");
    put("200", "once", ",\"alerts\":[50,60]");
    expect("");
}

static void test_a_rolling_window_tells_again_when_it_has_aged(void **state)
{
    (void)state;
    put("100", "rolling 60m", ",\"alerts\":[50]");
    report(0, 0);
    report(50, 0);
    expect("alert 50:50");
    pass(62 * 60 * 1000);
    report(100, 0); /* From nothing to over the threshold by one report. */
    expect("alert 50:50");
}

static void test_a_soft_budget_tells_when_it_is_passed(void **state)
{
    (void)state;
    put("100", "hour", ",\"mode\":\"soft\",\"alerts\":[120]");
    report(0, 100);
    expect("");
    report(0, 101);
    expect("soft 100:101");
    report(0, 500);
    expect("alert 120:500"); /* And no overrun: it refuses nothing. */
}

/* Tried out as a soft one, then meant: what was spent so far counts, nodes that have spent without
 * credit get some, what was under way is posted, and none of it is an overrun. */
static void test_a_soft_budget_becomes_a_hard_one(void **state)
{
    struct account_view v;

    (void)state;
    kit_raise_level(&kit);
    put("100", "hour", ",\"mode\":\"soft\"");
    report(0, 40);
    put("100", "hour", "");
    report(0, 45);
    v = kit_view(&kit, "b");
    assert_true(v.posted == 45 && v.held == 55);
    report(55, 45);
    expect("");
    has_refused = true;
    report(55, 45);
    expect("exhausted 100:100");
    put("90", "hour", ",\"mode\":\"soft\"");
    expect("soft 100:100"); /* It refuses nothing any more, and is passed. */
}

static void test_an_overrun_is_told_and_told_again_when_it_has_doubled(void **state)
{
    (void)state;
    put("100", "hour", "");
    report(0, 0);
    report(10, 5);
    expect("overrun 100:5");
    report(10, 6);
    report(10, 7);
    expect("");
    report(10, 8);
    expect("overrun 100:8");
    report(10, 1000);
    expect("overrun 100:1000");
}

static void test_the_oldest_events_go(void **state)
{
    struct event_view e;

    (void)state;
    put("100", "hour", ",\"alerts\":[10]");
    for (int i = 0; i < LEDGER_EVENTS_MAX + 3; i++) {
        put(i % 2 == 0 ? "1" : "100", "hour", ",\"mode\":\"soft\"");
        if (i == 0) {
            report(0, 2);
        }
        pass(1);
    }
    while (fsm_event_last(kit.f) < LEDGER_EVENTS_MAX + 3) {
        put("100000", "hour", ",\"mode\":\"soft\"");
        put("1", "hour", ",\"mode\":\"soft\"");
    }
    assert_true(kit.f->tables[FSM_T_EVENT].n == LEDGER_EVENTS_MAX);
    assert_true(fsm_event_next(kit.f, 0, &e));
    assert_true(e.no == fsm_event_last(kit.f) - LEDGER_EVENTS_MAX + 1);
}

/* --- webhooks --- */

#define HOOK "{\"url\":\"http://127.0.0.1:9/x\",\"secret\":{\"sealed\":\"AA==\"}}"

static int notified(const char *name, uint64_t upto)
{
    struct cmd c = {.type = CMD_NOTIFIED};

    c.notified.webhook = slice_str(name);
    c.notified.upto = upto;
    return kit_apply(&kit, &c);
}

static void test_a_webhook_is_told_what_comes_after_it(void **state)
{
    uint64_t at = 99;
    struct fsm *copy;

    (void)state;
    put("100", "hour", ",\"alerts\":[10,20,30]");
    report(0, 0);
    report(10, 0);
    assert_false(fsm_hook(kit.f, SLICE("w"), &at));
    assert_int_equal(notified("w", 1), Q_ENOTFOUND);
    assert_int_equal(kit_put(&kit, KIND_WEBHOOK, "w", HOOK), 0);
    assert_true(fsm_hook(kit.f, SLICE("w"), &at) && at == 1);
    report(30, 0);
    assert_int_equal(notified("w", 4), Q_EINVAL); /* There is none yet. */
    assert_int_equal(notified("w", 3), 0);
    assert_int_equal(notified("w", 2), 0); /* A late one takes nothing back. */
    assert_true(fsm_hook(kit.f, SLICE("w"), &at) && at == 3);
    copy = kit_copy(kit.f);
    assert_true(fsm_hook(copy, SLICE("w"), &at) && at == 3);
    fsm_free(copy);
    assert_int_equal(kit_put(&kit, KIND_WEBHOOK, "w",
                             "{\"url\":\"https://h/y\",\"secret\":{\"sealed\":\"AA==\"}}"),
                     0);
    assert_true(fsm_hook(kit.f, SLICE("w"), &at) && at == 3); /* Changed: it goes on. */
    assert_int_equal(kit_delete(&kit, KIND_WEBHOOK, "w"), 0);
    assert_false(fsm_hook(kit.f, SLICE("w"), &at));
    kit_replay(&kit);
}

/* --- burn --- */

#define HOUR_MS 3600000ll

static struct forecast ahead(void)
{
    const struct account_view v = kit_view(&kit, "b");

    return ledger_forecast(kit.f, &v);
}

/* Steady use reads true to a third of a percent, a pause of tau halves it. */
static void test_burn_of_steady_use(void **state)
{
    i128 settled = 0, burn;

    (void)state;
    put("1000000", "once", "");
    report(0, 0);
    assert_true(kit_view(&kit, "b").burn_ph == 0 && ahead().runs_out_ms == 0);
    for (int s = 0; s < 3600; s++) {
        kit.t_ms += 1000;
        report(settled += 10, 0);
    }
    burn = kit_view(&kit, "b").burn_ph;
    assert_in_range((uint64_t)burn, 36000, 36000 + 36000 / 250);
    /* 964 000 left at that burn: in 26.7 hours. */
    assert_in_range(ahead().runs_out_ms - fsm_now_ms(kit.f),
                    (int64_t)((1000000 - settled) * 3600000 / (burn + 1)),
                    (int64_t)((1000000 - settled) * 3600000 / burn));
    pass(LEDGER_BURN_MS);
    assert_in_range((uint64_t)kit_view(&kit, "b").burn_ph, (uint64_t)burn / 2 - 1,
                    (uint64_t)burn / 2 + 1);
    kit_replay(&kit);
}

static void test_a_forecast_beyond_the_window_is_none(void **state)
{
    struct account_view v;

    (void)state;
    put("1000000", "hour", ""); /* It ends 46 minutes and 40 seconds after the kit's beginning. */
    report(0, 0);
    kit.t_ms += 1000;
    report(50, 0);
    v = kit_view(&kit, "b");
    assert_true(v.burn_ph > 0 && ahead().runs_out_ms == 0);
    kit.t_ms += 1000;
    report(500000, 0);
    v = kit_view(&kit, "b");
    assert_true(ahead().runs_out_ms > fsm_now_ms(kit.f) && ahead().runs_out_ms < v.ends_at_ms);
}

static i128 paid;

static void pay(int n, int64_t every_ms, i128 amount)
{
    for (int i = 0; i < n; i++) {
        pass(every_ms);
        report(paid += amount, 0);
    }
}

static void begin_paying(const char *limit, const char *every)
{
    paid = 0;
    put(limit, every, "");
    report(0, 0);
}

static void test_a_batch_does_not_decide_the_forecast_of_a_long_window(void **state)
{
    (void)state;
    kit_raise_level(&kit);
    begin_paying("1000000", "month");
    pay(3, 1000, 10000);
    assert_true(ahead().trend_ph < 0 && ahead().rise_ph < 0 && ahead().total < 0);
    assert_int_equal(ahead().runs_out_ms, 0);
    expect("");
}

static void test_less_than_one_an_hour_has_a_forecast(void **state)
{
    (void)state;
    kit_raise_level(&kit);
    begin_paying("100", "once");
    pay(40, 2 * HOUR_MS, 1);
    assert_in_range((ahead().runs_out_ms - kit.t_ms) / HOUR_MS, 114, 120);
    expect("");
    pay(50, 2 * HOUR_MS, 1); /* It warns 84 hours ahead, and once. */
    assert_int_equal(fsm_event_last(kit.f), 1);
}

static void test_an_early_warning_does_not_silence_a_slow_runaway(void **state)
{
    (void)state;
    kit_raise_level(&kit);
    begin_paying("100", "once");
    while (fsm_event_last(kit.f) == 0 && paid < 70) {
        pay(1, 2 * HOUR_MS, 1);
    }
    pay(9, 90000, 2);
    assert_in_range((int64_t)ahead().rise_ph, 79, 100);
    assert_int_equal(fsm_event_last(kit.f), 2);
}

static void test_a_rise_warns_once_and_leaves_the_total_alone(void **state)
{
    struct event_view e;
    i128 rest;

    (void)state;
    kit_raise_level(&kit);
    begin_paying("1000000", "month");
    pay(2 * 24 * 4, HOUR_MS / 4, 100);
    rest = 400 * (kit_view(&kit, "b").ends_at_ms - kit.t_ms) / HOUR_MS;
    assert_true(ahead().total == paid + rest);
    pay(1, HOUR_MS / 4, 200000); /* One batch has not lasted. */
    pay(90, 1000, 1000);         /* This is less than a tenth. */
    assert_true(ahead().rise_ph < 0 && ahead().runs_out_ms == 0);
    expect("");
    pay(300, 1000, 1000);
    assert_in_range((ahead().runs_out_ms - kit.t_ms) * 100 / (int64_t)(1000000 - paid), 99, 101);
    assert_in_range((int64_t)((ahead().total - paid) * 100 / rest), 99, 100);
    assert_true(fsm_event_next(kit.f, 0, &e) && e.what == EVENT_RUNNING_OUT);
    assert_int_equal(fsm_event_last(kit.f), 1);
    pass(FORECAST_PAUSE_MS + 1);
    assert_true(ahead().rise_ph < 0);
    kit_replay(&kit);
}

static void test_a_new_budget_knows_its_rise_but_not_its_month(void **state)
{
    (void)state;
    kit_raise_level(&kit);
    begin_paying("9200", "month");
    pay(30, 1000, 100);
    expect("");
    pay(40, 1000, 100);
    assert_in_range(ahead().runs_out_ms - kit.t_ms, 21900, 22100);
    assert_true(ahead().total < 0);
    assert_int_equal(fsm_event_last(kit.f), 1);
}

static void test_an_older_log_keeps_its_warnings_and_its_trend(void **state)
{
    (void)state;
    kit_raise_level_to(&kit, FORECAST_LEVEL);
    begin_paying("5200", "month");
    pay(30, 1000, 100);
    assert_int_equal(fsm_event_last(kit.f), 1);
    pay(96, HOUR_MS, 1);
    kit_raise_level(&kit);
    pay(1, HOUR_MS, 1);
    assert_true(ahead().total > paid);
    kit_replay(&kit);
}

static void test_an_hourly_budget_warns(void **state)
{
    (void)state;
    kit_raise_level(&kit);
    begin_paying("1000", "hour");
    pay(90, 10000, 10);
    assert_int_equal(fsm_event_last(kit.f), 1);
}

static void test_weekends_and_clock_changes_do_not_move_the_total(void **state)
{
    const int64_t start_ms = 20000 * FORECAST_DAY_MS + 8 * HOUR_MS;
    struct forecast_input in = {.scale = 1, .end_ms = start_ms + 30 * FORECAST_DAY_MS};
    struct forecast_days days = {.n = 0};

    (void)state;
    for (int day = 0; day < 30; day++) {
        const int amount = day % 7 < 5 ? 10 : 0;

        in.now_ms = start_ms + day * FORECAST_DAY_MS;
        assert_true(day < 7 || forecast_from_days(&in, days).total == 220);
        forecast_days_add(&days, in.end_ms + (day % 3 - 1) * HOUR_MS, in.now_ms + 20 * HOUR_MS,
                          amount);
        in.spent += amount;
    }
}

static void test_a_rolling_window_that_keeps_up_does_not_run_out(void **state)
{
    (void)state;
    kit_raise_level(&kit);
    begin_paying("7000", "rolling 1h");
    pay(400, 30000, 50);
    assert_int_equal(ahead().runs_out_ms, 0);
    expect("");
}

static void test_the_trend_outlasts_an_upgrade(void **state)
{
    (void)state;
    begin_paying("1000000", "hour");
    pay(300, 5000, 10);
    kit_raise_level(&kit);
    pay(1, 5000, 10);
    assert_in_range((int64_t)ahead().trend_ph, 7000, 7400);
    kit_replay(&kit);
}

#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(test_a_threshold_is_told_once_a_window),
        T(test_a_hard_budget_is_used_up_a_little_before_its_end),
        T(test_a_budget_that_refuses_is_told),
        T(test_a_refusal_holds_until_there_is_more_or_others_are_served),
        T(test_what_wavers_is_not_told_again_and_what_has_fallen_is),
        T(test_a_rolling_window_tells_again_when_it_has_aged),
        T(test_a_soft_budget_tells_when_it_is_passed),
        T(test_a_soft_budget_becomes_a_hard_one),
        T(test_an_overrun_is_told_and_told_again_when_it_has_doubled),
        T(test_the_oldest_events_go),
        T(test_a_webhook_is_told_what_comes_after_it),
        T(test_burn_of_steady_use),
        T(test_an_early_warning_does_not_silence_a_slow_runaway),
        T(test_a_rise_warns_once_and_leaves_the_total_alone),
        T(test_an_older_log_keeps_its_warnings_and_its_trend),
        T(test_an_hourly_budget_warns),
        T(test_weekends_and_clock_changes_do_not_move_the_total),
        T(test_a_new_budget_knows_its_rise_but_not_its_month),
        T(test_a_rolling_window_that_keeps_up_does_not_run_out),
        T(test_the_trend_outlasts_an_upgrade),
        T(test_a_forecast_beyond_the_window_is_none),
        T(test_less_than_one_an_hour_has_a_forecast),
        T(test_a_batch_does_not_decide_the_forecast_of_a_long_window),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
