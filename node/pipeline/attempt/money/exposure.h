/* Keeps an attempt in the stakes of its budgets (node/gov/lease/survey/stakes.h):
 *
 *   from its sizing     until its target answers it or a later call. A first token is no answer.
 *   late or stalled     it is overdue; a stream that had been an answer returns for that.
 *   ended in doubt      it is lost.
 *
 * A pool has a stake of its own, in which the attempt counts with what its member must borrow.
 * Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_MONEY_EXPOSURE_H_
#define NODE_PIPELINE_ATTEMPT_MONEY_EXPOSURE_H_

#include "node/gov/lease/survey/survey.h"
#include "node/pipeline/attempt/upstream/target_health.h"

struct exposure {
    struct attempt *attempt;
    uint64_t target; /* Its id in the stakes. */
    struct exposure_part {
        const struct view_budget *budget; /* Not valid once the request is gone. */
        uint64_t acct;                    /* That of the budget, or of its pool. */
        i128 room;                        /* survey_room(), before the first budget's turn. */
        i128 own;                         /* What the member pays without its pool. */
        enum counted counted;
        bool is_sized;
        struct stake stake, of_pool; /* The latter is at STAKE_OF_POOL. */
    } *parts;
    size_t n_parts;
    uint64_t sent_us; /* 0 unless it has entered. */
    bool is_agent, is_flowing;
    struct timer tick;
};

/* Adds a part for @b, and one for its pool. */
void exposure_add(struct exposure *e, struct attempt *a, const struct view_budget *b, i128 room);
/* Notes what @b has free without its pool. Until then, nothing counts there. */
void exposure_set_own(struct exposure *e, const struct view_budget *b, i128 own);
/* Counts the attempt with its present bound. That comes before the reservation, because the
 * requests of a burst would otherwise all find the stake empty. */
void exposure_enter(struct exposure *e);
void exposure_withdraw(struct exposure *e);
void exposure_on_reserved(struct exposure *e);
/* These two follow the response. The request may be gone. */
void exposure_set_stalled(struct exposure *e, bool is_stalled);
void exposure_on_settle(struct exposure *e, const struct gov_actual *actual);

#endif /* NODE_PIPELINE_ATTEMPT_MONEY_EXPOSURE_H_ */
