/* CMD_OPEN, and when values end whose credit has been returned. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "raft/state/fsm_i.h"
#include "raft/state/permit.h"
#include "tests/unit/raft_state/kit.h"

#define TOKENS(mode)                                                                    \
    "{\"each\":\"user\",\"limit\":20,\"match\":{\"team\":\"t\"},\"mode\":\"" mode "\"," \
    "\"unit\":\"tokens\",\"window\":{\"every\":\"once\"}}"
#define RATE   "{\"each\":\"user\",\"match\":{\"team\":\"t\"},\"requests_per_minute\":6}"
#define WALLET "{\"each\":\"user\",\"match\":{\"team\":\"t\"},\"prepaid\":true}"

static struct kit kit;

static int setup(void **state)
{
    (void)state;
    kit_start(&kit);
    kit_raise_level(&kit);
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "day", TOKENS("hard")), 0);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    kit_finish(&kit);
    return 0;
}

static struct cmd_open_item item(enum kind kind, const char *name, const char *value, i128 amount)
{
    return (struct cmd_open_item){kind, slice_str(name), slice_str(value), false, amount};
}

static int open_all(struct cmd_open_item *items, size_t n, bool is_short_of_memory)
{
    struct cmd c = {.type = CMD_OPEN,
                    .team = SLICE("t"),
                    .open = {SLICE("n1"), 1, is_short_of_memory, items, n, SLICE("")}};

    return kit_apply(&kit, &c);
}

static void open_one(const char *name, const char *value, i128 amount)
{
    struct cmd_open_item one = item(KIND_BUDGET, name, value, amount);

    assert_int_equal(open_all(&one, 1, false), 0);
}

static bool exists(enum kind kind, const char *name)
{
    return fsm_get(kit.f, kind, slice_str(name), NULL);
}

static void pass_seconds(int n)
{
    for (int i = 0; i < n; i++) {
        kit.t_ms += 1000;
        assert_int_equal(kit_apply(&kit, &(struct cmd){.type = CMD_TICK}), 0);
    }
}

static void one_command_grants_all_leases_and_permits(void **state)
{
    struct cmd_open_item items[] = {item(KIND_BUDGET, "day", "ada", 5),
                                    item(KIND_BUDGET, "month", "ada", 1000),
                                    item(KIND_LIMIT, "rate", "ada", 0)};
    char pool[PERMIT_KEY_BYTES];

    (void)state;
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "month", TOKENS("hard")), 0);
    assert_int_equal(kit_put(&kit, KIND_LIMIT, "rate", RATE), 0);
    for (int repeat = 0; repeat < 2; repeat++) {
        assert_int_equal(open_all(items, ARRAY_LEN(items), false), 0);
        assert_true(kit_view(&kit, "day/ada").held == 5);
        assert_true(kit_view(&kit, "month/ada").held == 20);
        assert_non_null(permit_share_next(
            kit.f, permit_key(pool, KIND_LIMIT, METER_REQUESTS_MINUTE, SLICE("rate/ada")), NULL));
    }
}

static void another_incarnation_gets_no_lease(void **state)
{
    (void)state;
    assert_int_equal(kit_register(&kit, "n1", 2), 0);
    open_one("day", "ada", 5);
    assert_true(kit_view(&kit, "day/ada").held == 0);
}

static void a_customer_without_credit_gets_nothing_else(void **state)
{
    struct cmd_open_item items[] = {item(KIND_BUDGET, "wallet", "ada", 5),
                                    item(KIND_BUDGET, "day", "ada", 5)};

    (void)state;
    items[0].is_customer = true;
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "wallet", WALLET), 0);
    assert_int_equal(open_all(items, ARRAY_LEN(items), false), Q_ENOSPC);
    assert_false(exists(KIND_BUDGET, "day/ada"));
}

static void a_refused_command_grants_nothing(void **state)
{
    struct cmd_open_item items[] = {item(KIND_BUDGET, "day", "ada", 5),
                                    item(KIND_BUDGET, "wallet", "ada", 5)};

    (void)state;
    items[1].is_customer = true;
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "wallet", WALLET), 0);
    assert_int_equal(open_all(items, ARRAY_LEN(items), false), Q_ENOSPC);
    assert_true(kit_view(&kit, "day/ada").held == 0);
}

static void spend_and_return(const char *budget, i128 spent, i128 returned)
{
    const struct account_view v = kit_view(&kit, budget);

    assert_int_equal(kit_sync(&kit, "n1", 1, 0, v.acct, v.wid, spent, returned, 0), 0);
}

static void a_value_ends_a_minute_after_its_credit_is_back(void **state)
{
    (void)state;
    open_one("day", "ada", 5);
    open_one("day", "bob", 5);
    spend_and_return("day/ada", 3, 2);
    pass_seconds(55);
    assert_true(exists(KIND_BUDGET, "day/ada"));
    pass_seconds(20);
    assert_false(exists(KIND_BUDGET, "day/ada"));
    assert_true(exists(KIND_BUDGET, "day/bob"));
    assert_int_equal(kit.f->tables[FSM_T_LEASE].n, 1);
    open_one("day", "ada", 100);
    assert_true(kit_view(&kit, "day/ada").posted == 3 && kit_view(&kit, "day/ada").held == 17);
}

static void a_shortage_of_memory_ends_only_what_no_request_can_be_using(void **state)
{
    char name[16];

    (void)state;
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "soft", TOKENS("soft")), 0);
    open_one("day", "ada", 5);
    open_one("day", "bob", 5);
    open_one("soft", "ada", 0);
    spend_and_return("day/ada", 3, 2);
    pass_seconds(3);
    for (int i = 0; i < 100; i++) {
        struct cmd_open_item items[2];
        (void)snprintf(name, sizeof name, "u%d", i);
        items[0] = item(KIND_BUDGET, "day", name, 0);
        items[1] = item(KIND_BUDGET, "soft", name, 0);
        assert_int_equal(open_all(items, 2, true), 0);
    }
    assert_false(exists(KIND_BUDGET, "day/ada"));
    assert_true(kit_view(&kit, "day/ada").posted == 3);
    assert_true(exists(KIND_BUDGET, "day/bob"));
    assert_true(exists(KIND_BUDGET, "day/u0"));
    assert_true(exists(KIND_BUDGET, "soft/ada"));
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(one_command_grants_all_leases_and_permits),
        TEST(another_incarnation_gets_no_lease),
        TEST(a_customer_without_credit_gets_nothing_else),
        TEST(a_refused_command_grants_nothing),
        TEST(a_value_ends_a_minute_after_its_credit_is_back),
        TEST(a_shortage_of_memory_ends_only_what_no_request_can_be_using),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
