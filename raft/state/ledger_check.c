/* The shadow auditor: INV-L recomputed from the leases. Tests call it after every command; a
 * restored snapshot is believed only when it holds. */
#include "base/err.h"
#include "raft/state/credit/credit_i.h"
#include "raft/state/pool/ledger_pool.h"
#include "raft/state/sums.h"

static int ledger_check_window(const struct fsm *f, const struct ledger_account *a,
                               const struct ledger_window *w, struct errmsg *err)
{
    i128 held = 0, presumed = 0;
    const char *what = NULL;

    for (struct ledger_lease at = {0}; ledger_lease_next(f, a->id, w->wid, &at);) {
        const struct ledger_lease *l = &at;
        const struct fsm_member *m = fsm_member_by_node(f, l->node);
        bool open = m != NULL && !m->pub.fenced && m->pub.inc == l->inc;
        held += l->presumed ? 0 : ledger_out(l);
        presumed += l->presumed ? ledger_out(l) : 0;
        if (ledger_out(l) < 0 || l->G < 0 || l->S < 0 || l->R < 0 || l->O < 0) {
            what = "a lease has a negative term";
        } else if (open == l->presumed) {
            what = "a lease is open beyond its incarnation, or presumed within it";
        }
    }
    if (held != w->held) {
        what = "held is not the sum of the open leases";
    } else if (presumed != w->presumed) {
        what = "presumed is not the sum of the presumed leases";
    } else if (w->posted < w->overrun || w->overrun < 0 || w->limit < 0 || w->ceil < w->limit ||
               w->doubt > w->unsure) {
        what = "a term is out of its range";
    } else if (w->posted - w->overrun + w->held + w->presumed > w->ceil) {
        what = "posted + held + presumed is above the limit";
    }
    if (what != NULL) {
        errmsg_set(err, "account %llu (%.*s) window %u: %s", (unsigned long long)a->id,
                   SLICE_FMT(a->budget), w->wid, what);
        return Q_ECORRUPT;
    }
    return 0;
}

static int ledger_check_every(const struct fsm *f, const struct ledger_account *a,
                              struct errmsg *err)
{
    const struct ledger_calendar *c;
    bool rolls = a->every == WINDOW_ROLLING;
    const struct ledger_bucket sums = ledger_bucket_total(f, a->id, 0, false);
    /* Until the repair, buckets can have marks that their account has missed. */
    const bool has_marks = rolls && !a->is_repaired
                               ? sums.unsure >= a->cur.unsure && sums.doubt >= a->cur.doubt
                               : sums.unsure == (rolls ? a->cur.unsure : 0) &&
                                     sums.doubt == (rolls ? a->cur.doubt : 0);

    if (sums.posted != (rolls ? a->cur.posted : 0) || sums.over != (rolls ? a->cur.overrun : 0) ||
        !has_marks) {
        errmsg_set(err, "account %llu: posted is not the sum of its buckets",
                   (unsigned long long)a->id);
        return Q_ECORRUPT;
    }
    c = a->cal == 0 ? NULL : ledger_calendar_next(f, a->cal - 1);
    if (a->cal != 0 && (c == NULL || c->id != a->cal)) {
        errmsg_set(err, "account %llu: its calendar is not there", (unsigned long long)a->id);
        return Q_ECORRUPT;
    }
    return 0;
}

static int ledger_check_repaired(const struct fsm *f, const struct ledger_account *a,
                                 struct errmsg *err)
{
    const struct ledger_at at = {.a = *a, .w = a->cur, .is_cur = true};

    for (struct ledger_bucket b = {.no = 0}; ledger_part_next(f, &at, b.no, &b); b.no++) {
        if (!sums_are_nested(&b)) {
            errmsg_set(err, "account %llu: more is unconfirmed than is posted",
                       (unsigned long long)a->id);
            return Q_ECORRUPT;
        }
    }
    return 0;
}

/* Each calendar counts its accounts. */
static int ledger_check_calendars(const struct fsm *f, struct errmsg *err)
{
    const struct ledger_calendar *c = NULL;
    uint64_t used = 0, counted = 0;

    for (struct ledger_account a = {0}; ledger_account_next(f, &a);) {
        used += a.cal != 0;
    }
    while ((c = ledger_calendar_next(f, c == NULL ? 0 : c->id)) != NULL) {
        counted += c->refs;
    }
    if (used != counted) {
        errmsg_set(err, "calendars count %llu accounts, not %llu", (unsigned long long)counted,
                   (unsigned long long)used);
        return Q_ECORRUPT;
    }
    return 0;
}

static int ledger_check_of(const struct fsm *f, const struct ledger_account *a, struct errmsg *err)
{
    const uint64_t acct = a->id;
    const struct ledger_window *w;
    uint32_t n_old = 0;
    int rv;

    rv = ledger_check_every(f, a, err);
    if (rv == 0 && a->is_repaired) {
        rv = ledger_check_repaired(f, a, err);
    }
    rv = rv != 0 ? rv : ledger_check_window(f, a, &a->cur, err);
    for (w = ledger_old_next(f, acct, 0, true); w != NULL && rv == 0;
         w = ledger_old_next(f, acct, w->wid, false)) {
        n_old++;
        rv = ledger_check_window(f, a, w, err);
        if (rv == 0 && w->wid >= a->cur.wid) {
            errmsg_set(err, "account %llu: an earlier window is not earlier",
                       (unsigned long long)acct);
            rv = Q_ECORRUPT;
        }
    }
    if (rv == 0 && n_old != a->n_old) {
        errmsg_set(err, "account %llu: %u earlier windows, %u counted", (unsigned long long)acct,
                   n_old, a->n_old);
        rv = Q_ECORRUPT;
    }
    return rv;
}

int ledger_check(const struct fsm *f, struct errmsg *err)
{
    struct ledger_account a = {0};
    int rv = ledger_check_calendars(f, err);

    while (rv == 0 && ledger_account_next(f, &a)) {
        rv = ledger_check_of(f, &a, err);
    }
    rv = rv != 0 ? rv : ledger_pool_check(f, err);
    return rv != 0 ? rv : credit_check(f, err);
}
