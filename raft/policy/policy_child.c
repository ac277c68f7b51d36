/* Credit of child keys, which their ancestors bound too.
 *
 * A tree may have hundreds of accounts on several nodes and an amount of a few requests. So nodes
 * get what their waiting requests need, and beyond that a small share of what is left. When an
 * ancestor is short, it is pressed: idle credit below it is recalled, and for a moment only waiters
 * are served, in order of arrival. Setting an amount aside presses an account in the same way.
 *
 * A child can be granted the least that it or any ancestor has left. So a child with 5 USD left,
 * under a parent of 10 whose tree has used or leased 8, gets at most 2. */
#include "raft/policy/policy_i.h"
#include "raft/state/child/child_tree.h"

#define CHILD_PRESSED_MS (2 * POLICY_RECALL_MS)

static struct policy_acct *policy_child_known(struct policy *p, uint64_t no)
{
    return strmap_get(&p->accts, slice_of((const char *)&no, sizeof no));
}

/* What @n has for itself and its subtree, less the grants that are on their way into the log. */
static i128 policy_child_room(struct policy *p, const struct child_node *n, uint64_t now_ms)
{
    const struct policy_acct *a = policy_child_known(p, n->no);
    const bool has_proposed = a != NULL && now_ms - a->proposed_ms <= POLICY_PROPOSED_MS;

    return n->own.amount - child_tree_total(n).used - (has_proposed ? a->proposed : 0);
}

i128 policy_child_avail(struct policy *p, const struct policy_acct *a, uint64_t now_ms)
{
    const struct child_tree tree = fsm_children(p->f);
    i128 avail = CHILD_AMOUNT_MAX;
    struct child_node n;

    for (bool more = child_tree_node(tree, a->id, &n); more; more = child_tree_up(tree, &n)) {
        avail = i128_min(avail, policy_child_room(p, &n, now_ms));
    }
    return i128_max(0, avail + a->returned);
}

void policy_add_proposed(struct policy *p, struct policy_acct *a, i128 more, uint64_t now_ms)
{
    const struct child_tree tree = fsm_children(p->f);
    struct child_node n;
    bool is_child = more != 0 && child_tree_node(tree, a->id, &n);

    for (;;) {
        a->proposed = now_ms - a->proposed_ms > POLICY_PROPOSED_MS ? 0 : a->proposed;
        a->proposed = i128_max(0, a->proposed + more);
        a->proposed_ms = more > 0 ? now_ms : a->proposed_ms;
        if (!is_child || !child_tree_up(tree, &n)) {
            return;
        }
        a = policy_acct(p, n.no);
    }
}

bool policy_is_pressed(struct policy *p, const struct policy_acct *a, uint64_t now_ms)
{
    const struct child_tree tree = fsm_children(p->f);
    struct child_node n;

    if (now_ms < a->pressed_until_ms || !a->policy->is_in_tree ||
        !child_tree_node(tree, a->id, &n)) {
        return now_ms < a->pressed_until_ms;
    }
    while (child_tree_up(tree, &n)) {
        const struct policy_acct *above = policy_child_known(p, n.no);
        if (above != NULL && now_ms < above->pressed_until_ms) {
            return true;
        }
    }
    return false;
}

i128 policy_child_spare(struct policy *p, uint64_t no, const struct account_policy *policy)
{
    const struct child_tree tree = fsm_children(p->f);
    i128 share = CHILD_AMOUNT_MAX;
    struct child_node n;

    for (bool more = child_tree_node(tree, no, &n); more; more = child_tree_up(tree, &n)) {
        const struct child_sums total = child_tree_total(&n);
        share = i128_min(share, (n.own.amount - total.firm) / i128_max(1, total.keys));
    }
    return account_policy_spare(policy, share) / policy_members(p);
}

/* Calls @each for the account of the child @no, and for those below it. */
static void policy_child_each(struct policy *p, uint64_t no, uint64_t now_ms,
                              void (*each)(struct policy *p, uint64_t acct, uint64_t now_ms))
{
    const struct child_tree tree = fsm_children(p->f);
    struct child top;

    each(p, no, now_ms);
    if (child_tree_get(tree, no, &top)) {
        for (struct child c = top; child_next(tree.records, &top, &c);) {
            each(p, child_no(&c), now_ms);
        }
    }
}

static void policy_child_recall_one(struct policy *p, uint64_t acct, uint64_t now_ms)
{
    policy_recall_holders(p, acct, slice_of(NULL, 0), now_ms);
}

static void policy_child_notify_one(struct policy *p, uint64_t acct, uint64_t now_ms)
{
    (void)now_ms;
    policy_tell_account(p, acct);
}

static void policy_press(struct policy *p, uint64_t acct, uint64_t now_ms)
{
    struct policy_acct *a = policy_acct(p, acct);

    a->pressed_until_ms = now_ms + CHILD_PRESSED_MS;
    if (now_ms - a->recall_ms >= POLICY_RECALL_MS) {
        a->recall_ms = now_ms;
        policy_child_each(p, acct, now_ms, policy_child_recall_one);
    }
}

bool policy_child_press(struct policy *p, uint64_t no, i128 need, uint64_t now_ms)
{
    const struct child_tree tree = fsm_children(p->f);
    uint64_t highest = 0;
    struct child_node n;

    for (bool more = child_tree_node(tree, no, &n); more; more = child_tree_up(tree, &n)) {
        /* An ancestor's own credit is missing for its descendants too. */
        const i128 out = n.no == no ? n.below.out : child_tree_total(&n).out;
        if (out > 0 && policy_child_room(p, &n, now_ms) < need) {
            highest = n.no;
        }
    }
    if (highest != 0) {
        policy_press(p, highest, now_ms);
    }
    return highest != 0;
}

void policy_child_applied(struct policy *p, const struct cmd *c, const struct fsm_result *r,
                          uint64_t now_ms)
{
    struct child_cmd cmd;
    struct child_node n;

    if (!p->is_ready || child_cmd_read(c->child, &cmd) != 0) {
        return;
    }
    if (r->status == Q_EAGAIN) {
        const bool in_tree = child_tree_node(fsm_children(p->f), r->revision, &n);
        if (!in_tree || !policy_child_press(p, r->revision, cmd.amount, now_ms)) {
            policy_press(p, r->revision, now_ms);
            policy_pool_recall(p, r->revision, cmd.amount, now_ms);
        }
    } else if (r->status == 0 && cmd.op == CHILD_TOP_UP && cmd.amount > 0) {
        policy_child_each(p, r->revision, now_ms, policy_child_notify_one);
    }
}
