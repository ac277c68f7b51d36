/* Keeps an attempt in the stakes of its budgets (node/gov/lease/survey/stakes.h), and tells them
 * how it ends: with an answer, lost, or cut off by a lowered limit. Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_MONEY_EXPOSURE_H_
#define NODE_PIPELINE_ATTEMPT_MONEY_EXPOSURE_H_

#include "node/gov/lease/survey/survey.h"
#include "node/pipeline/attempt/upstream/target_health.h"

struct exposure {
    struct attempt *attempt;
    uint64_t target, history; /* Their ids in the stakes. */
    struct exposure_part {
        const struct view_budget *budget; /* Not valid once the request is gone. */
        uint64_t acct;
        i128 left; /* The latest figure. */
        bool is_sized;
        struct stake stake;
    } *parts;
    size_t n_parts;
    uint64_t sent_us;
    bool is_flowing, is_stalled; /* Its output has ended its stake; a stall has renewed it. */
    bool leaves_more;            /* risk_leaves_more() for the budget that has lowered its limit. */
    struct timer tick;
    uint64_t lowered_acct; /* 0 unless a response may still be cut off by a lowered limit. */
};

/* Makes room for @n_parts, which the caller appends. */
void exposure_init(struct exposure *e, struct attempt *a, size_t n_parts);
/* Returns risk_floor() for the team and the model of @a. */
int64_t exposure_floor(const struct attempt *a);
/* Returns the target as the rule sees it. */
struct risk_target exposure_target(const struct target_health *h);

/* Notes what @b has left, if it is among the parts. */
void exposure_set_left(struct exposure *e, const struct view_budget *b, i128 left);
/* Counts the attempt with its present bound. That comes before the reservation, because the
 * requests of a burst would otherwise all find the stake empty. */
void exposure_enter(struct exposure *e);
void exposure_withdraw(struct exposure *e);
void exposure_on_reserved(struct exposure *e);
/* A stream is back in the stakes while it makes no progress. The request may be gone. */
void exposure_set_stalled(struct exposure *e, bool is_stalled);
/* The request may be gone. */
void exposure_on_settle(struct exposure *e, const struct gov_actual *actual);

/* Whether the account's next request should get all that fits. */
bool exposure_was_cut(const struct attempt *a, struct stake_events events);
/* This request has got it, or nothing fits. */
void exposure_use_cut(const struct attempt *a, uint64_t acct, struct stake_events events);

#endif /* NODE_PIPELINE_ATTEMPT_MONEY_EXPOSURE_H_ */
