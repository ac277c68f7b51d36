/* The present window keeps its number and its sums, and only gets another end. So whatever names it
 * goes on: the leases of calls in flight, the holds of jobs, and the payments for child keys.
 *
 * A shorter window leaves out what was certainly spent before it began (ledger_dates.h), and a
 * longer one takes that back. In a rolling window, what a calendar window hands over counts as
 * spent at the time of the change. A rolling one that stays rolling keeps its buckets' dates. */
#include "raft/state/changes/ledger_window_rule.h"

#include "raft/state/child/child.h"
#include "raft/state/ledger_loss.h"
#include "raft/state/plan/ledger_plan.h"
#include "raft/state/sums.h"

static bool rule_parent(const struct fsm *f, const struct ledger_account *a, struct resource *ret)
{
    return spec_is_child(a->budget) &&
           fsm_get(f, KIND_BUDGET, slice_of(a->budget.p, slice_find(a->budget, '/')), ret);
}

/* Makes the present window the one that holds @at_ms. */
static void rule_place(const struct fsm *f, struct ledger_account *a, int64_t at_ms)
{
    const struct ledger_calendar *c = a->cal != 0 ? ledger_calendar(f, a->cal) : NULL;
    uint32_t no = 0;
    int64_t start_ms;

    if (c == NULL) {
        window_bounds(a->every, at_ms, &start_ms, &a->cur.end_ms);
        no = window_id(a->every, at_ms);
    } else if (!ledger_calendar_find(c, f->s.now_ms, &no, &a->cur.end_ms)) {
        a->cur.end_ms = LEDGER_PENDING;
    } else if (!ledger_calendar_find(c, at_ms, &no, &a->cur.end_ms)) {
        no = c->first - 1; /* The list begins later. */
        a->cur.end_ms = ledger_calendar_bound(c, 0);
    }
    a->wid_base = (int64_t)a->cur.wid - no;
}

static void rule_move_buckets(struct fsm *f, const struct ledger_account *was,
                              const struct ledger_account *a, int64_t at_ms)
{
    const int64_t was_ms = LEDGER_BUCKET_MS(was->rolling_ms);
    const struct ledger_at from = {.a = *was, .w = was->cur, .is_cur = true};
    struct ledger_bucket *all, b;
    size_t n = 0;

    for (b.no = 0; ledger_part_next(f, &from, b.no, &b); b.no++) {
        n++;
    }
    all = arena_alloc(&f->arena, (n + 1) * sizeof *all);
    for (size_t i = 0; i < n; i++) {
        (void)ledger_part_next(f, &from, i > 0 ? all[i - 1].no + 1 : 0, &all[i]);
    }
    ledger_bucket_drop(f, a->id);
    for (size_t i = 0; i < n && a->every == WINDOW_ROLLING; i++) {
        const int64_t last_ms = was_ms > 0 ? (all[i].no + 1) * was_ms - 1 : at_ms;

        all[i].no = ledger_bucket_no(a, last_ms < f->s.now_ms ? last_ms : f->s.now_ms);
        if (all[i].posted > 0) {
            sums_merge_bucket(f, all[i]);
        }
    }
}

/* A job whose bound has left a rolling window must not take it back from a longer one. So it
 * forfeits all, as if it had been refunded (ledger_advance.c). */
static void rule_void_expired(const struct fsm *f, const struct ledger_account *was,
                              struct ledger_account *a)
{
    const int64_t bucket_ms = LEDGER_BUCKET_MS(was->rolling_ms);

    if (was->every == WINDOW_ROLLING && f->s.now_ms > was->rolling_ms + bucket_ms) {
        const int64_t kept_ms = ledger_bucket_no(was, f->s.now_ms - was->rolling_ms) * bucket_ms;

        ledger_refund_add(a, (struct ledger_refund){kept_ms - 1, LEDGER_AMOUNT_MAX});
    }
}

static int64_t rule_length_ms(const struct ledger_account *a)
{
    int64_t start_ms, end_ms;

    window_bounds(a->every, 0, &start_ms, &end_ms);
    return a->every == WINDOW_ROLLING ? a->rolling_ms
           : a->every == WINDOW_ONCE  ? INT64_MAX
                                      : end_ms - start_ms;
}

/* Returns when the window of @at_ms began, or 0 if that is unknown. */
static int64_t rule_start_ms(const struct fsm *f, const struct ledger_account *a, int64_t at_ms)
{
    const struct ledger_calendar *c = a->cal != 0 ? ledger_calendar(f, a->cal) : NULL;
    int64_t start_ms, end_ms;
    uint32_t no;

    if (c != NULL) {
        return a->cur.end_ms != LEDGER_PENDING && ledger_calendar_find(c, at_ms, &no, &end_ms)
                   ? ledger_calendar_bound(c, no - c->first)
                   : 0;
    }
    window_bounds(a->every, at_ms, &start_ms, &end_ms);
    return a->every == WINDOW_ROLLING ? at_ms - a->rolling_ms
           : a->every == WINDOW_ONCE  ? 0
                                      : start_ms;
}

int64_t ledger_window_rule_start_ms(const struct fsm *f, const struct ledger_account *a)
{
    return rule_start_ms(f, a, f->s.now_ms);
}

/* What was posted below LEVEL_ONE_BEHAVIOR gets the date of the first movement after it. */
void ledger_date_posted(const struct fsm *f, struct ledger_account *a,
                        const struct ledger_window *w, i128 amount)
{
    if (f->s.level >= LEVEL_ONE_BEHAVIOR && w->wid == a->cur.wid && a->every != WINDOW_ROLLING &&
        !a->prepaid && !child_is_account(a->budget)) {
        ledger_dates_add(&a->dates, a->dates.n > 0 ? amount : w->posted, f->s.now_ms, w->end_ms);
    }
}

