/* Tests estimates and doubt, and how an operator resolves them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/crypto.h"
#include "raft/state/ledger.h"
#include "raft/usage/budget_history.h"
#include "tests/unit/raft_state/kit.h"

static struct kit kit;

static int setup(void **state)
{
    kit_start(&kit);
    kit_raise_level(&kit);
    *state = &kit;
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
    char spec[256];

    (void)snprintf(spec, sizeof spec,
                   "{\"match\":{\"team\":\"t\"},\"unit\":\"tokens\",\"limit\":100,\"window\":%s}",
                   window);
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "b", spec), 0);
}

static void pass(int64_t ms)
{
    struct cmd c = {.type = CMD_TICK, .jump_ok = true};

    kit.t_ms += ms;
    fsm_tick_hash(kit.f, &c.tick.hash_index, &c.tick.hash);
    assert_int_equal(kit_apply(&kit, &c), 0);
}

/* Resolves the unconfirmed spend. A negative @actual confirms all of it. */
static int resolve(int64_t actual, const char *key)
{
    struct cmd c = {.type = CMD_ADJUST};

    c.adjust.what = CMD_ADJUST_RESOLVE;
    c.adjust.budget = SLICE("b");
    c.adjust.credit = actual >= 0;
    c.adjust.amount = actual >= 0 ? actual : 0;
    c.adjust.key = slice_str(key);
    c.adjust.reason = SLICE("usage export");
    return kit_apply(&kit, &c);
}

/* Of 30 settled, 12 are unconfirmed. The node repeats these cumulative totals in every sync. */
static void check_bounds(const char *window)
{
    struct cmd_sync_item item = {.S = 30, .unsure = 12};
    struct cmd_sync s = {.node = SLICE("n1"), .inc = 1, .items = &item, .n_items = 1};
    struct cmd c = {.type = CMD_BATCH, .batch = {.syncs = &s, .n_syncs = 1}};
    struct account_view v;

    put(window);
    v = kit_view(&kit, "b");
    assert_int_equal(kit_sync(&kit, "n1", 1, 1, v.acct, v.wid, 0, 0, 60), 0);
    assert_int_equal(resolve(-1, ""), Q_ECONFLICT);
    item.acct = v.acct;
    item.wid = v.wid;
    for (s.seq = 2; s.seq < 5; s.seq++) {
        assert_int_equal(kit_apply(&kit, &c), 0);
        v = kit_view(&kit, "b");
        assert_true(v.posted == 30 && v.unsure == 12);
    }
    fsm_free(kit_copy(kit.f)); /* The state survives a snapshot. */
    assert_int_equal(resolve(13, ""), Q_EINVAL);
    assert_int_equal(resolve(2, "k"), 0);
    assert_int_equal(resolve(2, "k"), 0); /* The idempotency key makes this a no-op. */
    v = kit_view(&kit, "b");
    assert_true(v.posted == 20 && v.unsure == 0 && v.held == 30);
    item.S = 40;
    item.unsure = 17; /* Five more are unconfirmed. */
    s.seq = 9;
    assert_int_equal(kit_apply(&kit, &c), 0);
    v = kit_view(&kit, "b");
    assert_true(v.posted == 30 && v.unsure == 5);
    assert_int_equal(resolve(-1, ""), 0); /* Confirm all of it as spent. */
    v = kit_view(&kit, "b");
    assert_true(v.posted == 30 && v.unsure == 0);
    kit_replay(&kit);
}

static void test_unconfirmed_spend_is_tracked_and_resolved(void **state)
{
    (void)state;
    check_bounds("{\"every\":\"hour\"}");
}

/* In a rolling window, unconfirmed spend ages out with its bucket. Later spend is unaffected. */
static void test_unconfirmed_spend_ages_in_a_rolling_window(void **state)
{
    struct cmd_sync_item item = {.S = 45, .unsure = 22};
    struct cmd_sync s = {.node = SLICE("n1"), .inc = 1, .seq = 20, .items = &item, .n_items = 1};
    struct cmd c = {.type = CMD_BATCH, .batch = {.syncs = &s, .n_syncs = 1}};
    struct account_view v;

    (void)state;
    check_bounds("{\"every\":\"rolling 60m\"}");
    v = kit_view(&kit, "b");
    item.acct = v.acct;
    item.wid = v.wid;
    assert_int_equal(kit_apply(&kit, &c), 0);
    assert_true(kit_view(&kit, "b").unsure == 5);
    pass(50 * 60 * 1000);
    item.S = 55;
    s.seq++;
    assert_int_equal(kit_apply(&kit, &c), 0);
    v = kit_view(&kit, "b");
    assert_true(v.posted == 45 && v.unsure == 5);
    pass(20 * 60 * 1000);
    v = kit_view(&kit, "b");
    assert_true(v.posted == 10 && v.unsure == 0);
    kit_replay(&kit);
}

static void check_stored(enum fsm_table of, const char *hex)
{
    struct slice value = table_value(table_next(&kit.f->tables[of], SLICE(""), true));
    char text[512];

    assert_true(value.n * 2 < sizeof text);
    hex_encode(value.p, value.n, text);
    assert_string_equal(text, hex);
}

