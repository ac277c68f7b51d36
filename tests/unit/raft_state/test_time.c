/* CMD_SET_TIME: what was spent stays spent, and what had expired stays expired. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/check.h"
#include "raft/state/time/fsm_time.h"
#include "raft/usage/usage_scan.h"
#include "tests/unit/raft_state/kit.h"

#define HOUR_MS 3600000ll
#define DAY_MS  (24 * HOUR_MS)

static struct kit kit;
static uint64_t seq;

static int setup(void **state)
{
    (void)state;
    kit_start(&kit);
    kit_raise_level(&kit);
    seq = 0;
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    kit_finish(&kit);
    return 0;
}

static void jump_to(int64_t ms)
{
    kit.t_ms = ms;
    assert_int_equal(kit_apply(&kit, &(struct cmd){.type = CMD_TICK, .jump_ok = true}), 0);
    kit_calendars(&kit);
    assert_int_equal(kit_apply(&kit, &(struct cmd){.type = CMD_TICK}), 0);
    assert_int_equal(kit_apply(&kit, &(struct cmd){.type = CMD_TICK}), 0);
}

static void set_time(int64_t ms)
{
    kit.t_ms = ms;
    assert_int_equal(
        kit_apply(&kit, &(struct cmd){.type = CMD_SET_TIME, .jump_ok = true, .who = SLICE("ann")}),
        0);
    assert_int_equal(fsm_now_ms(kit.f), ms);
    fsm_free(kit_copy(kit.f));
    jump_to(ms);
}

static void budget(const char *name, const char *window)
{
    char spec[256];

    (void)snprintf(spec, sizeof spec,
                   "{\"match\":{\"team\":\"t\"},\"unit\":\"requests\",\"limit\":10,\"window\":%s}",
                   window);
    assert_int_equal(kit_put(&kit, KIND_BUDGET, name, spec), 0);
    kit_calendars(&kit);
}

static void spend(const char *name, i128 amount)
{
    const struct account_view v = kit_view(&kit, name);
    struct account_node l = {0};

    (void)fsm_lease(kit.f, v.acct, v.wid, SLICE("n1"), 1, &l);
    assert_int_equal(kit_sync(&kit, "n1", 1, ++seq, v.acct, v.wid, l.S, 0, amount), 0);
    assert_int_equal(kit_sync(&kit, "n1", 1, ++seq, v.acct, v.wid, l.S + amount, 0, 0), 0);
}

static const char *const windows[] = {"{\"every\":\"day\"}", "{\"every\":\"month\"}",
                                      "{\"every\":\"day\",\"tz\":\"Europe/Paris\"}",
                                      "{\"every\":\"rolling 24h\"}"};
static const char *const names[] = {"day", "month", "paris", "rolling"};

static void test_spending_of_both_times_counts_until_the_true_window_ends(void **state)
{
    int64_t resets_ms[ARRAY_LEN(names)];

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        budget(names[i], windows[i]);
        spend(names[i], 7);
        resets_ms[i] = kit_view(&kit, names[i]).resets_at_ms;
    }
    jump_to(KIT_T0 + 4000 * DAY_MS);
    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        assert_int_equal(kit_view(&kit, names[i]).posted, 0);
        spend(names[i], 6);
    }
    set_time(KIT_T0 + 1000);
    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        assert_int_equal(kit_view(&kit, names[i]).posted, 13);
        assert_int_equal(kit_view(&kit, names[i]).resets_at_ms, resets_ms[i]);
    }
    jump_to(KIT_T0 + 31 * DAY_MS);
    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        assert_int_equal(kit_view(&kit, names[i]).posted, 0);
    }
}

static void test_setting_it_by_a_clock_that_is_behind_frees_nothing(void **state)
{
    int64_t resets_ms[ARRAY_LEN(names)];

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        budget(names[i], windows[i]);
        spend(names[i], 7);
        resets_ms[i] = kit_view(&kit, names[i]).resets_at_ms;
    }
    set_time(KIT_T0 - 400 * DAY_MS);
    set_time(KIT_T0 - 800 * DAY_MS);
    jump_to(KIT_T0 + 1000);
    fsm_free(kit_copy(kit.f));
    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        assert_int_equal(kit_view(&kit, names[i]).posted, 7);
        assert_int_equal(kit_view(&kit, names[i]).resets_at_ms, resets_ms[i]);
    }
    set_time(KIT_T0 - 900 * DAY_MS);
    jump_to(KIT_T0 + 32 * DAY_MS); /* The true windows have ended meanwhile. */
    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        assert_int_equal(kit_view(&kit, names[i]).posted, 0);
    }
}

