/* Commands that move money. They return their status, since refusals are drawn too. */
#ifndef TESTS_UNIT_RAFT_STATE_BOOKS_H_
#define TESTS_UNIT_RAFT_STATE_BOOKS_H_

#include "base/rng.h"
#include "raft/state/child/child.h"
#include "raft/state/credit/credit.h"
#include "tests/unit/raft_state/kit.h"

#define USD         ((i128)PUSD_PER_USD)
#define HOUR_MS     3600000ll
#define BOOKS_NODES 2

struct books {
    struct kit k;
    struct rng rng;
    struct arena arena;
    uint64_t n_ids;
};

/* A cluster at @level with the team "t", its key "root" and two nodes. */
void books_start(struct books *b, uint64_t seed, uint32_t level);
void books_end(struct books *b);
int books_gate(struct books *b, uint32_t level);
int books_draw(struct books *b, int below);
const char *books_node(int no);
int books_pass(struct books *b, int64_t ms);
/* Puts the budget "b". With @continues, it asks to keep the spending, as a portal does. */
int books_budget(struct books *b, int limit, const char *every, const char *mode, bool continues);
int books_adjust(struct books *b, const char *budget, enum cmd_adjust what, bool credit,
                 i128 amount, const char *node);
int books_override(struct books *b, i128 limit, int64_t for_ms);
int books_import(struct books *b, i128 total);
int books_settle(struct books *b, int node, enum cmd_spent spent);
int books_sync(struct books *b, int node, uint32_t inc, uint64_t seq, struct cmd_sync_item item);
int books_fence(struct books *b, int node, uint32_t inc);
/* Starts the incarnation after @inc. @final is NULL if the journal is lost. */
int books_restart(struct books *b, int node, uint32_t inc, uint64_t seq, struct cmd_final *final);
/* Starts a job that holds @hold of @v, and returns its name. */
const char *books_job(struct books *b, const struct account_view *v, i128 hold);
int books_job_end(struct books *b, const char *name, int usd, bool is_estimate);
/* Sets @amount aside from "b" for a new child key. Returns its number, or 0. */
uint64_t books_child(struct books *b, i128 amount);
uint64_t books_child_of(struct books *b, const char *budget, i128 amount);
int books_child_change(struct books *b, enum child_op op, uint64_t no, i128 amount);
int books_credit(struct books *b, enum credit_kind kind, i128 amount); /* Of the budget "w". */

#endif /* TESTS_UNIT_RAFT_STATE_BOOKS_H_ */
