/* Child keys: CMD_CHILD, and their end.
 *
 *   active --revoked, expired, or its root has ended--> ended --nothing is out--> removed
 *
 * Each child has one account, and its requests reserve on that account alone. Its ancestors bound
 * what the ledger grants of it (child/child_tree.h), so a node cannot leave one of them out. An
 * ended child's account is frozen. Once nodes have returned its credit, its spending is posted to
 * its parent's account and nothing else of it remains. */
#include "base/check.h"
#include "base/plant.h"
#include "raft/state/changes/fsm_child_aside.h"
#include "raft/state/child/child_tree.h"
#include "raft/state/ledger.h"
#include "raft/state/levels/fsm_transition.h"
#include "raft/state/quotas/fsm_quota.h"
#include "raft/state/sums.h"
#include "raft/state/time/fsm_time.h"

#define CHILD_LINGER_MS   10000           /* Its bill can be read for so long after its end. */
#define CHILD_PRESUMED_MS (3600ll * 1000) /* A lost node has this long to report what it spent. */
#define CHILD_RETRY_MS    2000
#define CHILD_SWEEP_MAX   1024 /* For each command. */
#define CHILD_LIFETIME_MS (24ll * 3600 * 1000)
#include "raft/state/each/ledger_merge.h"
#include "raft/state/login/logins.h"
#include "raft/state/people/fsm_person.h"

static_assert(CHILD_DEPTH_MAX == KEY_DEPTH_MAX, "a key's delegate_depth fits into a path");

struct child_tree fsm_children(const struct fsm *f)
{
    return (struct child_tree){&f->tables[FSM_T_CHILD], &f->tables[FSM_X_CHILD]};
}

/* Makes @c outlive writes to its table. */
static void child_keep(struct fsm *f, struct child *c)
{
    struct slice *texts[] = {&c->root,     &c->terms.name, &c->terms.models, &c->terms.tools,
                             &c->team,     &c->person,     &c->aliases,      &c->top_ups,
                             &c->payments, &c->charges,    &c->credential};

    for (size_t i = 0; i < ARRAY_LEN(texts); i++) {
        *texts[i] = texts[i]->n > 0 ? arena_slice(&f->arena, *texts[i]) : SLICE("");
    }
}

/* Replaces the record of @c, which has been kept. */
static void child_update(struct fsm *f, const struct child *c)
{
    struct child was;
    const bool found = child_tree_get(fsm_children(f), child_no(c), &was);

    ASSERT(found);
    child_tree_list(&f->tables[FSM_X_CHILD], &was, false);
    child_tree_list(&f->tables[FSM_X_CHILD], c, true);
    child_put(&f->tables[FSM_T_CHILD], c);
}

/* --- accounts --- */

bool fsm_child_follow_some(struct fsm *f, struct transition_walk *w)
{
    const struct table_rec *rec;
    struct child c;

    for (; w->work > 0; w->work--) {
        rec = table_next(&f->tables[FSM_T_CHILD], w->place.n > 0 ? w->place : SLICE("\0"), false);
        if (!child_of_rec(rec, &c)) {
            return true;
        }
        w->place = arena_slice(&f->arena, table_key(rec));
        if (fsm_child_move_payments(f, &c)) {
            child_keep(f, &c);
            child_update(f, &c);
            w->work -= MERGE_WORK;
        }
    }
    return false;
}

void fsm_child_follow_mergers(struct fsm *f)
{
    fsm_transition_add(f, TRANSITION_CHILDREN);
    fsm_transition_run(f, TRANSITION_CHILDREN, TRANSITION_CHILDREN);
}

void fsm_child_books(struct fsm *f, const struct ledger_account *a, const struct ledger_window *w)
{
    const struct child_books books = {a->base,     w->posted,       w->overrun, w->held,
                                      w->presumed, ledger_doubt(w), a->live};

    child_tree_set_books(&f->tables[FSM_X_CHILD], a->id, &books);
}

