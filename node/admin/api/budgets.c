/* Budgets as they stand. */
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/mem.h"
#include "base/strmap.h"
#include "node/admin/api/api_i.h"
#include "node/admin/self/entitlements.h"
#include "raft/state/credit.h"
#include "raft/usage/budget_history.h"

#define BUDGET_VALUES 100 /* How many values of a budget with `each` are listed by default. */

struct budget_report { /* The state of one call. */
    struct call *call;
    const struct fsm *fsm;
    struct jsonw w;
    struct strmap left;    /* By name: what was left when the budget was last exhausted. */
    struct strmap changed; /* By name: when it was last adjusted or overridden. */
};

static void budget_note(struct budget_report *r, struct strmap *map, struct slice name, i128 v)
{
    void *copy = arena_alloc(&r->call->arena, sizeof v);

    memcpy(copy, &v, sizeof v);
    (void)strmap_put(map, name, copy);
}

static i128 budget_noted(const struct strmap *map, struct slice name, i128 otherwise)
{
    const void *copy = strmap_get(map, name);

    if (copy != NULL) {
        memcpy(&otherwise, copy, sizeof otherwise);
    }
    return otherwise;
}

static void budget_report_begin(struct budget_report *r, struct call *c)
{
    *r = (struct budget_report){.call = c, .fsm = consensus_fsm(c->api->cfg.consensus)};
    jsonw_init(&r->w, &c->out);
    strmap_init(&r->left);
    strmap_init(&r->changed);
    for (struct event_view e = {0}; fsm_event_next(r->fsm, e.no, &e);) {
        if (e.what == EVENT_EXHAUSTED) {
            budget_note(r, &r->left, e.budget, e.limit - e.amount);
        }
    }
    for (struct audit_view a = {0}; fsm_audit_next(r->fsm, a.no, &a);) {
        budget_note(r, &r->changed, a.budget, a.t_ms);
    }
}

static void budget_report_end(struct budget_report *r)
{
    strmap_deinit(&r->left);
    strmap_deinit(&r->changed);
    call_answer(r->call, 200);
}

static bool budget_has_each(struct call *c, const struct resource *b, struct spec *ret)
{
    struct errmsg err = {{0}};

    return spec_parse(KIND_BUDGET, b->name, b->spec, &c->arena, ret, &err) == 0 &&
           ret->budget.each.n > 0;
}

static void budget_not_found(struct call *c, struct slice name)
{
    struct resource b;
    struct spec spec;

    if (fsm_get(consensus_fsm(c->api->cfg.consensus), KIND_BUDGET, name, &b) &&
        subtree_shows(c, KIND_BUDGET, name) && budget_has_each(c, &b, &spec)) {
        call_error(c, 404, "not_found",
                   "Budget %.*s is separate for each %.*s. Name one as %.*s/VALUE; "
                   "`quoratectl budget status` lists those in use.",
                   SLICE_FMT(name), SLICE_FMT(spec.budget.each), SLICE_FMT(name));
        return;
    }
    call_error(c, 404, "not_found", "Budget %.*s not found. `quoratectl get budgets` lists them.",
               SLICE_FMT(name));
}

/* The account of a deleted budget lives on for a while, but is not shown. */
static bool budget_find(struct call *c, struct slice name, struct account_view *ret)
{
    const struct fsm *f = consensus_fsm(c->api->cfg.consensus);

    if (fsm_account_by_budget(f, name, ret) != 0 || !(ret->live || fsm_budget_rests(f, name)) ||
        !subtree_shows(c, KIND_BUDGET, name)) {
        budget_not_found(c, name);
        return false;
    }
    return true;
}

/* Writes null for 0. */
static void budget_time(struct jsonw *w, const char *key, int64_t ms)
{
    char text[CIVIL_TEXT_BYTES];

    jsonw_key(w, key);
    if (ms > 0) {
        civil_text(ms, text);
        jsonw_str(w, text);
    } else {
        jsonw_null(w);
    }
}

/* --- status --- */

static void budget_amount(struct jsonw *w, const char *key, i128 v, enum unit u)
{
    char text[AMOUNT_TEXT_BYTES];

    jsonw_kstr(w, key, amount_text(v, unit_decimals(u), text));
}

