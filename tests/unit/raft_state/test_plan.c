/* Grants, transfers and rollover, in simulated time. Windows are days, and amounts are tokens. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/rng.h"
#include "raft/state/ledger.h"
#include "raft/usage/budget_history.h"
#include "tests/unit/raft_state/kit.h"

#define HOUR_MS  3600000ll
#define DAY_MS   (24 * HOUR_MS)
#define EACH     "\"each\":\"user\","
#define ROLLOVER "\"rollover\":{\"max\":150},"
#define GRANT(amount, from, until)                                                             \
    "\"grants\":[{\"name\":\"p\",\"amount\":" #amount ",\"from\":\"2026-09-" from ":00:00Z\"," \
    "\"until\":\"2026-09-" until ":00:00Z\"}],"

static struct kit kit; /* It starts on 21 September, at 14:13. */
static uint64_t seq;

static int put_in(const char *name, const char *more, int limit, const char *every)
{
    char spec[512];

    (void)snprintf(spec, sizeof spec,
                   "{%s\"limit\":%d,\"match\":{\"team\":\"t\"},\"unit\":\"tokens\","
                   "\"window\":{\"every\":\"%s\"}}",
                   more, limit, every);
    return kit_put(&kit, KIND_BUDGET, name, spec);
}

static void put(const char *name, const char *more, int limit)
{
    assert_int_equal(put_in(name, more, limit, "day"), 0);
}

static int setup(void **state)
{
    (void)state;
    kit_start(&kit);
    kit_raise_level(&kit);
    seq = 0;
    put("a", "", 100);
    put("b", "", 100);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    kit_finish(&kit);
    return 0;
}

static void pass(int64_t ms)
{
    kit.t_ms += ms;
    assert_int_equal(kit_apply(&kit, &(struct cmd){.type = CMD_TICK, .jump_ok = true}), 0);
}

static void idle(void)
{
    for (int s = 0; s < 90; s++) {
        pass(1000);
    }
}

/* Without a jump, after which idle accounts would stay in case the time is set back. */
static void wait_hours(int hours)
{
    for (int minutes = 0; minutes < 60 * hours; minutes++) {
        kit.t_ms += 60000;
        assert_int_equal(kit_apply(&kit, &(struct cmd){.type = CMD_TICK}), 0);
    }
}

static int adjust(enum cmd_adjust what, const char *budget, int amount, int64_t for_ms,
                  const char *to, const char *key)
{
    struct cmd c = {.type = CMD_ADJUST};

    c.adjust.what = what;
    c.adjust.budget = slice_str(budget);
    c.adjust.credit = amount > 0 && what != CMD_ADJUST_TRANSFER;
    c.adjust.amount = amount < 0 ? -amount : amount;
    c.adjust.until_ms = for_ms != 0 ? kit.t_ms + for_ms : 0;
    c.adjust.to = slice_str(to);
    c.adjust.key = slice_str(key);
    return kit_apply(&kit, &c);
}

static void grant(const char *budget, int amount, int64_t for_ms)
{
    assert_int_equal(adjust(CMD_ADJUST_GRANT, budget, amount, for_ms, "", ""), 0);
}

static void override(const char *budget, int limit, int64_t for_ms)
{
    assert_int_equal(adjust(CMD_ADJUST_OVERRIDE, budget, limit, for_ms, "", ""), 0);
}

static int transfer(const char *from, const char *to, int amount, const char *key)
{
    return adjust(CMD_ADJUST_TRANSFER, from, amount, 0, to, key);
}

static void meet(const char *user)
{
    struct cmd c = {.type = CMD_EACH, .each = {KIND_BUDGET, SLICE("e"), slice_str(user)}};

    assert_int_equal(kit_apply(&kit, &c), 0);
}

