#include "raft/usage/budget_history.h"

#include <string.h>

#include "base/check.h"
#include "raft/state/ledger.h"
#include "raft/state/pool/ledger_pool.h"

static struct ledger_account history_account(const struct fsm *f, const struct account_view *v)
{
    struct ledger_account a;
    const bool found = ledger_account(f, v->acct, &a);

    ASSERT(found);
    return a;
}

int64_t budget_history_start_ms(const struct fsm *f, const struct account_view *a)
{
    const struct ledger_calendar *calendar;
    int64_t start_ms, end_ms;
    uint32_t id, no;

    if (a->every == WINDOW_ONCE || a->pending) {
        return 0;
    }
    if (a->every == WINDOW_ROLLING) {
        return f->s.now_ms > a->rolling_ms ? f->s.now_ms - a->rolling_ms : 0;
    }
    id = history_account(f, a).cal;
    if (id == 0) {
        window_bounds(a->every, f->s.now_ms, &start_ms, &end_ms);
        return start_ms;
    }
    calendar = ledger_calendar(f, id);
    return ledger_calendar_find(calendar, f->s.now_ms, &no, &end_ms)
               ? ledger_calendar_bound(calendar, no - calendar->first)
               : 0;
}

/* Iterates over the records of @table whose keys start with the account's id. Begin with NULL. */
static const struct table_rec *history_next(const struct table *table, uint64_t acct,
                                            const struct table_rec *rec)
{
    char id[8];
    const struct slice prefix = slice_of(id, sizeof id);

    for (size_t i = 0; i < sizeof id; i++) {
        id[i] = (char)(acct >> (56 - 8 * i));
    }
    rec = table_next(table, rec != NULL ? table_key(rec) : prefix, rec == NULL);
    return rec != NULL && slice_starts(table_key(rec), prefix) ? rec : NULL;
}

/* Inserts @p in order. If the list is full, its oldest entry is dropped. */
static size_t history_insert(struct budget_period *list, size_t n, struct budget_period p)
{
    size_t at;

    if (n == BUDGET_HISTORY_MAX) {
        memmove(list, list + 1, --n * sizeof *list);
    }
    for (at = n; at > 0 && list[at - 1].ends_at_ms > p.ends_at_ms; at--) {
        list[at] = list[at - 1];
    }
    list[at] = p;
    return n + 1;
}

/* A window that was cut short by a change of the budget has no true end, and is left out. */
static size_t history_add_window(const struct fsm *f, uint64_t acct, const struct ledger_window *w,
                                 struct budget_period *list, size_t n)
{
    return w->end_ms == LEDGER_PENDING || w->end_ms > f->s.now_ms
               ? n
               : history_insert(list, n,
                                (struct budget_period){w->end_ms, w->limit, w->posted,
                                                       ledger_doubt(w), w->terms,
                                                       ledger_pool_borrowed(f, acct, w->wid)});
}

size_t budget_history_windows(const struct fsm *f, const struct account_view *a,
                              struct budget_period ret[BUDGET_HISTORY_MAX])
{
    const struct table *tables[] = {&f->tables[FSM_T_HISTORY], &f->tables[FSM_T_WINDOW]};
    const struct ledger_window stored = history_account(f, a).cur;
    size_t n = 0;

    for (size_t i = 0; i < ARRAY_LEN(tables); i++) {
        for (const struct table_rec *r = NULL; (r = history_next(tables[i], a->acct, r)) != NULL;) {
            n = history_add_window(f, a->acct, table_head(r), ret, n);
        }
    }
    /* Windows roll lazily, so the stored one may have ended too. */
    return stored.wid != a->wid ? history_add_window(f, a->acct, &stored, ret, n) : n;
}

size_t budget_history_buckets(const struct fsm *f, const struct account_view *a,
                              struct budget_period ret[BUDGET_HISTORY_MAX])
{
    const int64_t length_ms = (a->rolling_ms + LEDGER_BUCKETS - 1) / LEDGER_BUCKETS;
    const struct table_rec *r = NULL;
    size_t n = 0;

    while ((r = history_next(&f->tables[FSM_T_BUCKET], a->acct, r)) != NULL) {
        const struct ledger_bucket *b = table_head(r);
        const int64_t end_ms = (b->no + 1) * length_ms;
        if (end_ms + a->rolling_ms > f->s.now_ms) {
            n = history_insert(ret, n,
                               (struct budget_period){end_ms, a->limit, b->posted,
                                                      i128_min(b->doubt, b->posted), a->terms, 0});
        }
    }
    return n;
}

bool budget_history_is_exhausted(const struct fsm *f, const struct account_view *a)
{
    const struct ledger_window stored = history_account(f, a).cur;

    return a->mode == SPEC_MODE_HARD && stored.wid == a->wid &&
           (stored.marks >> SPEC_ALERTS_MAX) != 0;
}

bool budget_history_next(const struct fsm *f, struct slice prefix, struct account_view *at)
{
    const bool is_first = at->acct == 0;
    const struct table_rec *rec =
        table_next(&f->tables[FSM_X_BUDGET], is_first ? prefix : at->budget, is_first);

    return rec != NULL && slice_starts(table_key(rec), prefix) &&
           fsm_account_by_budget(f, table_key(rec), at) == 0;
}

bool budget_history_name_next(const struct fsm *f, struct slice *name)
{
    const struct table_rec *rec = table_next(&f->tables[FSM_X_BUDGET], *name, false);

    if (rec != NULL) {
        *name = table_key(rec);
    }
    return rec != NULL;
}