/* A child's account has one window, number 0, which never ends. */
static void child_open(struct fsm *f, uint64_t no, struct ledger_at *ret)
{
    const bool found = ledger_open(f, no, 0, ret);

    ASSERT(found);
}

static struct child_node child_node_of(const struct fsm *f, uint64_t no)
{
    struct child_node n;
    const bool found = child_tree_node(fsm_children(f), no, &n);

    ASSERT(found);
    return n;
}

/* --- what is set aside --- */

/* Lowers the amount of @no to @amount, but not below what its subtree has spent. Nodes hear of that
 * at once, and return the credit that is beyond it. */
static void child_lower(struct fsm *f, uint64_t no, i128 amount)
{
    const struct child_node n = child_node_of(f, no);
    struct ledger_at at;

    child_open(f, no, &at);
    at.a.base = at.w.limit = i128_min(at.a.base, i128_max(amount, child_tree_total(&n).spent));
    ledger_save(f, &at);
    if (n.own.held > 0) {
        buf_add(&f->refunded, &no, sizeof no);
    }
}

/* What descendants have set aside goes only if the rest does not suffice. */
static void child_recall(struct fsm *f, const struct child *top, i128 amount)
{
    const struct child_node n = child_node_of(f, child_no(top));
    const i128 left = top->paid - amount;
    const bool reaches_all = child_tree_total(&n).firm > left;

    child_lower(f, child_no(top), left);
    for (struct child c = *top; child_next(&f->tables[FSM_T_CHILD], top, &c);) {
        if (c.status == CHILD_ACTIVE) {
            child_lower(f, child_no(&c), c.terms.set_aside && reaches_all ? 0 : CHILD_AMOUNT_MAX);
        }
    }
}

/* @top is active, and has been kept. What nodes hold stays paid for until they have returned it. */
static void child_review(struct fsm *f, struct child *top)
{
    struct child_node n;
    i128 uncovered;

    (void)fsm_child_move_payments(f, top);
    uncovered = fsm_child_uncovered(f, top);
    if (uncovered > 0) {
        child_recall(f, top, uncovered);
    }
    n = child_node_of(f, child_no(top));
    fsm_child_pay(f, top,
                  i128_min(0, i128_max(n.own.amount, child_tree_total(&n).used) - top->paid));
    fsm_child_renew(f, top);
    top->due_ms =
        top->paid > i128_max(n.own.amount, child_tree_total(&n).firm) && top->payments.n > 0
            ? f->s.now_ms + CHILD_RETRY_MS
            : fsm_child_review_ms(f, top);
    child_update(f, top);
}

void fsm_child_review_budget(struct fsm *f, struct slice budget)
{
    struct child c;

    if (f->s.level < LEVEL_ONE_BEHAVIOR || f->tables[FSM_T_CHILD].n <= 1) {
        return;
    }
    budget = arena_slice(&f->arena, budget);
    for (uint64_t no = 0; child_tree_paid_next(fsm_children(f), budget, &no);) {
        if (child_tree_get(fsm_children(f), no, &c) && c.status == CHILD_ACTIVE) {
            child_keep(f, &c);
            child_review(f, &c);
        }
    }
}

void fsm_child_hand_over(struct fsm *f, struct slice budget,
                         struct slice (*payer)(void *arg, const struct child *c), void *arg)
{
    struct child c;

    for (uint64_t no = 0; child_tree_paid_next(fsm_children(f), budget, &no);) {
        if (child_tree_get(fsm_children(f), no, &c) && c.status == CHILD_ACTIVE) {
            child_keep(f, &c);
            fsm_child_change_payer(f, &c, budget, payer(arg, &c));
            child_update(f, &c);
        }
    }
}

/* A value whose user spends only through child keys is idle, and would not follow its budget. A
 * team's is never idle, and may be an exception to @b. */
