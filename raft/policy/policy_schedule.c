/* When the next batch leaves. One that a request waits for is proposed at once, or when the one in
 * flight has been applied. A distant quorum takes too long for that, so it also leaves
 * POLICY_BATCH_MS after the last one. */
#include "raft/policy/policy_i.h"
#include "raft/state/each/ledger_merge.h"

void policy_arm(struct policy *p, uint64_t ms, uint64_t now_ms)
{
    if (!p->armed || p->armed_ms > now_ms + ms) {
        p->armed = true;
        p->armed_ms = now_ms + ms;
        p->ops->arm(p->arg, ms);
    }
}

/* The next batch leaves as soon as POLICY_BATCH_MS have passed since the last one. */
static void policy_arm_paced(struct policy *p, uint64_t now_ms)
{
    const uint64_t at_ms = p->batch_ms + POLICY_BATCH_MS;

    policy_arm(p, at_ms > now_ms ? at_ms - now_ms : 0, now_ms);
}

void policy_hurry(struct policy *p, uint64_t now_ms)
{
    p->is_awaited = true;
    if (p->is_in_flight) {
        policy_arm_paced(p, now_ms);
    } else {
        policy_arm(p, 0, now_ms);
    }
}

/* Whether the item returns more of the current window than the ledger knows of. */
bool policy_item_returns(const struct policy *p, const struct sync_req *r,
                         const struct sync_item *it, struct account_view *ret_account,
                         i128 *ret_known)
{
    struct account_node lease;

    if (it->R <= 0 || fsm_account_alone(p->f, it->acct, ret_account) != 0 ||
        ret_account->wid != it->wid ||
        !fsm_lease(p->f, it->acct, it->wid, r->node, r->inc, &lease)) {
        return false;
    }
    *ret_known = lease.R;
    return it->R > lease.R;
}

/* Whether somebody waits for credit that the item returns: a request, a refund or a revocation. */
static bool policy_return_is_awaited(struct policy *p, const struct sync_req *r,
                                     const struct sync_item *it, uint64_t now_ms)
{
    struct account_view v;
    const struct policy_acct *a;
    i128 known;

    if (!policy_item_returns(p, r, it, &v, &known)) {
        return false;
    }
    a = policy_acct(p, it->acct);
    return !list_empty(&a->waiters) || policy_ticket_stands(p, a) ||
           policy_is_pressed(p, a, now_ms) || (a->policy->is_in_tree && !v.live);
}

/* Whether requests wait for the budgets of users or customers, and for no other. */
static bool policy_is_for_values(struct policy *p, const struct sync_req *r)
{
    size_t n = 0;

    for (const struct sync_item *it = r->items; it < r->items + r->n_items; it++) {
        if (it->need > 0 && !policy_acct(p, it->acct)->policy->has_first_lease) {
            return false;
        }
        n += it->need > 0;
    }
    for (const struct sync_ticket *t = r->tickets; t < r->tickets + r->n_tickets; t++) {
        n += policy_acct(p, t->acct)->policy->has_first_lease;
    }
    return n > 0;
}

/* A node that is known to wait gains little by asking again, so a flood of refused requests causes
 * no more commits than reports do. */
bool policy_schedule_sync(struct policy *p, const struct sync_req *r, uint64_t now_ms)
{
    bool has_new_need = false, has_known_need = false;

    for (size_t i = 0; i < r->n_items && !has_new_need; i++) {
        const struct sync_item *it = &r->items[i];
        const bool waits =
            (it->need > 0 || r->n_tickets > 0) && policy_demand_waits(p, it->acct, r->node);
        has_known_need = has_known_need || waits;
        has_new_need = (it->need > 0 && !waits) || policy_return_is_awaited(p, r, it, now_ms);
    }
    if (has_new_need || (r->n_tickets > 0 && !has_known_need)) {
        policy_hurry(p, now_ms);
        return policy_is_for_values(p, r);
    }
    if (has_known_need) {
        policy_arm_paced(p, now_ms);
    } else {
        policy_arm(p, POLICY_BATCH_MS, now_ms);
    }
    return false;
}

/* After @c, credit may have come back, or a limit may have been raised. */
static bool policy_may_serve(struct policy *p, const struct cmd *c, uint64_t now_ms)
{
    i128 g;

    if (!list_empty(&p->tickets) && c->type != CMD_NOOP && c->type != CMD_TICK) {
        return true;
    }
    LIST_EACH (it, &p->waiting) {
        if (policy_serve(p, LIST_ENTRY(it, struct policy_acct, link), now_ms, &g) != NULL) {
            return true;
        }
    }
    return false;
}

void policy_schedule_applied(struct policy *p, const struct cmd *c, uint64_t now_ms)
{
    if (c->type == CMD_BATCH && p->is_awaited) {
        policy_hurry(p, now_ms);
    } else if (policy_may_serve(p, c, now_ms)) {
        /* Without returns, the ledger may just have clipped the grant that would be made again. */
        if (c->type == CMD_BATCH && p->has_returns) {
            policy_hurry(p, now_ms);
        } else {
            policy_arm_paced(p, now_ms);
        }
    }
}
