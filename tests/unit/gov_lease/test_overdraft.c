/* A budget of 10 USD that lets a node without a leader spend 2 USD beyond its lease. Every test
 * runs with both kinds of journal. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "node/gov/lease/manager.h"
#include "raft/state/ledger.h"
#include "tests/unit/gov_lease/disk.h"
#include "tests/unit/gov_lease/lone.h"

#define HALF (LONE_USD / 2)

static struct lone n;
static bool watermark;

static void put_budget(const char *name, const char *every, const char *more)
{
    char spec[256];

    (void)snprintf(spec, sizeof spec,
                   "{\"match\":{\"team\":\"t\"},\"unit\":\"usd\",\"window\":{\"every\":\"%s\"},%s}",
                   every, more);
    assert_int_equal(kit_put(&n.kit, KIND_BUDGET, name, spec), 0);
}

#define OPEN "\"on_quorum_loss\":\"open\",\"overdraft_per_node\":2"

static int setup(void **state)
{
    (void)state;
    lone_init(&n);
    kit_raise_level(&n.kit);
    n.watermark = watermark;
    n.stingy = true;
    put_budget("b", "hour", "\"limit\":10," OPEN);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    lone_deinit(&n);
    return 0;
}

static bool has_no_replies(struct lone *l)
{
    return list_empty(&l->replies);
}

/* The leader's last replies arrive before it is missed, and timers start from the new time. */
static void set_quorum(bool has)
{
    n.deaf = n.no_quorum = !has;
    if (has) {
        gov_on_leader(n.gov, true);
        return;
    }
    lone_run(&n, has_no_replies);
    gov_on_leader(n.gov, false);
    lone_skip(PARK_MS);
    lone_run(&n, has_no_replies);
}

static bool is_decided(struct lone *l)
{
    return l->n_open + l->n_refused == l->n_waiting;
}

/* Returns NULL if it is refused. */
static struct reservation *ask(unsigned worker, int64_t usd)
{
    const size_t opened = n.n_open;

    n.n_waiting = n.n_open + n.n_refused + 1;
    (void)lone_reserve(&n, worker, usd, PARK_MS);
    lone_run(&n, is_decided);
    return n.n_open > opened ? n.open[opened] : NULL;
}

/* Returns how many requests of half a dollar are served, up to @most. */
static unsigned spend(unsigned most)
{
    struct reservation *r;
    unsigned served = 0;

    for (; served < most && (r = ask(served % 2, HALF)) != NULL; served++) {
        lone_settle(&n, served % 2, r, HALF);
    }
    return served;
}

static i128 awaited;

static bool is_posted(struct lone *l)
{
    return kit_view(&l->kit, "b").posted == awaited;
}

static void await_posted(i128 usd)
{
    awaited = usd;
    lone_run(&n, is_posted);
}

static void test_it_is_used_only_without_a_leader_and_renewed_by_booking(void **state)
{
    (void)state;
    lone_start(&n);
    assert_int_equal(spend(1), 0);
    set_quorum(false);
    assert_int_equal(spend(9), 4);
    assert_int_equal(n.refusal.code, GOV_UNAVAILABLE);
    gov_on_leader(n.gov, true); /* A leader comes and goes before it has booked anything. */
    set_quorum(false);
    assert_int_equal(spend(9), 0);
    set_quorum(true);
    await_posted(2 * LONE_USD);
    assert_true(kit_view(&n.kit, "b").overrun == 2 * LONE_USD);
    assert_int_equal(spend(1), 0);
    set_quorum(false);
    assert_int_equal(spend(9), 4);
    set_quorum(true);
    lone_stop(&n, true);
    assert_true(kit_view(&n.kit, "b").posted == 4 * LONE_USD);
}

