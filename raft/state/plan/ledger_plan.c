/* A window spends its limit first, then its carry, and then its grants in the order of their ends.
 * A negative grant, a cut, counts like spending. Nothing is divided up while the window lasts, so
 * reports cost no more than without grants. With a limit of 100, a rollover of 50, and a grant of
 * 80 for a quarter:
 *
 *   Window     Carry  Grant  Amount  Used
 *   January    0      80     180     70     30 carry
 *   February   30     80     210     150    The grant pays 20. A node still holds 25 of the 150
 *   March      0      60     160            Once those return, the carry is 5 and the grant 80
 *
 * An ended window counts all that is held or presumed as used, and passes on what turns out not to
 * be. So windows never spend more than their limits, plus each grant once. */
#include "raft/state/plan/ledger_plan.h"

#include "base/check.h"
#include "base/plant.h"
#include "raft/state/changes/ledger_window_rule.h"
#include "raft/state/each/ledger_raise.h"
#include "raft/state/ledger_import.h"
#include "raft/state/sums.h"

#define PLAN_IDLE_MAX     65536 /* So many idle windows earn, which keeps their sum an amount. */
#define PLAN_EACH(g, all) for (struct ledger_grant *g = (all)->of; g < (all)->of + (all)->n; g++)

static i128 plan_clamp(i128 v, i128 most)
{
    return i128_max(0, i128_min(v, most));
}

static i128 plan_used(const struct ledger_window *w)
{
    return w->posted + (PLANTED(plan_leases_carry) ? 0 : w->held) + w->presumed;
}

static bool plan_is_over(const struct ledger_grant *g, int64_t at_ms)
{
    return g->is_revoked || g->until_ms <= at_ms;
}

/* Takes up to @most of @g for good, and returns how much that is. */
static i128 plan_take(struct ledger_grant *g, i128 most)
{
    const i128 part = plan_clamp(most, ledger_grant_left(g));

    g->spent += PLANTED(plan_grant_twice) ? 0 : part;
    return part;
}

/* Makes the grants that have begun by @at_ms pay up to @due, and returns what they have paid. */
static i128 plan_pay(struct ledger_grants *all, int64_t at_ms, i128 due)
{
    i128 paid = 0;

    PLAN_EACH (g, all) {
        paid += !g->is_cut && g->from_ms <= at_ms ? plan_take(g, due - paid) : 0;
    }
    return paid;
}

/* --- within a window --- */

/* A rolling window has no end, so its grants pay when spending or a transfer leaves it. @w and the
 * cuts of @a are without @gone. */
static void plan_expire(const struct ledger_account *a, const struct ledger_window *w,
                        struct ledger_grants *all, int64_t at_ms, i128 gone)
{
    (void)plan_pay(all, at_ms, i128_min(gone, w->posted + gone + a->plan.cuts - a->plan.stated));
}

/* Money that was transferred, or that a spec has cut from a period, must not come back in it. */
static bool plan_cut_stays(const struct ledger_account *a, const struct ledger_grant *g)
{
    return !g->is_revoked && a->every != WINDOW_ROLLING &&
           (g->source == GRANT_TRANSFER || (g->source == GRANT_FILE && a->every != WINDOW_ONCE));
}

/* Ends the grants that are over at @at_ms. What the window has used of one stays in its terms, or
 * another grant would pay for that again. */
static void plan_sum(struct ledger_account *a, struct ledger_window *w, struct ledger_grants *all,
                     int64_t at_ms)
{
    i128 excess, given = 0, gone = 0;

    a->plan.cuts = 0;
    a->plan.next_ms = 0;
    PLAN_EACH (g, all) {
        const int64_t next_ms = g->from_ms > at_ms ? g->from_ms : g->until_ms;

        if (plan_is_over(g, at_ms)) {
            const i128 lapses = g->is_cut && !plan_cut_stays(a, g) ? ledger_grant_left(g) : 0;

            g->lapsed += lapses;
            gone += g->source == GRANT_TRANSFER ? lapses : 0;
        } else if (a->plan.next_ms == 0 || next_ms < a->plan.next_ms) {
            a->plan.next_ms = next_ms;
        }
        a->plan.cuts += g->is_cut && g->from_ms <= at_ms ? ledger_grant_left(g) : 0;
    }
    plan_expire(a, w, all, at_ms, gone);
    excess = w->posted + w->presumed + a->plan.cuts - a->plan.stated - w->terms.carry;
    PLAN_EACH (g, all) {
        if (!g->is_cut && plan_is_over(g, at_ms)) {
            const i128 kept = g->from_ms <= at_ms ? plan_clamp(excess, ledger_grant_left(g)) : 0;

            g->lapsed += ledger_grant_left(g) - kept;
            excess -= kept;
        }
        given += !g->is_cut && g->from_ms <= at_ms ? ledger_grant_left(g) : 0;
    }
    w->terms.grants = given - a->plan.cuts;
}

