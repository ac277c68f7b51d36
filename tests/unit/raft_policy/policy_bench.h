/* A leader's policy over a real state machine of three nodes and a budget "b" of 1000 tokens. The
 * log is a queue that the test applies when it wants. */
#ifndef TESTS_UNIT_RAFT_FSM_POLICY_BENCH_H_
#define TESTS_UNIT_RAFT_FSM_POLICY_BENCH_H_

#include "raft/policy/policy.h"
#include "tests/unit/raft_state/kit.h"

#define QUEUE_MAX 64

struct bench {
    struct kit k;
    struct policy *p;
    uint64_t now_ms;
    struct buf queue[QUEUE_MAX];
    size_t n_queued;
    bool armed;
    uint64_t armed_ms;
    struct sync_reply last; /* Its grants are copied below. */
    struct sync_grant grants[32];
    char last_node[8];
    size_t n_replies, n_recalls;
    char recalled[8];
    void (*recalled_of)(const char *node, uint64_t acct); /* Also told of each; may be NULL. */
    void (*replied)(const struct sync_reply *r);          /* Likewise for each reply. */
    uint64_t acct;
};

int bench_setup(void **state);
void bench_elect(struct bench *b); /* Another leader takes over. */
int bench_teardown(void **state);
/* Commits and applies what was submitted. */
void bench_commit(struct bench *b);
void bench_raise_level(struct bench *b);
/* Runs the armed timer and commits. */
void bench_turn(struct bench *b);
void bench_send(struct bench *b, const char *node, uint64_t seq, struct sync_item item);
struct sync_item bench_item(struct bench *b, i128 S, i128 R, i128 ask, i128 need);

#endif /* TESTS_UNIT_RAFT_FSM_POLICY_BENCH_H_ */