void fsm_child_review_values(struct fsm *f, struct slice name, const struct spec_budget *b)
{
    const struct slice prefix = slice_str(arena_printf(&f->arena, "%.*s/", SLICE_FMT(name)));
    struct ledger_account a;

    for (struct slice value = prefix;
         f->s.level >= LEVEL_ONE_BEHAVIOR && !b->prepaid && !match_is_each_team(b->each) &&
         child_tree_payer_next(fsm_children(f), &value) && slice_starts(value, prefix);) {
        value = arena_slice(&f->arena, value);
        if (ledger_account(f, ledger_budget_account(f, value), &a) && !a.prepaid) {
            ledger_budget_set(f, value, b);
            if (!a.live) {
                ledger_budget_drop(f, value);
            }
        }
    }
}

void fsm_child_review_all(struct fsm *f)
{
    for (struct child c = {.n_path = 0}; child_next(&f->tables[FSM_T_CHILD], NULL, &c);) {
        if (c.payments.n == 0) {
            continue;
        }
        child_keep(f, &c);
        if (!fsm_child_forfeit(f, &c) && c.status == CHILD_ACTIVE) {
            child_review(f, &c);
        } else { /* An upgrade undoes no refund. The next review charges it again. */
            c.due_ms = c.status == CHILD_ACTIVE ? fsm_child_review_ms(f, &c) : c.due_ms;
            child_update(f, &c);
        }
    }
}

/* --- the end --- */

static void child_end_one(struct fsm *f, struct child *c, enum child_status status)
{
    struct ledger_at at;

    c->status = status;
    c->ended_ms = f->s.now_ms;
    c->due_ms = f->s.now_ms + CHILD_LINGER_MS;
    child_open(f, child_no(c), &at);
    at.a.live = false;
    ledger_save(f, &at);
    child_update(f, c);
}

/* Ends @top, which is active and has been kept, and all below it. */
static void child_end(struct fsm *f, struct child *top, enum child_status status)
{
    struct child_node n;

    for (struct child c = *top; child_next(&f->tables[FSM_T_CHILD], top, &c);) {
        if (c.status == CHILD_ACTIVE) {
            child_keep(f, &c);
            child_end_one(f, &c, status);
        }
    }
    n = child_node_of(f, child_no(top));
    fsm_child_pay(f, top, child_tree_total(&n).used - top->paid);
    child_end_one(f, top, status);
}

void fsm_child_revoke(struct fsm *f, struct child *top)
{
    child_keep(f, top);
    child_end(f, top, CHILD_REVOKED);
}

static bool child_may_go(const struct fsm *f, const struct child *c)
{
    const struct child_node n = child_node_of(f, child_no(c));
    const int64_t age_ms = f->s.now_ms - c->ended_ms;
    struct child below = *c;

    return c->status != CHILD_ACTIVE && age_ms >= CHILD_LINGER_MS && n.own.held == 0 &&
           (n.own.presumed == 0 || fsm_time_has_waited(f, c->ended_ms + CHILD_PRESUMED_MS)) &&
           !child_next(&f->tables[FSM_T_CHILD], c, &below);
}

/* What is still presumed counts as spent. No usage shows it, so it is doubt. */
static void child_remove(struct fsm *f, struct child *c)
{
    const struct child_node n = child_node_of(f, child_no(c));
    const i128 spent = n.own.posted + n.own.presumed;
    i128 unsure = 0, doubt = 0;
    char key[CHILD_KEY_BYTES];
    struct ledger_at at;

    fsm_child_pay(f, c, spent - c->paid);
    if (fsm_level(f) >= LEDGER_LEVEL_DOUBT) {
        child_open(f, n.no, &at);
        unsure = i128_min(at.w.unsure, at.w.posted) + at.w.presumed;
        doubt = ledger_doubt(&at.w) + at.w.presumed;
        fsm_child_pass_unsure(f, c, unsure, doubt);
    }
    child_tree_remove(&f->tables[FSM_X_CHILD], c);
    (void)table_remove(&f->tables[FSM_T_CHILD], child_key(c, key));
    child_open(f, n.no, &at);
    ledger_forget(f, &at.a);
    if (n.parent != 0 && spent > 0) {
        i128 room;
        child_open(f, n.parent, &at);
        room = at.w.limit - (at.w.posted - at.w.overrun + at.w.held + at.w.presumed);
        sums_charge(f, &at, spent, i128_min(room, spent - n.own.overrun));
        sums_mark(f, &at, unsure, doubt, f->s.now_ms);
        ledger_save(f, &at);
    }
}

