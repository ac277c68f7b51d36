/* Sets a child key's amount aside. A top-level child is charged to its root's budgets in advance,
 * and what it does not spend returns to the windows that paid.
 *
 * Each payment is kept with its window and time. A child spends its oldest money first, so the
 * latest payments return first. It gets 10 in March and spends 8 of it. From LEVEL_ONE_BEHAVIOR on,
 * the other 2 leave the record of March when April begins, and are charged to April. */
#include "base/check.h"
#include "raft/state/changes/fsm_child_aside.h"
#include "raft/state/child/child_tree.h"
#include "raft/state/each/ledger_merge.h"
#include "raft/state/sums.h"

#define CHILD_PAID_BYTES  (2 * PATH_BUDGETS_MAX * (NAME_BYTES_MAX + 2))
#define CHILD_CHARGES_ALL 1024  /* Of all a child's budgets, so that they fit into its record. */
#define CHILD_REVIEW_MS   60000 /* At least, between two reviews for a rolling window. */
#define CHILD_PENDING_MS  2000  /* The same while a window's end is unknown. */

/* Fails unless @amount can be taken now. The revision names the account that is short, whose idle
 * credit the leader then recalls. */
static bool child_fits(i128 amount, struct child_funds funds, uint64_t acct, struct slice name,
                       struct fsm_result *ret)
{
    if (amount > funds.left) {
        fsm_result_fail(ret, Q_ENOSPC, "%.*s has too little left to set this amount aside.",
                        SLICE_FMT(name));
    } else if (amount > funds.avail) {
        fsm_result_fail(ret, Q_EAGAIN,
                        "%.*s cannot set this amount aside while requests in flight reserve it.",
                        SLICE_FMT(name));
        ret->revision = acct;
    }
    return ret->status == 0;
}

/* A prepaid budget is charged only for requests, so it neither pays nor gets anything back. */
static bool child_budget(const struct fsm *f, struct slice name, struct account_view *ret)
{
    return !child_is_account(name) && fsm_account_by_budget(f, name, ret) == 0 &&
           ret->unit == UNIT_USD && !ret->prepaid;
}

/* A budget can be charged unless it was deleted, or is an idle instance of one with `each` whose
 * account has gone with its window. */
static bool child_can_charge(const struct fsm *f, struct slice name, struct account_view *ret)
{
    return child_budget(f, name, ret) && (ret->live || fsm_budget_rests(f, name));
}

static bool child_can_pay(struct fsm *f, struct slice payments, i128 amount, struct fsm_result *ret)
{
    struct child_payment p;
    struct account_view v;

    while (ret->status == 0 && child_payment_next(&payments, &p)) {
        if (child_can_charge(f, p.budget, &v) && v.mode == SPEC_MODE_HARD) {
            const struct child_funds funds = {v.pending ? 0 : account_free(&v), account_left(&v)};
            const char *name = arena_printf(&f->arena, "The budget %.*s", SLICE_FMT(p.budget));
            (void)child_fits(amount, funds, v.acct, slice_str(name), ret);
        }
    }
    return ret->status == 0;
}

/* Finds what the budget of @p has paid for @c. A child from before CMD_LEVEL_REFUNDS knows only
 * what the latest window paid, and not when. */
static void child_charges_of(const struct child *c, const struct child_payment *p,
                             struct child_charges *ret)
{
    for (struct slice rest = c->charges; child_charges_next(&rest, ret);) {
        if (slice_eq(ret->budget, p->budget)) {
            return;
        }
    }
    ret->budget = p->budget;
    ret->of[0] = (struct child_charge){p->wid, c->created_ms, p->amount};
    ret->n = p->amount > 0;
}

/* Whether a refund of @was would go where a charge of this moment goes. */
static bool child_charge_is_current(const struct fsm *f, const struct account_view *v,
                                    const struct child_charge *was)
{
    const int64_t bucket_ms = LEDGER_BUCKET_MS(v->rolling_ms);
    struct ledger_account a;

    return was->wid == v->wid && ledger_account(f, v->acct, &a) &&
           !ledger_refunded_since(&a, was->at_ms) &&
           (v->every != WINDOW_ROLLING || was->at_ms / bucket_ms == f->s.now_ms / bucket_ms);
}

