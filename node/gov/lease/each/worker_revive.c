/* The child of an `each` budget ends when its value is idle, and its account is then granted
 * nothing. A request that found the child just before would wait in vain, so the worker has the
 * child made again and moves the reservation to the account that it has then. */
#include "base/mem.h"
#include "node/gov/lease/each/each.h"
#include "node/gov/lease/each/unbooked.h"
#include "node/gov/lease/each/unopened.h"
#include "node/gov/lease/overdraft.h"
#include "node/gov/lease/worker.h"

#define REVIVE_DEFER_MS 5000 /* After this, a deferred cost is kept by name. */

/* What a finished request cost under a soft budget whose child has ended. */
struct deferred_cost {
    struct list link;
    struct gov_worker *worker;
    const struct view_budget *budget;
    struct slot *slot; /* Of the old account, and still entered. May be NULL. */
    int64_t at_ms, cost;
    bool is_estimate;
    struct timer timer;
};

static bool revive_applies(const struct view_budget *b)
{
    return b->spec.of.n > 0 &&
           !atomic_load_explicit(&view_budget_acct(b)->gone, memory_order_acquire);
}

/* Returns whether budget @i of the path was replaced by @is, which has another account. */
static bool revive_replace(struct reservation *r, size_t i, const struct view_budget *is)
{
    const struct view_budget *was = r->path.budgets[i];

    if (is->acct == was->acct || is->spec.mode != was->spec.mode ||
        r->n_revived == ARRAY_LEN(r->revived)) {
        return false;
    }
    view_budget_ref(is);
    r->path.budgets[i] = r->revived[r->n_revived++] = is;
    return true;
}

static void revive_on_response(void *owner, const struct gov_each_result *result)
{
    struct revive_request *q = owner;
    struct reservation *r = q->reservation;
    const int status = result->status;

    q->pending = NULL;
    if ((status == Q_EQUOTA || status == Q_ETOOBIG) && r->step == RESERVATION_PARKED) {
        worker_refuse_no_room(r, q->budget, result->why);
    } else if (status == Q_ENOSPC && r->step == RESERVATION_PARKED) {
        worker_refuse_no_room(r, q->budget, NULL);
    }
}

static void revive_cancel_requests(struct reservation *r)
{
    while (r->n_requests > 0) {
        struct gov_each *pending = r->requests[--r->n_requests].pending;
        if (pending != NULL) {
            gov_each_cancel(pending);
        }
    }
}

/* A child that cannot be made again stays on the path. It may have moved rather than ended, and a
 * refusal is safer than a request that no budget holds. An overdraft is drawn by name, and needs
 * none. A stand-in counts as a child that has ended. */
bool worker_revive(struct reservation *r)
{
    const struct view *newest = r->worker->view;
    struct view_each lacking[PATH_BUDGETS_MAX];
    const struct view_budget *ended[PATH_BUDGETS_MAX];
    size_t n_lacking = 0;
    uint64_t awaited = 0;
    bool changed = false;

    r->missing = r->changed = NULL;
    for (size_t i = 0; i < r->path.n && (newest != r->view || r->path.has_stand_in);) {
        const struct view_budget *was = r->path.budgets[i];
        const struct view_budget *is = revive_applies(was) && !overdraft_applies(r, was)
                                           ? view_budget_again(newest, was)
                                           : was;

        if (is != NULL) {
            changed = revive_replace(r, i, is) || changed;
        } else if (!view_each_again(newest, r->key, was, &lacking[n_lacking])) {
            r->changed = was;
        } else if (was->spec.mode != SPEC_MODE_HARD &&
                   lacking[n_lacking].parent->spec.mode != SPEC_MODE_HARD) {
            unopened_add(r, lacking[n_lacking].parent, lacking[n_lacking].value);
            memmove(&r->path.budgets[i], &r->path.budgets[i + 1], (--r->path.n - i) * sizeof was);
            continue;
        } else {
            lacking[n_lacking].bound = worker_need(r, was);
            ended[n_lacking++] = was;
            awaited += was->acct;
            r->missing = was;
        }
        i++;
    }
    if (awaited == r->awaited) {
        return changed;
    }
    r->awaited = awaited;
    revive_cancel_requests(r);
    for (size_t i = 0; i < n_lacking && i < ARRAY_LEN(r->requests); i++) {
        struct revive_request *q = &r->requests[r->n_requests++];
        /* Success needs no handling, because a later view shows the child. */
        *q = (struct revive_request){r, ended[i],
                                     gov_each(r->worker, &lacking[i], 1, revive_on_response, q)};
    }
    return true;
}

