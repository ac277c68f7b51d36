/* Margins in the state machine: they only grow, tell of it once, and end. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "raft/state/conditions/fsm_allowance.h"
#include "raft/state/conditions/fsm_condition.h"
#include "tests/unit/raft_state/kit.h"

#define PROVIDER "{\"dialect\":\"openai\",\"base_url\":\"http://127.0.0.1:1\"}"
#define BUDGET \
    "{\"match\":{\"team\":\"t\"},\"unit\":\"usd\",\"limit\":1,\"window\":{\"every\":\"once\"}}"

static struct kit k;

static int set_up(void **state)
{
    (void)state;
    kit_start(&k);
    kit_raise_level(&k);
    return kit_put(&k, KIND_BUDGET, "b", BUDGET) | kit_put(&k, KIND_PROVIDER, "p", PROVIDER) |
           kit_put(&k, KIND_PROVIDER, "q", PROVIDER);
}

static int tear_down(void **state)
{
    (void)state;
    kit_finish(&k);
    return 0;
}

static void learn(const char *provider, const char *model, enum unit unit, i128 amount)
{
    struct margin m = {.provider = slice_str(provider), .model = slice_str(model), .key = "k"};
    struct buf details;
    struct cmd c;

    m.amount[unit] = m.overrun = amount;
    m.acct = kit_view(&k, "b").acct;
    buf_init(&details, CMD_CONDITION_DETAILS_BYTES_MAX);
    c = fsm_margin_raise_cmd(&m, &details);
    assert_int_equal(kit_apply(&k, &c), 0);
    buf_deinit(&details);
}

static int reset(const char *provider, const char *model)
{
    struct cmd c = fsm_margin_reset_cmd(slice_str(provider), slice_str(model));

    return kit_apply(&k, &c);
}

static void pass(int64_t ms)
{
    k.t_ms += ms;
    assert_int_equal(kit_apply(&k, &(struct cmd){.type = CMD_TICK, .jump_ok = true}), 0);
}

static size_t count(void)
{
    size_t n = 0;

    for (struct margin m = {0}; fsm_margin_next(k.f, &m);) {
        n++;
    }
    return n;
}

static void test_only_growth_changes_a_margin(void **state)
{
    struct margin m;

    (void)state;
    learn("p", "m", UNIT_USD, 50);
    learn("p", "m", UNIT_USD, 50);
    learn("p", "m", UNIT_USD, 20);
    learn("gone", "m", UNIT_USD, 20);
    assert_int_equal(fsm_event_last(k.f), 1);
    learn("p", "m", UNIT_TOKENS, 9);
    assert_true(fsm_margin_get(k.f, SLICE("p"), SLICE("m"), &m));
    assert_true(m.amount[UNIT_USD] == 50 && m.amount[UNIT_TOKENS] == 9);
    learn("p", "m", UNIT_USD, MARGIN_AMOUNT_MAX * 1000);
    assert_true(fsm_margin_get(k.f, SLICE("p"), SLICE("m"), &m));
    assert_true(m.amount[UNIT_USD] == MARGIN_AMOUNT_MAX);
    assert_int_equal(fsm_event_last(k.f), 3);
}

static void test_a_margin_expires_after_it_last_grew(void **state)
{
    (void)state;
    learn("p", "a", UNIT_USD, 1);
    learn("p", "b", UNIT_USD, 1);
    learn("p", "c", UNIT_USD, 1);
    learn("q", "a", UNIT_USD, 1);
    pass(MARGIN_LIFETIME_MS - 1000);
    learn("p", "b", UNIT_USD, 2);
    assert_int_equal(count(), 4);
    pass(1000);
    assert_int_equal(count(), 1);
    pass(MARGIN_LIFETIME_MS);
    assert_int_equal(count(), 0);
}

static void test_a_margin_ends_by_a_reset_or_with_its_provider(void **state)
{
    (void)state;
    learn("p", "a", UNIT_USD, 1);
    learn("p", "b", UNIT_USD, 1);
    learn("p", "c", UNIT_USD, 1);
    learn("q", "a", UNIT_USD, 1);
    assert_int_equal(reset("p", "a"), 0);
    assert_int_equal(reset("p", "a"), Q_ENOTFOUND);
    assert_int_equal(count(), 3);
    assert_int_equal(reset("p", ""), 0);
    assert_int_equal(reset("p", ""), 0);
    assert_int_equal(reset("unknown", ""), Q_ENOTFOUND);
    assert_int_equal(count(), 1);
    assert_int_equal(kit_delete(&k, KIND_PROVIDER, "q"), 0);
    assert_int_equal(kit_put(&k, KIND_PROVIDER, "q", PROVIDER), 0);
    assert_int_equal(count(), 0);
}

static void raise_allowance(const char *account, i128 amount)
{
    char text[AMOUNT_TEXT_BYTES];
    struct cmd c = fsm_allowance_raise_cmd(slice_str(account), amount, text);

    assert_int_equal(kit_apply(&k, &c), 0);
}

static int64_t allowance_of(const char *account)
{
    for (struct raised_allowance r = {0}; fsm_allowance_next(k.f, &r);) {
        if (slice_eq(r.key, slice_str(account))) {
            return (int64_t)r.amount;
        }
    }
    return 0;
}

static void test_an_allowance_stays_raised_for_a_day(void **state)
{
    (void)state;
    raise_allowance("b/ada", 50);
    raise_allowance("b/bob", 7);
    raise_allowance("gone", 7);
    assert_int_equal(allowance_of("gone"), 0);
    pass(MARGIN_LIFETIME_MS - 1000);
    raise_allowance("b/ada", 20);
    raise_allowance("b/bob", 8);
    assert_int_equal(allowance_of("b/ada"), 50);
    pass(1000);
    assert_int_equal(allowance_of("b/ada"), 0);
    assert_int_equal(allowance_of("b/bob"), 8);
    assert_int_equal(kit_delete(&k, KIND_BUDGET, "b"), 0);
    assert_int_equal(allowance_of("b/bob"), 0);
}

static void test_the_oldest_allowance_makes_room(void **state)
{
    char name[32];

    (void)state;
    raise_allowance("b/oldest", 1);
    pass(1000);
    for (int i = 0; i < RAISED_ALLOWANCES_MAX; i++) {
        (void)snprintf(name, sizeof name, "b/%d", i);
        raise_allowance(name, 2);
    }
    assert_int_equal(allowance_of("b/oldest"), 0);
    assert_int_equal(allowance_of("b/0") + allowance_of(name), 4);
}

int main(void)
{
#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_an_allowance_stays_raised_for_a_day, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(test_the_oldest_allowance_makes_room, set_up, tear_down),
        TEST(test_only_growth_changes_a_margin),
        TEST(test_a_margin_expires_after_it_last_grew),
        TEST(test_a_margin_ends_by_a_reset_or_with_its_provider),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
