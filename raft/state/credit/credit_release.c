/* How presumed credit goes back to customers, and what becomes of use that is proved afterwards.
 *
 *   presumed -- its journal is read, or `release_after` has passed --> released
 *   released -- its journal is read --> billed as far as the balance allows; the rest is our loss
 *
 * While its node may resume, a released lease stays as a revoked one (ledger_resume.c). Otherwise
 * it leaves a claim in FSM_T_CREDIT while a report may still come:
 *
 *   'd' node inc account -> the account's name, S, G - R, O, proof; G if it was revoked
 *
 * The claim has the name, because an idle customer's account gets another number. */
#include "base/check.h"
#include "base/plant.h"
#include "raft/state/credit/credit_i.h"
#include "raft/state/sums.h"

#define RELEASE_LOOKS_MAX 4096 /* Leases in one TICK. */

enum claim_proof {
    CLAIM_OPEN,
    CLAIM_WAIVED, /* An operator has released it, so none of it is billed. */
    CLAIM_PROVED  /* It stays until the REGISTER, which may report the same again. */
};

struct claim {
    uint32_t node, inc;
    uint64_t acct;
    struct slice name;
    i128 settled, most, over;
    enum claim_proof proof;
    i128 granted;
};

/* --- claims --- */

static int claim_read(struct slice key, struct slice value, struct claim *ret)
{
    struct record_reader k = {key, false}, v = {value, false};
    uint8_t proof;

    (void)record_u8(&k);
    ret->node = record_from_key_u32(&k);
    ret->inc = record_from_key_u32(&k);
    ret->acct = record_from_key_u64(&k);
    ret->name = record_text(&v);
    ret->settled = record_var_amount(&v);
    ret->most = record_var_amount(&v);
    ret->over = record_var_amount(&v);
    proof = record_u8(&v);
    ret->proof = proof <= CLAIM_PROVED ? (enum claim_proof)proof : CLAIM_OPEN;
    ret->granted = v.rest.n > 0 ? record_var_amount(&v) : 0;
    v.bad = v.bad || proof > CLAIM_PROVED || ret->most < ret->settled || record_end(&k) != 0;
    return record_end(&v);
}

int credit_claim_bind(struct slice key, struct slice value)
{
    return claim_read(key, value, &(struct claim){.node = 0});
}

static struct slice claim_key(struct fsm *f, uint32_t node, uint32_t inc, uint64_t acct)
{
    struct buf *k = fsm_key(f);

    buf_add_u8(k, 'd');
    record_key_u32(k, node);
    record_key_u32(k, inc);
    record_key_u64(k, acct);
    return buf_slice(k);
}

/* The name is copied, because booking writes to the table that has it. */
static bool claim_of(struct fsm *f, const struct table_rec *rec, struct claim *ret)
{
    if (rec == NULL || table_key(rec).p[0] != 'd' ||
        claim_read(table_key(rec), table_value(rec), ret) != 0) {
        return false;
    }
    ret->name = arena_slice(&f->arena, ret->name);
    return true;
}

static void claim_put(struct fsm *f, const struct claim *c)
{
    struct buf *v = fsm_value(f);

    (void)claim_key(f, c->node, c->inc, c->acct);
    record_add_text(v, c->name);
    record_add_var(v, (unsigned __int128)c->settled);
    record_add_var(v, (unsigned __int128)c->most);
    record_add_var(v, (unsigned __int128)c->over);
    buf_add_u8(v, (uint8_t)c->proof);
    if (c->granted > 0) {
        record_add_var(v, (unsigned __int128)c->granted);
    }
    fsm_put(f, FSM_T_CREDIT);
}

static bool claim_open_account(struct fsm *f, const struct claim *c, struct ledger_at *ret)
{
    struct ledger_account a;

    return ledger_account(f, ledger_budget_account(f, c->name), &a) && a.has_entries &&
           ledger_open(f, a.id, a.cur.wid, ret);
}

