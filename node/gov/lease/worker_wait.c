#include "node/gov/lease/worker_wait.h"

#include "node/gov/lease/overdraft.h"
#include "node/gov/lease/worker.h"

/* An answer of the leader is good for a refusal for so long. */
#define WORKER_ANSWER_FRESH_US 1000000
/* An account with waiters is reported every second, so a longer silence is the leader's. */
#define WORKER_SILENCE_US 1250000
#define WORKER_POLL_MS    250 /* Between two looks at a silent leader. */
#define WORKER_RECALL_MS  500 /* A leader that is back may first have to recall idle credit. */

/* The leader has said within @age_us that the account cannot hold this bound in this window. */
static bool worker_cannot_hold(struct gov_worker *w, const struct view_budget *b, int64_t amount,
                               uint64_t age_us)
{
    struct slot *s = atomic_load_explicit(&view_budget_acct(b)->cur, memory_order_acquire);
    uint64_t at_us, now_us = clock_mono_us(w->shared->clock);

    if (atomic_load_explicit(&view_budget_acct(b)->ended, memory_order_relaxed)) {
        return true;
    }
    if (s == NULL || !worker_slot_usable(w, s) ||
        (atomic_load_explicit(&s->flags, memory_order_relaxed) & SYNC_FROZEN) != 0) {
        return false; /* Frozen: the budget is deleted, and this node learns it in a moment. */
    }
    at_us = atomic_load_explicit(&s->left_at_us, memory_order_acquire);
    return at_us != 0 && now_us - at_us < age_us &&
           atomic_load_explicit(&s->left, memory_order_relaxed) < amount;
}

static const struct view_budget *worker_spent_within(struct gov_worker *w,
                                                     const struct reservation *r, uint64_t age_us)
{
    if (r->too_large) {
        return r->short_of;
    }
    for (size_t i = 0; i < r->path.n; i++) {
        const struct view_budget *b = r->path.budgets[i];
        if (b->spec.mode == SPEC_MODE_HARD &&
            worker_cannot_hold(w, b, i128_to_i64_sat(worker_need(r, b)), age_us)) {
            return b;
        }
    }
    return NULL;
}

const struct view_budget *worker_spent(struct gov_worker *w, const struct reservation *r)
{
    return worker_spent_within(w, r, WORKER_ANSWER_FRESH_US);
}

/* Nobody could bring what it lacks: no leader for longer than a request waits, no other request
 * that may give some back, and too little that the disk has yet to allow. */
static bool worker_is_alone(struct gov_worker *w, const struct reservation *r)
{
    struct slot *s =
        atomic_load_explicit(&view_budget_acct(r->short_of)->cur, memory_order_acquire);

    return gov_leader_is_overdue(w) &&
           (s == NULL || (slot_inflight(s) == 0 && slot_soon(s) < r->short_by));
}

bool worker_waits_in_vain(struct gov_worker *w, struct reservation *r)
{
    return w->n_parked >= PARKED_MAX || gov_disk_stalled(w) ||
           (!overdraft_await(r) && worker_is_alone(w, r));
}

/* Any other reply may be to an earlier SYNC, or precede a grant. A request under several budgets
 * is granted all or nothing, so the one that is short need not be the one that it waits for. */
static bool worker_is_denied(const struct reservation *r, uint64_t now_us)
{
    for (size_t i = 0; i < r->path.n; i++) {
        const struct view_budget *b = r->path.budgets[i];
        const uint64_t denied_us = atomic_load(&view_budget_acct(b)->denied_us);

        if (b->spec.mode == SPEC_MODE_HARD && denied_us != 0 &&
            (r->give_up_us != 0 ? denied_us >= r->parked_us
                                : denied_us + WORKER_SILENCE_US > now_us)) {
            return true;
        }
    }
    return false;
}

bool worker_is_answered(const struct reservation *r, uint64_t now_us)
{
    const uint64_t answered_us = atomic_load(&view_budget_acct(r->short_of)->answered_us);

    return atomic_load(&r->worker->shared->inc) != GOV_NO_INC && r->missing == NULL &&
           answered_us + WORKER_SILENCE_US > now_us && worker_is_denied(r, now_us);
}

uint64_t worker_extension_ms(struct reservation *r, bool is_answered, uint64_t now_us)
{
    struct gov_worker *w = r->worker;
    const uint64_t left_ms = r->give_up_us > now_us ? (r->give_up_us - now_us) / 1000 : 0;
    const bool was_unanswered = r->is_unanswered;

    r->is_unanswered = !is_answered;
    if (left_ms == 0 || gov_disk_stalled(w) || r->changed == r->short_of) {
        return 0;
    }
    if (is_answered) {
        return was_unanswered ? MIN(WORKER_RECALL_MS, left_ms) : 0;
    }
    /* Nothing helps a request whose budget was spent when it arrived. */
    if (worker_spent_within(w, r, now_us - r->parked_us + WORKER_SILENCE_US) != NULL ||
        (!overdraft_await(r) && gov_leader_is_overdue(w))) {
        return 0;
    }
    return MIN(WORKER_POLL_MS, left_ms);
}