void ledger_plan_limit(const struct fsm *f, struct ledger_account *a, struct ledger_window *w)
{
    const i128 stated = ledger_raise_limit(f, a).limit;
    const uint64_t deleted = ledger_plan_orphaned(f, a);

    a->plan.stated = a->plan.n_grants == 0 ? 0 : stated > 0 ? stated : a->plan.stated;
    a->plan.revision = deleted > 0 ? deleted : a->plan.revision; /* What it has now is newer. */
    w->limit = ledger_amount(stated, &w->terms);
    sums_settle_ceiling(w);
}

void ledger_plan_save(struct fsm *f, struct ledger_account *a, struct ledger_window *w,
                      struct ledger_grants *all)
{
    const i128 stated = ledger_raise_limit(f, a).limit;

    a->plan.stated = stated > 0 ? stated : a->plan.stated;
    plan_sum(a, w, all, f->s.now_ms);
    ledger_grants_store(f, a, all);
    ledger_plan_limit(f, a, w);
}

void ledger_override_set(struct fsm *f, struct ledger_at *at, i128 limit, int64_t until_ms)
{
    struct ledger_grants all;

    at->a.ovr_limit = until_ms != 0 ? limit : 0;
    at->a.ovr_until_ms = until_ms;
    ledger_grants_load(f, &at->a, &all);
    ledger_plan_save(f, &at->a, &at->w, &all);
}

void ledger_plan_review(struct fsm *f, struct ledger_account *a, i128 gone)
{
    struct ledger_grants all;

    ledger_grants_load(f, a, &all);
    if (ledger_plan_orphaned(f, a) > 0) {
        a->plan.revision = ledger_plan_orphaned(f, a);
        ledger_plan_end(a, &all);
        ledger_import_forget_limit(f, a->budget);
    }
    plan_expire(a, &a->cur, &all, f->s.now_ms, gone);
    ledger_plan_save(f, a, &a->cur, &all);
}

/* Returns the limit or override that @w had. */
static i128 plan_stated_of(const struct ledger_account *a, const struct ledger_window *w)
{
    return w->limit > 0 ? w->limit - w->terms.carry - w->terms.grants : a->base;
}

void ledger_plan_shorten(struct fsm *f, struct ledger_account *a, const struct ledger_window *was,
                         i128 gone)
{
    const i128 beyond = was->posted - plan_stated_of(a, was);
    struct ledger_terms *t = &a->cur.terms;
    struct ledger_grants all;
    i128 paid;

    if (!ledger_has_plan(a) || gone <= 0 || beyond <= 0) {
        return;
    }
    ledger_grants_load(f, a, &all);
    paid = plan_pay(&all, f->s.now_ms, i128_min(gone, beyond - t->carry));
    ledger_grants_store(f, a, &all);
    t->grants -= paid;
    t->carry -= plan_clamp(i128_min(gone - paid, beyond), t->carry);
    ledger_plan_limit(f, a, &a->cur);
}

/* --- at a window's end --- */

/* Makes the grants that outlast @w pay for what it uses beyond all else. */
static void plan_draw(struct ledger_window *w, struct ledger_grants *all)
{
    const i128 due = i128_max(0, plan_used(w) - w->passed.covered);
    const bool is_more = due > w->passed.drawn;

    for (size_t i = 0; i < all->n; i++) {
        struct ledger_grant *g = &all->of[is_more ? i : all->n - 1 - i];

        if (g->is_cut || g->from_ms >= w->end_ms || g->until_ms <= w->end_ms) {
            continue;
        }
        if (is_more) {
            w->passed.drawn += plan_take(g, due - w->passed.drawn);
        } else {
            const i128 back = plan_clamp(w->passed.drawn - due, g->spent);

            g->spent -= back;
            w->passed.drawn -= back;
        }
    }
}