/* --- releasing --- */

static void release_count(struct fsm *f, struct ledger_account *a, i128 released, i128 loss)
{
    if (PLANTED(loss_is_not_booked) || !a->has_entries) {
        return;
    }
    released = sums_write_off(a, released, loss);
    credit_budget_add(f, &(struct credit_budget){.name = credit_budget_of(a->budget),
                                                 .each = SLICE(""),
                                                 .released = released,
                                                 .loss = loss});
}

/* Returns 0 if only an operator releases. A deleted budget has the default. */
static int64_t release_wait_ms(const struct fsm *f, struct slice budget)
{
    int64_t ms = SPEC_RELEASE_AFTER_MS;
    struct arena arena;
    struct resource r;
    struct spec s;

    if (fsm_level(f) < CMD_LEVEL_SETTLE || PLANTED(release_never_comes)) {
        return 0;
    }
    arena_init(&arena, NULL);
    if (fsm_get(f, KIND_BUDGET, budget, &r) &&
        spec_parse(KIND_BUDGET, budget, r.spec, &arena, &s, NULL) == 0 && s.budget.prepaid) {
        ms = s.budget.release_after_ms;
    }
    arena_deinit(&arena);
    return ms;
}

bool credit_release_unproved(struct fsm *f, struct ledger_at *at, i128 amount)
{
    if (release_wait_ms(f, credit_budget_of(at->a.budget)) == 0) {
        return false;
    }
    release_count(f, &at->a, amount, 0);
    return true;
}

void credit_release_posted(struct fsm *f, struct ledger_at *at, i128 amount)
{
    amount = i128_min(amount, at->w.posted);
    release_count(f, &at->a, amount, 0);
    sums_withdraw(f, at, amount, 0);
    sums_trim(&at->w);
}

void credit_release_lease(struct fsm *f, struct ledger_at *at, const struct ledger_lease *l,
                          bool is_waived)
{
    const struct fsm_member *m = fsm_member_by_node(f, l->node);
    const bool is_counted = fsm_level(f) >= CMD_LEVEL_SETTLE;

    ASSERT(at->a.prepaid && l->presumed);
    if (is_counted) {
        release_count(f, &at->a, ledger_out(l), 0);
    }
    if (ledger_revoke(f, at, l, is_waived ? ledger_out(l) : 0)) {
        return;
    }
    if (!is_counted || l->in_doubt || m == NULL || m->pub.inc != l->inc) {
        ledger_resolve_lease(f, at, l, 0);
        return;
    }
    claim_put(f, &(struct claim){l->node, l->inc, l->acct, at->a.budget, l->S, l->G - l->R, l->O,
                                 is_waived ? CLAIM_WAIVED : CLAIM_OPEN, 0});
    sums_release(f, at, ledger_out(l));
    ledger_lease_remove(f, l);
}

void credit_claim_keep(struct fsm *f, const struct ledger_account *a, const struct ledger_lease *l)
{
    ASSERT(a->prepaid && l->revoked > 0 && ledger_out(l) == 0);
    claim_put(f, &(struct claim){l->node, l->inc, l->acct, a->budget, l->S, l->G - l->R, l->O,
                                 l->excused > 0 ? CLAIM_WAIVED : CLAIM_OPEN, l->G});
}

static bool release_is_waiting(const struct fsm *f)
{
    for (struct credit_budget b = {0}; credit_budget_next(f, &b);) {
        if (b.presumed > 0 && release_wait_ms(f, b.name) > 0) {
            return true;
        }
    }
    return false;
}

