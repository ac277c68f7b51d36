/* The child of an `each` budget ends when its value is idle, and its account is then granted
 * nothing. A request that found the child just before would wait in vain, so the worker has the
 * child made again and moves the reservation to the account that it has then. */
#include "node/gov/lease/worker.h"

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

/* A child that cannot be made again stays on the path. It may have moved rather than ended, and a
 * refusal is safer than a request that no budget holds. */
bool worker_revive(struct reservation *r)
{
    const struct view *newest = r->worker->view;
    struct view_each lacking[PATH_BUDGETS_MAX];
    size_t n_lacking = 0;
    uint64_t awaited = 0;
    bool changed = false;

    r->missing = NULL;
    for (size_t i = 0; i < r->path.n && newest != r->view; i++) {
        const struct view_budget *was = r->path.budgets[i];
        const struct view_budget *is = revive_applies(was) ? view_budget_again(newest, was) : was;

        if (is != NULL) {
            changed = revive_replace(r, i, is) || changed;
        } else if (view_each_again(newest, r->key, was, &lacking[n_lacking])) {
            n_lacking++;
            awaited += was->acct;
            r->missing = was;
        }
    }
    for (size_t i = 0; i < n_lacking && awaited != r->awaited; i++) {
        (void)gov_each(r->worker, &lacking[i], NULL, NULL); /* A later view shows the result. */
    }
    changed = changed || awaited != r->awaited;
    r->awaited = awaited;
    return changed;
}

void worker_revive_soft(struct reservation *r)
{
    const struct view *newest = r->worker->view;

    for (size_t i = 0; i < r->n_slots && newest != r->view; i++) {
        const struct view_budget *was = r->path.budgets[i], *is;

        if (was->spec.mode == SPEC_MODE_HARD || !revive_applies(was)) {
            continue;
        }
        is = view_budget_again(newest, was);
        if (is != NULL && revive_replace(r, i, is) && r->slots[i] != NULL) {
            slot_untake(r->slots[i], 0);
            r->slots[i] = NULL;
        }
    }
}

void worker_revive_release(struct reservation *r)
{
    while (r->n_revived > 0) {
        view_budget_unref(r->revived[--r->n_revived]);
    }
    r->awaited = 0;
}