/* As in a refund, what is unconfirmed goes first, so that no old doubt can free newer spending.
 * No job forfeits anything, so the account does not remember it. */
static void rule_leave_out(struct fsm *f, struct ledger_account *a, i128 amount)
{
    struct ledger_at at = {.a = *a, .w = a->cur, .is_cur = true};

    sums_refund(f, &at, amount);
    sums_settle_ceiling(&at.w);
    a->cur = at.w;
}

/* Gives a date to all that @a has posted. */
static void rule_date(struct fsm *f, struct ledger_account *a, int64_t at_ms)
{
    struct ledger_dates *d = &a->dates;

    if (a->every != WINDOW_ROLLING) {
        ledger_dates_add(d, i128_max(0, a->cur.posted - ledger_dates_since(d, 0)), at_ms,
                         a->cur.end_ms);
        return;
    }
    for (const struct ledger_bucket *b = ledger_bucket_next(f, a->id, 0); b != NULL;
         b = ledger_bucket_next(f, a->id, b->no + 1)) {
        const int64_t last_ms = (b->no + 1) * LEDGER_BUCKET_MS(a->rolling_ms) - 1;

        ledger_dates_add(d, b->posted, last_ms < f->s.now_ms ? last_ms : f->s.now_ms, INT64_MAX);
    }
}

/* Makes the window of @at_ms count all that may belong to it, and at least @least. */
static void rule_recount(struct fsm *f, struct ledger_account *a, int64_t at_ms, i128 least)
{
    struct ledger_dates d = a->dates;
    const int64_t start_ms = rule_start_ms(f, a, at_ms);
    const i128 all = a->cur.posted + d.left_out;
    i128 counts = i128_max(least, ledger_dates_since(&d, start_ms) + d.undated);

    if (counts < all) { /* A running job stays, because it will take its bound back from here. */
        counts += ledger_job_held_before(f, a, start_ms);
    }
    counts = i128_min(counts, all);
    if (counts < a->cur.posted) {
        rule_leave_out(f, a, a->cur.posted - counts);
    } else if (counts > a->cur.posted) {
        sums_carry(f, a,
                   (struct ledger_bucket){a->id, ledger_bucket_no(a, at_ms),
                                          .posted = counts - a->cur.posted});
    }
    while (a->every == WINDOW_ROLLING && d.n > 0 && d.of[d.n - 1].last_ms >= start_ms) {
        d.n--; /* The buckets have it now. */
    }
    d.left_out = all - counts;
    d.awaits_calendar = a->cur.end_ms == LEDGER_PENDING && least < counts;
    a->dates = d;
    ledger_event_rearm(a, &a->cur);
}

void ledger_window_rule_resume(struct fsm *f, struct ledger_account *a)
{
    if (a->dates.awaits_calendar) {
        rule_recount(f, a, f->s.now_ms, 0);
    }
}

void ledger_window_rule_set(struct fsm *f, struct ledger_account *a, const struct spec_window *w)
{
    const struct ledger_account was = *a;
    struct resource parent;
    /* A value of `each` may follow late, and has not been used since its budget changed. */
    const int64_t at_ms = rule_parent(f, a, &parent) && parent.changed_ms < f->s.now_ms
                              ? parent.changed_ms
                              : f->s.now_ms;
    bool may_leave;

    rule_date(f, a, at_ms);
    a->every = w->every;
    a->rolling_ms = w->rolling_ms;
    a->cal = ledger_calendar_take(f, w);
    ledger_calendar_leave(f, was.cal);
    rule_place(f, a, at_ms);
    rule_move_buckets(f, &was, a, at_ms);
    rule_void_expired(f, &was, a);
    /* Another time zone or anchor is no second budget, and buckets end by themselves. */
    may_leave = (rule_length_ms(a) < rule_length_ms(&was) || was.dates.awaits_calendar) &&
                (was.every != WINDOW_ROLLING || a->every != WINDOW_ROLLING);
    rule_recount(f, a, at_ms, may_leave ? 0 : a->cur.posted);
    /* Without its calendar, all of it may be left out. */
    ledger_plan_shorten(f, a, &was.cur,
                        was.cur.posted - (a->dates.awaits_calendar ? 0 : a->cur.posted));
}

static int64_t rule_next_end_ms(const struct fsm *f, const struct ledger_account *a)
{
    const struct ledger_bucket *oldest =
        a->every == WINDOW_ROLLING ? ledger_bucket_next(f, a->id, 0) : NULL;

    return oldest != NULL ? ledger_bucket_gone_ms(a, oldest->no) : a->cur.end_ms;
}

bool ledger_window_rule_follow(struct fsm *f, struct ledger_account *a)
{
    struct resource parent;
    struct spec s;

    if (a->live || f->s.level < LEVEL_ONE_BEHAVIOR || a->cur.posted == 0 ||
        rule_next_end_ms(f, a) > f->s.now_ms || !rule_parent(f, a, &parent) ||
        parent.changed_ms >= a->cur.end_ms ||
        spec_parse(KIND_BUDGET, parent.name, parent.spec, &f->arena, &s, NULL) != 0 ||
        s.budget.each.n == 0 || ledger_fate_of(f, a, &s.budget) != LEDGER_FATE_CARRIED) {
        return false;
    }
    ledger_window_rule_set(f, a, &s.budget.window);
    return true;
}