/* The node settles and returns so much more of the window @v, and asks for @wanted. */
static int report(struct account_view v, int settled, int returned, int wanted)
{
    struct account_node was = {.G = 0}, is = {.G = 0};

    (void)fsm_lease(kit.f, v.acct, v.wid, SLICE("n1"), 1, &was);
    assert_int_equal(
        kit_sync(&kit, "n1", 1, ++seq, v.acct, v.wid, was.S + settled, was.R + returned, wanted),
        0);
    return fsm_lease(kit.f, v.acct, v.wid, SLICE("n1"), 1, &is) ? (int)(is.G - was.G) : 0;
}

/* Spends as much of @amount as the ledger leases, and returns that. */
static int spend(const char *budget, int amount)
{
    const struct account_view v = kit_view(&kit, budget);
    const int leased = report(v, 0, 0, amount);

    (void)report(v, leased, 0, 0);
    return leased;
}

static int limit_of(const char *budget)
{
    return (int)kit_view(&kit, budget).limit;
}

static void a_grant_follows_the_limit_and_ends_with_the_window(void **state)
{
    (void)state;
    grant("a", 50, 0);
    put("a", "", 200);
    assert_int_equal(spend("a", 1000), 250);
    pass(DAY_MS);
    assert_int_equal(spend("a", 1000), 200);
    assert_int_equal(adjust(CMD_ADJUST_GRANT, "a", 5, -1, "", ""), Q_EINVAL);
}

static void a_grant_is_spent_once_and_last(void **state)
{
    struct budget_period history[BUDGET_HISTORY_MAX];
    struct account_view v;

    (void)state;
    grant("a", 80, 10 * DAY_MS);
    assert_int_equal(spend("a", 130), 130);
    pass(DAY_MS);
    assert_int_equal(spend("a", 90), 90);
    pass(3 * DAY_MS);
    assert_int_equal(spend("a", 1000), 150);
    pass(DAY_MS);
    assert_int_equal(spend("a", 1000), 100);
    v = kit_view(&kit, "a");
    assert_int_equal(budget_history_windows(kit.f, &v, history), 3);
    assert_true(history[0].limit == 180 && history[1].terms.grants == 50);
}

static void what_an_ended_grant_has_paid_costs_no_other_one(void **state)
{
    (void)state;
    grant("a", 50, HOUR_MS);
    grant("a", 40, 10 * DAY_MS);
    assert_int_equal(spend("a", 130), 130);
    pass(2 * HOUR_MS);
    assert_int_equal(limit_of("a"), 170);
    pass(DAY_MS);
    assert_int_equal(spend("a", 1000), 140);
}

static void a_rolling_window_spends_a_grant_once(void **state)
{
    int spent = 0;

    (void)state;
    assert_int_equal(put_in("r", "", 100, "rolling 1h"), 0);
    grant("r", 50, DAY_MS);
    for (int i = 0; i < 4; i++) {
        const int left = limit_of("r");

        assert_int_equal(spend("r", 1000), left);
        spent += left;
        pass(2 * HOUR_MS);
    }
    assert_int_equal(spent, 450);
}

static void leased_money_carries_only_once_it_is_back(void **state)
{
    struct account_view first;

    (void)state;
    put("a", ROLLOVER, 100);
    grant("a", 80, 10 * DAY_MS);
    first = kit_view(&kit, "a");
    assert_int_equal(report(first, 0, 0, 130), 130);
    pass(DAY_MS);
    assert_int_equal(limit_of("a"), 150);
    (void)report(first, 60, 50, 0);
    assert_int_equal(limit_of("a"), 200);
    (void)report(first, 0, 20, 0);
    assert_int_equal(spend("a", 1000), 220);
}

static void idle_windows_earn_up_to_the_cap_and_grants_do_not_carry(void **state)
{
    (void)state;
    put("a", ROLLOVER, 60);
    grant("a", 500, 0);
    assert_int_equal(spend("a", 50), 50);
    pass(2 * DAY_MS);
    assert_int_equal(limit_of("a"), 60 + 10 + 60);
    pass(5 * DAY_MS);
    assert_int_equal(spend("a", 1000), 60 + 150);
    pass(DAY_MS);
    assert_int_equal(limit_of("a"), 60);
}

