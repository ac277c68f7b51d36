/* Tests that an approval raises a budget exactly once, and that requests stay bounded. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "raft/state/approvals/budget_request.h"
#include "tests/unit/raft_state/kit.h"

#define DAY_MS 86400000ll
#define BUDGET(more, window) \
    "{" more "\"limit\":10,\"match\":{\"team\":\"t\"},\"unit\":\"requests\",\"window\":" window "}"
#define DAILY "{\"every\":\"day\"}"
#define ONCE  "{\"every\":\"once\"}"

static struct kit kit;

static int setup(void **state)
{
    (void)state;
    kit_start(&kit);
    kit_raise_level(&kit);
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "b", BUDGET("", DAILY)), 0);
    kit_calendars(&kit);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    kit_finish(&kit);
    return 0;
}

static int ask_in(const char *team, const char *who, const char *budget, const char *value)
{
    struct cmd c = {.type = CMD_BUDGET_REQUEST,
                    .who = slice_str(who),
                    .team = slice_str(team),
                    .budget_request = {BUDGET_REQUEST_PENDING, 0, slice_str(budget),
                                       slice_str(value), 5, SLICE("why")}};

    return kit_apply(&kit, &c);
}

static uint64_t ask(const char *who, const char *budget, const char *value)
{
    assert_int_equal(ask_in("t", who, budget, value), 0);
    return kit.res.revision;
}

static int decide(uint64_t id, uint32_t status, i128 amount)
{
    struct cmd c = {.type = CMD_BUDGET_REQUEST,
                    .who = SLICE("boss"),
                    .budget_request = {status, id, SLICE(""), SLICE(""), amount, SLICE("")}};

    return kit_apply(&kit, &c);
}

static void pass(int64_t ms)
{
    struct cmd tick = {.type = CMD_TICK, .jump_ok = true};

    kit.t_ms += ms;
    assert_int_equal(kit_apply(&kit, &tick), 0);
}

static void test_an_approval_takes_effect_once_and_ends_with_the_window(void **state)
{
    const uint64_t first = ask("ada", "b", ""), second = ask("bob", "b", "");
    struct event_view e;

    (void)state;
    assert_int_equal(ask_in("t", "ada", "b", ""), Q_ECONFLICT);
    assert_int_equal(decide(first, BUDGET_REQUEST_APPROVED, 0), 0);
    assert_int_equal(decide(first, BUDGET_REQUEST_APPROVED, 0), Q_ECONFLICT);
    assert_int_equal(decide(first, BUDGET_REQUEST_DECLINED, 0), Q_ECONFLICT);
    assert_true(kit_view(&kit, "b").limit == 15);
    assert_int_equal(decide(second, BUDGET_REQUEST_STATUS_N_, 0), Q_ENOTFOUND);
    assert_int_equal(decide(second, BUDGET_REQUEST_APPROVED, 2), 0);
    assert_true(kit_view(&kit, "b").limit == 17);
    assert_int_equal(kit_view(&kit, "b").changes_at_ms, kit_view(&kit, "b").ends_at_ms);
    assert_int_equal(fsm_event_last(kit.f), 4);
    assert_true(fsm_event_next(kit.f, 3, &e) && e.what == EVENT_BUDGET_DECIDED);
    pass(DAY_MS);
    assert_true(kit_view(&kit, "b").limit == 10);
}

static void test_an_approval_does_not_prolong_an_override(void **state)
{
    struct cmd c = {.type = CMD_ADJUST};

    (void)state;
    c.adjust.what = CMD_ADJUST_OVERRIDE;
    c.adjust.budget = SLICE("b");
    c.adjust.amount = 1000;
    c.adjust.until_ms = kit.t_ms + 60000;
    assert_int_equal(kit_apply(&kit, &c), 0);
    assert_int_equal(decide(ask("ada", "b", ""), BUDGET_REQUEST_APPROVED, 0), 0);
    assert_true(kit_view(&kit, "b").limit == 1005);
    assert_int_equal(kit_view(&kit, "b").override_until_ms, c.adjust.until_ms);
}

static void test_a_value_that_has_spent_nothing_keeps_its_grant_while_idle(void **state)
{
    (void)state;
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "e", BUDGET("\"each\":\"user\",", ONCE)), 0);
    assert_int_equal(ask_in("t", "ada", "e", ""), Q_ENOTFOUND);
    assert_int_equal(decide(ask("ada", "e", "ada"), BUDGET_REQUEST_APPROVED, 0), 0);
    pass(DAY_MS);
    for (int i = 0; i < 30; i++) {
        pass(1000);
    }
    assert_true(fsm_budget_rests(kit.f, SLICE("e/ada")));
    assert_true(kit_view(&kit, "e/ada").limit == 15);
}

static void test_a_request_is_declined_when_its_budget_is_deleted(void **state)
{
    const uint64_t id = ask("ada", "b", "");
    struct budget_request r;
    uint64_t other;

    (void)state;
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "e", BUDGET("\"each\":\"user\",", ONCE)), 0);
    other = ask("ada", "e", "ada");
    assert_int_equal(kit_delete(&kit, KIND_BUDGET, "b"), 0);
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "b", BUDGET("", ONCE)), 0);
    assert_int_equal(decide(id, BUDGET_REQUEST_APPROVED, 0), Q_ECONFLICT);
    assert_true(budget_request_get(fsm_budget_requests(kit.f), kit.t_ms, other, &r));
    assert_int_equal(r.status, BUDGET_REQUEST_PENDING);
    assert_int_equal(kit_delete(&kit, KIND_BUDGET, "e"), 0);
    assert_true(budget_request_get(fsm_budget_requests(kit.f), kit.t_ms, other, &r));
    assert_int_equal(r.status, BUDGET_REQUEST_DECLINED);
}

static void test_a_requester_has_a_daily_limit_and_requests_expire(void **state)
{
    uint64_t id;

    (void)state;
    for (int i = 0; i < BUDGET_REQUESTS_DAY_MAX; i++) {
        assert_int_equal(decide(ask("ada", "b", ""), BUDGET_REQUEST_WITHDRAWN, 0), 0);
    }
    assert_int_equal(ask_in("t", "ada", "b", ""), Q_EQUOTA);
    pass(DAY_MS);
    id = ask("ada", "b", "");
    pass(BUDGET_REQUEST_KEEP_MS);
    assert_int_equal(decide(id, BUDGET_REQUEST_APPROVED, 0), Q_ENOTFOUND);
    assert_true(ask("ada", "b", "") > id);
    assert_int_equal(fsm_budget_requests(kit.f)->n, 1);
}

static void test_pending_requests_are_bounded_and_never_displaced(void **state)
{
    static const struct table_type type = {"requests", 1, 0, budget_request_bind, 0};
    const struct slice none = SLICE("");
    struct budget_request r = {
        .value = none, .reason = none, .created_ms = 1, .decided_by = none, .comment = none};
    struct table t;
    char team[16];

    (void)state;
    table_init(&t, &type);
    r.budget = SLICE("b");
    r.requester = SLICE("many");
    for (r.id = 1; r.id <= BUDGET_REQUESTS_MAX; r.id++) {
        (void)snprintf(team, sizeof team, "t%d", (int)((r.id - 1) / BUDGET_REQUESTS_TEAM_MAX));
        r.team = slice_str(team);
        budget_request_put(&t, &r);
    }
    r.requester = SLICE("ada");
    r.team = SLICE("new");
    assert_int_equal(budget_request_admit(&t, &r), BUDGET_REQUEST_TOO_MANY);
    r.id = 7;
    r.status = BUDGET_REQUEST_DECLINED;
    budget_request_put(&t, &r);
    r.team = SLICE("t1");
    assert_int_equal(budget_request_admit(&t, &r), BUDGET_REQUEST_TOO_MANY);
    r.team = SLICE("new");
    assert_int_equal(budget_request_admit(&t, &r), BUDGET_REQUEST_FITS);
    assert_false(budget_request_get(&t, 1, 7, &r));
    assert_int_equal(t.n, BUDGET_REQUESTS_MAX - 1);
    table_deinit(&t);
}

#define STEPS "\"each\":\"user\",\"self_approve\":5,\"self_approve_max\":62,"

static int step_to(i128 limit)
{
    struct cmd c = {
        .type = CMD_BUDGET_REQUEST,
        .who = SLICE("ada"),
        .team = SLICE("t"),
        .budget_request = {CMD_BUDGET_STEP, 0, SLICE("e"), SLICE("ada"), limit, SLICE("")}};

    return kit_apply(&kit, &c);
}

static void test_steps_count_once_up_to_the_maximum_of_each_window(void **state)
{
    static const char *const specs[] = {BUDGET(STEPS, DAILY),
                                        BUDGET(STEPS, "{\"every\":\"rolling 1h\"}")};

    (void)state;
    for (size_t day = 0; day < 4; day++) {
        assert_int_equal(kit_put(&kit, KIND_BUDGET, "e", specs[day / 2]), 0);
        kit_calendars(&kit);
        for (i128 limit = 15; limit <= 70; limit += 5) {
            assert_int_equal(step_to(limit + 5), Q_ECONFLICT);
            assert_int_equal(step_to(limit), 0);
            assert_int_equal(step_to(limit), Q_ECONFLICT);
        }
        assert_int_equal(step_to(72), 0);
        assert_int_equal(step_to(77), Q_ECONFLICT);
        assert_true(kit_view(&kit, "e/ada").limit == 72);
        /* Steps use up none of the day's requests to an admin. */
        assert_int_equal(decide(ask("ada", "e", "ada"), BUDGET_REQUEST_APPROVED, 0), 0);
        pass(DAY_MS);
    }
}