/* Only the latest @keep charges can be refunded. */
static void child_note_charge(struct fsm *f, const struct account_view *v, i128 amount, size_t keep,
                              struct child_charges *all)
{
    i128 sum = amount;

    if (all->n > 0 && child_charge_is_current(f, v, &all->of[all->n - 1])) {
        sum = i128_min(sum + all->of[--all->n].amount, CHILD_AMOUNT_MAX);
    }
    if (all->n >= keep) {
        memmove(all->of, all->of + all->n - (keep - 1), (keep - 1) * sizeof all->of[0]);
        all->n = keep - 1;
    }
    all->of[all->n++] = (struct child_charge){v->wid, f->s.now_ms, i128_min(sum, CHILD_AMOUNT_MAX)};
}

/* A child spends its oldest money first, so what is left is of the latest charges. */
static void child_refund(struct fsm *f, const struct account_view *v, i128 amount,
                         struct child_charges *all)
{
    while (amount > 0 && all->n > 0) {
        struct child_charge *last = &all->of[all->n - 1];
        const i128 part = i128_min(amount, last->amount);
        ledger_correct(f, v->acct, last->wid, -part, last->at_ms);
        amount -= part;
        last->amount -= part;
        all->n -= last->amount == 0;
    }
}

static size_t child_charges_kept(struct slice payments)
{
    struct child_payment p;
    size_t n = 0;

    while (child_payment_next(&payments, &p)) {
        n++;
    }
    return n * CHILD_CHARGES_MAX > CHILD_CHARGES_ALL ? CHILD_CHARGES_ALL / n : CHILD_CHARGES_MAX;
}

/* Moves @more between @c and the budget of @p, and appends that budget's charges to @charges. */
static void child_pay_one(struct fsm *f, const struct child *c, struct child_payment *p, i128 more,
                          struct buf *charges)
{
    const bool is_dated = f->s.level >= CMD_LEVEL_REFUNDS;
    struct child_charges all;
    struct account_view v;

    child_charges_of(c, p, &all);
    if (child_budget(f, p->budget, &v)) {
        const i128 change = i128_max(more, -p->amount);
        if (more > 0 && p->wid != v.wid) {
            *p = (struct child_payment){p->budget, v.wid, 0};
        }
        p->amount = i128_min(p->amount + change, CHILD_AMOUNT_MAX);
        if (!is_dated) {
            ledger_correct(f, v.acct, p->wid, change, c->created_ms);
        } else if (more > 0) {
            ledger_correct(f, v.acct, v.wid, more, f->s.now_ms);
            child_note_charge(f, &v, more, child_charges_kept(c->payments), &all);
        } else {
            child_refund(f, &v, -more, &all);
        }
    }
    if (is_dated) {
        child_charges_add(charges, &all);
    }
}

static struct slice child_keep_list(struct fsm *f, struct buf *list)
{
    const struct slice kept = list->n > 0 ? arena_slice(&f->arena, buf_slice(list)) : SLICE("");

    ASSERT(!list->full);
    buf_deinit(list);
    return kept;
}

void fsm_child_pay(struct fsm *f, struct child *c, i128 more)
{
    struct buf payments, charges;
    struct child_payment p;
    struct account_view v;
    struct slice rest;

    if (f->s.level >= EACH_LEVEL_MERGE) { /* The pass over child keys may not have come here yet. */
        (void)fsm_child_move_payments(f, c);
    }
    rest = c->payments;
    if (more == 0 || rest.n == 0) {
        return;
    }
    buf_init(&payments, CHILD_PAID_BYTES);
    buf_init(&charges, UINT16_MAX);
    while (child_payment_next(&rest, &p)) {
        if (more > 0 && !child_can_charge(f, p.budget, &v)) {
            continue; /* It is not paid for, so if it comes back, it applies to each request. */
        }
        child_pay_one(f, c, &p, more, &charges);
        child_payment_add(&payments, &p);
    }
    c->payments = child_keep_list(f, &payments);
    c->charges = child_keep_list(f, &charges);
    c->paid = i128_min(c->paid + more, CHILD_AMOUNT_MAX);
}

