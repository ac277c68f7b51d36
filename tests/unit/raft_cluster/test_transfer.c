/* When and to whom a leader whose disk is nearly full hands over. The engine and the link are
 * played. The other voters ignore attempts, as they do while they write entries, or hand back. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "raft/cluster/consensus_i.h"
#include "tests/unit/raft_cluster/play.h"
#include "tests/unit/raft_state/kit.h"

#define TURN_MS    100 /* Of the sweep. */
#define LAST_INDEX 5000

struct engine {
    struct raft raft;
};

static struct raft_server voters[] = {
    {.id = 1, .role = RAFT_VOTER}, {.id = 2, .role = RAFT_VOTER}, {.id = 3, .role = RAFT_VOTER}};
static struct engine engine = {.raft.configuration = {.servers = voters, .n = 3}};
static struct peer others[2];
static struct consensus node;
static struct kit kit;
static unsigned attempts;
static raft_id attempted, lagging;
static uint64_t away_ms, leads_at_ms; /* An attempt takes the lead away for so long. */

struct raft *engine_raft(struct engine *e)
{
    return &e->raft;
}

bool engine_is_leader(const struct engine *e)
{
    (void)e;
    return now_us / 1000 >= leads_at_ms;
}

raft_index engine_last(const struct engine *e)
{
    (void)e;
    return LAST_INDEX;
}

int engine_transfer(struct engine *e, raft_id to)
{
    (void)e;
    attempted = to;
    leads_at_ms = now_us / 1000 + away_ms;
    attempts++;
    return 0;
}

int raft_match_index(const struct raft *r, raft_id id, raft_index *index)
{
    (void)r;
    *index = id == lagging ? 1 : LAST_INDEX;
    return 0;
}

raft_id raft_transferee(const struct raft *r)
{
    (void)r;
    return 0;
}

void consensus_rearm(struct consensus *c)
{
    (void)c;
}

struct peer *peers_find(struct peers *all, raft_id id)
{
    (void)all;
    return id >= 2 ? &others[id - 2] : NULL;
}

static int set_up(void **state)
{
    (void)state;
    now_us = 1000000;
    away_ms = leads_at_ms = lagging = 0;
    others[0] = (struct peer){.id = 2, .open = true};
    others[1] = (struct peer){.id = 3, .open = true};
    kit_init(&kit);
    node = (struct consensus){.id = 1, .engine = &engine, .fsm = kit.f, .election_ms = 1000};
    node.loop = loop_new(&play_clock);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    kit_deinit(&kit);
    loop_free(node.loop);
    return 0;
}

static unsigned attempts_within(uint64_t seconds)
{
    attempts = 0;
    for (uint64_t ms = 0; ms < seconds * 1000; ms += TURN_MS) {
        now_us += TURN_MS * 1000;
        loop_run(node.loop); /* Another turn. */
        others[0].heard_ms = others[1].heard_ms = now_us / 1000;
        transfer_sweep(&node);
    }
    return attempts;
}

static void test_an_ignored_attempt_is_soon_repeated(void **state)
{
    (void)state;
    assert_int_equal(attempts_within(600), 0);
    consensus_unfit(&node, true);
    assert_int_equal(attempts_within(1), 1);
    assert_int_equal(attempts_within(5), 1);
}

/* Writes wait during each attempt. */
static void test_attempts_slow_down_to_one_a_minute(void **state)
{
    (void)state;
    consensus_unfit(&node, true);
    assert_in_range(attempts_within(120), 2, 6);
    assert_int_equal(attempts_within(600), 10);
}

static void test_time_without_another_voter_does_not_lengthen_the_pause(void **state)
{
    (void)state;
    others[0].open = others[1].open = false;
    consensus_unfit(&node, true);
    assert_int_equal(attempts_within(600), 0);
    others[0].open = true;
    assert_int_equal(attempts_within(6), 2);
}

/* Replicas fill their disks together. */
static void test_a_lead_that_comes_back_goes_to_another_voter_after_the_pause(void **state)
{
    (void)state;
    away_ms = 2 * TURN_MS;
    consensus_unfit(&node, true);
    assert_int_equal(attempts_within(4), 1);
    assert_int_equal(attempted, 2);
    assert_int_equal(attempts_within(2), 1);
    assert_int_equal(attempted, 3);
    assert_in_range(attempts_within(120), 2, 6);
    assert_int_equal(attempts_within(600), 10);
}

/* The others offer a member that should lead its turn after five seconds. */
static void test_a_lead_that_comes_back_later_is_handed_over_at_once(void **state)
{
    (void)state;
    away_ms = 5000;
    consensus_unfit(&node, true);
    assert_int_equal(attempts_within(60), 12);
    away_ms = 0;
    assert_int_equal(attempts_within(6), 2); /* Successes have not lengthened the pause. */
}

static void test_a_voter_that_is_far_behind_is_passed_over(void **state)
{
    (void)state;
    lagging = 3;
    consensus_unfit(&node, true);
    assert_int_equal(attempts_within(6), 2);
    assert_int_equal(attempted, 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_an_ignored_attempt_is_soon_repeated, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(test_attempts_slow_down_to_one_a_minute, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_time_without_another_voter_does_not_lengthen_the_pause,
                                        set_up, tear_down),
        cmocka_unit_test_setup_teardown(
            test_a_lead_that_comes_back_goes_to_another_voter_after_the_pause, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_lead_that_comes_back_later_is_handed_over_at_once,
                                        set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_voter_that_is_far_behind_is_passed_over, set_up,
                                        tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