static void a_late_charge_reduces_the_carry(void **state)
{
    struct cmd_sync_item late = {.O = 30};
    struct cmd_sync sync = {.node = SLICE("n1"), .inc = 1, .seq = 1, .items = &late, .n_items = 1};

    (void)state;
    put("a", ROLLOVER "\"mode\":\"soft\",", 100);
    late.acct = kit_view(&kit, "a").acct;
    late.wid = kit_view(&kit, "a").wid;
    pass(kit_view(&kit, "a").ends_at_ms - kit.t_ms);
    assert_int_equal(limit_of("a"), 200);
    assert_int_equal(
        kit_apply(&kit, &(struct cmd){.type = CMD_BATCH, .batch = {.syncs = &sync, .n_syncs = 1}}),
        0);
    assert_int_equal(limit_of("a"), 170);
}

static void zero_stops_grants_and_rollover(void **state)
{
    (void)state;
    put("a", ROLLOVER, 100);
    grant("a", 80, 10 * DAY_MS);
    assert_int_equal(spend("a", 90), 90);
    override("a", 0, 3 * DAY_MS);
    assert_int_equal(spend("a", 1), 0);
    assert_int_equal(adjust(CMD_ADJUST_GRANT, "a", 5, 0, "", ""), Q_ECONFLICT);
    assert_int_equal(transfer("b", "a", 5, ""), Q_ECONFLICT);
    pass(3 * DAY_MS);
    assert_int_equal(limit_of("a"), 180);
    put("a", ROLLOVER, 0);
    assert_int_equal(spend("a", 1), 0);
}

static void a_transfer_moves_only_free_money_once(void **state)
{
    struct account_view v;

    (void)state;
    put("a", ROLLOVER, 100);
    put("c", "", 100);
    put("soft", "\"mode\":\"soft\",", 100);
    v = kit_view(&kit, "a");
    assert_int_equal(spend("a", 30), 30);
    assert_int_equal(report(v, 0, 0, 40), 40);
    assert_int_equal(transfer("a", "b", 71, "k"), Q_ECONFLICT);
    assert_int_equal(transfer("a", "b", 50, "k"), Q_EAGAIN);
    assert_int_equal(transfer("a", "a", 1, ""), Q_EINVAL);
    assert_int_equal(transfer("a", "soft", 1, ""), Q_EINVAL);
    assert_int_equal(transfer("a", "none", 1, ""), Q_ENOTFOUND);
    (void)report(v, 0, 40, 0);
    assert_int_equal(transfer("a", "b", 50, "k"), 0);
    assert_int_equal(transfer("a", "b", 50, "k"), 0);
    assert_int_equal(transfer("a", "c", 50, "k"), Q_ECONFLICT);
    assert_int_equal(limit_of("b"), 150);
    override("a", 0, 0); /* Neither this nor a deletion brings the money back. */
    assert_int_equal(kit_delete(&kit, KIND_BUDGET, "a"), 0);
    put("a", ROLLOVER, 100);
    assert_int_equal(limit_of("a"), 50);
    pass(DAY_MS);
    assert_int_equal(limit_of("a"), 120);
    assert_int_equal(limit_of("b"), 100);
}

static void a_spec_declares_dated_grants_that_no_edit_renews(void **state)
{
    (void)state;
    put("a", GRANT(80, "22T06", "25T00"), 100);
    assert_int_equal(limit_of("a"), 100);
    pass(DAY_MS);
    assert_int_equal(spend("a", 150), 150);
    pass(DAY_MS);
    put("a", "", 100);
    assert_int_equal(limit_of("a"), 100);
    put("a", GRANT(90, "22T06", "25T00"), 100);
    assert_int_equal(limit_of("a"), 140);
    pass(2 * DAY_MS);
    assert_int_equal(limit_of("a"), 100);
    put("a", GRANT(90, "22T06", "29T00"), 100);
    assert_int_equal(spend("a", 1000), 140);
}