/* Returns what a window that ends at @end_ms earns. A temporary raise does not carry. */
static i128 plan_rate(const struct ledger_account *a, int64_t end_ms)
{
    if (a->ovr_until_ms == 0 || a->ovr_until_ms < end_ms) {
        return a->base;
    }
    return a->ovr_until_ms >= FSM_TIME_MS_MAX ? a->ovr_limit : i128_min(a->ovr_limit, a->base);
}

/* Adds to @carry what the idle windows between the stored one and window @wid have left. */
static i128 plan_idle(const struct fsm *f, const struct ledger_account *a,
                      struct ledger_grants *all, uint32_t wid, i128 carry)
{
    const i128 n = i128_min(wid - a->cur.wid - 1, PLAN_IDLE_MAX);
    const int64_t start_ms = n > 0 ? ledger_window_rule_start_ms(f, a) : 0;
    i128 n_overridden = a->ovr_until_ms > a->cur.end_ms ? n : 0;
    int64_t end_ms;
    uint32_t last;

    if (n_overridden > 0 && a->ovr_until_ms < start_ms &&
        ledger_window_at(f, a, a->ovr_until_ms, &last, &end_ms)) {
        n_overridden = plan_clamp((i128)last - a->cur.wid - 1, n);
    }
    carry += n_overridden * plan_rate(a, 0) + (n - n_overridden) * plan_rate(a, INT64_MAX);
    PLAN_EACH (g, all) {
        carry -= g->is_cut && g->from_ms < start_ms ? plan_take(g, carry) : 0;
        g->lapsed += g->until_ms <= start_ms ? ledger_grant_left(g) : 0;
    }
    return i128_min(carry, a->plan.rollover);
}

static i128 plan_close(const struct fsm *f, struct ledger_account *a, struct ledger_grants *all,
                       uint32_t wid)
{
    struct ledger_window *w = &a->cur;
    const int64_t end_ms = w->end_ms;
    i128 spare, cut = 0;

    plan_sum(a, w, all, end_ms - 1);
    spare = a->plan.stated + w->terms.carry + w->terms.grants + a->plan.cuts - plan_used(w);
    PLAN_EACH (g, all) { /* A cut that goes on takes only what the window has spared. */
        if (g->is_cut && g->from_ms < end_ms) {
            cut += plan_take(g, plan_is_over(g, end_ms) ? g->size : spare - cut);
        }
    }
    w->passed.covered = a->plan.stated + w->terms.carry - cut;
    PLAN_EACH (g, all) {
        if (!g->is_cut && g->from_ms < end_ms && plan_is_over(g, end_ms)) {
            const i128 left = ledger_grant_left(g);

            g->lapsed += left - plan_take(g, plan_used(w) - w->passed.covered);
            w->passed.covered += left;
        }
        w->passed.has_grants |= !g->is_cut && g->from_ms < end_ms && !plan_is_over(g, end_ms);
    }
    if (w->passed.has_grants) {
        plan_draw(w, all);
    } else {
        w->passed.covered = 0;
    }
    if (a->plan.rollover > 0) {
        w->passed.own = i128_max(0, plan_rate(a, end_ms) + w->terms.carry - cut);
        w->passed.unused = i128_max(0, w->passed.own - plan_used(w));
    }
    a->plan.stated = 0;
    return plan_idle(f, a, all, wid, i128_min(w->passed.unused, a->plan.rollover));
}

i128 ledger_plan_close(struct fsm *f, struct ledger_account *a, uint32_t wid)
{
    const struct ledger_terms was = a->cur.terms;
    struct ledger_grants all;
    i128 carry;

    if (!ledger_has_plan(a)) {
        return 0;
    }
    ledger_grants_load(f, a, &all);
    carry = plan_close(f, a, &all, wid);
    ledger_grants_store(f, a, &all);
    if (a->cur.limit > 0) { /* Its history shows the grants that it had at its end. */
        a->cur.limit = i128_max(0, a->cur.limit + a->cur.terms.grants - was.grants);
        sums_settle_ceiling(&a->cur);
    }
    return carry;
}

/* --- after a window's end --- */

/* What the present window cannot give back stays owed, so that a later refund frees nothing. */
static void plan_correct_carry(struct ledger_account *a, struct ledger_window *w)
{
    const i128 most = a->plan.rollover, unused = i128_max(0, w->passed.own - plan_used(w));
    const i128 carry =
        a->cur.terms.carry + i128_min(unused, most) - i128_min(w->passed.unused, most);

    w->passed.unused = unused + i128_max(0, -carry);
    a->cur.terms.carry = plan_clamp(carry, most);
}

