/* How long a request waits for a silent leader, and what it is told afterwards. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "node/gov/lease/manager.h"
#include "tests/unit/gov_lease/lone.h"

#define LEADER_WAIT_MS 8000

static struct lone n;
static uint64_t until_ms;

static bool is_decided(struct lone *l)
{
    return l->n_open + l->n_refused == l->n_waiting;
}

static bool is_time(struct lone *l)
{
    return loop_now_ms(l->loop) >= until_ms;
}

static void ask(int64_t usd)
{
    n.n_waiting = n.n_open + n.n_refused + 1;
    (void)lone_reserve(&n, 0, usd, PARK_MS);
}

static uint64_t ms_until_refused(int64_t usd, enum gov_refusal_code code)
{
    const uint64_t began_ms = loop_now_ms(n.loop);
    const size_t refused = n.n_refused;

    ask(usd);
    lone_run(&n, is_decided);
    assert_int_equal(n.n_refused, refused + 1);
    assert_int_equal(n.refusal.code, code);
    return loop_now_ms(n.loop) - began_ms;
}

static int setup(void **state)
{
    (void)state;
    lone_init(&n);
    lone_start(&n);
    n.gov->shared.permits.leader_wait_ms = LEADER_WAIT_MS;
    lone_settle(&n, 0, lone_admit(&n, 0, LONE_USD / 100), LONE_USD / 100);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    n.deaf = false;
    lone_stop(&n, true);
    lone_deinit(&n);
    return 0;
}

static void test_a_request_outlasts_an_election(void **state)
{
    (void)state;
    n.deaf = true;
    ask(9 * LONE_USD);
    until_ms = loop_now_ms(n.loop) + 3 * PARK_MS;
    lone_run(&n, is_time);
    assert_int_equal(n.n_refused, 0);
    n.deaf = false;
    lone_run(&n, is_decided);
    assert_int_equal(n.n_open, 2);
    lone_settle(&n, 0, n.open[1], 0);
}

/* The leader's last answer came just before the request, and says nothing about it. */
static void test_silence_is_not_reported_as_reserved_money(void **state)
{
    (void)state;
    n.deaf = true;
    assert_true(ms_until_refused(9 * LONE_USD, GOV_UNAVAILABLE) >= LEADER_WAIT_MS - PARK_MS);
}

static void test_a_reply_that_decides_nothing_is_no_refusal(void **state)
{
    (void)state;
    n.stingy = true;
    assert_true(ms_until_refused(9 * LONE_USD, GOV_UNAVAILABLE) >= LEADER_WAIT_MS - PARK_MS);
}

static void test_held_or_spent_money_is_waited_for_no_longer(void **state)
{
    struct reservation *holder = lone_admit(&n, 0, 6 * LONE_USD);

    (void)state;
    assert_true(ms_until_refused(6 * LONE_USD, GOV_RESERVED) < 2 * PARK_MS);
    assert_true(ms_until_refused(11 * LONE_USD, GOV_EXCEEDED) < PARK_MS);
    lone_settle(&n, 0, holder, 0);
}

/* An answer is good for a refusal for one second, which may end at any step of a request. */
static void test_an_answer_that_just_expires_is_no_outage(void **state)
{
    struct gacct *a = view_builder_acct(n.gov->builder, kit_view(&n.kit, "b").acct);

    (void)state;
    for (uint64_t age_ms = 940; age_ms <= 1000; age_ms += 2) {
        atomic_store(&lease_cur(a)->left_at_us, loop_now_us(n.loop) - age_ms * 1000);
        (void)ms_until_refused(11 * LONE_USD, GOV_EXCEEDED);
    }
}

static void test_nobody_waits_for_a_leader_that_is_overdue(void **state)
{
    (void)state;
    n.deaf = true;
    gov_on_leader(n.gov, false);
    lone_skip(LEADER_WAIT_MS);
    (void)ms_until_refused(9 * LONE_USD, GOV_UNAVAILABLE); /* The loop's clock catches up. */
    assert_true(ms_until_refused(9 * LONE_USD, GOV_UNAVAILABLE) < PARK_MS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_a_request_outlasts_an_election, setup, teardown),
        cmocka_unit_test_setup_teardown(test_silence_is_not_reported_as_reserved_money, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_a_reply_that_decides_nothing_is_no_refusal, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_held_or_spent_money_is_waited_for_no_longer, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_an_answer_that_just_expires_is_no_outage, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_nobody_waits_for_a_leader_that_is_overdue, setup,
                                        teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
