/* Ends the children of budgets and limits with `each` that are idle, and updates those that a
 * change of their parent has not reached. They can be too many for one command, so they take turns.
 * In FSM_T_QUOTA, from QUOTA_EACH_LEVEL on:
 *
 *   'w' kind, "", parent  -> the child after which the next turn begins */
#include "raft/state/credit/credit_i.h"
#include "raft/state/each/fsm_each_scope.h"
#include "raft/state/each/fsm_open.h"
#include "raft/state/each/ledger_regroup.h"
#include "raft/state/ledger.h"
#include "raft/state/permit.h"
#include "raft/state/quotas/fsm_quota.h"
#include "raft/state/quotas/quota_keys.h"

#define EACH_IDLE_MS     (10ll * 60 * 1000)
#define EACH_PRESSED_MS  (60ll * 1000)        /* Instead, while another value has no room. */
#define EACH_RETURNED_MS (60ll * 1000)        /* Instead, if the nodes have returned all of it. */
#define EACH_URGENT_MS   2000                 /* The same, while a node is short of memory. */
#define EACH_CUT_OFF_MS  (24ll * 3600 * 1000) /* Instead, while a node owes a report on it. */
#define EACH_UNHEARD_MS  10000 /* A node may learn of a value so long after its last report. */
#define EACH_LOOKS_MAX   2048  /* Children of one parent in one turn. */
#define EACH_SWEEP_S     10    /* A round over a parent begins once in so many seconds. */
/* From EACH_LEVEL_SLICES on, the parents whose turn it is share the looks and changes of a TICK. */
#define EACH_TICK_LOOKS 8192
#define EACH_CHANGED_MS 3000 /* For so long after a change, it is always the parent's turn. */
/* While a node is short of memory, one new child in so many takes a turn of so many looks. */
#define EACH_ROOM_EVERY 16
#define EACH_ROOM_LOOKS 128

/* When a child ends, counted from its last use. */
struct each_turn {
    size_t looks;    /* How many children the turn visits. */
    int64_t idle_ms; /* Whatever nodes hold of a budget. A customer never ends by this. */
    int64_t
        returned_ms; /* If no node holds anything of it, which proves that no request is open. */
    int64_t soft_ms; /* A soft budget grants nothing, so its open requests cannot be seen. */
    size_t changes;  /* How many children it may end or update; 0 for all that it visits. */
    bool awaits_reports; /* Room is not short, so a soft one waits for nodes that are cut off. */
    int64_t unheard_ms;  /* Such a node may have used the values from before then, unreported. */
};

/* No node holds any of it: what was used within its windows has cooled. */
static bool each_limit_is_free(const struct fsm *f, struct slice name)
{
    char bytes[PERMIT_KEY_BYTES];

    for (int m = 0; m < METER_N_; m++) {
        if (permit_share_next(f, permit_key(bytes, KIND_LIMIT, (enum meter)m, name), NULL) !=
            NULL) {
            return false;
        }
    }
    return true;
}

/* A node that is cut off may be using the soft account @a. Under a new number, it would miss that
 * node's report. */
static bool each_awaits_report(const struct fsm *f, const struct ledger_account *a)
{
    for (struct ledger_lease l = {0}; ledger_lease_next(f, a->id, a->cur.wid, &l);) {
        const struct fsm_member *m = fsm_member_by_node(f, l.node);
        if (m != NULL && m->pub.may_resume && m->pub.inc == l.inc) {
            return true;
        }
    }
    return false;
}

/* A node uses a soft value for a few seconds before it notices that it is cut off. */
static int64_t each_unheard_ms(const struct fsm *f)
{
    const struct table *t = &f->tables[FSM_T_MEMBER];
    int64_t last_ms = 0;

    for (const struct table_rec *rec = table_next(t, SLICE(""), true); rec != NULL;
         rec = table_next(t, table_key(rec), false)) {
        const struct fsm_member *m = table_head(rec);
        if (m->pub.may_resume && f->s.now_ms - m->pub.heard_ms < EACH_CUT_OFF_MS) {
            last_ms = MAX(last_ms, m->pub.heard_ms + EACH_UNHEARD_MS);
        }
    }
    return last_ms;
}

/* Of a budget credit may be out: its account stays, gets that back, and is there when the value
 * comes again. What was used of a limit is known to its nodes only. */