static void budget_nodes(struct call *c, struct jsonw *w, const struct account_view *a)
{
    const struct fsm *f = consensus_fsm(c->api->cfg.consensus);
    struct account_node *nodes = NULL;
    size_t n = 0;

    for (size_t max = 0; n == max;) { /* Gateways that vanished may have left any number. */
        max = 4 * max + 64;
        nodes = mem_realloc(nodes, max * sizeof *nodes);
        n = fsm_account_nodes(f, a->acct, nodes, max);
    }
    jsonw_key(w, "nodes");
    jsonw_arr(w);
    for (size_t i = 0; i < n; i++) {
        jsonw_obj(w);
        jsonw_kslice(w, "node", nodes[i].node);
        jsonw_ku64(w, "incarnation", nodes[i].inc);
        budget_amount(w, "granted", nodes[i].G, a->unit);
        budget_amount(w, "settled", nodes[i].S, a->unit);
        budget_amount(w, "returned", nodes[i].R, a->unit);
        budget_amount(w, "held", nodes[i].G - nodes[i].S - nodes[i].R, a->unit);
        budget_amount(w, "presumed", nodes[i].presumed, a->unit);
        jsonw_obj_end(w);
    }
    jsonw_arr_end(w);
    mem_free(nodes);
}

/* Rounded down: 100 is all of it. */
static uint64_t budget_percent(const struct account_view *a)
{
    i128 used = i128_min(a->posted, (i128)1 << 110);

    return a->limit <= 0 ? (used > 0 ? 100 : 0) : (uint64_t)i128_min(used * 100 / a->limit, 999999);
}

/* How fast it goes, and where to. Computed from the replicated state
 * (raft/state/ledger_sync.c): every node says the same. */
static void budget_burn(struct jsonw *w, const struct account_view *a)
{
    budget_amount(w, "burn_per_hour", a->burn_ph, a->unit);
    budget_amount(w, "forecast_per_hour", a->trend_ph, a->unit);
    jsonw_ki64(w, "forecast_period_s", a->trend_ms / 1000);
    budget_time(w, "exhausted_at", a->limit > a->posted + a->presumed ? a->spent_at_ms : 0);
}

/* A hard budget rarely reaches 0, because the rest is too small for a request. So it also counts as
 * refusing once a node has reported that, until it has more left than it had then. */
static bool budget_is_refusing(const struct budget_report *r, const struct account_view *a)
{
    const i128 left = a->limit - a->posted;

    return a->mode == SPEC_MODE_HARD &&
           (left <= a->presumed || (budget_history_is_exhausted(r->fsm, a) &&
                                    left <= budget_noted(&r->left, a->budget, a->limit / 10)));
}

/* Returns when the budget was last edited, adjusted, overridden or reset. */
static int64_t budget_changed_ms(const struct budget_report *r, const struct account_view *a)
{
    const struct slice name = a->budget;
    struct resource own = {.changed_ms = 0};

    (void)fsm_get(r->fsm, KIND_BUDGET, slice_of(name.p, slice_find(name, '/')), &own);
    return (int64_t)i128_max(i128_max(own.changed_ms, budget_history_start_ms(r->fsm, a)),
                             budget_noted(&r->changed, name, 0));
}

/* The balance is the one on statements. The ledger has @left, which can be negative. */
static void budget_credit_json(const struct budget_report *r, i128 left,
                               struct credit_pending pending, struct jsonw *w)
{
    jsonw_kbool(w, "prepaid", true);
    jsonw_kbool(w, "suspended", credit_suspended_ms(r->fsm) > 0);
    budget_amount(w, "balance", left + pending.pusd, UNIT_USD);
}