void fsm_child_sweep(struct fsm *f)
{
    struct child c;

    for (size_t i = 0; i < CHILD_SWEEP_MAX && child_tree_due(fsm_children(f), f->s.now_ms, &c);
         i++) {
        child_keep(f, &c);
        if (c.status == CHILD_ACTIVE && c.expires_ms > f->s.now_ms) {
            child_review(f, &c);
        } else if (c.status == CHILD_ACTIVE) {
            child_end(f, &c, CHILD_EXPIRED);
        } else if (!child_may_go(f, &c)) {
            c.due_ms = f->s.now_ms + CHILD_RETRY_MS;
            child_update(f, &c);
        } else {
            child_remove(f, &c);
            while (c.n_path > 1 && child_tree_get(fsm_children(f), c.path[c.n_path - 2], &c) &&
                   child_may_go(f, &c)) {
                child_keep(f, &c);
                child_remove(f, &c);
            }
        }
    }
}

/* --- the root key --- */

int64_t fsm_child_root_until(const struct spec_key *root, const uint8_t mac[8])
{
    const int64_t expires_ms = root->expires_ms != 0 ? root->expires_ms : INT64_MAX;
    struct spec_key_secret old;

    if (root->revoked) {
        return 0;
    }
    if (memcmp(root->mac, mac, 8) == 0) {
        return expires_ms;
    }
    for (size_t i = 1; spec_key_secret_at(root, i, &old); i++) {
        if (memcmp(old.mac, mac, 8) == 0) {
            return old.until_ms < expires_ms ? old.until_ms : expires_ms;
        }
    }
    return 0;
}

/* A key is rotated when its secret has leaked, so its children end when that secret does. */
void fsm_child_follow_root(struct fsm *f, struct slice name, const struct spec_key *root)
{
    const struct child all = {.root = name};

    for (struct child c = all; child_next(&f->tables[FSM_T_CHILD], &all, &c);) {
        const int64_t until_ms = root != NULL ? fsm_child_root_until(root, c.marks.root_mac) : 0;
        if (c.n_path > 1 || c.status != CHILD_ACTIVE || until_ms >= c.expires_ms) {
            continue;
        }
        child_keep(f, &c);
        if (until_ms == 0) {
            child_end(f, &c, CHILD_REVOKED);
        } else {
            c.expires_ms = until_ms;
            child_update(f, &c);
        }
    }
}

/* --- the personal key or the login that has created a tree --- */

static bool child_credential_has_ended(struct fsm *f, struct slice credential)
{
    const struct slice prefix = SLICE(CHILD_LOGIN_PREFIX);
    struct spec s;

    if (slice_starts(credential, prefix)) {
        return logins_has_ended(fsm_logins(f),
                                slice_of(credential.p + prefix.n, credential.n - prefix.n));
    }
    return credential.n > 0 &&
           (!fsm_spec_of(f, KIND_KEY, credential, &s) || s.key.revoked || s.key.disabled);
}

