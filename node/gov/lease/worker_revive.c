/* The child of an `each` budget ends when its value is idle, and its account is then granted
 * nothing. A request that found the child just before would wait in vain, so the worker has the
 * child made again and moves the reservation to the account that it has then. */
#include "node/gov/lease/worker.h"

static bool revive_applies(const struct view_budget *b)
{
    return b->spec.of.n > 0 && b->spec.mode == SPEC_MODE_HARD &&
           !atomic_load_explicit(&view_budget_acct(b)->gone, memory_order_acquire);
}

/* Nobody waits for the response, because the next view shows the result. */
static void revive_ask(struct reservation *r, const struct view_budget *child)
{
    const struct view_each what = {KIND_BUDGET, child->spec.of, view_each_value_of(child),
                                   r->key->spec.team};

    (void)gov_each(r->worker, &what, NULL, NULL);
}

bool worker_revive(struct reservation *r)
{
    const struct view *newest = r->worker->view;
    const size_t n_before = r->n_revived;
    const bool had_asked = r->awaits_child;

    r->awaits_child = false;
    for (size_t i = 0; i < r->path.n && newest != r->view; i++) {
        const struct view_budget *was = r->path.budgets[i], *is;

        if (!revive_applies(was)) {
            continue;
        }
        is = view_budget_again(newest, was);
        if (is == NULL) {
            r->awaits_child = true;
            if (!had_asked) {
                revive_ask(r, was);
            }
        } else if (is->acct != was->acct && r->n_revived < ARRAY_LEN(r->revived)) {
            view_budget_ref(is);
            r->path.budgets[i] = r->revived[r->n_revived++] = is;
        }
    }
    return r->n_revived > n_before || (had_asked && !r->awaits_child);
}

void worker_revive_release(struct reservation *r)
{
    while (r->n_revived > 0) {
        view_budget_unref(r->revived[--r->n_revived]);
    }
    r->awaits_child = false;
}
