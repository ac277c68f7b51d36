/* The only code that changes the sums of windows, buckets and balances.
 *
 * Money is free, `held` by a node, `presumed` spent by a node that is lost, or `posted` as spent.
 * Of what is posted, `overrun` went beyond all credit, and `unsure` was never reported by a
 * provider. Of that, `doubt` is no cost, but might have been billed. After every movement:
 *
 *   0 <= doubt <= unsure <= posted     0 <= overrun <= posted     0 <= held     0 <= presumed
 *   posted - overrun + held + presumed <= ceil
 *
 * `ceil` rises only to the limit, or where the table says "fits": then as far as that sum needs.
 * Saving lets it fall to the limit or to that sum, whichever is higher. "First" means that a sum
 * falls by the whole amount or to zero, "last" only as far as it must to fit into `posted`, and
 * "excess" is the part of x beyond the room. A movement takes or marks at most what is there.
 *
 *   Movement           held  presumed posted overrun unsure doubt ceil  Cause
 *   grant x            +x                                               A node gets credit
 *   borrow x           (x more may be granted or charged)         fits  A pool covers it
 *   report s, r, o     -s -r          +s +o  +o                         It spends or returns
 *   presume x          -x    +x                                         It is lost
 *   resume x           +x    -x                                         It is back
 *   prove s, o               -s       +s +o  +o                         A journal, or an admin
 *   release x                -x                                         The rest of a lease
 *   charge x                          +x     +excess                    An admin, or an advance
 *   mark u, d                                        +u     +d          No usage was reported
 *   refund x                          -x     first   first  first       `budget adjust`
 *   confirm x                         -x     first   to 0   to 0        `budget resolve`
 *   free doubt x                      -x     first   -x     -x          It is resolved or ignored
 *   withdraw, amend x                 -x     last    last   last        An advance is unused
 *   postpone x         (x moves to a later bucket)                      A refund has taken it
 *   carry p, o, u, d                  +p     +o      +u     +d    fits  The window changes
 *   expire p, o, u, d                 -p     -o      -u     -d          A bucket is too old
 *   repair, trim                                     last   last        Level 12 begins
 *   unmark x                                         first  first       The same
 *   fund x             (the limit changes by x)                         A customer pays
 *   bill x                            +x     +excess              fits  A customer owes
 *   bill late x, w     (uncovered +x -w) +x                       fits  Released credit was used
 *   cover l            (uncovered -l, at most what exceeds the limit)   Leases have returned
 *   write off r, l     (released +r, loss +l)                           Nobody is billed
 *
 * Money is given back once. If 18 are posted and 8 of them are doubt, a refund of 8 leaves 10 and
 * no doubt to free. If those 8 are an advance (a job's bound, or a child key's amount), the account
 * remembers the refund, and the advance withdraws and marks 8 less (ledger_advance.c).
 *
 *   Account             Fixed          Rolling                     Prepaid
 *   The limit           its budget's   its budget's                its credit (fund)
 *   Spending ends       with a window  bucket by bucket (expire)   never
 *   Room for a charge   what is free   what is free                that and what is held (bill)
 *   Use proved late     is overrun     is overrun                  is `uncovered` or a `loss`
 *   Unproved credit     is presumed    is presumed                 is `released` (write off)
 *   Doubt               counts         counts                      is never posted
 *   A refund takes                     the oldest doubt and estimates, then the newest spending
 *
 * Log entries below LEDGER_LEVEL_SUMS replay by their own rules: giving back leaves `unsure` and
 * `doubt` alone, marks are unlimited, and a rolling window's overrun always falls last. */
#include "raft/state/sums.h"

#include "base/check.h"
#include "raft/state/time/fsm_time.h"

static void sums_assert_ceiling(const struct ledger_window *w)
{
    ASSERT(w->held >= 0 && w->presumed >= 0);
    ASSERT(w->overrun >= 0 && w->overrun <= w->posted);
    ASSERT(sums_promised(w) <= i128_max(w->ceil, w->limit));
}