void fsm_child_follow_personal(struct fsm *f, const struct resource *was)
{
    struct child all = {.n_path = 0};
    struct spec old, now;
    struct errmsg err;

    if (f->s.level < CHILD_LEVEL_CREDENTIAL || f->tables[FSM_T_CHILD].n <= 1 ||
        spec_parse(KIND_KEY, was->name, was->spec, &f->arena, &old, &err) != 0 ||
        old.key.personal.key.n == 0) {
        return;
    }
    /* A new secret means that the old one has leaked, or has expired and made room. */
    if (!child_credential_has_ended(f, was->name) && fsm_spec_of(f, KIND_KEY, was->name, &now) &&
        memcmp(old.key.mac, now.key.mac, sizeof now.key.mac) == 0) {
        return;
    }
    all.root = old.key.personal.key;
    for (struct child c = all;
         all.root.n <= NAME_BYTES_MAX && child_next(&f->tables[FSM_T_CHILD], &all, &c);) {
        if (c.status == CHILD_ACTIVE && slice_eq(c.credential, was->name)) {
            fsm_child_revoke(f, &c);
        }
    }
}

void fsm_child_follow_logins(struct fsm *f)
{
    for (struct child c = {.n_path = 0}; child_next(&f->tables[FSM_T_CHILD], NULL, &c);) {
        if (c.status == CHILD_ACTIVE && slice_starts(c.credential, SLICE(CHILD_LOGIN_PREFIX)) &&
            child_credential_has_ended(f, c.credential)) {
            fsm_child_revoke(f, &c);
        }
    }
}

/* --- commands --- */

/* Sets the expiry of @c to @lifetime_ms from now, within what its root or its login allows. */
static void child_set_expiry(const struct fsm *f, struct child *c, const struct spec_key *root,
                             int64_t lifetime_ms)
{
    const bool is_top = c->n_path == 1;
    const int64_t until_ms = is_top ? fsm_child_root_until(root, c->marks.root_mac) : INT64_MAX;

    if (is_top && c->person.n > 0 && lifetime_ms > CHILD_LOGIN_LIFETIME_MS_MAX) {
        lifetime_ms = CHILD_LOGIN_LIFETIME_MS_MAX;
    }
    c->expires_ms = f->s.now_ms + lifetime_ms < until_ms ? f->s.now_ms + lifetime_ms : until_ms;
}

/* Finds the caller's root, and its own record if it is a child. Fails unless it may delegate. */
static bool child_caller(struct fsm *f, const struct child_cmd *cmd, struct spec *root,
                         struct child *self, struct fsm_result *ret)
{
    bool may = fsm_spec_of(f, KIND_KEY, cmd->caller.root, root) && root->key.can_delegate &&
               !root->key.disabled;

    *self = (struct child){.root = cmd->caller.root,
                           .terms = {.can = CHILD_CAN_ALL, .depth = CHILD_DEPTH_MAX},
                           .marks = cmd->marks,
                           .person = cmd->caller.person,
                           .aliases = cmd->aliases};
    if (may && cmd->caller.no != 0) {
        may = child_tree_get(fsm_children(f), cmd->caller.no, self) &&
              slice_eq(self->root, cmd->caller.root) && self->status == CHILD_ACTIVE;
    }
    if (!may || (self->terms.can & CHILD_CAN_DELEGATE) == 0 ||
        child_credential_has_ended(f, cmd->credential) ||
        fsm_child_root_until(&root->key, self->marks.root_mac) <= f->s.now_ms) {
        fsm_result_fail(ret, Q_EPERM, "This key has ended, or may not delegate.");
        return false;
    }
    child_keep(f, self);
    return true;
}

/* A repeat returns the child's secret, so a secret that is being rotated out cannot repeat what its
 * successor has asked for: that child would outlast it. */
static bool child_is_repeat(struct fsm *f, const struct child_cmd *cmd, const struct child *parent,
                            const struct spec_key *root, struct fsm_result *ret)
{
    struct child first;

    if (!child_tree_of_request(fsm_children(f), &cmd->marks, &first)) {
        return false;
    }
    ret->revision = child_no(&first);
    if (memcmp(first.marks.body, cmd->marks.body, sizeof first.marks.body) != 0 ||
        fsm_child_root_until(root, first.marks.root_mac) >
            fsm_child_root_until(root, parent->marks.root_mac)) {
        fsm_result_fail(ret, Q_EEXIST, "This request id was used for another request.");
    } else if (first.status != CHILD_ACTIVE) {
        fsm_result_fail(ret, Q_ECONFLICT, "The child key has ended.");
    }
    return true;
}