/* The account of a deleted budget is kept as that of an idle value of `each` is. */
static void test_frozen_accounts_outlast_a_jump_but_not_their_true_windows(void **state)
{
    struct account_view v;

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        budget(names[i], windows[i]);
        spend(names[i], 7);
        assert_int_equal(kit_delete(&kit, KIND_BUDGET, names[i]), 0);
    }
    jump_to(KIT_T0 + 400 * DAY_MS);
    set_time(KIT_T0 + 1000);
    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        assert_int_equal(kit_view(&kit, names[i]).posted, 7);
    }
    jump_to(KIT_T0 + 400 * DAY_MS);
    for (int64_t ms = 0; ms < 8 * DAY_MS; ms += CMD_JUMP_MS_MAX) {
        kit.t_ms += CMD_JUMP_MS_MAX;
        assert_int_equal(kit_apply(&kit, &(struct cmd){.type = CMD_TICK}), 0);
    }
    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        assert_int_equal(fsm_account_by_budget(kit.f, slice_str(names[i]), &v), Q_ENOTFOUND);
    }
    assert_int_equal(kit.f->tables[FSM_T_TIME].n, 1); /* Only the sum of what was set back. */
}

static void register_again(struct cmd_final *final, struct sync_cell *cell)
{
    struct cmd c = {.type = CMD_REGISTER,
                    .reg = {.node = SLICE("n1"), .inc = 2, .journal_ok = true, .last_seq = seq}};

    c.reg.finals = final;
    c.reg.n_finals = final != NULL;
    c.reg.cells = cell;
    c.reg.n_cells = cell != NULL;
    assert_int_equal(kit_apply(&kit, &c), 0);
}

static void test_credit_that_was_out_is_carried_when_it_is_reported(void **state)
{
    struct cmd_final final = {.spent = 4};
    struct account_view v;

    (void)state;
    budget("day", windows[0]);
    v = kit_view(&kit, "day");
    assert_int_equal(kit_sync(&kit, "n1", 1, ++seq, v.acct, v.wid, 0, 0, 9), 0);
    jump_to(KIT_T0 + 3 * DAY_MS);
    spend("day", 1);
    set_time(KIT_T0 + 1000);
    assert_true(fsm_member(kit.f, SLICE("n1"))->fenced);
    final.acct = v.acct;
    final.wid = v.wid;
    register_again(&final, NULL);
    assert_int_equal(kit_view(&kit, "day").posted, 5);
}

static void test_a_jump_does_not_post_presumed_credit(void **state)
{
    struct account_view v;

    (void)state;
    budget("day", windows[0]);
    v = kit_view(&kit, "day");
    assert_int_equal(kit_sync(&kit, "n1", 1, ++seq, v.acct, v.wid, 0, 0, 9), 0);
    jump_to(KIT_T0 + HOUR_MS);
    set_time(KIT_T0 + 1000);
    jump_to(KIT_T0 + 900 * DAY_MS);
    assert_int_equal(kit_delete(&kit, KIND_BUDGET, "day"), 0); /* This rolls the window. */
    jump_to(kit.t_ms + 1000);
    register_again(&(struct cmd_final){.acct = v.acct, .wid = v.wid, .spent = 4}, NULL);
    set_time(KIT_T0 + 2000);
    assert_int_equal(kit_view(&kit, "day").posted, 4);
}

static void test_usage_of_a_wrong_future_counts_once_when_that_time_comes(void **state)
{
    const int64_t future_ms = KIT_T0 + 5 * HOUR_MS;
    struct sync_cell cell = {.hour = (uint32_t)(future_ms / HOUR_MS), .sums.cost_pusd = 7};
    struct cmd_sync sync = {
        .node = SLICE("n1"), .inc = 1, .seq = ++seq, .cells = &cell, .n_cells = 1};
    struct cmd batch = {.type = CMD_BATCH, .batch = {.syncs = &sync, .n_syncs = 1}};
    struct usage_scan *scan;
    i128 cost = 0;

    (void)state;
    for (int i = 0; i < USAGE_DIMS; i++) {
        cell.dims.at[i] = SLICE("");
    }
    jump_to(future_ms);
    assert_int_equal(kit_apply(&kit, &batch), 0);
    set_time(KIT_T0 + 1000);
    jump_to(future_ms);
    cell.sums.cost_pusd = 9;
    register_again(NULL, &cell);
    scan = usage_scan_new(kit.f, 0, UINT32_MAX);
    for (struct usage_row row; usage_scan_next(scan, &row);) {
        cost += row.sums.cost_pusd;
    }
    usage_scan_free(scan);
    assert_int_equal(cost, 9);
}

