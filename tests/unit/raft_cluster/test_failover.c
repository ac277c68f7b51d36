/* Who gives a leader up, and when: an engine whose timeout is in the past, a link on which a frame
 * is half here, a thread that was away. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "raft/cluster/consensus_i.h"
#include "tests/unit/raft_cluster/play.h"

#define ELECTION_MS  400
#define HEARTBEAT_MS 40

struct engine {
    struct raft raft;
    uint64_t timeout_ms;
    unsigned n_forgotten;
};

static struct consensus node;
static struct engine engine;
static struct inbound link_in;

struct raft *engine_raft(struct engine *e)
{
    return &e->raft;
}

bool engine_is_leader(const struct engine *e)
{
    return e->raft.state == RAFT_LEADER;
}

uint64_t engine_timeout_ms(const struct engine *e)
{
    return e->timeout_ms;
}

uint64_t engine_silent_ms(const struct engine *e)
{
    return now_us / 1000 - (e->timeout_ms - ELECTION_MS);
}

int engine_leader_lost(struct engine *e)
{
    (void)e;
    return 0;
}

void engine_leader_forget(struct engine *e)
{
    e->n_forgotten++;
}

bool revert_is_catching_up(const struct consensus *c)
{
    (void)c;
    return false;
}

raft_id consensus_leader_id(struct consensus *c)
{
    (void)c;
    return 1;
}

uint64_t consensus_now(struct consensus *c)
{
    (void)c;
    return now_us / 1000;
}

void consensus_check(struct consensus *c, int raft_rv)
{
    (void)c;
    (void)raft_rv;
}

static void on_timer(struct timer *t)
{
    (void)t;
}

static int set_up(void **state)
{
    (void)state;
    now_us = 1000000;
    node = (struct consensus){.loop = loop_new(&play_clock), .id = 2, .engine = &engine};
    node.election_ms = ELECTION_MS;
    node.heartbeat_ms = HEARTBEAT_MS;
    list_init(&node.peers.all);
    list_init(&node.peers.inbounds);
    rng_init_seed(&node.peers.rng, 1);
    timer_init(&node.raft_timer, node.loop, on_timer);
    failover_init(&node);
    engine = (struct engine){.raft.state = RAFT_FOLLOWER, .timeout_ms = 1000};
    link_in = (struct inbound){.id = 1};
    buf_init(&link_in.in, 1024);
    list_init(&link_in.link);
    list_push_back(&node.peers.inbounds, &link_in.link);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    timer_stop(&node.raft_timer);
    timer_stop(&node.lost_timer);
    buf_deinit(&link_in.in);
    loop_free(node.loop);
    return 0;
}

static void pass(uint64_t ms)
{
    now_us += ms * 1000;
    timer_stop(&node.raft_timer);
    loop_run(node.loop); /* Another turn. */
}

static void hear(const char *bytes)
{
    buf_add_str(&link_in.in, bytes);
    link_in.heard_ms = now_us / 1000;
}

static void who_hears_nothing_gives_the_leader_up(void **state)
{
    (void)state;
    pass(5);
    assert_false(failover_waits(&node));
}

static void a_frame_that_takes_long_is_a_sign_of_life(void **state)
{
    (void)state;
    hear("half of");
    for (int i = 0; i < 40; i++) { /* Four election timeouts. */
        pass(HEARTBEAT_MS);
        hear(" it");
        assert_true(failover_waits(&node));
        assert_true(timer_is_running(&node.raft_timer));
    }
    pass(ELECTION_MS - 1);
    assert_true(failover_waits(&node));
    pass(1);                            /* The leader stopped in the middle of it. */
    assert_true(failover_waits(&node)); /* This thread was away for so long. */
    pass(5);
    assert_false(failover_waits(&node));
}

static void what_others_send_is_no_sign_of_life(void **state)
{
    (void)state;
    link_in.id = 3;
    hear("half of");
    pass(5);
    assert_false(failover_waits(&node));
}

static void what_came_while_the_thread_was_busy_is_read_first(void **state)
{
    (void)state;
    pass(2000);
    assert_true(failover_waits(&node));
    assert_true(timer_is_running(&node.raft_timer));
    pass(5);
    assert_false(failover_waits(&node)); /* Nothing had come. */
    engine.raft.state = RAFT_LEADER;     /* Nor does a leader step down before it has read. */
    pass(2000);
    assert_true(failover_waits(&node));
    pass(5);
    assert_false(failover_waits(&node));
}

static void whoever_fetches_a_snapshot_asks_for_no_votes(void **state)
{
    (void)state;
    node.install = (struct install *)&engine; /* Any. */
    pass(2000);
    assert_true(failover_waits(&node));
    pass(2000);
    assert_true(failover_waits(&node));
    node.install = NULL;
}

static void a_vote_is_not_free_while_the_leader_speaks(void **state)
{
    const struct raft_message m = {
        .type = RAFT_REQUEST_VOTE, .server_id = 3, .request_vote = {.term = 2, .pre_vote = true}};

    (void)state;
    hear("half of");
    pass(5);
    failover_on_vote_request(&node, &m);
    assert_int_equal(engine.n_forgotten, 0);
    pass(ELECTION_MS);
    failover_on_vote_request(&node, &m);
    assert_int_equal(engine.n_forgotten, 1);
}

static uint64_t longest_retry_ms(raft_term terms)
{
    uint64_t longest = 0;

    engine.raft.current_term = node.lost_term + terms;
    for (int i = 0; i < 50; i++) {
        node.lost_timer.cb(&node.lost_timer);
        const uint64_t ms = node.lost_timer.at_ms - loop_now_ms(node.loop);
        longest = ms > longest ? ms : longest;
    }
    return longest;
}

/* A trip between regions takes up to 125 ms. */
static void split_votes_spread_the_next_tries_beyond_a_trip(void **state)
{
    (void)state;
    list_remove(&link_in.link);
    failover_inbound_lost(&node, 1);
    assert_in_range(longest_retry_ms(1), 30, 61);
    assert_in_range(longest_retry_ms(5), 250, 511);
    assert_in_range(longest_retry_ms(100), 500, 1000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)
        TEST(who_hears_nothing_gives_the_leader_up),
        TEST(a_frame_that_takes_long_is_a_sign_of_life),
        TEST(what_others_send_is_no_sign_of_life),
        TEST(what_came_while_the_thread_was_busy_is_read_first),
        TEST(whoever_fetches_a_snapshot_asks_for_no_votes),
        TEST(split_votes_spread_the_next_tries_beyond_a_trip),
        TEST(a_vote_is_not_free_while_the_leader_speaks),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