static bool each_is_idle(const struct fsm *f, enum kind kind, struct slice child,
                         const struct each_turn *turn)
{
    int64_t unused_ms, most_ms = turn->idle_ms;
    struct ledger_account a;
    struct resource r;

    if (!fsm_get(f, kind, child, &r) || f->s.now_ms - r.changed_ms <= turn->returned_ms) {
        return false;
    }
    if (kind == KIND_LIMIT) {
        return each_limit_is_free(f, child);
    }
    if (!ledger_account(f, ledger_budget_account(f, child), &a)) {
        return true;
    }
    if (a.mode != SPEC_MODE_HARD) {
        most_ms =
            r.changed_ms < turn->unheard_ms || (turn->awaits_reports && each_awaits_report(f, &a))
                ? EACH_CUT_OFF_MS
                : turn->soft_ms;
    } else if (a.cur.held == 0 && a.n_old == 0) {
        most_ms = turn->returned_ms;
    }
    unused_ms = f->s.now_ms - (a.burn_ms > r.changed_ms ? a.burn_ms : r.changed_ms);
    return unused_ms > most_ms;
}

static struct quota_key each_place_key(enum kind kind, struct slice parent)
{
    struct quota_key k = fsm_quota_key(QUOTA_KEY_EACH_SWEEP, (int)kind, SLICE(""));

    fsm_quota_key_add(&k, parent);
    return k;
}

/* Returns "" between two rounds. */
static struct slice each_place(const struct fsm *f, enum kind kind, struct slice parent)
{
    const struct quota_key k = each_place_key(kind, parent);
    const struct table_rec *rec = table_get(&f->tables[FSM_T_QUOTA], quota_key_slice(&k));

    return rec != NULL ? table_value(rec) : SLICE("");
}

static void each_place_put(struct fsm *f, enum kind kind, struct slice parent, struct slice child)
{
    const struct quota_key k = each_place_key(kind, parent);

    if (child.n > 0) {
        table_put(&f->tables[FSM_T_QUOTA], quota_key_slice(&k), child);
    } else {
        (void)table_remove(&f->tables[FSM_T_QUOTA], quota_key_slice(&k));
    }
}

/* A soft account must still hear of what a node that is cut off has spent. */
static bool each_needs_no_leases(const struct fsm *f, const struct cmd_resource_op *op)
{
    struct ledger_account a;

    return f->s.level >= EACH_LEVEL_OPEN && op->kind == KIND_BUDGET &&
           ledger_account(f, ledger_budget_account(f, op->name), &a) && a.mode == SPEC_MODE_HARD;
}

/* A new number rids an account that rests of its leases. They are most of its memory, and the end
 * of an incarnation would visit them all. */
static void each_end_all(struct fsm *f, struct cmd_resource_op *ops, size_t n, bool are_customers)
{
    const struct cmd c = {.type = CMD_RESOURCES, .resources = {ops, n}};
    struct fsm_result ignored = {.status = 0};

    if (n > 0) {
        fsm_resource_apply(f, &c, &ignored);
    }
    for (size_t i = 0; i < n; i++) {
        if (are_customers || each_needs_no_leases(f, &ops[i])) {
            (void)ledger_child_renew(f, ops[i].name);
        }
    }
}

static bool each_holds_nothing(const struct fsm *f, struct slice child)
{
    struct account_view v;

    return fsm_account_by_budget(f, child, &v) == 0 && v.held == 0;
}

/* Below QUOTA_EACH_LEVEL only customers take turns, and their place is among the credit records. */
static void each_take_turn(struct fsm *f, enum kind kind, struct slice parent,
                           const struct each_turn *turn, bool are_customers)
{
    const bool is_older = f->s.level < QUOTA_EACH_LEVEL, has_older = are_customers && is_older;
    const size_t looks_max = is_older && !are_customers ? SIZE_MAX : turn->looks;
    struct slice child = has_older ? credit_sweep_get(f, parent) : each_place(f, kind, parent);
    struct each_ops idle = {.n = 0}, behind = {.n = 0};
    struct resource of = {.revision = UINT64_MAX}, r;
    const bool is_for_teams = fsm_get(f, kind, parent, &of) && fsm_each_scope_is_teams(of.spec);
    bool is_over = false;

    for (size_t n = 1; !is_over && fsm_referrer_next(f, kind, parent, kind, &child); n++) {
        if (!is_for_teams && each_is_idle(f, kind, child, turn) &&
            (!are_customers || each_holds_nothing(f, child))) {
            fsm_each_add_end(f, &idle, kind, child);
        } else if (!is_older && fsm_get(f, kind, child, &r) && r.revision < of.revision) {
            fsm_each_add_end(f, &behind, kind, child);
        }
        is_over = n == looks_max || (turn->changes > 0 && idle.n + behind.n == turn->changes);
    }
    child = is_over ? child : SLICE("");
    if (!is_older) {
        each_place_put(f, kind, parent, child);
    }
    if (are_customers) {
        credit_sweep_put(f, parent, is_older ? child : SLICE(""));
    }
    each_end_all(f, idle.ops, idle.n, are_customers);
    for (size_t i = 0; i < behind.n; i++) {
        fsm_each_refresh(f, kind, behind.ops[i].name);
    }
    if (!is_older && !fsm_referrer_next(f, kind, parent, kind, &(struct slice){"", 0})) {
        each_place_put(f, kind, parent, SLICE("")); /* No later turn would remove it. */
    }
}