static void sums_assert(const struct fsm *f, const struct ledger_account *a,
                        const struct ledger_window *w)
{
    if (sums_are_strict(f)) {
        sums_assert_ceiling(w);
        ASSERT(w->doubt >= 0 && w->doubt <= w->unsure && w->unsure <= w->posted);
        ASSERT(!a->prepaid || w->doubt == 0);
        ASSERT(a->released >= 0 && a->loss >= 0 && a->uncovered >= 0);
    }
}

enum sums_reason {
    SUMS_CARRIED, /* Spending from another window may exceed this one's limit. */
    SUMS_BILLED   /* A customer owes money that nodes have leased, or that was released. */
};

static void sums_raise(const struct ledger_account *a, struct ledger_window *w,
                       enum sums_reason reason)
{
    ASSERT(reason == SUMS_CARRIED ? w == &a->cur : a->prepaid);
    w->ceil = i128_max(w->ceil, sums_promised(w));
}

void sums_reopen(struct ledger_window *w)
{
    w->ceil = i128_max(w->limit, sums_promised(w));
}

void sums_settle_ceiling(struct ledger_window *w)
{
    sums_assert_ceiling(w);
    sums_reopen(w);
}

struct ledger_window sums_empty_window(uint32_t wid, int64_t end_ms, i128 limit)
{
    return (struct ledger_window){.wid = wid, .end_ms = end_ms, .limit = limit, .ceil = limit};
}

/* --- buckets: a rolling window has many, and any other window counts as a single one --- */

static void bucket_add(struct ledger_bucket *to, const struct ledger_bucket *b)
{
    to->posted += b->posted;
    to->over += b->over;
    to->unsure += b->unsure;
    to->doubt += b->doubt;
}

static void window_add(struct ledger_window *w, int sign, const struct ledger_bucket *b)
{
    w->posted += sign * b->posted;
    w->overrun += sign * b->over;
    w->unsure += sign * b->unsure;
    w->doubt += sign * b->doubt;
}

static void bucket_trim(struct ledger_bucket *b)
{
    b->unsure = i128_min(b->unsure, b->posted);
    b->doubt = i128_min(b->doubt, b->unsure);
}

void sums_merge_bucket(struct fsm *f, struct ledger_bucket b)
{
    const struct ledger_bucket *found = ledger_bucket_next(f, b.acct, b.no);

    if (found != NULL && found->no == b.no) {
        bucket_add(&b, found);
    }
    ASSERT(!sums_are_strict(f) || sums_are_nested(&b));
    ledger_bucket_put(f, &b);
}

static void sums_add(struct fsm *f, struct ledger_at *at, struct ledger_bucket more, int64_t at_ms)
{
    more.acct = at->a.id;
    more.no = ledger_bucket_no(&at->a, at_ms);
    if (ledger_rolls(at)) {
        sums_merge_bucket(f, more);
    }
    window_add(&at->w, 1, &more);
    ledger_date_posted(f, &at->a, &at->w, more.posted);
    sums_assert(f, &at->a, &at->w);
}

/* A step draws on one layer of a bucket, and changes each sum by -1, 0 or 1 times that amount. */
enum layer { POSTED, OVERRUN, CONFIRMED, UNSURE, ESTIMATE, DOUBT };
struct step {
    enum layer layer;
    int posted, over, unsure, doubt;
};
static const struct step take_any = {POSTED, -1, 0, 0, 0}, take_unsure = {UNSURE, -1, 0, 0, 0},
                         take_confirmed = {CONFIRMED, -1, 0, 0, 0},
                         take_estimate = {ESTIMATE, -1, 0, -1, 0},
                         take_doubt = {DOUBT, -1, 0, -1, -1}, drop_overrun = {OVERRUN, 0, -1, 0, 0},
                         drop_estimate = {ESTIMATE, 0, 0, -1, 0},
                         drop_doubt = {DOUBT, 0, 0, -1, -1}, add_estimate = {CONFIRMED, 0, 0, 1, 0},
                         add_doubt = {CONFIRMED, 0, 0, 1, 1};

static i128 layer_size(const struct ledger_bucket *b, enum layer layer)
{
    const i128 sizes[] = {[POSTED] = b->posted,
                          [OVERRUN] = b->over,
                          [CONFIRMED] = b->posted - b->unsure,
                          [UNSURE] = i128_min(b->unsure, b->posted),
                          [ESTIMATE] = b->unsure - b->doubt,
                          [DOUBT] = b->doubt};

    return sizes[layer];
}

