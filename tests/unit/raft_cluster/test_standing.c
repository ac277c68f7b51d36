/* When a node counts its own state as stale, and when it only lacks a leader. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/mem.h"
#include "raft/cluster/consensus_i.h"

static uint64_t now_ms = 100000;

static uint64_t fake_mono_us(struct clock *clock)
{
    (void)clock;
    return now_ms * 1000;
}

static uint64_t op_now(void *ctx)
{
    (void)ctx;
    return now_ms;
}

static void op_restored(void *ctx, const struct snapshot_meta *meta)
{
    (void)ctx, (void)meta;
}

static struct clock fake = {.ops = &(const struct clock_ops){.mono_us = fake_mono_us}};
static const struct engine_ops ops = {.now_ms = op_now, .snapshot_restored = op_restored};

/* A gateway without a leader, whose cluster's identity starts with 'a'. */
static int setup(void **state)
{
    struct consensus *c = mem_zalloc(sizeof *c);

    c->loop = loop_new(&fake);
    c->cfg.gateway = c->has_uuid = true;
    c->uuid[0] = 'a';
    c->engine = engine_new(2, "g1", &ops, c);
    engine_follow(c->engine);
    *state = c;
    return 0;
}

static int teardown(void **state)
{
    struct consensus *c = *state;

    engine_free(c->engine);
    loop_free(c->loop);
    mem_free(c);
    return 0;
}

/* Each second, a leader reports @committed; 0 means that none is heard. */
static void pass(struct consensus *c, unsigned seconds, raft_index committed)
{
    struct raft_message m = {.type = RAFT_APPEND_ENTRIES};

    m.append_entries.leader_commit = committed;
    for (; seconds > 0; seconds--) {
        now_ms += 1000;
        loop_run(c->loop); /* The loop reads the clock again. */
        if (committed != 0) {
            standing_on_message(c, &m);
        }
        standing_sweep(c);
    }
}

static void apply_up_to(struct consensus *c, raft_index index)
{
    struct raft_message m = {.type = RAFT_INSTALL_SNAPSHOT};

    m.install_snapshot.last_index = index;
    (void)engine_receive(c->engine, &m);
}

static void a_node_that_does_not_apply_is_behind_until_it_has(void **state)
{
    struct consensus *c = *state;

    pass(c, 9, 50);
    assert_int_equal(standing_of(c), STANDING_GOOD);
    pass(c, 3, 50);
    assert_int_equal(standing_of(c), STANDING_BEHIND);
    pass(c, 30, 0);
    assert_int_equal(standing_of(c), STANDING_BEHIND);
    apply_up_to(c, 50);
    pass(c, 1, 50);
    assert_int_equal(standing_of(c), STANDING_GOOD);
}

static void a_steady_lag_and_a_lost_leader_are_fine(void **state)
{
    struct consensus *c = *state;

    for (raft_index i = 1; i < 20; i++) {
        apply_up_to(c, i);
        pass(c, 2, i + 2);
        assert_int_equal(standing_of(c), STANDING_GOOD);
    }
    apply_up_to(c, 21);
    pass(c, 1, 30);
    pass(c, 600, 0);
    assert_int_equal(standing_of(c), STANDING_GOOD);
}

static void only_a_lasting_refusal_counts(void **state)
{
    static const char other[16] = "b";
    const struct wire_join_reply r = {.status = Q_EPERM, .uuid = {other, sizeof other}};
    struct consensus *c = *state;

    for (int i = 0; i < 2; i++) {
        pass(c, 60, 0);
        standing_on_refusal(c, SLICE("n1"), &r);
        assert_int_equal(standing_of(c), STANDING_GOOD);
    }
    pass(c, 3, 0);
    standing_on_refusal(c, SLICE("n1"), &r);
    assert_int_equal(standing_of(c), STANDING_SUPERSEDED);
    c->follow.is_ready = true;
    c->follow.leader = 1;
    pass(c, 1, 0);
    assert_int_equal(standing_of(c), STANDING_GOOD);
}

static void a_node_that_has_stepped_aside_is_outdated(void **state)
{
    struct consensus *c = *state;

    errmsg_set(&c->aside, "upgrade this node");
    assert_int_equal(standing_of(c), STANDING_OUTDATED);
}

static void a_removed_node_is_stale_unless_it_is_admitted_again(void **state)
{
    struct consensus *c = *state;

    pass(c, 1, 0);
    c->returning = true;
    pass(c, 1, 0);
    assert_int_equal(standing_of(c), STANDING_GOOD);
    pass(c, 3, 0);
    assert_int_equal(standing_of(c), STANDING_REMOVED);
    c->returning = false;
    assert_int_equal(standing_of(c), STANDING_GOOD);
    c->gone = true;
    assert_int_equal(standing_of(c), STANDING_REMOVED);
}

int main(void)
{
#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {T(a_node_that_does_not_apply_is_behind_until_it_has),
                                       T(a_steady_lag_and_a_lost_leader_are_fine),
                                       T(a_removed_node_is_stale_unless_it_is_admitted_again),
                                       T(only_a_lasting_refusal_counts),
                                       T(a_node_that_has_stepped_aside_is_outdated)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
