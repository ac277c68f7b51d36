/* What the ledger says of some budgets, for a worker: one letter to the raft loop, which reads its
 * copy of the state, and back. Nobody waits for a quorum: who asks for a quota wants to know where
 * it stands, not to spend. The asker may be gone when the answer comes. */
#include "node/gov/lease/manager.h"
#include "node/gov/lease/worker_call.h"
#include "node/gov/view/view_child.h"
#include "raft/state/child/child_tree.h"
#include "raft/state/each/fsm_each_read.h"

struct gov_quota {
    struct worker_call call;
    struct view *view;
    gov_quota_cb cb;
    void *owner;
    size_t n;
    struct gov_quota_line lines[PATH_BUDGETS_MAX];
};

static void quota_reply(struct worker_call *call)
{
    struct gov_quota *q = CONTAINER_OF(call, struct gov_quota, call);

    q->cb(q->owner, q->lines, q->n);
}

static void quota_deinit(struct worker_call *call)
{
    view_unref(CONTAINER_OF(call, struct gov_quota, call)->view);
}

/* A value may have become idle since the view was made, which changes its account's number. */
static bool quota_account(const struct fsm *f, const struct gov_quota_line *line,
                          struct account_view *ret)
{
    return (line->budget->spec.each.n == 0 && fsm_account_by_id(f, line->budget->acct, ret) == 0) ||
           fsm_each_read_account(f, slice_str(line->name), ret) == 0;
}

static void quota_deliver_ask(struct worker_call *call)
{
    struct gov_quota *q = CONTAINER_OF(call, struct gov_quota, call);
    const struct fsm *f = consensus_fsm(q->call.gov->consensus);
    struct account_view a;

    for (size_t i = 0; i < q->n; i++) {
        struct gov_quota_line *line = &q->lines[i];
        if (line->budget->spec.prepaid) { /* An account that does not exist has no credit. */
            line->known = true;
            if (fsm_account_by_budget(f, slice_str(line->name), &a) == 0 && a.prepaid) {
                line->limit = a.limit;
                line->left = a.limit - a.posted - a.presumed;
                line->overrun = a.overrun;
            }
        } else if (quota_account(f, line, &a)) {
            line->known = true;
            line->limit = a.limit;
            line->left = child_is_account(a.budget) ? child_tree_funds(fsm_children(f), a.acct).left
                                                    : a.limit - a.posted - a.presumed;
            line->overrun = a.overrun;
            line->stated = a.stated;
            line->carry = a.terms.carry;
            line->granted = a.terms.grants;
            line->borrowed = a.loan.borrowed;
            line->borrowable = i128_max(0, i128_min(a.loan.reach, account_left(&a)));
            line->resets_at_ms = a.pending ? 0 : a.resets_at_ms;
        }
    }
    worker_call_return(&q->call);
}

static void quota_set(struct gov_quota_line *line, const struct view_budget *b, struct slice name)
{
    line->budget = b;
    (void)slice_copy_str(name, line->name, sizeof line->name);
    worker_scope(&b->spec.match, line->scope, sizeof line->scope);
}

/* Returns the budget that `each` would make for a value. */
static const struct view_budget *quota_child(const struct view_each *e, struct arena *a)
{
    struct view_budget *b = arena_dup(a, e->parent, sizeof *b);
    const struct slice each = b->spec.each, value = arena_slice(a, e->value);
    struct spec_match *m = &b->spec.match;

    if (slice_eq(each, SLICE("user"))) {
        m->user = value;
    } else if (slice_eq(each, SLICE("key"))) {
        m->key = value;
    } else if (match_is_each_team(each)) {
        m->team = value;
    } else if (slice_eq(each, SLICE("session"))) {
        m->session = value;
    } else {
        struct spec_kv *tags = arena_alloc(a, (m->n_tags + 1) * sizeof *tags);

        for (size_t i = 0; i < m->n_tags; i++) {
            tags[i] = m->tags[i];
        }
        tags[m->n_tags++] = (struct spec_kv){slice_of(each.p + 4, each.n - 4), value};
        m->tags = tags;
    }
    return b;
}

/* Lists a value that is new, idle, or behind a change of its parent. False: there is no room. */
static bool quota_add_value(struct gov_quota *q, const struct view_key *k,
                            const struct view_each *e)
{
    const struct slice name = fsm_each_name(&q->call.arena, e->name, e->value);
    size_t at = 0;

    if (k->child != NULL && e->prepaid == NULL && view_child_has_paid(k, name)) {
        return true;
    }
    while (at < q->n && !slice_eq(slice_str(q->lines[at].name), name)) {
        at++;
    }
    if (at == PATH_BUDGETS_MAX) {
        return false;
    }
    quota_set(&q->lines[at], e->prepaid != NULL ? e->prepaid : quota_child(e, &q->call.arena),
              name);
    q->n += at == q->n;
    return true;
}

struct gov_quota *gov_quota_of(struct gov_worker *w, struct view *v, const struct view_key *k,
                               const struct view_facts *facts, bool *ret_truncated, gov_quota_cb cb,
                               void *owner)
{
    struct view_each idle[VIEW_EACH_MAX];
    const size_t n_idle = view_each_lacking(v, k, facts, idle);
    struct gov_quota *q = worker_call_new(w, sizeof *q);
    struct view_path all;

    q->view = view_ref(v);
    q->cb = cb;
    q->owner = owner;
    q->call.deinit = quota_deinit;
    *ret_truncated = !view_budgets_of(v, k, facts, &all);
    for (; q->n < all.n; q->n++) {
        quota_set(&q->lines[q->n], all.budgets[q->n], all.budgets[q->n]->name);
    }
    for (const struct view_each *e = idle; e < idle + n_idle; e++) {
        if (e->kind == KIND_BUDGET && e->value.n > 0 && !quota_add_value(q, k, e)) {
            *ret_truncated = true;
        }
    }
    worker_call_start(&q->call, quota_deliver_ask, quota_reply);
    return q;
}

void gov_quota_cancel(struct gov_quota *q)
{
    worker_call_cancel(&q->call);
}
