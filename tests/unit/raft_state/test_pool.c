/* Loans from a shared pool, case by case. test_plan_model.c mixes them with failures. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "raft/state/pool/ledger_pool.h"
#include "tests/unit/raft_state/books.h"

static struct books b;
static struct cmd_sync_item lease; /* Node n1's, of "b". */

static struct account_view view(const char *name)
{
    return kit_view(&b.k, name);
}

static void put_pool(const char *name, int limit, const char *every)
{
    assert_int_equal(kit_put(&b.k, KIND_BUDGET, name,
                             arena_printf(&b.arena,
                                          "{\"pool\":true,\"unit\":\"usd\",\"limit\":%d,"
                                          "\"window\":{\"every\":\"%s\"}}",
                                          limit, every)),
                     0);
}

static void put_member(int limit, const char *every, const char *pool, const char *more)
{
    assert_int_equal(
        kit_put(
            &b.k, KIND_BUDGET, "b",
            arena_printf(&b.arena,
                         "{\"match\":{\"team\":\"t\"},\"unit\":\"usd\",\"limit\":%d,%s"
                         "\"window\":{\"every\":\"%s\"},\"borrow\":{\"from\":\"%s\",\"max\":30}}",
                         limit, more, every, pool)),
        0);
}

static void begin_lease(const char *name)
{
    lease = (struct cmd_sync_item){.acct = view(name).acct, .wid = view(name).wid};
}

/* The member has 10 USD, and may borrow 30 of the pool's 50. */
static void start(const char *every, const char *pool_every)
{
    books_start(&b, 1, LEVEL_POOLS);
    put_pool("p", 50, pool_every);
    put_member(10, every, "p", "");
    begin_lease("b");
}

static int end(void **state)
{
    (void)state;
    kit_replay(&b.k);
    books_end(&b);
    return 0;
}

static void sync_lease(int spent, int returned, int asked)
{
    lease.S += spent * USD;
    lease.R += returned * USD;
    lease.g = asked * USD;
    assert_int_equal(books_sync(&b, 0, 1, 0, lease), 0);
}

static void spend(int usd)
{
    sync_lease(0, 0, usd);
    sync_lease(usd, 0, 0);
}

static void refund(const char *name, int usd)
{
    assert_int_equal(books_adjust(&b, name, CMD_ADJUST_SPENT, true, usd * USD, ""), 0);
}

#define assert_pool(spent, leased)                         \
    do {                                                   \
        assert_int_equal(view("p").posted, (spent) * USD); \
        assert_int_equal(view("p").held, (leased) * USD);  \
    } while (0)

static void doubt_and_a_lost_nodes_lease_repay_the_pool(void **state)
{
    (void)state;
    start("day", "day");
    sync_lease(0, 0, 100);
    assert_pool(0, 30);
    lease.unsure = lease.doubt = 4 * USD;
    sync_lease(16, 4, 0);
    assert_pool(6, 20);
    assert_int_equal(books_adjust(&b, "b", CMD_ADJUST_DOUBT, false, 4 * USD, ""), 0);
    assert_pool(2, 20);
    assert_int_equal(books_fence(&b, 0, 1), 0);
    assert_int_equal(view("p").presumed, 20 * USD);
    assert_int_equal(books_settle(&b, 0, CMD_SPENT_ALL), 0);
    assert_pool(22, 0);
    assert_int_equal(books_settle(&b, 0, CMD_SPENT_NONE), 0);
    assert_pool(2, 0);
}

static void a_lower_limit_charges_no_pool_and_a_higher_one_repays_it(void **state)
{
    (void)state;
    start("day", "day");
    spend(8);
    put_member(2, "day", "p", "");
    assert_pool(0, 0);
    spend(1);
    assert_pool(7, 0);
    assert_int_equal(books_adjust(&b, "b", CMD_ADJUST_GRANT, true, 5 * USD, ""), 0);
    assert_pool(2, 0);
    assert_int_equal(books_override(&b, 0, HOUR_MS), 0);
    sync_lease(0, 0, 1);
    assert_pool(2, 0);
    assert_int_equal(view("b").held, 0);
}

static void a_grant_that_begins_by_itself_repays_the_pool(void **state)
{
    (void)state;
    start("month", "month");
    put_member(10, "month", "p",
               "\"grants\":[{\"name\":\"g\",\"amount\":4,\"from\":\"2026-09-22\","
               "\"until\":\"2026-12-01\"}],");
    spend(20);
    assert_pool(10, 0);
    assert_int_equal(books_pass(&b, 24 * HOUR_MS), 0);
    assert_pool(6, 0);
}

static void a_budget_that_has_given_all_away_can_borrow(void **state)
{
    (void)state;
    start("day", "day");
    assert_int_equal(books_adjust(&b, "b", CMD_ADJUST_GRANT, false, 10 * USD, ""), 0);
    spend(3);
    assert_pool(3, 0);
}

static void a_late_report_is_paid_by_the_pools_ended_window(void **state)
{
    (void)state;
    start("hour", "hour");
    assert_int_equal(books_pass(&b, HOUR_MS), 0);
    begin_lease("b");
    sync_lease(0, 0, 25);
    assert_int_equal(books_pass(&b, HOUR_MS), 0);
    assert_pool(0, 15);
    sync_lease(20, 5, 0);
    assert_pool(0, 0);
    assert_int_equal(ledger_pool_borrowed(b.k.f, lease.acct, lease.wid), 10 * USD);
}