static void key(const char *name, const char *expires)
{
    char spec[256];

    (void)snprintf(spec, sizeof spec, "{\"expires\":\"%s\"," KIT_MAC ",\"team\":\"t\"}", expires);
    assert_int_equal(kit_put(&kit, KIND_KEY, name, spec), 0);
}

static void expect_expiry(const char *name, const char *expires)
{
    struct resource r;

    assert_true(fsm_get(kit.f, KIND_KEY, slice_str(name), &r));
    assert_true(slice_search(r.spec, slice_str(expires)) < r.spec.n);
    assert_true(r.changed_ms <= fsm_now_ms(kit.f));
}

static void test_keys_are_neither_revived_nor_prolonged(void **state)
{
    (void)state;
    key("k0000000001", "2026-09-01T00:00:00Z");
    key("k0000000002", "2026-09-25T00:00:00Z");
    key("k0000000003", "2030-01-01T00:00:00Z");
    jump_to(KIT_T0 + 10 * DAY_MS);
    key("k0000000004", "2026-10-02T00:00:00Z");
    set_time(KIT_T0);
    expect_expiry("k0000000001", "2026-09-01T00:00:00Z");
    expect_expiry("k0000000002", "2026-09-21T14:13:20Z");
    expect_expiry("k0000000003", "2030-01-01T00:00:00Z");
    expect_expiry("k0000000004", "2026-09-22T00:00:00Z");
    assert_int_equal(fsm_rewound_ms(kit.f), 10 * DAY_MS);
}

static void log_out(const char *person)
{
    struct cmd c = {.type = CMD_TOKEN,
                    .who = SLICE("admin"),
                    .token = {.name = slice_str(person),
                              .role = TOKEN_LOGOUT,
                              .expires_ms = kit.t_ms + DAY_MS}};

    assert_int_equal(kit_apply(&kit, &c), 0);
}

static void test_a_logout_outlasts_a_jump(void **state)
{
    (void)state;
    log_out("ann@example.com");
    jump_to(KIT_T0 + 10 * DAY_MS);
    log_out("bob@example.com"); /* Each such command drops the logouts that have expired. */
    set_time(KIT_T0 + 1000);
    assert_true(fsm_token_logout_ms(kit.f, SLICE("ann@example.com")) >= KIT_T0 + DAY_MS);
}

static void test_an_override_that_had_ended_stays_ended(void **state)
{
    (void)state;
    budget("day", windows[0]);
    assert_int_equal(kit_apply(&kit, &(struct cmd){.type = CMD_ADJUST,
                                                   .adjust = {.what = CMD_ADJUST_OVERRIDE,
                                                              .budget = SLICE("day"),
                                                              .amount = 99,
                                                              .until_ms = KIT_T0 + HOUR_MS,
                                                              .key = SLICE("k"),
                                                              .reason = SLICE("a launch"),
                                                              .who = SLICE("ann")}}),
                     0);
    jump_to(KIT_T0 + 2 * HOUR_MS);
    set_time(KIT_T0 + 1000);
    assert_int_equal(kit_view(&kit, "day").limit, 10);
}

static void test_it_needs_the_clocks_of_a_majority(void **state)
{
    (void)state;
    kit.t_ms = KIT_T0 - DAY_MS;
    assert_int_equal(kit_apply(&kit, &(struct cmd){.type = CMD_SET_TIME}), Q_ECONFLICT);
    assert_int_equal(fsm_now_ms(kit.f), KIT_T0);
}

static void test_level_7_stores_nothing_new(void **state)
{
    (void)state;
    kit_start(&kit);
    kit_raise_level_to(&kit, 7);
    jump_to(KIT_T0 + DAY_MS);
    kit.t_ms = KIT_T0;
    assert_int_equal(kit_apply(&kit, &(struct cmd){.type = CMD_SET_TIME, .jump_ok = true}),
                     Q_EVERSION);
    assert_int_equal(kit.f->tables[FSM_T_TIME].n, 0);
    kit_finish(&kit);
}

int main(void)
{
#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(test_spending_of_both_times_counts_until_the_true_window_ends),
        TEST(test_setting_it_by_a_clock_that_is_behind_frees_nothing),
        TEST(test_frozen_accounts_outlast_a_jump_but_not_their_true_windows),
        TEST(test_credit_that_was_out_is_carried_when_it_is_reported),
        TEST(test_a_jump_does_not_post_presumed_credit),
        TEST(test_usage_of_a_wrong_future_counts_once_when_that_time_comes),
        TEST(test_keys_are_neither_revived_nor_prolonged),
        TEST(test_a_logout_outlasts_a_jump),
        TEST(test_an_override_that_had_ended_stays_ended),
        TEST(test_it_needs_the_clocks_of_a_majority),
        cmocka_unit_test(test_level_7_stores_nothing_new),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