static void test_a_step_respects_an_admins_override(void **state)
{
    struct cmd c = {.type = CMD_ADJUST};
    uint64_t id;

    (void)state;
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "e", BUDGET(STEPS, DAILY)), 0);
    id = ask("ada", "e", "ada");
    assert_int_equal(step_to(15), 0);
    assert_int_equal(decide(id, BUDGET_REQUEST_APPROVED, 0), Q_ECONFLICT);
    c.adjust.what = CMD_ADJUST_OVERRIDE;
    c.adjust.budget = SLICE("e/ada");
    c.adjust.until_ms = kit.t_ms + 60000;
    assert_int_equal(kit_apply(&kit, &c), 0);
    assert_int_equal(step_to(5), Q_ECONFLICT);
    c.adjust.amount = 20;
    c.adjust.until_ms = kit.t_ms + 2 * DAY_MS;
    assert_int_equal(kit_apply(&kit, &c), 0);
    assert_int_equal(step_to(30), Q_ECONFLICT);
    c.adjust.until_ms = kit.t_ms + 60000;
    assert_int_equal(kit_apply(&kit, &c), 0);
    assert_int_equal(step_to(30), 0); /* Both steps come on top of it, and outlast it. */
    pass(60000);
    assert_true(kit_view(&kit, "e/ada").limit == 20);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_an_approval_takes_effect_once_and_ends_with_the_window),
        TEST(test_an_approval_does_not_prolong_an_override),
        TEST(test_a_value_that_has_spent_nothing_keeps_its_grant_while_idle),
        TEST(test_a_request_is_declined_when_its_budget_is_deleted),
        TEST(test_steps_count_once_up_to_the_maximum_of_each_window),
        TEST(test_a_step_respects_an_admins_override),
        TEST(test_a_requester_has_a_daily_limit_and_requests_expire),
        cmocka_unit_test(test_pending_requests_are_bounded_and_never_displaced)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