static bool child_has_room(struct fsm *f, const struct child *c, struct fsm_result *ret)
{
    const uint64_t most = fsm_quota_limits(f, c->team).of[QUOTA_child_keys];

    if (child_tree_count(fsm_children(f), c->team, c->root) >= most) {
        fsm_result_fail(ret, Q_EQUOTA,
                        "The quota child_keys of %llu is used up. Revoke child keys that "
                        "are no longer needed, or ask your operator to raise it.",
                        (unsigned long long)most);
    }
    return ret->status == 0;
}

/* The new child of @parent, which has nothing that its parent lacks. */
static struct child child_draft(struct fsm *f, const struct child_cmd *cmd,
                                const struct child *parent, const struct spec_key *root)
{
    struct child c = *parent;

    c.path[c.n_path++] = f->s.acct_next + 1;
    c.terms = cmd->terms;
    c.terms.can &= parent->terms.can;
    c.terms.depth = (uint8_t)MIN(c.terms.depth, parent->terms.depth - 1);
    if (c.n_path > 1) { /* What has no bound could overrun the parent. */
        c.terms.allowance = parent->terms.allowance > 0 ? c.terms.allowance : 0;
        c.terms.allows_all = c.terms.allows_all && parent->terms.allows_all;
    }
    c.marks = cmd->marks;
    memcpy(c.marks.root_mac, parent->marks.root_mac, sizeof c.marks.root_mac);
    c.team = root->team;
    c.created_ms = f->s.now_ms;
    c.expires_ms = c.due_ms = 0;
    if (c.n_path == 1 || cmd->lifetime_ms != 0) {
        child_set_expiry(f, &c, root, cmd->lifetime_ms != 0 ? cmd->lifetime_ms : CHILD_LIFETIME_MS);
    }
    c.top_ups = SLICE("");
    c.paid = 0;
    c.charges = SLICE("");
    c.credential = c.n_path == 1 ? cmd->credential : SLICE("");
    c.payments =
        c.n_path == 1 && c.terms.set_aside ? fsm_child_payments(f, cmd->budgets) : SLICE("");
    return c;
}

static void child_create(struct fsm *f, const struct child_cmd *cmd, struct fsm_result *ret)
{
    const struct spec_budget budget = {.limit = cmd->amount * (PLANTED(child_doubled) ? 2 : 1),
                                       .window = {.every = WINDOW_ONCE}};
    char name[1 + CHILD_ID_BYTES] = {CHILD_ACCOUNT_MARK};
    struct child parent, c;
    struct ledger_at at;
    struct spec root;

    if (!child_caller(f, cmd, &root, &parent, ret) ||
        child_is_repeat(f, cmd, &parent, &root.key, ret)) {
        return;
    }
    if (parent.terms.depth == 0 || (int64_t)parent.n_path >= root.key.delegate_depth) {
        fsm_result_fail(ret, Q_EPERM, "This key is at the greatest depth, and may not delegate.");
        return;
    }
    if (parent.n_path == 0 && fsm_token_is_logged_out(f, parent.person)) {
        fsm_result_fail(ret, Q_EPERM, "Your logins have just been ended. Try again in a minute.");
        return;
    }
    c = child_draft(f, cmd, &parent, &root.key);
    if (!child_has_room(f, &c, ret) ||
        (c.terms.set_aside && !fsm_child_can_claim(f, &c, cmd->amount, ret))) {
        return;
    }
    fsm_child_pay(f, &c, cmd->amount);
    c.due_ms = f->s.level >= LEVEL_ONE_BEHAVIOR ? fsm_child_review_ms(f, &c) : 0;
    (void)child_id(&c, name + 1);
    ledger_budget_set(f, slice_str(name), &budget);
    child_put(&f->tables[FSM_T_CHILD], &c);
    child_set_newest(&f->tables[FSM_T_CHILD], child_no(&c));
    child_tree_add(&f->tables[FSM_X_CHILD], &c);
    child_open(f, child_no(&c), &at);
    ledger_save(f, &at);
    ret->revision = child_no(&c);
}

