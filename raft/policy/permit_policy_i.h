/* What permit_policy.c and permit_round.c share. */
#ifndef RAFT_PERMIT_POLICY_I_H_
#define RAFT_PERMIT_POLICY_I_H_

#include "base/strmap.h"
#include "raft/policy/permit_allot.h"
#include "raft/policy/permit_policy.h"

struct permit_demand_pool {
    struct slice key;
    struct list demands;
    struct list dirty;
    uint64_t busy_ms; /* A proposal is under way since then; 0: none. */
    struct permit_pace pace;
    bool has_classes; /* At the last decision. */
    bool is_put_off;  /* A decision waits for the proposal. */
};
struct permit_policy {
    const struct fsm *f;
    const struct permit_policy_ops *ops;
    void *arg;
    uint64_t began_ms;
    bool armed;
    struct strmap pools;   /* key -> permit_demand_pool */
    struct strmap demands; /* key, node -> permit_demand */
    struct strmap heard;   /* node -> permit_heard */
    struct strmap seen;    /* share key -> permit_seen */
    uint64_t round;        /* Ticks. */
    struct list dirty;
};
struct permit_batch {
    struct cmd cmd;
    struct permit_op *ops;
    size_t bytes;
};

/* permit_policy.c */
struct permit_demand *permit_demand(struct permit_policy *p, struct permit_demand_pool *dp,
                                    struct slice node);
void permit_note_wish(struct permit_demand *d, const struct permit_wish *w, uint64_t now_ms);
bool permit_is_active(const struct permit_policy *p, const struct permit_demand *d,
                      uint64_t now_ms);
void permit_tell(struct permit_policy *p, struct permit_demand_pool *dp, struct permit_demand *d,
                 int64_t cap, int64_t due, uint64_t now_ms);
void permit_add(struct permit_policy *p, struct permit_batch *b, const struct permit_op *op);

/* permit_round.c */
void permit_decide(struct permit_policy *p, struct permit_demand_pool *dp, struct permit_batch *b,
                   uint64_t now_ms);

#endif /* RAFT_PERMIT_POLICY_I_H_ */
