/* What the ledger says of some budgets, for a worker: one letter to the raft loop, which reads its
 * copy of the state, and back. Nobody waits for a quorum: who asks for a quota wants to know where
 * it stands, not to spend. The asker may be gone when the answer comes. */
#include "base/mem.h"
#include "node/gov/lease/manager.h"
#include "raft/state/child/child_tree.h"

struct gov_quota {
    struct letter letter;
    struct gov *gov;
    struct gov_worker *worker;
    struct view *view;
    gov_quota_cb cb; /* NULL: nobody waits any more. */
    void *owner;
    size_t n;
    struct gov_quota_line lines[PATH_BUDGETS_MAX];
};

static void quota_deliver_answer(struct letter *l)
{
    struct gov_quota *q = CONTAINER_OF(l, struct gov_quota, letter);

    if (q->cb != NULL) {
        q->cb(q->owner, q->lines, q->n);
    }
    view_unref(q->view);
    mem_free(q);
}

static void quota_deliver_ask(struct letter *l)
{
    struct gov_quota *q = CONTAINER_OF(l, struct gov_quota, letter);
    const struct fsm *f = consensus_fsm(q->gov->consensus);
    struct account_view a;

    for (size_t i = 0; i < q->n; i++) {
        struct gov_quota_line *line = &q->lines[i];
        if (fsm_account_by_id(f, line->budget->acct, &a) == 0) {
            line->known = true;
            line->limit = a.limit;
            line->left = child_is_account(a.budget) ? child_tree_funds(fsm_children(f), a.acct).left
                                                    : a.limit - a.posted - a.presumed;
            line->overrun = a.overrun;
            line->resets_at_ms = a.pending ? 0 : a.resets_at_ms;
        }
    }
    q->letter.deliver = quota_deliver_answer;
    mailbox_send(q->worker->mailbox, &q->letter);
}

struct gov_quota *gov_quota(struct gov_worker *w, struct view *v, const struct view_path *p,
                            gov_quota_cb cb, void *owner)
{
    struct gov_quota *q = mem_zalloc(sizeof *q);

    q->gov = w->gov;
    q->worker = w;
    q->view = view_ref(v);
    q->cb = cb;
    q->owner = owner;
    q->n = p->n;
    for (size_t i = 0; i < p->n; i++) {
        q->lines[i].budget = p->budgets[i];
        worker_scope(&p->budgets[i]->spec.match, q->lines[i].scope, sizeof q->lines[i].scope);
    }
    q->letter.deliver = quota_deliver_ask;
    mailbox_send(w->shared->mailbox, &q->letter);
    return q;
}

void gov_quota_cancel(struct gov_quota *q)
{
    q->cb = NULL;
}