static const struct ledger_span oldest_first = {0, INT64_MAX, false},
                                newest_first = {0, INT64_MAX, true};

/* Applies @s to up to @amount, bucket by bucket. Returns the amount for which it found nothing. */
static i128 sums_step(struct fsm *f, struct ledger_at *at, struct step s, i128 amount,
                      struct ledger_span in)
{
    struct ledger_bucket was, b;
    i128 skip = -amount; /* What older buckets keep, if the newest come first. */

    for (int64_t no = in.first;
         in.is_newest_first && ledger_part_next(f, at, no, &b) && b.no <= in.last; no = b.no + 1) {
        skip += layer_size(&b, s.layer);
    }
    for (int64_t no = in.first;
         amount > 0 && ledger_part_next(f, at, no, &was) && was.no <= in.last; no = was.no + 1) {
        const i128 size = layer_size(&was, s.layer), x = i128_min(amount, size - i128_max(0, skip));

        skip -= size;
        if (x <= 0) {
            continue;
        }
        amount -= x;
        b = was;
        bucket_add(
            &b, &(struct ledger_bucket){0, 0, s.posted * x, s.over * x, s.unsure * x, s.doubt * x});
        b.posted = i128_max(0, b.posted); /* An old refund may have taken the doubt already. */
        b.over = i128_min(b.over, b.posted);
        if (sums_are_strict(f)) {
            bucket_trim(&b);
            ASSERT(sums_are_nested(&b));
        }
        if (ledger_rolls(at)) {
            ledger_bucket_put(f, &b);
        }
        window_add(&at->w, -1, &was);
        window_add(&at->w, 1, &b);
    }
    sums_assert(f, &at->a, &at->w);
    return amount;
}

/* --- credit --- */

void sums_lend(struct fsm *f, struct ledger_at *at, i128 held, i128 presumed)
{
    at->w.held += held;
    at->w.presumed += presumed;
    sums_assert(f, &at->a, &at->w);
}

void sums_borrow(struct ledger_window *w, i128 amount)
{
    w->ceil = i128_max(w->ceil, sums_promised(w) + amount);
}

void sums_report(struct fsm *f, struct ledger_at *at, i128 settled, i128 returned, i128 over)
{
    sums_lend(f, at, -settled - returned, 0);
    if (settled + over > 0) {
        sums_charge(f, at, settled + over, settled);
    }
}

void sums_prove(struct fsm *f, struct ledger_at *at, i128 spent, i128 over)
{
    sums_release(f, at, spent);
    if (spent + over > 0) {
        sums_charge(f, at, spent + over, spent);
    }
}

/* --- spending --- */

void sums_charge(struct fsm *f, struct ledger_at *at, i128 amount, i128 room)
{
    const i128 over = i128_max(0, amount - i128_max(0, room));

    sums_add(f, at, (struct ledger_bucket){.posted = amount, .over = over}, f->s.now_ms);
}

void sums_mark(struct fsm *f, struct ledger_at *at, i128 unsure, i128 doubt, int64_t from_ms)
{
    const int64_t at_ms = from_ms < f->s.now_ms ? from_ms : f->s.now_ms;
    const struct ledger_span in = ledger_span_since(f, at, at_ms);

    ASSERT(doubt >= 0 && doubt <= unsure);
    ASSERT(doubt == 0 || (!at->a.prepaid && fsm_level(f) >= LEDGER_LEVEL_DOUBT));
    if (unsure > 0 && sums_are_strict(f)) {
        (void)sums_step(f, at, add_estimate, unsure - doubt, in);
        (void)sums_step(f, at, add_doubt, doubt, in);
    } else if (unsure > 0 && in.last >= 0) {
        sums_add(f, at, (struct ledger_bucket){.unsure = unsure, .doubt = doubt}, at_ms);
    }
}

/* Below LEDGER_LEVEL_SUMS, buckets can have marks that their window has missed. */
static void window_recount(const struct fsm *f, uint64_t acct, struct ledger_window *w)
{
    const struct ledger_bucket all = ledger_bucket_total(f, acct, 0, false);

    w->unsure = all.unsure;
    w->doubt = all.doubt;
}

