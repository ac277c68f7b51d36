/* In FSM_T_QUOTA:
 *
 *   'I' 0, budget  -> struct import_mark
 *
 * Another gateway reports a running total for its period. The mark has the highest one seen, and
 * an import charges only what exceeds it. Totals of 30, 30, 25 and 42 in one period charge 30,
 * 0, 0 and 12. If that period has ended and the next dump says 5, the mark starts again, and 5
 * are charged. */
#include "raft/state/ledger_import.h"

#include "raft/state/each/ledger_merge.h"
#include "raft/state/each/ledger_raise.h"
#include "raft/state/plan/ledger_plan.h"
#include "raft/state/quotas/quota_keys.h"
#include "raft/state/sums.h"

struct import_mark {
    i128 spent, limit;
    int64_t resets_ms; /* The end of the other gateway's period, or 0. */
    int64_t closed_ms; /* The end of the period before that one. */
    uint32_t wid;      /* The window that was charged last. */
    bool has_carry;    /* One has been imported. */
};

static bool import_mark_get(const struct fsm *f, struct slice budget, struct import_mark *ret)
{
    const struct quota_key k = fsm_quota_key(QUOTA_KEY_IMPORT, 0, budget);
    const struct table_rec *rec = table_get(&f->tables[FSM_T_QUOTA], quota_key_slice(&k));

    *ret = (struct import_mark){.spent = 0};
    if (rec != NULL) {
        struct record_reader r = {table_value(rec), false};

        ret->spent = record_var_amount(&r);
        ret->limit = record_var_amount(&r);
        ret->resets_ms = (int64_t)record_var(&r);
        ret->closed_ms = (int64_t)record_var(&r);
        ret->wid = (uint32_t)record_var(&r);
        ret->has_carry = r.rest.n > 0;
    }
    return rec != NULL;
}

static void import_mark_put(struct fsm *f, struct slice budget, const struct import_mark *m)
{
    const struct quota_key k = fsm_quota_key(QUOTA_KEY_IMPORT, 0, budget);
    const i128 fields[] = {m->spent, m->limit, m->resets_ms, m->closed_ms, m->wid, 1};
    char value[ARRAY_LEN(fields) * RECORD_VAR_BYTES], *at = value;

    for (size_t i = 0; i < ARRAY_LEN(fields) - !m->has_carry; i++) {
        at = record_put_var(at, (unsigned __int128)fields[i]);
    }
    table_put(&f->tables[FSM_T_QUOTA], quota_key_slice(&k), slice_of(value, (size_t)(at - value)));
}

void ledger_import_forget(struct fsm *f, struct slice budget)
{
    const struct quota_key k = fsm_quota_key(QUOTA_KEY_IMPORT, 0, budget);

    (void)table_remove(&f->tables[FSM_T_QUOTA], quota_key_slice(&k));
}

void ledger_import_forget_limit(struct fsm *f, struct slice budget)
{
    struct import_mark m;

    if (import_mark_get(f, budget, &m)) {
        m.limit = 0;
        import_mark_put(f, budget, &m);
    }
}

i128 ledger_import_highest(const struct fsm *f, const struct cmd_import *it, struct arena *a)
{
    struct import_mark m;

    (void)import_mark_get(f, it->value.n > 0 ? fsm_each_name(a, it->budget, it->value) : it->budget,
                          &m);
    return m.resets_ms == 0 || m.resets_ms > f->s.now_ms ? m.spent : 0;
}

bool ledger_import_keeps(const struct fsm *f, struct slice budget)
{
    struct import_mark m;

    return import_mark_get(f, budget, &m) &&
           (m.limit > 0 || m.resets_ms == 0 || m.resets_ms > f->s.now_ms) &&
           fsm_budget_rests(f, budget);
}

void ledger_import_by_hand(struct fsm *f, const struct cmd *c, uint32_t wid)
{
    struct import_mark m;

    if (f->s.level >= LEDGER_LEVEL_IMPORT && slice_eq(c->adjust.reason, SLICE("import"))) {
        (void)import_mark_get(f, c->adjust.budget, &m);
        m.spent = c->adjust.amount + (m.wid == wid ? m.spent : 0);
        m.resets_ms = m.resets_ms > f->s.now_ms ? m.resets_ms : 0;
        m.wid = wid;
        import_mark_put(f, c->adjust.budget, &m);
    }
}

/* Whether the other gateway has reset its total. No single sign proves that: an edit moves the end
 * of a period, an older dump has a lower total, and the same dump can come again at any time. */
static bool import_is_reset(const struct fsm *f, const struct import_mark *m,
                            const struct cmd_import *it, uint32_t wid)
{
    const bool is_over = m->resets_ms > 0 ? m->resets_ms <= f->s.now_ms : m->wid != wid;
    const bool is_later = it->resets_ms > m->resets_ms, is_lower = it->spent < m->spent;

    return is_over ? is_later || is_lower : m->resets_ms > 0 && is_later && is_lower;
}

