/* Usage is complete when the time jumps or an incarnation ends while requests are in flight. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "raft/usage/usage_scan.h"
#include "tests/unit/gov_lease/lone.h"

#define COST        (LONE_USD / 100)
#define JUMP_MS     (40 * 24 * 3600000ll)
#define NO_BUDGET   "k0000000002"
#define OPEN_AT_END 300

static struct lone n;
static unsigned turns_left;
static size_t n_settled;

static int setup(void **state)
{
    lone_init(&n);
    n.watermark = *state != NULL;
    kit_raise_level(&n.kit);
    assert_int_equal(kit_put(&n.kit, KIND_TEAM, "free", "{}"), 0);
    assert_int_equal(kit_put(&n.kit, KIND_KEY, NO_BUDGET, "{\"team\":\"free\"," KIT_MAC "}"), 0);
    lone_start(&n);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    lone_deinit(&n);
    return 0;
}

static bool turns_are_over(struct lone *l)
{
    (void)l;
    return --turns_left == 0;
}

/* A turn takes at least 50 ms of the test's clock, so this is enough to report all usage. */
static void report(void)
{
    turns_left = 60;
    lone_run(&n, turns_are_over);
}

static bool has_registered_again(struct lone *l)
{
    return fsm_member(l->kit.f, SLICE("n1"))->inc == 2 && gov_ready(l->workers[0]);
}

static bool tries_to_register(struct lone *l)
{
    return l->n_registers >= 2;
}

static void send_request(void)
{
    lone_settle(&n, 0, lone_admit(&n, 0, COST), COST);
}

static int64_t sum_usage(void)
{
    struct usage_scan *scan = usage_scan_new(n.kit.f, 0, UINT32_MAX);
    i128 sum = 0;

    for (struct usage_row r; usage_scan_next(scan, &r);) {
        sum += r.sums.cost_pusd;
    }
    usage_scan_free(scan);
    return (int64_t)sum;
}

/* Stops the node, and returns the cost of all usage. */
static int64_t stop_and_sum(void)
{
    report();
    lone_stop(&n, true);
    return sum_usage();
}

static void assert_usage_is_posted(void)
{
    const int64_t used = stop_and_sum();

    assert_int_equal(used, (int64_t)kit_view(&n.kit, "b").posted);
}

static void test_a_request_from_a_wrong_future_resets_no_usage(void **state)
{
    struct reservation *r;

    (void)state;
    lone_step_time(&n, JUMP_MS);
    report();
    r = lone_admit(&n, 0, COST);
    lone_step_time(&n, -JUMP_MS);
    lone_run(&n, has_registered_again);
    send_request();
    report();
    lone_settle(&n, 0, r, COST);
    send_request();
    assert_usage_is_posted();
}

static void test_requests_across_a_jump_are_counted(void **state)
{
    struct cmd tick = {.type = CMD_TICK};
    struct reservation *first = lone_admit(&n, 0, COST), *second = lone_admit(&n, 0, COST);

    (void)state;
    send_request();
    report();
    lone_step_time(&n, JUMP_MS);
    report();
    send_request();
    lone_settle(&n, 0, first, COST);
    report();
    n.kit.t_ms += 60000; /* From now on, the ledger refuses the hours before the jump. */
    assert_int_equal(kit_apply(&n.kit, &tick), 0);
    lone_settle(&n, 0, second, COST);
    assert_usage_is_posted();
}

static bool all_are_open(struct lone *l)
{
    return l->n_open == OPEN_AT_END;
}

static bool settles_until_registered(struct lone *l)
{
    assert_true(n_settled < OPEN_AT_END);
    lone_settle(l, 0, l->open[n_settled++], COST / 2);
    l->no_quorum = l->no_quorum && l->n_registers < 4;
    return has_registered_again(l);
}

/* One request ends in every turn, also between the workers' last report and the REGISTER. */
static void end_requests_while_fenced(void)
{
    n.fine_clock = true; /* Otherwise, one pass over so many waiting requests takes seconds. */
    for (size_t i = 0; i < OPEN_AT_END; i++) {
        (void)lone_reserve(&n, 0, COST, LONE_PARK_MS);
    }
    lone_run(&n, all_are_open);
    n.fine_clock = false;
    lone_fence(&n);
    n_settled = 0;
    lone_run(&n, settles_until_registered);
    while (n_settled < OPEN_AT_END) {
        lone_settle(&n, 0, n.open[n_settled++], COST / 2);
    }
    assert_int_equal(stop_and_sum(), OPEN_AT_END * (COST / 2));
    assert_true(kit_view(&n.kit, "b").posted >= sum_usage() && kit_view(&n.kit, "b").doubt > 0);
}

static void test_requests_that_end_during_a_register_are_counted(void **state)
{
    (void)state;
    end_requests_while_fenced();
}

static void test_requests_that_end_between_registers_are_counted(void **state)
{
    (void)state;
    n.no_quorum = true;
    end_requests_while_fenced();
}

static void test_requests_without_a_budget_outlive_their_incarnation(void **state)
{
    struct reservation *early, *late;

    (void)state;
    n.key = NO_BUDGET;
    send_request();
    early = lone_admit(&n, 0, COST);
    late = lone_admit(&n, 0, COST);
    n.no_quorum = true;
    lone_fence(&n);
    lone_run(&n, tries_to_register);
    lone_settle(&n, 0, early, COST);
    send_request();
    report();
    n.no_quorum = false;
    lone_run(&n, has_registered_again);
    send_request();
    lone_settle(&n, 0, late, COST);
    assert_int_equal(stop_and_sum(), 5 * COST);
}

static size_t n_syncs_seen;

static bool has_synced(struct lone *l)
{
    return l->n_syncs > n_syncs_seen;
}

static bool has_posted(struct lone *l)
{
    return kit_view(&l->kit, "b").posted > 0;
}

static void test_usage_after_a_pause_arrives_with_its_spend(void **state)
{
    struct reservation *r = lone_admit(&n, 0, COST);

    (void)state;
    report();
    n.fine_clock = true;
    n_syncs_seen = n.n_syncs;
    lone_run(&n, has_synced);
    lone_skip(600); /* The next SYNC leaves before the worker's regular letter. */
    turns_left = 2;
    lone_run(&n, turns_are_over);
    lone_settle(&n, 0, r, COST);
    lone_run(&n, has_posted);
    assert_int_equal(sum_usage(), COST);
    assert_usage_is_posted();
}

/* With the strict journal, and with the watermark journal. */
#define T(name)                                       \
    {#name "_strict", name, setup, teardown, NULL},   \
    {                                                 \
        #name "_watermark", name, setup, teardown, &n \
    }

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(test_a_request_from_a_wrong_future_resets_no_usage),
        T(test_usage_after_a_pause_arrives_with_its_spend),
        T(test_requests_across_a_jump_are_counted),
        T(test_requests_that_end_during_a_register_are_counted),
        T(test_requests_that_end_between_registers_are_counted),
        T(test_requests_without_a_budget_outlive_their_incarnation),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