static void budget_json(struct budget_report *r, const struct account_view *a)
{
    const struct slice name = a->budget;
    char window[WINDOW_TEXT_BYTES];
    struct jsonw *w = &r->w;

    jsonw_obj(w);
    jsonw_kslice(w, "name", name);
    jsonw_kstr(w, "unit", unit_name(a->unit));
    jsonw_kstr(w, "mode", spec_mode_name(a->mode));
    jsonw_kstr(w, "window", window_text(a->every, a->rolling_ms, window));
    if (a->prepaid) {
        budget_credit_json(r, a->limit - a->posted - a->presumed, credit_pending_of(r->fsm, name),
                           w);
    }
    budget_amount(w, "limit", a->limit, a->unit);
    if (a->override_until_ms > 0) {
        budget_amount(w, "stated_limit", a->base, a->unit);
        budget_time(w, "override_until", a->override_until_ms);
    }
    budget_amount(w, "spent", a->posted, a->unit);
    budget_amount(w, "unconfirmed", a->unsure - a->doubt, a->unit);
    budget_amount(w, "doubt", a->doubt, a->unit);
    jsonw_ku64(w, "used_percent", budget_percent(a));
    budget_amount(w, "held", a->held, a->unit);
    budget_amount(w, "presumed", a->presumed, a->unit);
    budget_amount(w, "left", i128_max(0, a->limit - a->posted - a->presumed), a->unit);
    budget_amount(w, "overrun",
                  a->mode == SPEC_MODE_HARD ? a->overrun : i128_max(0, a->posted - a->limit),
                  a->unit); /* Of others the ledger counts all as beyond credit: none is granted. */
    budget_burn(w, a);
    budget_time(w, "resets_at", a->pending ? 0 : a->resets_at_ms);
    budget_time(w, "changed_at", budget_changed_ms(r, a));
    jsonw_kbool(w, "refusing", budget_is_refusing(r, a));
    budget_nodes(r->call, w, a);
    jsonw_obj_end(w);
}

static void budget_run_status(struct call *c)
{
    struct budget_report r;
    struct account_view a;

    if (budget_find(c, c->wanted, &a)) {
        budget_report_begin(&r, c);
        budget_json(&r, &a);
        budget_report_end(&r);
    }
}

/* --- budgets with `each` --- */

struct budget_value {
    uint64_t acct, percent;
    i128 spent;
    bool is_refusing;
};

static int budget_value_compare(const void *x, const void *y)
{
    const struct budget_value *a = x, *b = y;

    return a->is_refusing != b->is_refusing ? (a->is_refusing ? -1 : 1)
           : a->percent != b->percent       ? (a->percent > b->percent ? -1 : 1)
           : a->spent != b->spent           ? (a->spent > b->spent ? -1 : 1)
                                            : (a->acct > b->acct) - (a->acct < b->acct);
}

/* An idle account gets a new limit only when it is used again. */
static void budget_update_idle(struct account_view *a, const struct spec_budget *spec)
{
    a->limit = !a->live && !a->prepaid && a->override_until_ms == 0 ? spec->limit : a->limit;
}

/* Writes the totals of the values that start with @prefix, and the first @limit of them. */
static void budget_values_json(struct budget_report *r, const struct spec *s, struct slice name,
                               struct slice prefix, size_t limit)
{
    const struct spec_budget *b = &s->budget;
    struct budget_value *values = mem_alloc(sizeof *values);
    size_t n = 0, max = 1, n_refusing = 0;
    char window[WINDOW_TEXT_BYTES];
    struct jsonw *w = &r->w;
    struct credit_budget totals = {.accounts = 0};
    struct account_view a = {0};
    i128 spent = 0, doubt = 0;

    prefix =
        slice_str(arena_printf(&r->call->arena, "%.*s/%.*s", SLICE_FMT(name), SLICE_FMT(prefix)));
    /* Customers are too many to rank, and their budget has totals. */
    while (!(b->prepaid && n == limit) && budget_history_next(r->fsm, prefix, &a)) {
        if (a.unit != b->unit || a.prepaid != b->prepaid ||
            (!a.live && a.posted == 0 && a.override_until_ms == 0 && !a.prepaid)) {
            continue;
        }
        budget_update_idle(&a, b);
        values = n < max ? values : mem_realloc(values, (max *= 2) * sizeof *values);
        values[n] =
            (struct budget_value){a.acct, budget_percent(&a), a.posted, budget_is_refusing(r, &a)};
        n_refusing += values[n++].is_refusing;
        spent += a.posted;
        doubt += a.doubt;
    }
    qsort(values, n, sizeof *values, budget_value_compare);
    jsonw_obj(w);
    jsonw_kslice(w, "name", name);
    jsonw_kslice(w, "each", b->each);
    jsonw_kstr(w, "unit", unit_name(b->unit));
    jsonw_kstr(w, "mode", spec_mode_name(b->mode));
    jsonw_kstr(w, "window", window_text(b->window.every, b->window.rolling_ms, window));
    if (b->prepaid) {
        (void)credit_budget_find(r->fsm, name, &totals);
        budget_credit_json(r, totals.credit - totals.charges - totals.presumed,
                           credit_pending_of_budget(r->fsm, name), w);
        budget_amount(w, "presumed", totals.presumed, b->unit);
    }
    budget_amount(w, "limit", b->limit, b->unit);
    budget_amount(w, "spent", b->prepaid ? totals.charges : spent, b->unit);
    budget_amount(w, "doubt", doubt, b->unit);
    jsonw_ku64(w, "values", b->prepaid ? totals.accounts : n);
    jsonw_ku64(w, "refusing_values", n_refusing);
    jsonw_key(w, "items");
    jsonw_arr(w);
    for (size_t i = 0; i < n && i < limit; i++) {
        (void)fsm_account_by_id(r->fsm, values[i].acct, &a);
        budget_update_idle(&a, b);
        budget_json(r, &a);
    }
    jsonw_arr_end(w);
    jsonw_obj_end(w);
    mem_free(values);
}