bool ledger_plan_late(struct fsm *f, struct ledger_account *a, struct ledger_window *w)
{
    const i128 carry = a->cur.terms.carry, drawn = w->passed.drawn, limit = a->cur.limit;
    struct ledger_grants all;

    if (!ledger_has_plan(a)) {
        return false;
    }
    ledger_grants_load(f, a, &all);
    if (w->passed.own > 0 && a->plan.rollover > 0) {
        plan_correct_carry(a, w);
    }
    if (w->passed.has_grants) {
        plan_draw(w, &all);
    }
    if (a->cur.terms.carry == carry && w->passed.drawn == drawn) {
        return false;
    }
    ledger_plan_save(f, a, &a->cur, &all);
    if (a->cur.limit > limit) {
        a->cur.refused_ms = 0;
        buf_add(&f->refunded, &a->id, sizeof a->id);
    }
    return true;
}

/* The grants that ended with @w are gone. If they took more than they gave, that stays taken,
 * because another budget may have spent it. */
void ledger_plan_reopen(struct fsm *f, struct ledger_account *a, struct ledger_window *w)
{
    const i128 net = w->passed.has_grants
                         ? w->passed.covered - w->terms.carry - plan_stated_of(a, w)
                         : w->terms.grants;
    const struct ledger_grant cut = {.source = GRANT_TRANSFER,
                                     .is_cut = true,
                                     .size = plan_clamp(-net, LEDGER_G_MAX),
                                     .from_ms = f->s.now_ms,
                                     .until_ms = f->s.now_ms,
                                     .name = SLICE(""),
                                     .who = SLICE(""),
                                     .reason = SLICE("taken before the time was set back")};
    struct ledger_grants all;

    w->passed.own = w->passed.unused = 0;
    w->passed.covered += cut.size;
    (void)ledger_plan_late(f, a, w);
    w->passed = (struct ledger_passed){.own = 0};
    w->terms.grants = i128_max(0, w->terms.grants); /* The time may be set back again. */
    if (cut.size > 0) {
        ledger_grants_load(f, a, &all);
        (void)ledger_grants_add(&all, &cut);
        ledger_plan_save(f, a, &a->cur, &all);
    }
}

void ledger_history_amend(struct fsm *f, uint64_t acct, struct ledger_window *w)
{
    struct ledger_at at;

    if (w->passed.own > 0 || w->passed.has_grants) {
        ledger_open_present(f, acct, &at);
        if (ledger_plan_late(f, &at.a, w)) {
            ledger_account_put(f, &at.a);
        }
    }
    if (ledger_history_has(f, acct, w->wid)) { /* Opening may have pushed it out. */
        ledger_history_put(f, acct, w);
    }
}

/* --- for readers --- */

void ledger_plan_peek(const struct fsm *f, struct ledger_account *a, struct ledger_grants *ret)
{
    bool is_due = a->plan.next_ms > 0 && f->s.now_ms >= a->plan.next_ms;
    i128 gone = 0, stated;
    int64_t end_ms;
    uint32_t wid;

    ledger_grants_load(f, a, ret);
    if (ledger_plan_orphaned(f, a) > 0) {
        ledger_plan_end(a, ret);
        plan_sum(a, &a->cur, ret, f->s.now_ms);
    }
    if (f->s.now_ms >= a->cur.end_ms && ledger_window_now(f, a, &wid, &end_ms) &&
        wid > a->cur.wid) {
        const i128 carry = ledger_has_plan(a) ? plan_close(f, a, ret, wid) : 0;

        a->cur = sums_empty_window(wid, end_ms, 0);
        a->cur.terms.carry = carry;
        is_due = true;
    }
    if (ret->n == 0) {
        return;
    }
    stated = ledger_raise_limit(f, a).limit;
    a->plan.stated = stated > 0 ? stated : a->plan.stated;
    if (is_due) {
        plan_sum(a, &a->cur, ret, f->s.now_ms);
    }
    if (a->every == WINDOW_ROLLING) {
        gone = a->cur.posted - ledger_bucket_read(f, a, &end_ms).posted;
    }
    if (gone > 0) {
        sums_amend(f, &a->cur, gone);
        plan_expire(a, &a->cur, ret, f->s.now_ms, gone);
        plan_sum(a, &a->cur, ret, f->s.now_ms);
    }
}
