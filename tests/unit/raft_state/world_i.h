/* Inside the world: its state, and the oracle that counts what providers really bill. */
#ifndef TESTS_UNIT_RAFT_FSM_WORLD_I_H_
#define TESTS_UNIT_RAFT_FSM_WORLD_I_H_

#include "base/rng.h"
#include "raft/state/ledger.h"
#include "tests/unit/raft_state/kit.h"
#include "tests/unit/raft_state/plan_book.h"
#include "tests/unit/raft_state/world.h"

#define NODES    3
#define ACCTS    2
#define SLOTS    64
#define OPEN_MAX 16
#define NET_MAX  64

struct slot {
    uint64_t acct;
    uint32_t wid;
    i128 G, S, R, reserved;
    i128 journal; /* Spent bound as of what is durable. */
};
struct open_request {
    size_t slot;
    i128 bound;
    int64_t t_ms; /* Ledger time of its admission. */
};
struct node {
    char name[4];
    bool is_up, knows_fenced;
    uint32_t inc;
    uint64_t seq;
    struct slot slots[SLOTS];
    size_t n_slots;
    struct open_request open[OPEN_MAX];
    size_t n_open;
    uint64_t old_seq; /* Of the copy that somebody made of the disk. */
    struct slot old_slots[SLOTS];
    size_t n_old;
};
struct message {
    bool is_reply;
    size_t node;
    uint32_t inc;
    uint64_t seq;
    struct cmd_sync_item items[SLOTS];
    size_t n;
};
struct world {
    struct kit k;
    struct rng rng;
    enum mutant mutant;
    size_t every; /* What its budgets return to. */
    struct node nodes[NODES];
    struct message net[NET_MAX];
    size_t n_net;
    struct {
        uint64_t acct;
        uint32_t wid;
        i128 billed, limit_max;
        int64_t rolling_ms; /* 0: a calendar's window. */
    } truth[4096];
    size_t n_truth;
    struct bill {
        size_t truth;
        int64_t t_ms;
        i128 cost;
    } bills[8192];
    size_t n_bills;
    bool has_plans;
    struct plan_book book;
    const char *broken;
};

size_t truth_of(struct world *w, uint64_t acct, uint32_t wid);
/* A request that was admitted at ledger time @t_ms has cost @cost. */
void oracle_bill(struct world *w, const struct slot *s, int64_t t_ms, i128 cost);
/* Sets w->broken when a promise is. After every command; */
void oracle_check(struct world *w);
/* and at the end: every interval of a rolling window's length. */
void oracle_check_intervals(struct world *w);

/* plans.c takes the place of the budgets, the operator and the oracle. */
void plans_start(struct world *w);
void plans_step(struct world *w);
void plans_applied(struct world *w, const struct cmd *c);
void plans_billed(struct world *w, const struct slot *s, i128 cost);

#endif /* TESTS_UNIT_RAFT_FSM_WORLD_I_H_ */