static const struct each_turn each_pressed_turn = {.looks = EACH_LOOKS_MAX,
                                                   .idle_ms = EACH_PRESSED_MS,
                                                   .returned_ms = EACH_PRESSED_MS,
                                                   .soft_ms = EACH_PRESSED_MS};

static bool each_has_customers(const struct fsm *f, enum kind kind, struct slice parent)
{
    return kind == KIND_BUDGET && credit_budget_find(f, parent, &(struct credit_budget){0});
}

void fsm_each_press(struct fsm *f, enum kind kind, struct slice parent)
{
    each_take_turn(f, kind, parent, &each_pressed_turn, false);
}

/* Each new child pays for a few looks, so children end as quickly as they come. */
void fsm_open_make_room(struct fsm *f, enum kind kind, struct slice parent, struct slice child)
{
    static const struct each_turn turn = {.looks = EACH_ROOM_LOOKS,
                                          .idle_ms = EACH_IDLE_MS,
                                          .returned_ms = EACH_URGENT_MS,
                                          .soft_ms = EACH_PRESSED_MS};

    if (slice_hash(child, f->s.applied) % EACH_ROOM_EVERY == 0) {
        each_take_turn(f, kind, parent, &turn, each_has_customers(f, kind, parent));
    }
}

/* Only children refer to budgets and limits. Advances @name, which is in @bytes, to the next parent
 * of @kind. Begin with "". */
static bool each_parent_next(const struct fsm *f, enum kind kind, char bytes[NAME_BYTES_MAX + 2],
                             struct slice *name)
{
    const struct table_rec *rec;
    struct slice key;

    bytes[0] = (char)kind;
    bytes[1 + name->n] = 1; /* Above all that refer to it. */
    rec = table_next(&f->tables[FSM_X_REF], slice_of(bytes, name->n + 2), false);
    if (rec == NULL || table_key(rec).p[0] != (char)kind) {
        return false;
    }
    key = slice_of(table_key(rec).p + 1, table_key(rec).n - 1);
    *name = slice_of(bytes + 1, slice_find(key, 0));
    memcpy(bytes + 1, key.p, name->n);
    return true;
}

/* Customers have no quota, so they take a turn in every TICK. */
static bool each_is_due(const struct fsm *f, enum kind kind, struct slice parent)
{
    struct resource r;

    return each_has_customers(f, kind, parent) || each_place(f, kind, parent).n > 0 ||
           slice_hash(parent, 0) % EACH_SWEEP_S == (uint64_t)(f->s.now_ms / 1000) % EACH_SWEEP_S ||
           (f->s.level >= EACH_LEVEL_SLICES &&
            (!fsm_get(f, kind, parent, &r) || f->s.now_ms - r.changed_ms < EACH_CHANGED_MS));
}

static size_t each_count_due(const struct fsm *f, enum kind kind)
{
    char bytes[NAME_BYTES_MAX + 2];
    size_t n = 0;

    for (struct slice name = SLICE(""); each_parent_next(f, kind, bytes, &name);) {
        n += each_is_due(f, kind, name);
    }
    return n;
}

/* @n_due parents share the work of this TICK. With 0, each has a whole turn. */
static void each_sweep(struct fsm *f, enum kind kind, size_t n_due)
{
    const struct each_turn usual = {
        .looks = EACH_LOOKS_MAX,
        .idle_ms = EACH_IDLE_MS,
        .returned_ms = f->s.level >= EACH_LEVEL_OPEN ? EACH_RETURNED_MS : EACH_IDLE_MS,
        .soft_ms = EACH_IDLE_MS,
        .awaits_reports = true,
        .unheard_ms = n_due > 0 && f->s.level >= EACH_LEVEL_BOOK ? each_unheard_ms(f) : 0};
    char bytes[NAME_BYTES_MAX + 2];

    for (struct slice name = SLICE(""); each_parent_next(f, kind, bytes, &name);) {
        const bool are_customers = each_has_customers(f, kind, name);
        struct each_turn turn = are_customers ? each_pressed_turn : usual;

        if (n_due > 0) {
            turn.looks = MIN(turn.looks, (EACH_TICK_LOOKS + n_due - 1) / n_due);
            turn.changes = (EACH_TICK_CHANGES + n_due - 1) / n_due;
        }
        if (each_is_due(f, kind, name)) {
            each_take_turn(f, kind, name, &turn, are_customers);
        }
    }
}

void fsm_each_sweep(struct fsm *f)
{
    const size_t n_due = f->s.level >= EACH_LEVEL_SLICES
                             ? each_count_due(f, KIND_BUDGET) + each_count_due(f, KIND_LIMIT)
                             : 0;

    each_sweep(f, KIND_BUDGET, n_due);
    each_sweep(f, KIND_LIMIT, n_due);
    ledger_regroup_sweep(f);
}