/* @is: the child as it is now, or NULL. Then only a cost that cannot be kept by name goes to the
 * old account. */
static void revive_charge(struct deferred_cost *d, const struct view_budget *is)
{
    struct gacct *a = view_budget_acct(is != NULL ? is : d->budget);
    const struct journal_over cost = {d->cost, d->is_estimate ? d->cost : 0, 0};
    const bool is_kept =
        is == NULL &&
        unbooked_add(d->worker, d->budget, match_only(d->budget->spec.match.team), d->at_ms, &cost);

    if (!is_kept && d->slot != NULL && a == view_budget_acct(d->budget)) {
        slot_add_unsure(d->slot, d->is_estimate ? d->cost : 0, 0);
        slot_add_over(d->slot, d->cost);
    } else if (!is_kept) {
        gacct_stray_add(a, d->cost, d->is_estimate);
    }
    if (d->slot != NULL) {
        slot_untake(d->slot, 0);
    }
    worker_wake_manager(d->worker, a);
    timer_stop(&d->timer);
    list_remove(&d->link);
    view_budget_unref(d->budget);
    mem_free(d);
}

static void revive_on_timeout(struct timer *t)
{
    revive_charge(CONTAINER_OF(t, struct deferred_cost, timer), NULL);
}

void worker_revive_charge(struct gov_worker *w, bool all)
{
    LIST_EACH_SAFE (it, &w->deferred) {
        struct deferred_cost *d = LIST_ENTRY(it, struct deferred_cost, link);
        const struct view_budget *is = view_budget_again(w->view, d->budget);
        if (is != NULL || all) {
            revive_charge(d, is);
        }
    }
}

/* Takes budget @i off the path, and keeps its cost until the child exists again. */
static void revive_defer(struct reservation *r, size_t i, const struct gov_actual *a)
{
    const struct view_budget *b = r->path.budgets[i];
    struct deferred_cost *d = mem_alloc(sizeof *d);
    const size_t last = --r->n_slots;

    *d = (struct deferred_cost){.worker = r->worker,
                                .budget = b,
                                .slot = r->slots[i],
                                .at_ms = r->at_ms,
                                .cost = worker_cost(a, &b->spec),
                                .is_estimate = a->is_estimate};
    view_budget_ref(b);
    list_init(&d->link);
    list_push_back(&r->worker->deferred, &d->link);
    timer_init(&d->timer, r->worker->loop, revive_on_timeout);
    timer_start(&d->timer, REVIVE_DEFER_MS);
    r->path.n = last;
    r->path.budgets[i] = r->path.budgets[last];
    r->slots[i] = r->slots[last];
    r->amounts[i] = r->amounts[last];
}

void worker_revive_soft(struct reservation *r, const struct gov_actual *a)
{
    const struct view *newest = r->worker->view;

    if (r->unopened != NULL) {
        unopened_settle(r, a);
    }
    for (size_t i = newest != r->view ? r->n_slots : 0; i-- > 0;) {
        const struct view_budget *was = r->path.budgets[i], *is;
        struct view_each lacking;

        if (was->spec.mode == SPEC_MODE_HARD || !revive_applies(was)) {
            continue;
        }
        is = view_budget_again(newest, was);
        if (is != NULL && revive_replace(r, i, is) && r->slots[i] != NULL) {
            slot_untake(r->slots[i], 0);
            r->slots[i] = NULL;
        } else if (is == NULL && bound_for_budget(&a->cost, &was->spec) > 0 &&
                   !r->worker->closing && view_each_again(newest, r->key, was, &lacking)) {
            (void)gov_each(r->worker, &lacking, 1, NULL, NULL);
            revive_defer(r, i, a);
        }
    }
}

void worker_revive_release(struct reservation *r)
{
    static const struct gov_actual unsent;

    if (r->unopened != NULL) {
        unopened_settle(r, &unsent);
    }
    while (r->n_revived > 0) {
        view_budget_unref(r->revived[--r->n_revived]);
    }
    revive_cancel_requests(r);
    r->awaited = 0;
}