/* A lease from before level 9 has no time yet, and the time may have been set back. */
static void release_look(struct fsm *f, struct ledger_lease *l)
{
    struct ledger_account a;
    struct ledger_at at;
    int64_t wait_ms;

    if (!ledger_account(f, l->acct, &a) || !a.prepaid ||
        (wait_ms = release_wait_ms(f, credit_budget_of(a.budget))) == 0) {
        return;
    }
    if (l->presumed_ms == 0 || l->presumed_ms > f->s.now_ms) {
        l->presumed_ms = f->s.now_ms;
        ledger_lease_put(f, l);
    } else if (f->s.now_ms - l->presumed_ms >= wait_ms && ledger_open(f, l->acct, l->wid, &at)) {
        credit_release_lease(f, &at, l, false);
        ledger_save(f, &at);
    }
}

/* The place is stored as that of a budget without a name. */
void credit_release_sweep(struct fsm *f)
{
    struct record_reader r = {credit_sweep_get(f, SLICE("")), false};
    struct ledger_lease l = {0};
    bool has_more = release_is_waiting(f);
    struct buf place;

    if (!has_more && r.rest.n == 0) {
        return;
    }
    l.node = record_from_key_u32(&r);
    l.inc = record_from_key_u32(&r);
    l.acct = record_from_key_u64(&r);
    l.wid = record_from_key_u32(&r);
    for (size_t n = 0; has_more && n < RELEASE_LOOKS_MAX; n++) {
        has_more = ledger_presumed_next(f, &l);
        if (has_more) {
            release_look(f, &l);
        }
    }
    buf_init(&place, NAME_BYTES_MAX);
    record_key_u32(&place, l.node);
    record_key_u32(&place, l.inc);
    record_key_u64(&place, l.acct);
    record_key_u32(&place, l.wid);
    credit_sweep_put(f, SLICE(""), has_more ? buf_slice(&place) : SLICE(""));
    buf_deinit(&place);
}

/* --- use that is proved later --- */

/* The use stays among the month's charges, as its usage has it, and an entry takes it back. */
static void release_book_loss(struct fsm *f, struct ledger_at *at, i128 amount)
{
    if (amount <= 0) {
        return;
    }
    sums_withdraw(f, at, amount, 0);
    credit_entry_add(f, at->a.budget,
                     &(struct credit_entry){.kind = CREDIT_REVERSAL,
                                            .amount = amount,
                                            .id = SLICE(""),
                                            .who = SLICE("quorate"),
                                            .reason = SLICE(CREDIT_LOSS_REASON)});
    credit_month_add(f, at->a.budget, &(struct credit_month){.adjustments = -amount});
    credit_pending_add(f, at->a.budget, amount);
    release_count(f, &at->a, 0, amount);
}

/* Nodes may have leased what a late charge took. They return it when they hear of the charge. What
 * they spend before that makes more of the charge our loss. */
void credit_cover(struct fsm *f, struct ledger_at *at)
{
    const struct ledger_window *w = &at->w;
    const i128 lacking = i128_max(0, w->posted + w->presumed - w->limit);
    const i128 loss = i128_min(i128_min(at->a.uncovered, lacking), w->posted);

    release_book_loss(f, at, PLANTED(late_use_overdraws) ? 0 : loss);
    sums_cover(f, at, loss);
}

void credit_post_late(struct fsm *f, struct ledger_at *at, i128 amount)
{
    release_count(f, &at->a, -amount, 0);
    sums_bill_late(f, at, amount, 0);
}

static void release_bill(struct fsm *f, struct ledger_at *at, i128 used, i128 waived)
{
    ASSERT(waived >= 0 && waived <= used);
    sums_bill_late(f, at, used, waived);
    release_book_loss(f, at, waived);
}

void credit_released_report(struct fsm *f, struct ledger_at *at, i128 used, i128 waived,
                            i128 unused)
{
    release_count(f, &at->a, -used - unused, 0);
    release_bill(f, at, used, waived);
}

