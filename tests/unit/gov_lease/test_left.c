/* What a node says a budget has left, after each reply of a real leader's policy. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "node/gov/lease/slot.h"
#include "tests/unit/raft_policy/policy_bench.h"

#define LIMIT 1000
#define COST  3

static struct slot *slot;
static int64_t spent;

/* A worker may look between any two replies. */
static void on_reply(const struct sync_reply *r)
{
    i128 left = -1;

    slot_grant(slot, r->grants[0].G);
    slot_heard(slot, r->seq, (int64_t)r->grants[0].left);
    atomic_store(&slot->left_at_us, 1);
    assert_true(slot_left(slot, &left));
    assert_int_equal((int64_t)left, LIMIT - spent);
}

static void test_syncs_that_share_a_batch_count_each_cost_once(void **state)
{
    struct bench *b = *state;
    uint64_t seq = 1;

    slot = slot_new(b->acct, kit_view(&b->k, "b").wid, 1, UNIT_TOKENS);
    b->replied = on_reply;
    bench_commit(b);
    bench_send(b, "n1", seq, bench_item(b, 0, 0, 100, 100));
    bench_turn(b);
    for (unsigned n_syncs = 1; n_syncs <= SLOT_ASKED + 2; n_syncs++) {
        for (unsigned i = 0; i < n_syncs; i++) {
            assert_true(slot_take(slot, COST));
            (void)slot_settle(slot, COST, COST);
            spent += COST;
            slot_harvest(slot, b->now_ms);
            slot_said(slot, ++seq);
            bench_send(b, "n1", seq, bench_item(b, slot->S, 0, 0, 0));
        }
        bench_turn(b);
        assert_int_equal(b->n_replies, seq);
        assert_true(slot->answered);
    }
    slot_free(slot);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test_setup_teardown(
        test_syncs_that_share_a_batch_count_each_cost_once, bench_setup, bench_teardown)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
