/* No key is made that a member of an older version would refuse. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "node/gov/level.h"
#include "tests/unit/raft_state/kit.h"

static void announce(struct kit *k, uint32_t level)
{
    struct cmd c = {.type = CMD_MEMBER,
                    .member = {.name = SLICE("n2"),
                               .raft_id = 2,
                               .peer_addr = SLICE("127.0.0.1:8083"),
                               .level = level}};

    assert_int_equal(kit_apply(k, &c), 0);
}

static int check(const struct kit *k, const char *spec)
{
    struct errmsg err = {{0}};

    return level_check_key(k->f, SLICE("app"), slice_str(spec), &err);
}

static void test_the_oldest_member_decides(void **state)
{
    static const char can[] = "{\"can\":[\"read\"]}", byok[] = "{\"byok\":\"allow\"}";
    struct kit k;

    (void)state;
    kit_start(&k);
    assert_int_equal(check(&k, can), 0); /* A first start. */
    announce(&k, 5);
    assert_int_equal(check(&k, "{\"team\":\"t\"}"), 0);
    assert_int_equal(check(&k, byok), Q_EINVAL);
    assert_int_equal(check(&k, can), Q_EINVAL);
    assert_int_equal(check(&k, "{\"oidc_group\":\"staff\"}"), Q_EINVAL);
    announce(&k, CMD_LEVEL);
    assert_int_equal(check(&k, can), 0);
    kit_finish(&k);
}

static void test_a_teams_budget_events_wait_for_their_level(void **state)
{
    const struct slice alerts = SLICE("{\"team\":\"t\",\"events\":[\"alert.firing\"]}");
    const struct slice budgets = SLICE("{\"team\":\"t\",\"events\":[\"budget.alert\"]}");
    struct errmsg err;

    (void)state;
    assert_int_equal(spec_check_level(KIND_WEBHOOK, SLICE("w"), alerts, 10, &err), 0);
    assert_int_equal(spec_check_level(KIND_WEBHOOK, SLICE("w"), budgets, 10, &err), Q_EINVAL);
    assert_int_equal(spec_check_level(KIND_WEBHOOK, SLICE("w"), budgets, 11, &err), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_teams_budget_events_wait_for_their_level),
        cmocka_unit_test(test_the_oldest_member_decides)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