/* Feature level 3 added the last number of each row. Existing data directories hold these bytes. */
static void test_stored_format_is_stable(void **state)
{
    struct cmd_sync_item item = {.S = 30, .unsure = 12};
    struct cmd_sync s = {.node = SLICE("n1"), .inc = 1, .seq = 2, .items = &item, .n_items = 1};
    struct cmd c = {.type = CMD_BATCH, .batch = {.syncs = &s, .n_syncs = 1}};
    struct account_view v;

    (void)state;
    /* These are the bytes of level 8, which is closed. */
    kit_finish(&kit);
    kit_start(&kit);
    kit_raise_level_to(&kit, 8);
    put("{\"every\":\"rolling 60m\"}");
    v = kit_view(&kit, "b");
    assert_int_equal(kit_sync(&kit, "n1", 1, 1, v.acct, v.wid, 0, 0, 60), 0);
    item.acct = v.acct;
    item.wid = v.wid;
    assert_int_equal(kit_apply(&kit, &c), 0);
    check_stored(FSM_T_ACCOUNT, "0162010700010080dddb016400000000008080800f80d8c1a28c340000ffffffff"
                                "ffffffff7f001e1e00000000000c");
    check_stored(
        FSM_T_LEASE,
        "3c0000000000000000000000000000001e00000000000000000000000000000000000000000000000000000000"
        "00000000000000000000000000000000000000000c000000000000000000000000000000");
    check_stored(FSM_T_BUCKET, "1e000000000000000000000000000000000000000000000000000000000000000c0"
                               "00000000000000000000000000000");
}

/* A process dies with a request of bound 25 in flight. Its successor reports it from the
 * journal. */
static void test_spend_in_flight_at_a_crash_is_unconfirmed(void **state)
{
    struct cmd c = {.type = CMD_REGISTER};
    struct cmd_final final = {.spent = 40, .unsure = 25};
    struct account_view v;

    (void)state;
    put("{\"every\":\"hour\"}");
    v = kit_view(&kit, "b");
    assert_int_equal(kit_sync(&kit, "n1", 1, 1, v.acct, v.wid, 0, 0, 60), 0);
    assert_int_equal(kit_sync(&kit, "n1", 1, 2, v.acct, v.wid, 10, 0, 0), 0);
    final.acct = v.acct;
    final.wid = v.wid;
    c.reg.node = SLICE("n1");
    c.reg.inc = 2;
    c.reg.journal_ok = true;
    c.reg.last_seq = 2;
    c.reg.finals = &final;
    c.reg.n_finals = 1;
    assert_int_equal(kit_apply(&kit, &c), 0);
    v = kit_view(&kit, "b");
    assert_true(v.posted == 40 && v.unsure == 25 && v.held == 0);
    assert_int_equal(resolve(1, "k"), 0);
    assert_true(kit_view(&kit, "b").posted == 16);
    kit_replay(&kit);
}

static void report(uint64_t seq, i128 settled, i128 unsure, i128 doubt)
{
    const struct account_view v = kit_view(&kit, "b");
    struct cmd_sync_item item = {v.acct,           v.wid,          .S = settled,
                                 .unsure = unsure, .doubt = doubt, .g = 100};
    struct cmd_sync s = {.node = SLICE("n1"), .inc = 1, .seq = seq, .items = &item, .n_items = 1};
    struct cmd c = {.type = CMD_BATCH, .batch = {.syncs = &s, .n_syncs = 1}};

    assert_int_equal(kit_apply(&kit, &c), 0);
}

static void expect(i128 posted, i128 unsure, i128 doubt)
{
    const struct account_view v = kit_view(&kit, "b");

    assert_int_equal(v.posted, posted);
    assert_int_equal(v.unsure, unsure);
    assert_int_equal(v.doubt, doubt);
    fsm_free(kit_copy(kit.f));
}

static void check_doubt(const char *window)
{
    put(window);
    report(1, 0, 0, 0);
    report(3, 60, 50, 45);
    report(2, 30, 20, 18); /* It was overtaken. */
    expect(60, 50, 45);
    assert_int_equal(resolve(51, ""), Q_EINVAL);
    assert_int_equal(resolve(8, ""), 0); /* That is more than the estimate. */
    report(4, 60, 50, 45);
    expect(18, 0, 0);
    report(5, 70, 60, 54);
    expect(28, 10, 9);
    pass(2 * 3600000);
    expect(0, 0, 0);
    kit_replay(&kit);
}

static void test_doubt_is_resolved_with_the_estimates(void **state)
{
    struct budget_period ended[BUDGET_HISTORY_MAX];
    struct account_view v;

    (void)state;
    check_doubt("{\"every\":\"hour\"}");
    v = kit_view(&kit, "b");
    assert_true(budget_history_windows(kit.f, &v, ended) > 0);
    assert_true(ended[0].spent == 28 && ended[0].doubt == 9);
}

static void test_doubt_leaves_a_rolling_window(void **state)
{
    (void)state;
    check_doubt("{\"every\":\"rolling 60m\"}");
}

/* Older replicas ignore the doubt of a report, so it must not change the state. */
static void test_doubt_waits_for_its_level(void **state)
{
    uint64_t hashes[2], index;

    (void)state;
    for (int i = 0; i < 2; i++) {
        kit_finish(&kit);
        kit_start(&kit);
        kit_raise_level_to(&kit, LEDGER_LEVEL_DOUBT - 1);
        put("{\"every\":\"hour\"}");
        report(1, 0, 0, 0);
        report(2, 60, 50, 45 * i);
        fsm_tick_hash(kit.f, &index, &hashes[i]);
    }
    assert_int_equal(hashes[0], hashes[1]);
    expect(60, 50, 0);
    assert_int_equal(resolve(5, ""), 0);
    kit_raise_level(&kit);
    report(3, 60, 50, 45);
    report(4, 70, 60, 54);
    expect(25, 10, 9);
}

#define T(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(test_unconfirmed_spend_is_tracked_and_resolved),
        T(test_unconfirmed_spend_ages_in_a_rolling_window),
        T(test_spend_in_flight_at_a_crash_is_unconfirmed),
        T(test_doubt_is_resolved_with_the_estimates),
        T(test_doubt_leaves_a_rolling_window),
        T(test_doubt_waits_for_its_level),
        T(test_stored_format_is_stable),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
