/* Frees the doubt of a period in all budgets, once invoices show what lost calls have cost beyond
 * their estimates. No invoice says whose calls those were, so every window keeps up to that whole
 * amount. Repeating the command therefore changes nothing. */
#include "raft/state/changes/fsm_child_aside.h"
#include "raft/state/child/child.h"
#include "raft/state/doubt/ledger_doubt.h"
#include "raft/state/plan/ledger_plan.h"
#include "raft/state/pool/ledger_pool.h"
#include "raft/state/sums.h"

#define INVOICE_ACCOUNTS_MAX 1000 /* Visited by one command. */
static_assert(INVOICE_ACCOUNTS_MAX >> INVOICE_COUNT_BITS == 0, "the count fits into its bits");

/* Dollars cannot be converted, so another unit keeps all of its doubt or none. */
static i128 invoice_kept(const struct cmd *c, const struct ledger_account *a)
{
    return a->unit == UNIT_USD || c->adjust.amount == 0 ? c->adjust.amount : LEDGER_AMOUNT_MAX;
}

static i128 invoice_free_present(struct fsm *f, const struct cmd *c, uint64_t acct)
{
    struct ledger_at at;
    struct slice name;
    i128 freed;

    ledger_open_present(f, acct, &at);
    name = arena_slice(&f->arena, at.a.budget);
    fsm_child_review_budget(f, name);
    ledger_open_present(f, acct, &at);
    freed = at.w.doubt;
    ledger_doubt_free_period(f, &at, c->adjust.from_ms, c->adjust.until_ms, invoice_kept(c, &at.a));
    freed -= at.w.doubt;
    if (freed > 0) {
        ledger_save(f, &at);
        fsm_child_review_budget(f, name);
        buf_add(&f->refunded, &acct, sizeof acct);
    }
    return freed;
}

static bool invoice_next_closed(struct fsm *f, uint64_t acct, uint32_t wid,
                                struct ledger_window *ret)
{
    struct buf *k = fsm_key(f);
    const struct table_rec *rec;

    record_key_u64(k, acct);
    record_key_u32(k, wid);
    rec = table_next(&f->tables[FSM_T_HISTORY], buf_slice(k), true);
    if (rec == NULL || !slice_starts(table_key(rec), slice_of(k->p, sizeof acct))) {
        return false;
    }
    *ret = *(const struct ledger_window *)table_head(rec);
    return true;
}

/* A closed window frees no money, but its record should be true. Its doubt has no dates, so all of
 * the window must lie within the period. */
static i128 invoice_free_closed(struct fsm *f, const struct cmd *c, const struct ledger_account *a)
{
    struct ledger_at at = {.a = *a};
    int64_t began_ms = 0, end_ms; /* The window has begun no earlier. */
    i128 freed = 0;
    uint32_t wid;

    if (ledger_window_at(f, a, c->adjust.from_ms - 1, &wid, &end_ms) &&
        end_ms >= c->adjust.from_ms) {
        began_ms = end_ms;
    }
    for (wid = 0; invoice_next_closed(f, a->id, wid, &at.w); wid = at.w.wid + 1) {
        const i128 more = ledger_doubt(&at.w) - invoice_kept(c, a);

        if (more > 0 && began_ms >= c->adjust.from_ms && at.w.end_ms > began_ms &&
            at.w.end_ms <= c->adjust.until_ms) {
            sums_trim(&at.w);
            sums_reopen(&at.w);
            sums_free_doubt(f, &at, more);
            ledger_history_amend(f, a->id, &at.w);
            ledger_pool_amend(f, a->id, &at.w);
            freed += more;
        }
        began_ms = began_ms > 0 || at.w.end_ms < c->adjust.from_ms ? began_ms : at.w.end_ms;
    }
    return freed;
}

static void invoice_note(struct fsm *f, const struct cmd *c, uint64_t n_budgets, i128 freed_pusd)
{
    char amount[AMOUNT_TEXT_BYTES], when[CIVIL_TEXT_BYTES];
    struct fsm_note n;

    f->s.audit_next++; /* The note of a CMD_ADJUST takes no number by itself. */
    if (fsm_note_begin(f, &n, c, "resolve", "budget", SLICE("*"))) {
        jsonw_kobj(&n.w, "after");
        civil_text(c->adjust.from_ms, when);
        jsonw_kstr(&n.w, "from", when);
        civil_text(c->adjust.until_ms, when);
        jsonw_kstr(&n.w, "to", when);
        jsonw_kstr(&n.w, "billed_usd", amount_text(c->adjust.amount, 12, amount));
        jsonw_ku64(&n.w, "budgets", n_budgets);
        jsonw_kstr(&n.w, "freed_usd", amount_text(freed_pusd, 12, amount));
        jsonw_obj_end(&n.w);
        jsonw_kslice(&n.w, "reason", c->adjust.reason);
        fsm_note_end(f, &n);
    }
}

void ledger_invoice_apply(struct fsm *f, const struct cmd *c, struct fsm_result *ret)
{
    struct ledger_account a = {.id = c->adjust.after};
    uint64_t n_budgets = 0, n_seen = 0;
    i128 freed_pusd = 0;

    if (c->adjust.until_ms > FSM_TIME_MS_MAX) {
        return;
    }
    for (; n_seen < INVOICE_ACCOUNTS_MAX && ledger_account_next(f, &a); n_seen++) {
        i128 freed = 0;

        if (a.cur.doubt > 0 && !child_is_account(a.budget)) {
            freed = invoice_free_present(f, c, a.id); /* This also closes a window that is over. */
            (void)ledger_account(f, a.id, &a);
        }
        freed += a.n_history > 0 ? invoice_free_closed(f, c, &a) : 0;
        n_budgets += freed > 0;
        freed_pusd += a.unit == UNIT_USD ? freed : 0;
    }
    if (n_budgets > 0) {
        invoice_note(f, c, n_budgets, freed_pusd);
    }
    ret->revision = (n_seen == INVOICE_ACCOUNTS_MAX ? a.id << INVOICE_COUNT_BITS : 0) | n_budgets;
}