/* Books the cumulative figures of @told, and returns the claim that remains. */
static struct claim claim_book(struct fsm *f, struct ledger_at *at, const struct claim *c,
                               const struct cmd_final *told)
{
    struct claim rest = *c;
    i128 more;

    rest.most = i128_max(c->settled, i128_min(told->spent, c->most));
    rest.settled = i128_max(c->settled, i128_min(told->spent - told->unsure, rest.most));
    rest.over = i128_max(c->over, told->over);
    more = rest.settled - c->settled + rest.over - c->over;
    release_count(f, &at->a, (rest.most - rest.settled) - (c->most - c->settled), 0);
    release_bill(f, at, more, c->proof == CLAIM_WAIVED ? more : 0);
    ledger_save(f, at);
    return rest;
}

void credit_claim_report(struct fsm *f, uint32_t node, uint32_t inc, const struct cmd_sync_item *it)
{
    struct table *t = &f->tables[FSM_T_CREDIT];
    struct ledger_at at;
    struct claim c;

    if (!claim_of(f, table_get(t, claim_key(f, node, inc, it->acct)), &c) ||
        it->S + it->R > c.granted || !claim_open_account(f, &c, &at)) {
        return;
    }
    c = claim_book(f, &at, &c,
                   &(struct cmd_final){.spent = c.granted - it->R,
                                       .over = it->O,
                                       .unsure = c.granted - it->R - it->S});
    if (c.most > c.settled) {
        claim_put(f, &c);
    } else {
        (void)table_remove(t, claim_key(f, node, inc, it->acct));
    }
}

bool credit_claim_prove(struct fsm *f, uint32_t node, uint32_t inc, const struct cmd_final *told)
{
    const struct slice key = claim_key(f, node, inc, told->acct);
    struct ledger_at at;
    struct claim c;

    if (!claim_of(f, table_get(&f->tables[FSM_T_CREDIT], key), &c)) {
        return false;
    }
    if (c.proof == CLAIM_PROVED || !claim_open_account(f, &c, &at)) {
        return true;
    }
    (void)claim_book(f, &at, &c, told);
    c.proof = CLAIM_PROVED;
    claim_put(f, &c);
    return true;
}

bool credit_claim_next(struct fsm *f, struct slice node, uint32_t inc, uint64_t *acct,
                       struct slice *ret_name, struct account_node *ret)
{
    const struct fsm_member *m = fsm_member_find(f, node);
    const struct table_rec *rec =
        m != NULL ? table_next(&f->tables[FSM_T_CREDIT], claim_key(f, m->node, inc, *acct), false)
                  : NULL;
    struct claim c;

    if (rec == NULL || table_key(rec).p[0] != 'd' ||
        claim_read(table_key(rec), table_value(rec), &c) != 0 || c.node != m->node ||
        c.inc != inc || c.granted == 0) {
        return false;
    }
    *acct = c.acct;
    *ret_name = c.name;
    *ret = (struct account_node){.node = m->pub.name,
                                 .inc = inc,
                                 .G = c.granted,
                                 .S = c.settled,
                                 .R = c.granted - c.most,
                                 .O = c.over,
                                 .revoked = c.most - c.settled};
    return true;
}

static bool claim_first(struct fsm *f, uint32_t node, struct claim *ret)
{
    return claim_of(f, table_next(&f->tables[FSM_T_CREDIT], claim_key(f, node, 0, 0), true), ret) &&
           ret->node == node;
}

bool credit_has_claims(struct fsm *f, uint32_t node)
{
    return claim_first(f, node, &(struct claim){.node = 0});
}

void credit_claims_end(struct fsm *f, uint32_t node, bool is_proved)
{
    struct table *t = &f->tables[FSM_T_CREDIT];
    struct ledger_at at;
    struct claim c;

    while (claim_first(f, node, &c)) {
        if (is_proved && c.proof != CLAIM_PROVED && claim_open_account(f, &c, &at)) {
            release_count(f, &at.a, c.settled - c.most, 0);
            ledger_save(f, &at);
        }
        (void)table_remove(t, claim_key(f, c.node, c.inc, c.acct));
    }
}