static void budget_run_values(struct call *c)
{
    struct budget_report r;
    struct resource b;
    struct spec spec;
    size_t limit;

    if (!fsm_get(consensus_fsm(c->api->cfg.consensus), KIND_BUDGET, c->wanted, &b) ||
        !subtree_shows(c, KIND_BUDGET, c->wanted)) {
        budget_not_found(c, c->wanted);
    } else if (!budget_has_each(c, &b, &spec)) {
        call_error(c, 400, "invalid_request", "Budget %.*s has no `each`.", SLICE_FMT(c->wanted));
    } else if (page_limit(c, BUDGET_VALUES, &limit)) {
        budget_report_begin(&r, c);
        budget_values_json(&r, &spec, b.name, call_param(c, "prefix"), limit);
        budget_report_end(&r);
    }
}

/* With ?each=true, one item stands for all values of a budget with `each`. */
static void budget_run_statuses(struct call *c)
{
    const bool folds = slice_eq(call_param(c, "each"), SLICE("true"));
    struct budget_report r;
    struct account_view a;
    struct spec spec;
    char past[NAME_BYTES_MAX + 1];
    struct page page;

    if (!page_begin(c, NAME_BYTES_MAX, &page)) {
        return;
    }
    budget_report_begin(&r, c);
    jsonw_obj(&r.w);
    jsonw_key(&r.w, "items");
    jsonw_arr(&r.w);
    for (struct resource b = {.name = page.after}; fsm_next(r.fsm, KIND_BUDGET, &b);) {
        const bool shows = subtree_shows(c, KIND_BUDGET, b.name);
        bool has_account;
        if (spec_is_child(b.name) && (folds || !shows)) {
            b.name = fsm_each_past(b.name, past);
            continue;
        }
        if (!shows) {
            continue;
        }
        if (!page_take(&page, b.name)) {
            break;
        }
        has_account = fsm_account_by_budget(r.fsm, b.name, &a) == 0;
        if (folds && !(has_account && a.live) && budget_has_each(c, &b, &spec)) {
            budget_values_json(&r, &spec, b.name, SLICE(""), 1);
        } else if (has_account) {
            budget_json(&r, &a);
        }
    }
    jsonw_arr_end(&r.w);
    page_end(&page, &r.w);
    jsonw_obj_end(&r.w);
    budget_report_end(&r);
}

/* --- self-service --- */

static void budget_own_json(struct budget_report *r, const struct self_budget *b, struct jsonw *w)
{
    const struct spec_budget *spec = &b->spec;
    char window[WINDOW_TEXT_BYTES];
    struct account_view a;
    const bool has_account = fsm_account_by_budget(r->fsm, b->name, &a) == 0;

    if (!has_account) {
        a = (struct account_view){.unit = spec->unit, .limit = spec->limit};
    }
    budget_update_idle(&a, spec);
    jsonw_obj(w);
    jsonw_kslice(w, "name", b->name);
    if (spec->prepaid) {
        jsonw_kbool(w, "prepaid", true);
    }
    jsonw_kbool(w, "shared", b->value.n + spec->match.user.n + spec->match.key.n == 0);
    jsonw_kstr(w, "unit", unit_name(spec->unit));
    jsonw_kstr(w, "mode", spec_mode_name(spec->mode));
    jsonw_kstr(w, "window", window_text(spec->window.every, spec->window.rolling_ms, window));
    budget_time(w, "resets_at", a.pending ? 0 : a.resets_at_ms);
    budget_time(w, "changed_at", has_account ? budget_changed_ms(r, &a) : 0);
    jsonw_kbool(w, "refusing", has_account && budget_is_refusing(r, &a));
    if (b->shows_amounts) {
        budget_amount(w, "limit", a.limit, a.unit);
        budget_amount(w, "spent", a.posted, a.unit);
        if (a.doubt > 0) {
            budget_amount(w, "doubt", a.doubt, a.unit);
        }
        budget_amount(w, "left", i128_max(0, a.limit - a.posted - a.presumed), a.unit);
        jsonw_ku64(w, "used_percent", budget_percent(&a));
    }
    if (b->shows_amounts && spec->prepaid) {
        const struct credit_pending pending = credit_pending_of(r->fsm, b->name);
        const i128 charges = a.posted - pending.pusd;

        budget_amount(w, "balance", a.limit - charges - a.presumed, a.unit);
        budget_amount(w, "charges", charges, a.unit);
        budget_amount(w, "held", pending.jobs, a.unit);
        jsonw_kbool(w, "low", a.limit - a.posted < spec->low_balance);
    }
    jsonw_obj_end(w);
}