static void test_open_requests_count_at_their_bound(void **state)
{
    struct reservation *r;

    (void)state;
    lone_start(&n);
    set_quorum(false);
    r = ask(0, 3 * HALF);
    assert_null(ask(1, 2 * HALF));
    lone_settle(&n, 0, r, HALF);
    assert_int_equal(spend(9), 3);
    lone_stop(&n, false);
}

static void test_it_stays_within_what_was_left(void **state)
{
    (void)state;
    put_budget("b", "hour", "\"limit\":1," OPEN);
    lone_start(&n);
    set_quorum(false);
    assert_int_equal(spend(9), 2);
    lone_stop(&n, false);
}

static void test_every_budget_must_allow_it(void **state)
{
    (void)state;
    put_budget("c", "hour", "\"limit\":10");
    lone_start(&n);
    set_quorum(false);
    assert_int_equal(spend(1), 0);
    assert_int_equal(kit_delete(&n.kit, KIND_BUDGET, "c"), 0);
    gov_on_applied(n.gov);
    assert_int_equal(spend(9), 4);
    lone_stop(&n, false);
}

static void test_a_new_window_does_not_renew_it(void **state)
{
    const struct account_view ended = kit_view(&n.kit, "b");
    struct ledger_at at;

    (void)state;
    lone_start(&n);
    set_quorum(false);
    assert_int_equal(spend(1), 1);
    lone_pass_hour(&n);
    lone_skip(3600000);
    assert_int_equal(spend(9), 3);
    set_quorum(true);
    await_posted(3 * HALF);
    lone_stop(&n, false);
    lone_start(&n); /* Its journal reports both windows again. */
    assert_true(ledger_open(n.kit.f, ended.acct, ended.wid, &at) && at.w.posted == HALF);
    lone_stop(&n, true);
    for (int64_t ms = 0; ms < 49 * 3600000; ms += CMD_JUMP_MS_MAX) { /* A jump would not count. */
        n.kit.t_ms += CMD_JUMP_MS_MAX;
        assert_int_equal(kit_apply(&n.kit, &(struct cmd){.type = CMD_TICK}), 0);
    }
    assert_false(ledger_open(n.kit.f, ended.acct, ended.wid, &at));
}

static void test_a_crash_charges_what_was_spent_and_what_was_open(void **state)
{
    struct reservation *r;
    struct account_view v;
    size_t durable;

    (void)state;
    lone_start(&n);
    set_quorum(false);
    assert_int_equal(spend(2), 2);
    r = ask(0, LONE_USD);
    durable = n.open_at;
    lone_settle(&n, 0, r, 0);
    lone_stop(&n, false);
    disk_truncate(durable);
    n.deaf = n.no_quorum = false;
    lone_start(&n);
    v = kit_view(&n.kit, "b");
    assert_true(v.posted == 2 * LONE_USD && v.doubt == LONE_USD);
    lone_stop(&n, true);
}

static bool has_registered_again(struct lone *l)
{
    return l->n_registers == 2 && gov_ready(l->workers[0]);
}

static void test_a_fenced_node_books_it_once(void **state)
{
    struct reservation *r;

    (void)state;
    lone_start(&n);
    set_quorum(false);
    assert_int_equal(spend(2), 2);
    r = ask(0, LONE_USD);
    lone_fence(&n);
    set_quorum(true);
    lone_run(&n, has_registered_again);
    assert_true(kit_view(&n.kit, "b").posted == 2 * LONE_USD);
    lone_settle(&n, 0, r, HALF);
    lone_stop(&n, true);
    assert_true(kit_view(&n.kit, "b").posted == 2 * LONE_USD);
}