/* Returns what it has charged. */
static i128 import_charge(struct fsm *f, struct ledger_at *at, struct import_mark *m,
                          const struct cmd_import *it)
{
    i128 more;

    if (it->resets_ms > 0 && (it->resets_ms <= f->s.now_ms || it->resets_ms <= m->closed_ms)) {
        return 0;
    }
    if (import_is_reset(f, m, it, at->w.wid)) {
        *m = (struct import_mark){
            .limit = m->limit, .closed_ms = m->resets_ms, .has_carry = m->has_carry};
    }
    more = i128_max(0, it->spent - m->spent);
    if (more > 0) {
        sums_charge(f, at, more, ledger_avail(&at->w));
        m->spent = it->spent;
        m->wid = at->w.wid;
    }
    if (more > 0 || it->resets_ms > m->resets_ms) {
        m->resets_ms = it->resets_ms;
    }
    return more;
}

/* Once an operator has set or cleared the override, an import can only lower it. */
static void import_override(struct fsm *f, struct ledger_at *at, struct import_mark *m, i128 limit)
{
    const bool is_imported = at->a.ovr_until_ms == FSM_TIME_MS_MAX;
    const bool is_untouched = at->a.ovr_until_ms == 0 && m->limit == 0;

    if (is_imported || is_untouched ||
        (limit != m->limit &&
         (limit > 0 ? limit : at->a.base) < ledger_raise_limit(f, &at->a).limit)) {
        ledger_override_set(f, at, limit, limit > 0 ? FSM_TIME_MS_MAX : 0);
    }
    m->limit = limit;
}

/* After the first import, the account earns its own carry. That misses what the other gateway has
 * spent since, so a later import of a running period can lower it. */
static void import_carry(struct fsm *f, struct ledger_at *at, struct import_mark *m,
                         const struct cmd_import *it)
{
    i128 *carry = &at->w.terms.carry;

    if (!m->has_carry) {
        *carry = i128_min(i128_max(*carry, it->carry), at->a.plan.rollover);
    } else if (it->resets_ms > f->s.now_ms) {
        *carry = i128_min(*carry, it->carry);
    }
    m->has_carry = true;
    ledger_plan_limit(f, &at->a, &at->w);
}

static i128 import_account(struct fsm *f, const struct cmd_import *it, const struct spec_budget *b)
{
    const struct slice name =
        it->value.n > 0 ? fsm_each_name(&f->arena, it->budget, it->value) : it->budget;
    struct ledger_at at;
    struct import_mark m;
    i128 more;

    if (it->spent + it->limit == 0 && !it->has_carry && !import_mark_get(f, name, &m)) {
        return 0;
    }
    fsm_each_refresh(f, KIND_BUDGET, name);
    if (!fsm_get(f, KIND_BUDGET, name, NULL)) { /* The value stays idle until its first request. */
        ledger_budget_set(f, name, b);
        ledger_budget_drop(f, name);
    }
    (void)import_mark_get(f, name, &m);
    ledger_open_present(f, ledger_budget_account(f, name), &at);
    import_override(f, &at, &m, it->limit);
    if (it->has_carry) {
        import_carry(f, &at, &m, it);
    }
    more = import_charge(f, &at, &m, it);
    ledger_save(f, &at);
    import_mark_put(f, name, &m);
    if (it->value.n > 0) {
        ledger_merge_opened(f, it->budget, it->value);
    }
    return more;
}

/* Returns the budget of each item, or NULL if one cannot take its item. */
static struct spec_budget *import_budgets(struct fsm *f, const struct cmd_import *items, size_t n,
                                          struct fsm_result *ret)
{
    struct spec_budget *all = arena_alloc(&f->arena, (n + 1) * sizeof *all);
    struct spec s;

    for (size_t i = 0; i < n; i++) {
        const struct slice name = items[i].budget;

        if ((i == 0 || !slice_eq(name, items[i - 1].budget)) &&
            (spec_is_child(name) || !fsm_spec_of(f, KIND_BUDGET, name, &s))) {
            fsm_result_fail(ret, Q_ENOTFOUND, "budget %.*s does not exist", SLICE_FMT(name));
            return NULL;
        }
        if (s.budget.unit != UNIT_USD || s.budget.prepaid ||
            (s.budget.each.n > 0) != (items[i].value.n > 0)) {
            fsm_result_fail(ret, Q_EINVAL,
                            "budget %.*s: an import needs a dollar budget that is not prepaid, and "
                            "a value if and only if the budget has `each`",
                            SLICE_FMT(name));
            return NULL;
        }
        all[i] = s.budget;
    }
    return all;
}

/* One audit entry covers the command, so that a large import displaces little of the log. */
void ledger_import_apply(struct fsm *f, const struct cmd *c, struct fsm_result *ret)
{
    const struct spec_budget *budgets =
        import_budgets(f, c->adjust.imports, c->adjust.n_imports, ret);
    char text[AMOUNT_TEXT_BYTES];
    struct fsm_note note;
    i128 sum = 0;

    if (budgets == NULL) {
        return;
    }
    ret->revision = 0;
    for (size_t i = 0; i < c->adjust.n_imports; i++) {
        const i128 more = import_account(f, &c->adjust.imports[i], &budgets[i]);

        ret->revision += more > 0;
        sum += more;
    }
    f->s.audit_next++;
    if (fsm_note_begin(f, &note, c, "import_spending", "budget", SLICE(""))) {
        jsonw_kobj(&note.w, "after");
        jsonw_ku64(&note.w, "accounts", c->adjust.n_imports);
        jsonw_kstr(&note.w, "charged_usd", amount_text(sum, unit_decimals(UNIT_USD), text));
        jsonw_obj_end(&note.w);
        fsm_note_end(f, &note);
    }
}