static bool child_target(struct fsm *f, const struct child_cmd *cmd, struct child *c,
                         struct fsm_result *ret)
{
    if (!child_tree_find(fsm_children(f), cmd->id, c) ||
        !fsm_person_manages(f, c, &cmd->caller, cmd->op == CHILD_REVOKE)) {
        fsm_result_fail(ret, Q_ENOTFOUND, "There is no such child key.");
        return false;
    }
    child_keep(f, c);
    ret->revision = child_no(c);
    return true;
}

/* Adds the command to those that @c remembers. Returns false if it is among them. */
static bool child_note_top_up(struct fsm *f, const struct child_cmd *cmd, struct child *c,
                              struct fsm_result *ret)
{
    enum { REQUEST = sizeof cmd->marks.request, ONE = REQUEST + sizeof cmd->marks.body };
    char *all = arena_alloc(&f->arena, ONE + c->top_ups.n);

    memcpy(all, cmd->marks.request, REQUEST);
    memcpy(all + REQUEST, cmd->marks.body, ONE - REQUEST);
    for (size_t at = 0; at + ONE <= c->top_ups.n; at += ONE) {
        if (memcmp(c->top_ups.p + at, all, REQUEST) != 0) {
            continue;
        }
        if (memcmp(c->top_ups.p + at, all, ONE) != 0) {
            fsm_result_fail(ret, Q_EEXIST, "This request id was used for another request.");
        }
        return false;
    }
    memcpy(all + ONE, c->top_ups.p, c->top_ups.n);
    c->top_ups = slice_of(all, MIN(ONE + c->top_ups.n, ONE * CHILD_TOP_UPS_KEPT));
    return true;
}

static void child_top_up(struct fsm *f, const struct child_cmd *cmd, struct fsm_result *ret)
{
    struct child caller, c;
    struct ledger_at at;
    struct spec root;

    if (!child_caller(f, cmd, &root, &caller, ret) || !child_target(f, cmd, &c, ret) ||
        (cmd->amount > 0 && !child_note_top_up(f, cmd, &c, ret))) {
        return;
    }
    child_open(f, child_no(&c), &at);
    if (c.status != CHILD_ACTIVE) {
        fsm_result_fail(ret, Q_ECONFLICT, "The child key has ended.");
    } else if (at.a.base + cmd->amount > CHILD_AMOUNT_MAX) {
        fsm_result_fail(ret, Q_EINVAL, "A child key's amount is at most 1000000 USD.");
    } else if (!c.terms.set_aside || cmd->amount == 0 ||
               fsm_child_can_claim(f, &c, cmd->amount, ret)) {
        at.a.base = at.w.limit = at.a.base + cmd->amount;
        ledger_save(f, &at);
        fsm_child_pay(f, &c, cmd->amount);
        if (cmd->lifetime_ms != 0) {
            child_set_expiry(f, &c, &root.key, cmd->lifetime_ms);
            /* The root's own secret may renew a person's child, which remains theirs. */
            c.credential =
                c.n_path == 1 && cmd->caller.person.n > 0 ? cmd->credential : c.credential;
        }
        child_update(f, &c);
    }
}

/* Only administrators' revocations are audited: agents' changes would displace all others. */
static void child_revoke(struct fsm *f, const struct cmd *c, const struct child_cmd *cmd,
                         struct fsm_result *ret)
{
    struct fsm_note note;
    struct child top;

    if (!child_target(f, cmd, &top, ret) || top.status != CHILD_ACTIVE) {
        return;
    }
    child_end(f, &top, CHILD_REVOKED);
    if (cmd->caller.root.n == 0 && fsm_note_begin(f, &note, c, "revoke", "child_key", cmd->id)) {
        jsonw_kslice(&note.w, "root", top.root);
        fsm_note_end(f, &note);
    }
}