/* Ends a movement that gave money back: the overrun falls by as much as `posted` has since @was. */
static void sums_overrun_first(struct fsm *f, struct ledger_at *at, const struct ledger_window *was)
{
    const i128 more = (was->posted - at->w.posted) - (was->overrun - at->w.overrun);

    if (sums_are_strict(f) || !ledger_rolls(at)) {
        (void)sums_step(f, at, drop_overrun, more, newest_first);
    } else {
        window_recount(f, at->a.id, &at->w);
    }
}

void sums_refund(struct fsm *f, struct ledger_at *at, i128 amount)
{
    const struct ledger_window was = at->w;

    ASSERT(amount <= at->w.posted);
    if (sums_are_strict(f)) {
        amount = sums_step(f, at, take_doubt, amount, oldest_first);
        amount = sums_step(f, at, take_estimate, amount, oldest_first);
        ledger_refund_add(&at->a, (struct ledger_refund){f->s.now_ms, amount});
    }
    (void)sums_step(f, at, take_any, amount, newest_first);
    sums_overrun_first(f, at, &was);
}

void sums_confirm(struct fsm *f, struct ledger_at *at, i128 amount)
{
    const struct ledger_window was = at->w;

    ASSERT(amount <= at->w.posted);
    amount = sums_step(f, at, take_unsure, amount, oldest_first);
    (void)sums_step(f, at, drop_doubt, LEDGER_AMOUNT_MAX, oldest_first);
    (void)sums_step(f, at, drop_estimate, LEDGER_AMOUNT_MAX, oldest_first);
    (void)sums_step(f, at, take_any, amount, newest_first);
    sums_overrun_first(f, at, &was);
}

/* The operator has seen @most, so doubt that has come since then stays. */
void sums_free_doubt(struct fsm *f, struct ledger_at *at, i128 most)
{
    const struct ledger_window was = at->w;

    (void)sums_step(f, at, take_doubt, most >= ledger_doubt(&was) ? was.doubt : most, oldest_first);
    sums_overrun_first(f, at, &was);
}

void sums_postpone(struct fsm *f, struct ledger_at *at, i128 amount, int64_t from_ms, int64_t to_ms)
{
    const struct ledger_span in = {ledger_bucket_no(&at->a, from_ms),
                                   ledger_bucket_no(&at->a, to_ms) - 1, false};
    const i128 overrun = at->w.overrun, x = amount - sums_step(f, at, take_confirmed, amount, in);

    if (x > 0) {
        sums_add(f, at, (struct ledger_bucket){.posted = x, .over = overrun - at->w.overrun},
                 to_ms);
    }
}

/* The oldest goes first, so that no later spending leaves a rolling window early. */
void sums_withdraw(struct fsm *f, struct ledger_at *at, i128 amount, int64_t from_ms)
{
    const struct ledger_span in = ledger_span_since(f, at, from_ms);

    if (sums_are_strict(f)) {
        amount = sums_step(f, at, take_confirmed, amount, in);
        amount = sums_step(f, at, take_estimate, amount, in);
    }
    (void)sums_step(f, at, take_any, amount, in);
    if (!sums_are_strict(f) && ledger_rolls(at) && in.last >= 0) {
        window_recount(f, at->a.id, &at->w);
    }
}

void sums_amend(const struct fsm *f, struct ledger_window *w, i128 amount)
{
    ASSERT(amount >= 0);
    w->posted -= i128_min(amount, w->posted);
    w->overrun = i128_min(w->overrun, w->posted);
    if (sums_are_strict(f)) {
        sums_trim(w);
    }
}

/* --- windows --- */

void sums_carry(struct fsm *f, struct ledger_account *a, struct ledger_bucket more)
{
    (void)sums_repair(f, a);
    if (sums_are_strict(f)) {
        bucket_trim(&more); /* A closed window is never repaired. */
    }
    if (a->every == WINDOW_ROLLING) {
        sums_merge_bucket(f, more);
    }
    window_add(&a->cur, 1, &more);
    ledger_date_posted(f, a, &a->cur, more.posted);
    sums_raise(a, &a->cur, SUMS_CARRIED);
    sums_assert(f, a, &a->cur);
}

