#include "raft/state/doubt/ledger_doubt.h"

#include "base/clock.h"
#include "base/jsonw.h"
#include "raft/state/child/child.h"
#include "raft/state/lost/lost.h"
#include "raft/state/sums.h"

#define DOUBT_VALUES_MAX 5 /* Of one budget with `each`, announced within DOUBT_VALUES_MS. */
#define DOUBT_VALUES_MS  3600000
#define DOUBT_LOOKED_AT  256 /* The latest events, among which those are counted. */

/* A value of `each` goes by the budget that has made it. Without @word in its text, the budget is
 * not parsed, which would be slow. */
static bool doubt_read_budget(struct fsm *f, const struct ledger_account *a, const char *word,
                              struct spec *ret)
{
    struct resource r;

    return fsm_get(f, KIND_BUDGET, slice_of(a->budget.p, slice_find(a->budget, '/')), &r) &&
           slice_search(r.spec, slice_str(word)) < r.spec.n &&
           spec_parse(KIND_BUDGET, r.name, r.spec, &f->arena, ret, NULL) == 0;
}

/* --- `lost_calls: estimate` --- */

/* A rolling window may ignore more only once it has left behind all that it has ignored. */
static i128 doubt_ignored(const struct fsm *f, const struct ledger_account *a)
{
    return a->every == WINDOW_ROLLING && f->s.now_ms - a->doubts.ignored_ms > a->rolling_ms
               ? 0
               : a->doubts.ignored;
}

i128 ledger_doubt_ignored(const struct fsm *f, const struct account_view *v)
{
    struct ledger_account a;

    return ledger_account(f, v->acct, &a) && a.cur.wid == v->wid ? doubt_ignored(f, &a) : 0;
}

static void doubt_ignore(struct fsm *f, struct ledger_at *at)
{
    const i128 before = doubt_ignored(f, &at->a);
    const i128 more = i128_min(at->w.doubt, at->w.limit / (100 / DOUBT_IGNORED_PERCENT) - before);
    struct spec s;

    if (more > 0 && doubt_read_budget(f, &at->a, "lost_calls", &s) &&
        s.budget.lost_calls == BUDGET_LOST_ESTIMATE) {
        sums_free_doubt(f, at, more);
        at->a.doubts.ignored = before + more;
        at->a.doubts.ignored_ms = f->s.now_ms;
    }
}

/* --- dates --- */

static void doubt_drop_month(struct doubt_notes *d, size_t i)
{
    d->n_months--;
    memmove(&d->months[i], &d->months[i + 1], (d->n_months - i) * sizeof *d->months);
}

/* Nobody says which doubt a refund has taken. Taking the oldest leaves an invoice less to free. */
static void doubt_fit_months(struct doubt_notes *d, i128 doubt)
{
    for (size_t i = d->n_months; i-- > 0;) {
        d->months[i].amount = (int64_t)MIN(d->months[i].amount, doubt);
        doubt -= d->months[i].amount;
        if (d->months[i].amount == 0) {
            doubt_drop_month(d, i);
        }
    }
}

static bool doubt_is_same_month(int64_t a_ms, int64_t b_ms)
{
    return window_id(WINDOW_MONTH, a_ms) == window_id(WINDOW_MONTH, b_ms);
}

static void doubt_date(struct doubt_notes *d, i128 amount, int64_t now_ms)
{
    struct doubt_month *last;

    if (d->n_months == 0 || !doubt_is_same_month(d->months[d->n_months - 1].last_ms, now_ms)) {
        if (d->n_months == DOUBT_MONTHS_MAX) {
            doubt_drop_month(d, 0);
        }
        d->months[d->n_months++] = (struct doubt_month){now_ms, now_ms, 0};
    }
    last = &d->months[d->n_months - 1];
    last->first_ms = MIN(last->first_ms, now_ms); /* The time can be set back. */
    last->last_ms = MAX(last->last_ms, now_ms);
    last->amount = i128_to_i64_sat(last->amount + amount);
}

void ledger_doubt_free_period(struct fsm *f, struct ledger_at *at, int64_t from_ms, int64_t to_ms,
                              i128 kept)
{
    struct doubt_notes *d = &at->a.doubts;
    i128 freed = 0;

    doubt_fit_months(d, at->w.doubt);
    for (struct doubt_month *m = d->months; m < d->months + d->n_months; m++) {
        if (m->first_ms >= from_ms && m->last_ms < to_ms) {
            const int64_t stays = (int64_t)MIN(m->amount, kept);

            freed += m->amount - stays;
            kept -= stays;
            m->amount = stays;
        }
    }
    sums_free_doubt(f, at, freed);
}

/* --- the event --- */

/* Returns the node whose failure the present command books, or "". */
static struct slice doubt_failed_node(const struct fsm *f)
{
    const struct cmd *c = f->applying;

