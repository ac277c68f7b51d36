/* How often a leader whose disk is nearly full tries to hand over. The engine and the link are
 * played, and the other voter ignores every attempt, as it does while it writes entries. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "raft/cluster/consensus_i.h"
#include "tests/unit/raft_cluster/play.h"
#include "tests/unit/raft_state/kit.h"

#define TURN_MS 100 /* Of the sweep. */

struct engine {
    struct raft raft;
};

static struct raft_server voters[] = {{.id = 1, .role = RAFT_VOTER}, {.id = 2, .role = RAFT_VOTER}};
static struct engine engine = {.raft.configuration = {.servers = voters, .n = 2}};
static struct peer other = {.id = 2, .open = true};
static struct consensus node;
static struct kit kit;
static unsigned attempts;

struct raft *engine_raft(struct engine *e)
{
    return &e->raft;
}

bool engine_is_leader(const struct engine *e)
{
    (void)e;
    return true;
}

int engine_transfer(struct engine *e, raft_id to)
{
    (void)e;
    assert_int_equal(to, 2);
    attempts++;
    return 0;
}

int raft_match_index(const struct raft *r, raft_id id, raft_index *index)
{
    (void)r;
    (void)id;
    *index = 1;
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
    return id == 2 ? &other : NULL;
}

static int set_up(void **state)
{
    (void)state;
    now_us = 1000000;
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
        other.heard_ms = now_us / 1000;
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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_an_ignored_attempt_is_soon_repeated, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(test_attempts_slow_down_to_one_a_minute, set_up, tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