static void a_refund_frees_nothing_of_a_window_that_did_not_pay(void **state)
{
    (void)state;
    start("month", "hour");
    spend(15);
    assert_int_equal(books_pass(&b, HOUR_MS), 0);
    spend(2);
    assert_int_equal(books_adjust(&b, "p", CMD_ADJUST_SPENT, false, 20 * USD, ""), 0);
    refund("b", 7);
    assert_pool(20, 0);
}

static void a_pool_gives_money_back_once(void **state)
{
    (void)state;
    start("day", "day");
    spend(15);
    refund("p", 5);
    assert_int_equal(books_adjust(&b, "p", CMD_ADJUST_SPENT, false, 20 * USD, ""), 0);
    refund("b", 5);
    assert_pool(20, 0);
}

static void spending_that_leaves_a_rolling_window_repays_nothing(void **state)
{
    (void)state;
    start("rolling 1h", "month");
    spend(25);
    assert_int_equal(books_pass(&b, 2 * HOUR_MS), 0);
    spend(12);
    assert_pool(17, 0);
    assert_int_equal(view("b").loan.borrowed, 2 * USD);
}

static void a_job_that_outlasts_its_window_repays_the_pool(void **state)
{
    (void)state;
    start("hour", "month");
    const struct account_view v = view("b");
    const char *job = books_job(&b, &v, 30 * USD);

    spend(30);
    assert_int_equal(books_pass(&b, 2 * HOUR_MS), 0);
    assert_int_equal(books_job_end(&b, job, 12, false), 0);
    assert_pool(2, 0);
}

static void another_pool_lends_once_the_leases_are_back(void **state)
{
    (void)state;
    start("day", "day");
    put_pool("q", 50, "day");
    sync_lease(0, 0, 20);
    put_member(10, "day", "q", "");
    sync_lease(0, 0, 5);
    assert_int_equal(view("b").held, 20 * USD);
    sync_lease(14, 6, 0);
    spend(3);
    assert_pool(4, 0);
    assert_int_equal(view("q").posted, 3 * USD);
    assert_int_equal(kit_delete(&b.k, KIND_BUDGET, "p"), 0);
    assert_int_equal(kit_delete(&b.k, KIND_BUDGET, "q"), Q_EINVAL);
}

static void an_idle_user_keeps_their_loan(void **state)
{
    struct cmd open = {.type = CMD_EACH, .each = {KIND_BUDGET, SLICE("b"), SLICE("ann")}};

    (void)state;
    books_start(&b, 1, LEVEL_POOLS);
    put_pool("p", 50, "month");
    put_member(10, "month", "p", "\"each\":\"user\",");
    assert_int_equal(kit_apply(&b.k, &open), 0);
    begin_lease("b/ann");
    spend(35);
    assert_int_equal(kit_delete(&b.k, KIND_BUDGET, "b/ann"), 0); /* As the sweep does. */
    assert_int_equal(kit_apply(&b.k, &open), 0);
    assert_int_not_equal(view("b/ann").acct, lease.acct);
    assert_int_equal(view("b/ann").loan.borrowed, 25 * USD);
    refund("b/ann", 20);
    assert_pool(5, 0);
}

static void a_team_can_have_a_cap_of_its_own(void **state)
{
    (void)state;
    books_start(&b, 1, LEVEL_POOLS);
    put_pool("p", 50, "month");
    assert_int_equal(kit_put(&b.k, KIND_TEAM, "u", "{}") | kit_put(&b.k, KIND_TEAM, "v", "{}"), 0);
    assert_int_equal(
        kit_put(&b.k, KIND_BUDGET, "b",
                "{\"each\":\"team\",\"unit\":\"usd\",\"limit\":10,\"window\":{\"every\":\"day\"},"
                "\"borrow\":{\"from\":\"p\",\"max\":30},"
                "\"exceptions\":{\"u\":{\"borrow\":{\"max\":5}},\"v\":{\"borrow\":null}}}"),
        0);
    assert_int_equal(view("b/t").loan.reach, 30 * USD);
    assert_int_equal(view("b/u").loan.reach, 5 * USD);
    assert_int_equal(view("b/v").loan.reach, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(doubt_and_a_lost_nodes_lease_repay_the_pool, end),
        cmocka_unit_test_teardown(a_lower_limit_charges_no_pool_and_a_higher_one_repays_it, end),
        cmocka_unit_test_teardown(a_grant_that_begins_by_itself_repays_the_pool, end),
        cmocka_unit_test_teardown(a_budget_that_has_given_all_away_can_borrow, end),
        cmocka_unit_test_teardown(a_late_report_is_paid_by_the_pools_ended_window, end),
        cmocka_unit_test_teardown(a_refund_frees_nothing_of_a_window_that_did_not_pay, end),
        cmocka_unit_test_teardown(a_pool_gives_money_back_once, end),
        cmocka_unit_test_teardown(spending_that_leaves_a_rolling_window_repays_nothing, end),
        cmocka_unit_test_teardown(a_job_that_outlasts_its_window_repays_the_pool, end),
        cmocka_unit_test_teardown(another_pool_lends_once_the_leases_are_back, end),
        cmocka_unit_test_teardown(an_idle_user_keeps_their_loan, end),
        cmocka_unit_test_teardown(a_team_can_have_a_cap_of_its_own, end),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
