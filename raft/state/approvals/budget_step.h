/* How far and for how long an approval raises a budget. The admin API offers the step that the
 * state machine would grant. Pure. */
#ifndef RAFT_STATE_APPROVALS_BUDGET_STEP_H_
#define RAFT_STATE_APPROVALS_BUDGET_STEP_H_

#include "raft/state/fsm.h"

struct budget_step {
    i128 amount;         /* The last step may be smaller than the others. */
    i128 limit;          /* After the step. */
    const char *refusal; /* Why there is no step, or NULL. The state stores these texts. */
};
/* Returns what the user of the budget @b, whose account is @a, may approve next. */
struct budget_step budget_step_next(const struct spec_budget *b, const struct account_view *a,
                                    int64_t now_ms);
/* Returns until when the present spending counts; FSM_TIME_MS_MAX for ever. */
int64_t budget_step_end_ms(const struct account_view *a, int64_t now_ms);

#endif /* RAFT_STATE_APPROVALS_BUDGET_STEP_H_ */