void sums_carry_over(struct fsm *f, struct ledger_account *a, struct ledger_window *from)
{
    struct ledger_bucket all = ledger_bucket_of(a, from, f->s.now_ms);

    ASSERT(all.over >= 0 && all.over <= all.posted && all.doubt <= all.unsure);
    window_add(from, -1, &all);
    if (!sums_are_strict(f)) {
        all.unsure = all.doubt = i128_min(all.doubt, all.posted);
    }
    sums_carry(f, a, all);
}

bool sums_expire(struct fsm *f, struct ledger_account *a)
{
    const struct ledger_bucket *b;
    bool any = false;

    while ((b = ledger_bucket_next(f, a->id, 0)) != NULL &&
           ledger_bucket_gone_ms(a, b->no) <= f->s.now_ms) {
        window_add(&a->cur, -1, b);
        fsm_time_keep_bucket(f, a, b, ledger_bucket_gone_ms(a, b->no));
        ledger_bucket_remove(f, b);
        any = true;
    }
    sums_assert(f, a, &a->cur);
    return any;
}

void sums_trim(struct ledger_window *w)
{
    w->unsure = i128_min(w->unsure, w->posted);
    w->doubt = i128_min(w->doubt, w->unsure);
    ASSERT(w->doubt >= 0 && w->overrun >= 0 && w->overrun <= w->posted);
}

bool sums_repair(struct fsm *f, struct ledger_account *a)
{
    const struct ledger_bucket *found;

    if (a->is_repaired || !sums_are_strict(f)) {
        return false;
    }
    a->is_repaired = true;
    for (struct ledger_bucket b = {.no = 0}; (found = ledger_bucket_next(f, a->id, b.no)) != NULL;
         b.no++) {
        b = *found;
        bucket_trim(&b);
        ledger_bucket_put(f, &b);
    }
    if (a->every == WINDOW_ROLLING) {
        window_recount(f, a->id, &a->cur);
    }
    sums_trim(&a->cur);
    sums_assert(f, a, &a->cur);
    return true;
}

void sums_unmark(struct fsm *f, struct ledger_at *at, i128 amount, int64_t at_ms)
{
    const struct ledger_span in = {0, ledger_bucket_no(&at->a, at_ms), true};
    const i128 doubt = i128_min(amount, at->w.doubt);

    amount -= doubt - sums_step(f, at, drop_doubt, doubt, in);
    (void)sums_step(f, at, drop_estimate, i128_min(amount, at->w.unsure - at->w.doubt), in);
}

/* --- prepaid balances --- */

void sums_fund(struct fsm *f, struct ledger_at *at, i128 more)
{
    at->a.base += more;
    at->w.limit = at->a.base;
    sums_assert(f, &at->a, &at->w);
}

static void sums_post_owed(struct fsm *f, struct ledger_at *at, i128 amount, i128 room)
{
    at->w.posted += amount;
    at->w.overrun += i128_max(0, amount - i128_max(0, room));
    sums_raise(&at->a, &at->w, SUMS_BILLED);
    sums_assert(f, &at->a, &at->w);
}

/* A charge is a fact, so it is never refused. Nodes return the leases that it leaves uncovered. */
void sums_bill(struct fsm *f, struct ledger_at *at, i128 amount)
{
    sums_post_owed(f, at, amount, at->w.limit - at->w.posted - at->w.presumed);
}

void sums_bill_late(struct fsm *f, struct ledger_at *at, i128 amount, i128 waived)
{
    at->a.uncovered += amount - waived;
    sums_post_owed(f, at, amount, amount);
}

void sums_cover(struct fsm *f, struct ledger_at *at, i128 loss)
{
    const i128 excess = at->w.posted + at->w.held + at->w.presumed - at->w.limit;

    at->a.uncovered = i128_min(at->a.uncovered - loss, i128_max(0, excess));
    sums_settle_ceiling(&at->w);
    sums_assert(f, &at->a, &at->w);
}

i128 sums_write_off(struct ledger_account *a, i128 released, i128 loss)
{
    released = i128_max(released, -a->released);
    a->released += released;
    a->loss += loss;
    ASSERT(a->released >= 0 && a->loss >= 0);
    return released;
}
