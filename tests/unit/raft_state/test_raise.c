/* One override raises all values of a budget with `each`, and ends for all of them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "raft/state/ledger.h"
#include "tests/unit/raft_state/kit.h"

#define MINUTE_MS 60000ll
#define USERS(limit)                                                                          \
    "{\"each\":\"user\",\"limit\":" #limit ",\"match\":{\"team\":\"t\"},\"unit\":\"tokens\"," \
    "\"window\":{\"every\":\"month\"}}"

static struct kit kit;

static int setup(void **state)
{
    (void)state;
    kit_start(&kit);
    kit_raise_level_to(&kit, COMPATIBILITY_LEVEL_2); /* The setting can still change. */
    assert_int_equal(kit_put(&kit, KIND_SETTING, "compatibility", "{\"level\":0}"), 0);
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "users", USERS(20)), 0);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    kit_finish(&kit);
    return 0;
}

/* With 0 @minutes, it ends the override. */
static int override(const char *budget, int limit, int minutes)
{
    return kit_apply(
        &kit, &(struct cmd){.type = CMD_ADJUST,
                            .adjust = {.what = CMD_ADJUST_OVERRIDE,
                                       .budget = slice_str(budget),
                                       .amount = limit,
                                       .until_ms = minutes ? kit.t_ms + minutes * MINUTE_MS : 0,
                                       .reason = SLICE("launch"),
                                       .key = SLICE(""),
                                       .who = SLICE(""),
                                       .node = SLICE("")}});
}

static void meet(const char *user)
{
    struct cmd c = {.type = CMD_EACH, .each = {KIND_BUDGET, SLICE("users"), slice_str(user)}};

    assert_int_equal(kit_apply(&kit, &c), 0);
}

static void pass(int minutes)
{
    for (int i = 0; i < minutes; i++) {
        kit.t_ms += MINUTE_MS;
        assert_int_equal(kit_apply(&kit, &(struct cmd){.type = CMD_TICK}), 0);
    }
}

/* Reports @spent in all, asks for far more, and returns what the node then holds. */
static int lease(const char *budget, uint64_t seq, int spent, int returned)
{
    const struct account_view v = kit_view(&kit, budget);

    assert_int_equal(kit_sync(&kit, "n1", 1, seq, v.acct, v.wid, spent, returned, 1000), 0);
    return (int)kit_view(&kit, budget).held;
}

static void grants_follow_the_raise_and_its_end(void **state)
{
    (void)state;
    meet("ada");
    assert_int_equal(lease("users/ada", 1, 0, 0), 20);
    assert_int_equal(override("users", 50, 2), 0);
    assert_int_equal(lease("users/ada", 2, 20, 0), 30);
    meet("new");
    assert_int_equal(lease("users/new", 3, 0, 0), 50);
    pass(3);
    assert_int_equal(lease("users/ada", 4, 25, 25), 0);
    assert_int_equal(lease("users/new", 5, 5, 45), 15);
    assert_true(kit_view(&kit, "users/ada").overrun == 0);
}

static void no_account_is_written(void **state)
{
    struct ledger_account a;

    (void)state;
    meet("ada");
    assert_int_equal(override("users", 50, 60), 0);
    assert_true(ledger_account(kit.f, kit_view(&kit, "users/ada").acct, &a) && a.cur.limit == 20);
    assert_true(kit_view(&kit, "users/ada").limit == 50);
}

static void an_idle_value_is_raised_too(void **state)
{
    (void)state;
    meet("ada");
    assert_int_equal(lease("users/ada", 1, 0, 0), 20);
    assert_int_equal(lease("users/ada", 2, 20, 0), 0);
    for (int s = 0; s < 90; s++) {
        kit.t_ms += 1000;
        assert_int_equal(kit_apply(&kit, &(struct cmd){.type = CMD_TICK}), 0);
    }
    assert_false(kit_view(&kit, "users/ada").live);
    assert_int_equal(override("users", 50, 60), 0);
    meet("ada");
    assert_int_equal(lease("users/ada", 3, 0, 0), 30);
}

static void the_higher_override_holds_unless_the_own_is_a_cut(void **state)
{
    static const char *const names[] = {"users/cut", "users/less", "users/more"};
    static const int own[] = {5, 30, 80}, raised[] = {5, 50, 80};

    (void)state;
    for (size_t i = 0; i < 3; i++) {
        meet(names[i] + sizeof "users");
        assert_int_equal(override(names[i], own[i], 60), 0);
    }
    assert_int_equal(override("users", 50, 2), 0);
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal((int)kit_view(&kit, names[i]).limit, raised[i]);
    }
    assert_int_equal(override("users", 0, 0), 0);
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal((int)kit_view(&kit, names[i]).limit, own[i]);
    }
}

static void a_merged_user_keeps_only_their_own_override(void **state)
{
    (void)state;
    meet("Ada@x");
    assert_int_equal(override("users/Ada@x", 30, 60), 0);
    assert_int_equal(override("users", 50, 2), 0);
    assert_int_equal(kit_put(&kit, KIND_SETTING, "compatibility", "{\"level\":1}"), 0);
    pass(3);
    assert_int_equal((int)kit_view(&kit, "users/ada@x").limit, 30);
}

static void it_never_lowers_a_limit(void **state)
{
    (void)state;
    meet("ada");
    assert_int_equal(override("users", 20, 60), Q_EINVAL);
    assert_int_equal(override("users", 50, -1), Q_EINVAL);
    assert_int_equal(override("users", 50, 60), 0);
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "users", USERS(10)), 0);
    assert_true(kit_view(&kit, "users/ada").limit == 50);
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "users", USERS(70)), 0);
    assert_true(kit_view(&kit, "users/ada").limit == 70);
}

static void it_ends_with_its_budget(void **state)
{
    (void)state;
    assert_int_equal(override("users", 50, 60), 0);
    assert_int_equal(kit_delete(&kit, KIND_BUDGET, "users"), 0);
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "users", USERS(20)), 0);
    meet("ada");
    assert_true(kit_view(&kit, "users/ada").limit == 20);
}

static void setting_the_time_back_does_not_revive_it(void **state)
{
    (void)state;
    assert_int_equal(override("users", 50, 2), 0);
    pass(3);
    kit.t_ms -= 2 * MINUTE_MS;
    assert_int_equal(
        kit_apply(&kit, &(struct cmd){.type = CMD_SET_TIME, .jump_ok = true, .who = SLICE("ann")}),
        0);
    meet("ada");
    assert_true(kit_view(&kit, "users/ada").limit == 20);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(grants_follow_the_raise_and_its_end),
        TEST(no_account_is_written),
        TEST(an_idle_value_is_raised_too),
        TEST(the_higher_override_holds_unless_the_own_is_a_cut),
        TEST(a_merged_user_keeps_only_their_own_override),
        TEST(it_never_lowers_a_limit),
        TEST(it_ends_with_its_budget),
        TEST(setting_the_time_back_does_not_revive_it),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