static void a_cut_shortens_one_window_and_does_not_carry(void **state)
{
    (void)state;
    put("a", ROLLOVER GRANT(-60, "01T00", "21T20"), 100);
    put("b", GRANT(-60, "01T00", "02T00"), 100);
    assert_int_equal(limit_of("b"), 100);
    pass(8 * HOUR_MS);
    assert_int_equal(limit_of("a"), 40);
    pass(8 * HOUR_MS);
    assert_int_equal(spend("a", 1000), 140);
    put("b", GRANT(-130, "01T00", "29T00"), 100);
    assert_int_equal(limit_of("b"), 0);
    pass(DAY_MS);
    assert_int_equal(spend("b", 1000), 70);
}

static void only_a_temporary_raise_ends_with_an_edit_and_all_end_with_the_budget(void **state)
{
    (void)state;
    override("a", 250, DAY_MS);
    override("b", 50, DAY_MS);
    put("a", "\"clamp\":false,", 100);
    assert_int_equal(limit_of("a"), 250);
    grant("a", 5, 0);
    put("a", "", 10);
    put("b", "", 400);
    assert_int_equal(limit_of("a"), 15);
    assert_int_equal(limit_of("b"), 50);
    put("e", EACH, 100);
    meet("ada");
    override("e/ada", 300, DAY_MS);
    grant("e/ada", 5, 0);
    override("e", 200, DAY_MS);
    put("e", EACH, 110);
    meet("bo");
    assert_int_equal(limit_of("e/ada"), 305);
    assert_int_equal(limit_of("e/bo"), 110);
    idle();
    for (const char *const *name = (const char *const[]){"a", "b", "e", NULL}; *name; name++) {
        assert_int_equal(kit_delete(&kit, KIND_BUDGET, *name), 0);
        put(*name, **name == 'e' ? EACH : "", 100);
    }
    assert_int_equal(limit_of("a") + limit_of("b"), 200);
    meet("ada");
    assert_int_equal(limit_of("e/ada"), 100);
    override("e/ada", 7, DAY_MS);
    assert_int_equal(spend("e/ada", 1000), 7);
}

static void an_idle_user_keeps_earning_and_a_new_one_has_earned_nothing(void **state)
{
    (void)state;
    put("e", EACH, 100);
    meet("ada");
    assert_int_equal(spend("e/ada", 80), 80);
    idle();
    assert_false(kit_view(&kit, "e/ada").live);
    put("e", EACH ROLLOVER, 90);
    idle();
    wait_hours(48);
    meet("ada");
    meet("bo");
    assert_int_equal(spend("e/ada", 1000), 90 + 10 + 90);
    assert_int_equal(spend("e/bo", 1000), 90);
    put("e", EACH, 90);
    idle();
    wait_hours(24);
    assert_int_equal(ledger_budget_account(kit.f, SLICE("e/ada")), 0);
}

static int import_carry(int carry, int64_t resets_ms)
{
    struct cmd_import it = {.budget = SLICE("usd"),
                            .spent = 1,
                            .resets_ms = resets_ms,
                            .has_carry = true,
                            .carry = carry};
    struct cmd c = {.type = CMD_ADJUST};

    c.adjust.what = CMD_ADJUST_IMPORT;
    c.adjust.imports = &it;
    c.adjust.n_imports = 1;
    assert_int_equal(kit_apply(&kit, &c), 0);
    return (int)i128_min(kit_view(&kit, "usd").terms.carry, 1000);
}