/* Only the present window's spend has moved, so only its charges can still be refunded. */
static void child_move_payment(struct fsm *f, struct child_payment *p, struct child_charges *all)
{
    struct account_view was, is;
    size_t n = 0;

    if (!child_budget(f, p->budget, &was) ||
        !child_budget(f, ledger_merge_successor(f, p->budget), &is)) {
        return;
    }
    for (size_t i = 0; i < all->n; i++) {
        if (all->of[i].wid == was.wid) {
            all->of[n] = all->of[i];
            all->of[n++].wid = is.wid;
        }
    }
    all->n = n;
    all->budget = is.budget;
    *p = (struct child_payment){is.budget, is.wid, p->wid == was.wid ? p->amount : 0};
}

bool fsm_child_move_payments(struct fsm *f, struct child *c)
{
    struct buf payments, charges;
    struct child_charges all;
    struct child_payment p;
    bool moves = false;

    for (struct slice rest = c->payments; !moves && child_payment_next(&rest, &p);) {
        moves = ledger_merge_successor(f, p.budget).n > 0;
    }
    if (!moves) {
        return false;
    }
    buf_init(&payments, CHILD_PAID_BYTES);
    buf_init(&charges, UINT16_MAX);
    for (struct slice rest = c->payments; child_payment_next(&rest, &p);) {
        child_charges_of(c, &p, &all);
        child_move_payment(f, &p, &all);
        child_payment_add(&payments, &p);
        child_charges_add(&charges, &all);
    }
    c->payments = child_keep_list(f, &payments);
    c->charges = child_keep_list(f, &charges);
    return true;
}

static void child_mark_charges(struct fsm *f, uint64_t acct, const struct child_charges *all,
                               i128 unsure, i128 doubt)
{
    for (size_t i = all->n; i-- > 0 && unsure > 0;) {
        const i128 part = i128_min(unsure, all->of[i].amount), in_doubt = i128_min(doubt, part);
        struct ledger_at at;

        if (ledger_open(f, acct, all->of[i].wid, &at)) {
            const int64_t at_ms = all->of[i].at_ms;
            const i128 left = ledger_advance_claim(f, &at, part, at_ms, at_ms);

            sums_mark(f, &at, left, i128_max(0, in_doubt - (part - left)), at_ms);
            ledger_save(f, &at);
        }
        unsure -= part;
        doubt -= in_doubt;
    }
}

void fsm_child_pass_unsure(struct fsm *f, const struct child *c, i128 unsure, i128 doubt)
{
    struct child_charges all;
    struct child_payment p;
    struct account_view v;

    for (struct slice rest = c->payments; unsure > 0 && child_payment_next(&rest, &p);) {
        if (child_budget(f, p.budget, &v)) {
            child_charges_of(c, &p, &all);
            child_mark_charges(f, v.acct, &all, unsure, doubt);
        }
    }
}

struct slice fsm_child_payments(struct fsm *f, struct slice budgets)
{
    uint64_t seen[PATH_BUDGETS_MAX];
    struct account_view v;
    struct slice name;
    struct buf out;
    size_t n = 0;

    buf_init(&out, CHILD_PAID_BYTES);
    while (n < ARRAY_LEN(seen) && child_list_next(&budgets, &name)) {
        bool takes = name.n <= NAME_BYTES_MAX && child_budget(f, name, &v) && v.live &&
                     v.mode == SPEC_MODE_HARD;
        for (size_t i = 0; takes && i < n; i++) {
            takes = seen[i] != v.acct;
        }
        if (takes) {
            seen[n++] = v.acct;
            child_payment_add(&out, &(struct child_payment){name, v.wid, 0});
        }
    }
    return child_keep_list(f, &out);
}

bool fsm_child_can_claim(struct fsm *f, const struct child *c, i128 more, struct fsm_result *ret)
{
    const uint64_t parent = c->n_path > 1 ? c->path[c->n_path - 2] : 0;

    return parent == 0 ? child_can_pay(f, c->payments, more, ret)
                       : child_fits(more, child_tree_funds(fsm_children(f), parent), parent,
                                    SLICE("The parent key"), ret);
}

/* --- what is set aside and not spent --- */

static i128 child_unspent(const struct fsm *f, const struct child *c)
{
    struct child_node n;

    return child_tree_node(fsm_children(f), child_no(c), &n)
               ? i128_max(0, c->paid - child_tree_total(&n).spent)
               : 0;
}