void fsm_child_apply(struct fsm *f, const struct cmd *c, struct fsm_result *ret)
{
    struct child_cmd cmd;

    if (f->s.level < CMD_LEVEL_CHILD || child_cmd_read(c->child, &cmd) != 0 ||
        (cmd.terms.allows_all && f->s.level < ALLOWANCE_ALL_LEVEL)) {
        fsm_result_fail(ret, Q_EPROTO, "The command about a child key is malformed.");
        return;
    }
    if (f->s.level < CHILD_LEVEL_CREDENTIAL) {
        cmd.credential = SLICE("");
    }
    fsm_child_sweep(f);
    if (cmd.op == CHILD_CREATE) {
        child_create(f, &cmd, ret);
    } else if (cmd.op == CHILD_TOP_UP) {
        child_top_up(f, &cmd, ret);
    } else {
        child_revoke(f, c, &cmd, ret);
    }
}

/* --- the time is set back --- */

/* A refund looks for a charge in the bucket of its time, which has moved too. */
static struct slice child_rewind_charges(struct fsm *f, struct slice rest, const struct rewind *r)
{
    struct child_charges all;
    struct slice kept;
    struct buf out;

    buf_init(&out, UINT16_MAX);
    while (child_charges_next(&rest, &all)) {
        for (size_t i = 0; i < all.n; i++) {
            all.of[i].at_ms = rewind_past(r, all.of[i].at_ms);
        }
        child_charges_add(&out, &all);
    }
    kept = out.n > 0 ? arena_slice(&f->arena, buf_slice(&out)) : SLICE("");
    buf_deinit(&out);
    return kept;
}

void fsm_child_rewind(struct fsm *f, const struct rewind *r)
{
    for (struct child c = {.n_path = 0}; child_next(&f->tables[FSM_T_CHILD], NULL, &c);) {
        child_keep(f, &c);
        c.expires_ms = rewind_expiry(r, c.expires_ms, c.created_ms);
        c.created_ms = rewind_past(r, c.created_ms);
        c.ended_ms = rewind_past(r, c.ended_ms);
        c.due_ms = rewind_end(r, c.due_ms);
        c.charges = child_rewind_charges(f, c.charges, r);
        child_update(f, &c);
    }
    fsm_child_sweep(f);
}

/* --- snapshots --- */

static bool child_rebuild_one(struct fsm *f, const struct child *c)
{
    char name[1 + CHILD_ID_BYTES] = {CHILD_ACCOUNT_MARK}, key[CHILD_KEY_BYTES];
    struct child above = *c;
    struct ledger_account a;

    (void)child_id(c, name + 1);
    above.n_path--;
    if (!ledger_account(f, child_no(c), &a) || !slice_eq(a.budget, slice_str(name)) ||
        a.every != WINDOW_ONCE || a.cur.wid != 0 || a.live != (c->status == CHILD_ACTIVE) ||
        (above.n_path > 0 && table_get(&f->tables[FSM_T_CHILD], child_key(&above, key)) == NULL) ||
        child_tree_get(fsm_children(f), a.id, &above)) {
        return false;
    }
    child_tree_add(&f->tables[FSM_X_CHILD], c);
    fsm_child_books(f, &a, &a.cur);
    return true;
}

int fsm_child_rebuild(struct fsm *f)
{
    struct child_node n;

    for (struct child c = {.n_path = 0}; child_next(&f->tables[FSM_T_CHILD], NULL, &c);) {
        if (!child_rebuild_one(f, &c)) {
            return Q_EPROTO;
        }
    }
    for (struct ledger_account a = {0}; ledger_account_next(f, &a);) {
        if (child_is_account(a.budget) && !child_tree_node(fsm_children(f), a.id, &n)) {
            return Q_EPROTO;
        }
    }
    return 0;
}