    if (c != NULL && c->type == CMD_REGISTER) {
        return c->reg.lost != CMD_LOST_NOTHING ? c->reg.node : SLICE("");
    }
    if (c != NULL && c->type == CMD_RELEASE) {
        return c->reg.journal_ok ? SLICE("") : c->reg.node;
    }
    return c != NULL && c->type == CMD_ADJUST && c->adjust.what == CMD_ADJUST_SETTLE
               ? c->adjust.node
               : SLICE("");
}

/* Returns how many values of the budget that has made @value were announced lately. */
static unsigned doubt_values_announced(const struct fsm *f, struct slice value)
{
    const struct slice prefix = slice_of(value.p, slice_find(value, '/') + 1);
    const uint64_t last = fsm_event_last(f);
    struct event_view e = {.no = last > DOUBT_LOOKED_AT ? last - DOUBT_LOOKED_AT : 0};
    unsigned n = 0;

    while (n < DOUBT_VALUES_MAX && fsm_event_next(f, e.no, &e)) {
        n += e.what == EVENT_DOUBT && e.t_ms > f->s.now_ms - DOUBT_VALUES_MS &&
             slice_starts(e.budget, prefix);
    }
    return n;
}

static void doubt_announce(struct fsm *f, const struct ledger_at *at, bool is_last)
{
    const int decimals = unit_decimals(at->a.unit);
    char text[AMOUNT_TEXT_BYTES];
    struct jsonw_object o;
    struct jsonw *w = jsonw_begin(&o);
    struct spec s;
    const bool clamps = doubt_read_budget(f, &at->a, "limit", &s) && s.budget.clamp;

    jsonw_kstr(w, "unit", unit_name(at->a.unit));
    jsonw_kstr(w, "doubt", amount_text(at->w.doubt, decimals, text));
    jsonw_kstr(w, "spent", amount_text(at->w.posted, decimals, text));
    jsonw_kstr(w, "limit", amount_text(at->w.limit, decimals, text));
    jsonw_kstr(w, "output_limits", clamps ? "lowered" : "unchanged");
    jsonw_kstr(w, "cause", doubt_failed_node(f).n > 0 ? "node_failed" : "lost_calls");
    if (doubt_failed_node(f).n > 0) {
        jsonw_kslice(w, "node", doubt_failed_node(f));
    }
    if (is_last) {
        jsonw_kslice(w, "stands_for", slice_of(at->a.budget.p, slice_find(at->a.budget, '/')));
    }
    ledger_event_condition(f, EVENT_DOUBT, at->a.budget, jsonw_finish(&o, &f->arena));
}

/* An outage hits thousands of values at once. A failed node's own event stands for them all, and
 * otherwise the last one that is announced does. */
static void doubt_announce_value(struct fsm *f, const struct ledger_at *at)
{
    const unsigned n =
        doubt_failed_node(f).n > 0 ? DOUBT_VALUES_MAX : doubt_values_announced(f, at->a.budget);

    if (n < DOUBT_VALUES_MAX) {
        doubt_announce(f, at, n + 1 == DOUBT_VALUES_MAX);
    }
}

/* As with alerts, the event comes again only after the doubt has been a tenth lower. */
static void doubt_look(struct fsm *f, struct ledger_at *at)
{
    struct doubt_notes *d = &at->a.doubts;

    if (!ledger_doubt_is_notable(at->w.doubt, at->w.limit - at->w.limit / 10)) {
        d->is_announced = false;
    } else if (!d->is_announced && at->a.mode == SPEC_MODE_HARD &&
               ledger_doubt_is_notable(at->w.doubt, at->w.limit)) {
        d->is_announced = true;
        if (spec_is_child(at->a.budget)) {
            doubt_announce_value(f, at);
        } else {
            doubt_announce(f, at, false);
        }
    }
}

void ledger_doubt_follow(struct fsm *f, struct ledger_at *at)
{
    struct doubt_notes *d = &at->a.doubts;
    const i128 before = at->a.cur.doubt;

    if (f->s.level < LEVEL_LOST_CALLS || !at->is_cur || child_is_account(at->a.budget)) {
        return;
    }
    /* A rolling window drops old doubt without being saved. */
    d->is_announced =
        d->is_announced && ledger_doubt_is_notable(before, at->w.limit - at->w.limit / 10);
    doubt_ignore(f, at);
    doubt_fit_months(d, i128_min(before, at->w.doubt));
    if (at->w.doubt < before || (before == 0 && at->w.doubt > 0)) {
        lost_doubt_fit(f, at->a.budget, i128_min(before, at->w.doubt));
    }
    if (at->w.doubt > before) {
        doubt_date(d, at->w.doubt - before, f->s.now_ms);
    }
    doubt_look(f, at);
}