static bool child_charge_counts(const struct fsm *f, const struct account_view *v,
                                const struct child_charge *was)
{
    const struct ledger_account a = {.every = v->every, .rolling_ms = v->rolling_ms};

    return was->wid == v->wid &&
           (a.every != WINDOW_ROLLING ||
            ledger_bucket_gone_ms(&a, ledger_bucket_no(&a, was->at_ms)) > f->s.now_ms);
}

/* Returns how much of what @c has not spent counts in the present window of @v. */
static i128 child_counted(const struct fsm *f, const struct child *c, const struct child_payment *p,
                          const struct account_view *v)
{
    struct child_charges all;
    i128 sum = 0;

    child_charges_of(c, p, &all);
    for (size_t i = 0; i < all.n; i++) {
        sum += child_charge_counts(f, v, &all.of[i]) ? all.of[i].amount : 0;
    }
    return i128_min(sum, child_unspent(f, c));
}

i128 fsm_child_aside_of(const struct fsm *f, const struct account_view *v)
{
    struct child_payment p;
    struct child c;
    i128 sum = 0;

    for (uint64_t no = 0; child_tree_paid_next(fsm_children(f), v->budget, &no) &&
                          child_tree_get(fsm_children(f), no, &c);) {
        for (struct slice rest = c.payments; child_payment_next(&rest, &p);) {
            sum += slice_eq(p.budget, v->budget) ? child_counted(f, &c, &p, v) : 0;
        }
    }
    return v->unit == UNIT_USD && !v->prepaid ? i128_min(sum, v->posted) : 0;
}

i128 fsm_child_uncovered(const struct fsm *f, const struct child *c)
{
    const i128 unspent = child_unspent(f, c);
    struct child_payment p;
    struct account_view v;
    i128 most = 0;

    for (struct slice rest = c->payments; child_payment_next(&rest, &p);) {
        if (child_can_charge(f, p.budget, &v) && v.mode == SPEC_MODE_HARD) {
            const i128 others = v.posted + v.held + v.presumed - child_counted(f, c, &p, &v);

            most = i128_max(most, others + unspent - v.limit - v.loan.reach_now);
        }
    }
    return i128_min(most, unspent);
}

void fsm_child_change_payer(struct fsm *f, struct child *c, struct slice from, struct slice to)
{
    struct buf payments, charges;
    struct child_charges all;
    struct child_payment p;
    struct account_view v;

    buf_init(&payments, CHILD_PAID_BYTES);
    buf_init(&charges, UINT16_MAX);
    for (struct slice rest = c->payments; child_payment_next(&rest, &p);) {
        child_charges_of(c, &p, &all);
        if (!slice_eq(p.budget, from)) {
            to = slice_eq(p.budget, to) ? SLICE("") : to; /* It pays already. */
            child_payment_add(&payments, &p);
            child_charges_add(&charges, &all);
        } else if (child_budget(f, from, &v)) {
            child_refund(f, &v, child_unspent(f, c), &all);
        }
    }
    if (to.n > 0 && child_budget(f, to, &v)) {
        child_payment_add(&payments, &(struct child_payment){to, v.wid, 0});
    }
    c->payments = child_keep_list(f, &payments);
    c->charges = child_keep_list(f, &charges);
}

/* What still counts only moves to the newest bucket, so that no alert is raised a second time. */
static void child_renew_one(struct fsm *f, const struct account_view *v, i128 unspent, size_t keep,
                            struct child_charges *all)
{
    i128 missing = unspent;
    struct ledger_at at;

    for (i128 rest = unspent; rest > 0 && all->n > 0;) {
        struct child_charge *last = &all->of[all->n - 1];
        const i128 part = i128_min(rest, last->amount);

        if (child_charge_counts(f, v, last)) {
            ledger_open_present(f, v->acct, &at);
            sums_postpone(f, &at, part, last->at_ms, f->s.now_ms);
            ledger_save(f, &at);
            missing -= part;
        } else if (part > 0) {
            ledger_correct(f, v->acct, last->wid, -part, last->at_ms);
        }
        rest -= part;
        last->amount -= part;
        all->n -= last->amount == 0;
    }
    if (missing > 0) {
        ledger_correct(f, v->acct, v->wid, missing, f->s.now_ms);
    }
    if (unspent > 0) {
        child_note_charge(f, v, unspent, keep, all);
    }
}

