/* A person may raise a budget's limit by `step` at a time, by `steps_max` in all, until its
 * window ends. With a limit of 100, a step of 20 and 50 in all, the limit becomes 120, 140 and
 * 150, and the fourth step is refused. */
#include "raft/state/approvals/budget_step.h"

#include "raft/state/fsm_i.h"

int64_t budget_step_end_ms(const struct account_view *a, int64_t now_ms)
{
    if (a->every == WINDOW_ROLLING) {
        return now_ms + a->rolling_ms;
    }
    return a->ends_at_ms > 0 ? a->ends_at_ms : FSM_TIME_MS_MAX;
}

struct budget_step budget_step_next(const struct spec_budget *b, const struct account_view *a,
                                    int64_t now_ms)
{
    const i128 raised = a->stated + a->terms.grants + a->cuts; /* A cut makes no room. */
    const i128 amount = i128_min(b->step, b->limit + b->steps_max - raised);

    if (b->step == 0) {
        return (struct budget_step){.refusal = "Only an admin can raise this budget."};
    }
    /* A step would undo an admin's cut, or raise later windows too. */
    if (a->stated < b->limit || a->override_until_ms > budget_step_end_ms(a, now_ms)) {
        return (struct budget_step){
            .refusal = "This budget has an override that only an admin can raise."};
    }
    if (amount <= 0) {
        return (struct budget_step){
            .refusal = "This budget has reached the most that you can approve in this window."};
    }
    return (struct budget_step){amount, a->limit + amount, NULL};
}
