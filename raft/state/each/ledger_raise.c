/* In FSM_T_QUOTA:
 *
 *   'R' 0, budget with `each`  -> limit, end, unit
 *
 * The limit is always above the budget's own, so an account that has not followed a change of its
 * budget yet may use it too. */
#include "raft/state/each/ledger_raise.h"

#include "base/check.h"
#include "base/err.h"
#include "base/spec/exceptions.h"
#include "raft/state/quotas/quota_keys.h"
#include "raft/state/sums.h"

struct raise {
    struct ledger_override pub;
    enum unit unit;
};

static struct raise raise_get(const struct fsm *f, struct slice name)
{
    const struct quota_key k = fsm_quota_key(QUOTA_KEY_RAISE, 0, name);
    const struct table_rec *rec = table_get(&f->tables[FSM_T_QUOTA], quota_key_slice(&k));
    struct raise ret = {.pub.until_ms = 0};

    if (rec != NULL) {
        struct record_reader r = {table_value(rec), false};

        ret.pub.limit = record_var_amount(&r);
        ret.pub.until_ms = (int64_t)record_var(&r);
        ret.unit = (enum unit)record_var(&r);
    }
    return ret;
}

/* One that has ended is removed. */
static void raise_put(struct fsm *f, struct slice name, struct raise r)
{
    const struct quota_key k = fsm_quota_key(QUOTA_KEY_RAISE, 0, name);
    char value[3 * RECORD_VAR_BYTES], *at = value;

    if (r.pub.until_ms <= f->s.now_ms) {
        (void)table_remove(&f->tables[FSM_T_QUOTA], quota_key_slice(&k));
        return;
    }
    ASSERT(r.pub.limit > 0 && r.pub.limit <= LEDGER_AMOUNT_MAX && !spec_is_child(name));
    at = record_put_var(at, (unsigned __int128)r.pub.limit);
    at = record_put_var(at, (uint64_t)r.pub.until_ms);
    at = record_put_var(at, r.unit);
    table_put(&f->tables[FSM_T_QUOTA], quota_key_slice(&k), slice_of(value, (size_t)(at - value)));
}

/* @budget has `each`, or is a value of such a budget. */
static struct ledger_override raise_of(const struct fsm *f, struct slice budget)
{
    const struct raise r = raise_get(f, slice_of(budget.p, slice_find(budget, '/')));

    return f->s.now_ms < r.pub.until_ms ? r.pub : (struct ledger_override){.until_ms = 0};
}

struct account_view ledger_raise_unused(const struct fsm *f, struct slice budget,
                                        const struct spec_budget *b)
{
    const struct ledger_override all = raise_of(f, budget);

    return (struct account_view){.unit = b->unit,
                                 .base = b->limit,
                                 .limit = i128_max(b->limit, all.limit),
                                 .stated = i128_max(b->limit, all.limit),
                                 .override_until_ms = all.until_ms};
}

/* Whether @a is of a team that an exception has stopped. */
static bool raise_skips(const struct fsm *f, const struct ledger_account *a)
{
    const struct slice parent = slice_of(a->budget.p, slice_find(a->budget, '/'));
    yyjson_val *exceptions, *team, *patch;
    yyjson_doc *doc = NULL;
    struct arena arena;
    struct resource r;
    bool skips = false;
    size_t i, n;

    if (a->base > 0 || f->s.level < LEVEL_EACH_TEAM || !fsm_get(f, KIND_BUDGET, parent, &r) ||
        json_parse(r.spec, &doc, NULL) != 0) {
        return false;
    }
    arena_init(&arena, NULL);
    exceptions = yyjson_obj_get(yyjson_doc_get_root(doc), EXCEPTIONS);
    yyjson_obj_foreach(exceptions, i, n, team, patch)
    {
        skips = skips || (yyjson_obj_get(patch, "limit") != NULL &&
                          slice_eq(fsm_each_name(&arena, parent, json_slice(team)), a->budget));
    }
    arena_deinit(&arena);
    yyjson_doc_free(doc);
    return skips;
}

struct ledger_override ledger_raise_limit(const struct fsm *f, const struct ledger_account *a)
{
    const bool has_own = f->s.now_ms < a->ovr_until_ms;
    const struct ledger_override own = {has_own ? a->ovr_limit : a->base,
                                        has_own ? a->ovr_until_ms : 0};
    struct ledger_override all;

    if (a->prepaid || own.limit < a->base || !spec_is_child(a->budget)) {
        return own;
    }
    all = raise_of(f, a->budget);
    if (all.until_ms == 0 || raise_skips(f, a)) {
        return own;
    }
    /* A team's exception may be higher. */
    return (!has_own && f->s.level < LEVEL_EACH_TEAM) || all.limit > own.limit ? all : own;
}

struct ledger_override ledger_raise_of(const struct fsm *f, struct slice budget,
                                       const struct spec_budget *b)
{
    struct ledger_account a;

    if (b->each.n > 0) {
        return raise_of(f, budget);
    }
    return ledger_account(f, ledger_budget_account(f, budget), &a)
               ? ledger_raise_limit(f, &a)
               : (struct ledger_override){.until_ms = 0};
}

static bool raise_fits(struct raise r, const struct spec_budget *b)
{
    return b != NULL && b->each.n > 0 && !b->prepaid && b->unit == r.unit && r.pub.limit > b->limit;
}

bool ledger_raise_apply(struct fsm *f, const struct cmd *c, struct audit_view *audit,
                        struct fsm_result *ret)
{
    const struct slice name = c->adjust.budget;
    struct raise r = {.pub = {c->adjust.amount, c->adjust.until_ms}};
    struct ledger_window was = sums_empty_window(0, 0, 0), is = was;
    struct spec s;

    if (c->adjust.what != CMD_ADJUST_OVERRIDE || fsm_level(f) < EACH_LEVEL_RAISE ||
        !fsm_spec_of(f, KIND_BUDGET, name, &s) || s.budget.each.n == 0) {
        return false;
    }
    audit->unit = r.unit = s.budget.unit;
    if (r.pub.until_ms != 0 && r.pub.until_ms <= f->s.now_ms) {
        fsm_result_fail(ret, Q_EINVAL, "budget %.*s: the time until which is past",
                        SLICE_FMT(name));
    } else if (r.pub.until_ms != 0 && !raise_fits(r, &s.budget)) {
        fsm_result_fail(ret, Q_EINVAL,
                        "budget %.*s: an override for all values must be above the budget's limit, "
                        "and a prepaid budget has none",
                        SLICE_FMT(name));
    } else {
        was.limit = ledger_raise_unused(f, name, &s.budget).limit;
        raise_put(f, name, r);
        is.limit = ledger_raise_unused(f, name, &s.budget).limit;
        ASSERT(is.limit == (r.pub.until_ms != 0 ? r.pub.limit : s.budget.limit));
        ledger_adjust_record(f, c, audit, &was, &is);
        ret->revision = f->s.audit_next;
    }
    return true;
}

void ledger_raise_follow(struct fsm *f, struct slice name, const struct spec_budget *b)
{
    if (!spec_is_child(name) && !raise_fits(raise_get(f, name), b)) {
        raise_put(f, name, (struct raise){.pub.until_ms = 0});
    }
}

void ledger_raise_rewind(struct fsm *f, int64_t back_ms)
{
    for (struct resource b = {0}; fsm_next(f, KIND_BUDGET, &b);) {
        struct raise raise = raise_get(f, b.name);

        if (raise.pub.until_ms > 0) {
            raise.pub.until_ms -= back_ms;
            raise_put(f, b.name, raise);
        }
    }
}