void fsm_child_renew(struct fsm *f, struct child *c)
{
    const i128 unspent = child_unspent(f, c);
    struct buf payments, charges;
    struct child_charges all;
    struct child_payment p;
    struct account_view v;

    buf_init(&payments, CHILD_PAID_BYTES);
    buf_init(&charges, UINT16_MAX);
    for (struct slice rest = c->payments; child_payment_next(&rest, &p);) {
        if (!child_can_charge(f, p.budget, &v) &&
            !(child_budget(f, p.budget, &v) && child_counted(f, c, &p, &v) == unspent)) {
            continue; /* It is not paid for, so if it comes back, it applies to each request. */
        }
        child_charges_of(c, &p, &all);
        child_renew_one(f, &v, unspent, child_charges_kept(c->payments), &all);
        if (p.wid != v.wid && unspent > 0) {
            p = (struct child_payment){p.budget, v.wid, unspent};
        }
        child_payment_add(&payments, &p);
        child_charges_add(&charges, &all);
    }
    c->payments = child_keep_list(f, &payments);
    c->charges = child_keep_list(f, &charges);
}

/* A rolling window dates what is spent by the review before it, so there is one for each bucket. */
static int64_t child_window_end_ms(const struct fsm *f, const struct account_view *v)
{
    const int64_t step_ms = LEDGER_BUCKET_MS(v->rolling_ms);

    if (v->every == WINDOW_ROLLING) {
        return step_ms < CHILD_REVIEW_MS ? f->s.now_ms + CHILD_REVIEW_MS
                                         : (f->s.now_ms / step_ms + 1) * step_ms;
    }
    if (v->every == WINDOW_ONCE) {
        return INT64_MAX;
    }
    return v->ends_at_ms > f->s.now_ms ? v->ends_at_ms : f->s.now_ms + CHILD_PENDING_MS;
}

int64_t fsm_child_review_ms(const struct fsm *f, const struct child *c)
{
    i128 first_ms = INT64_MAX;
    struct child_payment p;
    struct account_view v;

    for (struct slice rest = c->payments; child_payment_next(&rest, &p);) {
        if (child_budget(f, p.budget, &v)) {
            first_ms = i128_min(first_ms, child_window_end_ms(f, &v));
            first_ms = v.override_until_ms > 0 ? i128_min(first_ms, v.override_until_ms) : first_ms;
            first_ms = v.changes_at_ms > 0 ? i128_min(first_ms, v.changes_at_ms) : first_ms;
        }
    }
    return first_ms < FSM_TIME_MS_MAX ? (int64_t)first_ms : 0;
}

/* Leaves in @all only what can still return of @unspent. Returns whether that is less. */
static bool child_forfeit_one(struct fsm *f, uint64_t acct, i128 unspent, struct child_charges *all)
{
    struct ledger_at at;
    bool any = false;

    ledger_open_present(f, acct, &at);
    for (size_t i = all->n; i-- > 0;) {
        struct child_charge *c = &all->of[i];
        const i128 part = i128_min(unspent, c->amount);

        c->amount = ledger_advance_claim(f, &at, part, c->at_ms, c->at_ms);
        any = any || c->amount < part;
        unspent -= part;
        at.a.dates.undated += c->amount; /* It was paid before there were dates. */
    }
    ledger_save(f, &at);
    return any;
}

bool fsm_child_forfeit(struct fsm *f, struct child *c)
{
    struct child_charges all, left;
    struct child_payment p;
    struct account_view v;
    struct buf charges;
    bool any = false;

    buf_init(&charges, UINT16_MAX);
    for (struct slice rest = c->payments; child_payment_next(&rest, &p);) {
        child_charges_of(c, &p, &all);
        left = all;
        if (child_budget(f, p.budget, &v) &&
            child_forfeit_one(f, v.acct, child_counted(f, c, &p, &v), &left)) {
            all = left;
            any = true;
        }
        child_charges_add(&charges, &all);
    }
    c->charges = child_keep_list(f, &charges);
    return any;
}