static void only_the_first_import_adds_a_carry(void **state)
{
    const int64_t resets_ms = kit.t_ms + HOUR_MS;

    (void)state;
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "usd",
                             "{\"limit\":1,\"match\":{\"team\":\"t\"},\"rollover\":{\"max\":1},"
                             "\"unit\":\"usd\",\"window\":{\"every\":\"day\"}}"),
                     0);
    assert_int_equal(import_carry(50, resets_ms), 50);
    assert_int_equal(import_carry(70, resets_ms), 50);
    assert_int_equal(import_carry(20, resets_ms), 20);
    pass(DAY_MS);
    assert_int_equal(import_carry(20, resets_ms), 1000); /* That dump is from the last period. */
}

static void setting_the_time_back_takes_back_what_skipped_windows_earned(void **state)
{
    (void)state;
    put("a", ROLLOVER, 100);
    grant("a", 80, 10 * DAY_MS);
    assert_int_equal(spend("a", 120), 120);
    pass(3 * DAY_MS);
    assert_int_equal(spend("a", 1), 1);
    kit.t_ms -= 3 * DAY_MS;
    assert_int_equal(
        kit_apply(&kit, &(struct cmd){.type = CMD_SET_TIME, .jump_ok = true, .who = SLICE("ann")}),
        0);
    assert_true(limit_of("a") == 180 && kit_view(&kit, "a").posted == 121);
}

/* Readers compute what opening the account will do, and both stay within what was given. */
static void readers_see_what_the_ledger_leases(void **state)
{
    static const char *const names[] = {"a", "b", "r"};
    const int64_t first_ms = kit.t_ms;
    int given = 0, spent = 0;
    struct rng rng;

    (void)state;
    rng_init_seed(&rng, 7);
    put("a", ROLLOVER, 100);
    assert_int_equal(put_in("r", "", 100, "rolling 24h"), 0);
    for (int i = 0; i < 3000; i++) {
        const char *name = names[rng_below(&rng, 3)];
        const int amount = 1 + (int)rng_below(&rng, 120);
        const int64_t ms = (int64_t)(1 + rng_below(&rng, 60)) * HOUR_MS;
        struct account_view v = kit_view(&kit, name);
        const int left = (int)i128_max(0, v.limit - v.posted);

        switch (rng_below(&rng, 8)) {
        case 0:
            grant(name, i % 4 == 0 ? -amount : amount, i % 3 == 0 ? 0 : ms);
            given += i % 4 == 0 ? 0 : amount;
            break;
        case 1:
            assert_int_equal(transfer(name, name[0] == 'a' ? "b" : "a", amount, ""),
                             amount > left ? Q_ECONFLICT : 0);
            break;
        case 2:
            pass(ms / 3);
            break;
        default:
            assert_int_equal(spend(name, amount), amount < left ? amount : left);
            spent += amount < left ? amount : left;
        }
        assert_true(spent <= given + 300 * ((kit.t_ms - first_ms) / DAY_MS + 2));
    }
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_grant_follows_the_limit_and_ends_with_the_window),
        TEST(a_grant_is_spent_once_and_last),
        TEST(what_an_ended_grant_has_paid_costs_no_other_one),
        TEST(a_rolling_window_spends_a_grant_once),
        TEST(leased_money_carries_only_once_it_is_back),
        TEST(idle_windows_earn_up_to_the_cap_and_grants_do_not_carry),
        TEST(a_late_charge_reduces_the_carry),
        TEST(zero_stops_grants_and_rollover),
        TEST(a_transfer_moves_only_free_money_once),
        TEST(a_spec_declares_dated_grants_that_no_edit_renews),
        TEST(a_cut_shortens_one_window_and_does_not_carry),
        TEST(only_a_temporary_raise_ends_with_an_edit_and_all_end_with_the_budget),
        TEST(an_idle_user_keeps_earning_and_a_new_one_has_earned_nothing),
        TEST(only_the_first_import_adds_a_carry),
        TEST(setting_the_time_back_takes_back_what_skipped_windows_earned),
        TEST(readers_see_what_the_ledger_leases),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