void budgets_write_own(struct call *c, const struct self_budgets *own, struct jsonw *w)
{
    struct budget_report r;

    budget_report_begin(&r, c);
    jsonw_arr(w);
    for (size_t i = 0; i < own->n; i++) {
        budget_own_json(&r, &own->v[i], w);
    }
    jsonw_arr_end(w);
    strmap_deinit(&r.left);
    strmap_deinit(&r.changed);
}

/* --- history --- */

static void budget_periods(struct jsonw *w, const char *key, const struct budget_period *list,
                           size_t n, enum unit unit)
{
    jsonw_key(w, key);
    jsonw_arr(w);
    for (size_t i = 0; i < n; i++) {
        jsonw_obj(w);
        budget_time(w, "ends_at", list[i].ends_at_ms);
        budget_amount(w, "limit", list[i].limit, unit);
        budget_amount(w, "spent", list[i].spent, unit);
        if (list[i].doubt > 0) {
            budget_amount(w, "doubt", list[i].doubt, unit);
        }
        jsonw_obj_end(w);
    }
    jsonw_arr_end(w);
}

/* Authors and reasons belong to the audit log, which a team cannot read. */
static void budget_change(const struct call *c, struct jsonw *w, const struct audit_view *e)
{
    jsonw_obj(w);
    budget_time(w, "at", e->t_ms);
    jsonw_kstr(w, "action",
               e->what == AUDIT_SPENT     ? (e->credit ? "refund" : "charge")
               : e->what == AUDIT_RESOLVE ? "resolve"
               : e->until_ms > 0          ? "override"
                                          : "clear_override");
    budget_amount(w, "amount", e->amount, e->unit);
    budget_time(w, "until", e->until_ms);
    if (c->within.n == 0) {
        jsonw_kslice(w, "who", e->who);
        jsonw_kslice(w, "reason", e->reason);
    }
    jsonw_obj_end(w);
}

static void budget_run_history(struct call *c)
{
    const struct fsm *f = consensus_fsm(c->api->cfg.consensus);
    struct budget_period list[BUDGET_HISTORY_MAX];
    struct account_view a;
    struct jsonw w;

    if (!budget_find(c, c->wanted, &a)) {
        return;
    }
    jsonw_init(&w, &c->out);
    jsonw_obj(&w);
    budget_time(&w, "starts_at", budget_history_start_ms(f, &a));
    budget_periods(&w, "windows", list, budget_history_windows(f, &a, list), a.unit);
    budget_periods(&w, "buckets", list, budget_history_buckets(f, &a, list), a.unit);
    jsonw_key(&w, "changes");
    jsonw_arr(&w);
    for (struct audit_view e = {0}; fsm_audit_next(f, e.no, &e);) {
        if (slice_eq(e.budget, a.budget) && e.unit == a.unit) {
            budget_change(c, &w, &e);
        }
    }
    jsonw_arr_end(&w);
    jsonw_obj_end(&w);
    call_answer(c, 200);
}

static void budgets_read(struct call *c, struct slice name, void (*run)(struct call *c))
{
    c->wanted = name;
    call_to_raft(c, run, !slice_eq(call_param(c, "stale"), SLICE("true")));
}

/* @name empty: all. */
void budgets_status(struct call *c, struct slice name)
{
    budgets_read(c, name, name.n > 0 ? budget_run_status : budget_run_statuses);
}

void budgets_values(struct call *c, struct slice name)
{
    budgets_read(c, name, budget_run_values);
}

void budgets_history(struct call *c, struct slice name)
{
    budgets_read(c, name, budget_run_history);
}