static void test_it_outlasts_a_fence_and_an_open_request_costs_its_bill(void **state)
{
    struct reservation *r;

    (void)state;
    n.resumes = true;
    lone_start(&n);
    set_quorum(false);
    assert_int_equal(spend(2), 2);
    r = ask(0, LONE_USD);
    lone_fence(&n);
    set_quorum(true);
    await_posted(LONE_USD);
    set_quorum(false);
    assert_int_equal(spend(9), 2);
    lone_settle(&n, 0, r, 1);
    set_quorum(true);
    await_posted(2 * LONE_USD + 1);
    assert_int_equal(n.n_registers, 1);
    lone_stop(&n, false);
    lone_start(&n);
    assert_true(kit_view(&n.kit, "b").posted == 2 * LONE_USD + 1);
    lone_stop(&n, true);
}

static bool has_resumed(struct lone *l)
{
    return l->gov->resumes > 0;
}

static void test_what_a_request_leaves_of_settled_credit_is_not_spent(void **state)
{
    struct cmd settle = {
        .type = CMD_ADJUST,
        .adjust = {CMD_ADJUST_SETTLE, .node = SLICE("n1"), .spent = CMD_SPENT_ALL}};
    struct reservation *r;

    (void)state;
    n.resumes = true;
    n.stingy = false;
    lone_start(&n);
    r = lone_admit(&n, 0, 10 * LONE_USD);
    lone_fence(&n);
    assert_int_equal(kit_apply(&n.kit, &settle), 0);
    lone_run(&n, has_resumed);
    lone_settle(&n, 0, r, HALF);
    assert_int_equal(spend(1), 0);
    lone_stop(&n, true);
    assert_true(kit_view(&n.kit, "b").posted == 10 * LONE_USD);
}

static void test_it_opens_if_a_known_leader_does_not_answer(void **state)
{
    (void)state;
    lone_start(&n);
    lone_run(&n, has_no_replies);
    n.deaf = true;
    assert_non_null(lone_admit(&n, 0, HALF));
    lone_settle(&n, 0, n.open[0], HALF);
    lone_stop(&n, true);
}

static bool is_raised(struct lone *l)
{
    return gov_is_raised(l->open[0]);
}

static bool can_raise(struct lone *l)
{
    return gov_raise(l->workers[0], l->open[0], &(struct bound){.amount[UNIT_USD] = 2 * LONE_USD});
}

static void test_a_stream_goes_on_from_its_lease_into_the_overdraft(void **state)
{
    struct account_view v;

    (void)state;
    n.stingy = false;
    n.grant_max = HALF;
    lone_start(&n);
    assert_non_null(lone_admit(&n, 0, HALF));
    set_quorum(false);
    lone_run(&n, can_raise);
    lone_run(&n, is_raised);
    assert_false(
        gov_raise(n.workers[0], n.open[0], &(struct bound){.amount[UNIT_USD] = 9 * LONE_USD}));
    lone_settle(&n, 0, n.open[0], 3 * HALF);
    set_quorum(true);
    lone_stop(&n, true);
    v = kit_view(&n.kit, "b");
    assert_true(v.posted == 3 * HALF && v.overrun == LONE_USD && v.held == 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(
            test_it_is_used_only_without_a_leader_and_renewed_by_booking, setup, teardown),
        cmocka_unit_test_setup_teardown(test_open_requests_count_at_their_bound, setup, teardown),
        cmocka_unit_test_setup_teardown(test_it_stays_within_what_was_left, setup, teardown),
        cmocka_unit_test_setup_teardown(test_every_budget_must_allow_it, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_new_window_does_not_renew_it, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_crash_charges_what_was_spent_and_what_was_open,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_fenced_node_books_it_once, setup, teardown),
        cmocka_unit_test_setup_teardown(test_it_outlasts_a_fence_and_an_open_request_costs_its_bill,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(test_it_opens_if_a_known_leader_does_not_answer, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_what_a_request_leaves_of_settled_credit_is_not_spent,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_stream_goes_on_from_its_lease_into_the_overdraft,
                                        setup, teardown),
    };
    const int failed = cmocka_run_group_tests_name("strict", tests, NULL, NULL);

    watermark = true;
    return failed + cmocka_run_group_tests_name("watermark", tests, NULL, NULL);
}
