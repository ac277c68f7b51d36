#include "node/admin/advice/advice.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/body/body.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/jsonw.h"
#include "node/admin/advice/advice_clamp.h"
#include "node/admin/advice/advice_grants.h"
#include "node/admin/advice/advice_i.h"
#include "node/admin/advice/advice_overdraft.h"
#include "node/admin/advice/advice_prepaid.h"
#include "node/admin/advice/advice_shares.h"
#include "node/admin/advice/advice_spending.h"
#include "node/admin/advice/advice_stop.h"
#include "node/admin/advice/advice_tools.h"
#include "node/gov/view/models/view_names.h"
#include "node/gov/view/view_builder.h"
#include "node/policy/guardrails/schema/schema.h"
#include "node/policy/quality/quality.h"

#define ADVICE_MAX       20
#define ADVICE_LOOKS_MAX 1000

struct advice_known {
    struct advice_known *next;
    struct slice text;
};

/* The raft loop has more to do than this. */
static bool advice_may_look(struct advice *a)
{
    return a->n < ADVICE_MAX && a->n_looks++ < ADVICE_LOOKS_MAX;
}

bool advice_is_known(struct advice *a, struct slice text)
{
    if (a->w == NULL) {
        (void)strmap_put(&a->known, text, a);
    }
    return strmap_get(&a->known, text) != NULL;
}

void advice_say(struct advice *a, struct slice text)
{
    if (!advice_is_known(a, text) && a->n++ < ADVICE_MAX) {
        jsonw_slice(a->w, text);
    }
}

void advice_sayf(struct advice *a, const char *format, ...)
{
    char text[8 * NAME_BYTES_MAX];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    advice_say(a, slice_str(text));
}

bool advice_read(struct advice *a, enum kind kind, struct slice name, struct spec *ret)
{
    struct errmsg err;
    struct resource r;

    return fsm_get(a->f, kind, name, &r) &&
           spec_parse(kind, name, r.spec, &a->arena, ret, &err) == 0;
}

bool advice_is_new(struct advice *a, const char *what)
{
    if (strmap_get(&a->seen, slice_str(what)) != NULL) {
        return false;
    }
    (void)strmap_put(&a->seen, slice_str(what), a);
    return advice_may_look(a);
}

/* --- names that lead nowhere --- */

const struct view *advice_names(struct advice *a)
{
    a->names = a->names != NULL ? a->names : view_build_names(a->f, a->newest);
    return a->names;
}

/* An empty @model means that none is named. */
static void advice_asks(struct advice *a, const char *who, struct slice model)
{
    struct view_offers offers;

    if (model.n > 0 &&
        !view_name_resolve(advice_names(a), NULL, view_name_unalias(advice_names(a), NULL, model),
                           &offers)) {
        advice_say(a, slice_str(arena_printf(
                          &a->arena, "%smodel %.*s not found; use a route name or provider/model",
                          who, SLICE_FMT(model))));
    }
}

/* Checks the `models` of a key or a team. */
static void advice_grants(struct advice *a, const struct cmd_resource_op *op)
{
    const bool is_key = op->kind == KIND_KEY;
    struct spec s, team;

    if (op->is_delete || body_type(body_get(body_of_text(op->spec), "models")) != BODY_ARRAY ||
        !advice_may_look(a) || !advice_read(a, op->kind, op->name, &s) ||
        (is_key && s.key.revoked)) {
        return;
    }
    const bool has_team = is_key && advice_read(a, KIND_TEAM, s.key.team, &team);
    for (size_t i = 0; i < (is_key ? s.key.n_models : s.team.models.n) && advice_may_look(a); i++) {
        const struct slice entry = is_key ? s.key.models[i] : s.team.models.of[i];
        const char *fault = advice_grants_fault(a->f, advice_names(a), entry,
                                                has_team ? &team.team.models : NULL, &a->arena);
        if (fault != NULL) {
            advice_say(
                a, slice_str(arena_printf(&a->arena, "%s %.*s: model %.*s %s", kind_name(op->kind),
                                          SLICE_FMT(op->name), SLICE_FMT(entry), fault)));
        }
    }
}

static bool advice_lists(struct body list, struct slice name)
{
    struct body_iter it;
    bool found = false;

    for (body_iter_init(&it, list); !found && body_next(&it);) {
        found = body_is(it.value, name);
    }
    return found;
}

/* Another prompt of that team (or of none) that is called so, too; "": none. */
static struct slice advice_namesake(struct advice *a, struct slice prompt, struct slice team,
                                    struct slice alias)
{
    struct spec s;

    if (!slice_eq(alias, prompt) && advice_read(a, KIND_PROMPT, alias, &s) &&
        slice_eq(s.prompt.team, team)) {
        return alias;
    }
    for (struct resource r = {0}; fsm_next(a->f, KIND_PROMPT, &r) && advice_may_look(a);) {
        if (slice_eq(r.name, prompt) ||
            !advice_lists(body_get(body_of_text(r.spec), "aliases"), alias) ||
            !advice_read(a, KIND_PROMPT, r.name, &s) || !slice_eq(s.prompt.team, team)) {
            continue;
        }
        for (size_t i = 0; i < s.prompt.n_aliases; i++) {
            if (slice_eq(s.prompt.aliases[i], alias)) {
                return arena_slice(&a->arena, r.name);
            }
        }
    }
    return SLICE("");
}

static void advice_prompt(struct advice *a, struct slice name)
{
    const char *who = arena_printf(&a->arena, "prompt %.*s: ", SLICE_FMT(name));
    struct spec s;

    if (!advice_is_new(a, who) || !advice_read(a, KIND_PROMPT, name, &s)) {
        return;
    }
    advice_asks(a, who, s.prompt.newest.model);
    if (s.prompt.team.n > 0 && !fsm_get(a->f, KIND_TEAM, s.prompt.team, NULL)) {
        advice_say(
            a, slice_str(arena_printf(&a->arena, "%sno key can use it: team %.*s does not exist",
                                      who, SLICE_FMT(s.prompt.team))));
    }
    for (size_t i = 0; i < s.prompt.n_aliases; i++) {
        struct slice other = advice_namesake(a, name, s.prompt.team, s.prompt.aliases[i]);
        if (other.n > 0) {
            advice_say(
                a, slice_str(arena_printf(&a->arena,
                                          "%sthe prompt %.*s also has the name %.*s, so clients "
                                          "may get either; remove one alias",
                                          who, SLICE_FMT(other), SLICE_FMT(s.prompt.aliases[i]))));
        }
    }
}

static void advice_evaluator(struct advice *a, struct slice name)
{
    const char *who = arena_printf(&a->arena, "evaluator %.*s: ", SLICE_FMT(name));
    struct spec s, team;

    if (advice_is_new(a, who) && advice_read(a, KIND_EVALUATOR, name, &s) &&
        s.evaluator.team.n > 0 && s.evaluator.target == SPEC_EVALUATOR_REQUESTS &&
        advice_read(a, KIND_TEAM, s.evaluator.team, &team) && !team.team.record_content) {
        advice_say(
            a, slice_str(arena_printf(
                   &a->arena, "%sscores no requests until the team %.*s has record_content: true",
                   who, SLICE_FMT(s.evaluator.team))));
    }
}

/* Returns why @p is probably not the pattern that its author meant, or NULL. */
static const char *advice_pattern_fault(struct slice p)
{
    size_t end = p.n;

    while (end > 0 && p.p[end - 1] != 0 && strchr("gimsux", p.p[end - 1]) != NULL) {
        end--;
    }
    if (slice_find(p, '\b') < p.n || slice_find(p, '\a') < p.n) {
        return "has a control character, as \\b becomes in double quotes; use single quotes";
    }
    if (end > 2 && p.p[0] == '/' && p.p[end - 1] == '/') {
        return "stands between slashes, which must then be in the text too; omit them, and write "
               "(?i) first to ignore case";
    }
    if (slice_starts(p, SLICE("\u201c")) || slice_starts(p, SLICE("\u2018")) ||
        slice_starts(p, SLICE("\u201e"))) {
        return "starts with a curly quote, which must then be in the text too; use straight quotes";
    }
    return NULL;
}

static void advice_patterns(struct advice *a, const char *who, size_t check, const char *field,
                            struct spec_texts list)
{
    for (size_t i = 0; i < list.n && a->n < ADVICE_MAX; i++) {
        const char *fault = advice_pattern_fault(list.v[i]);
        if (fault != NULL) {
            advice_say(a, slice_str(arena_printf(&a->arena, "%schecks.%zu.%s.%zu %s", who, check,
                                                 field, i, fault)));
        }
    }
}

static void advice_guardrail(struct advice *a, struct slice name)
{
    const char *who = arena_printf(&a->arena, "guardrail %.*s: ", SLICE_FMT(name));
    struct spec s;

    if (!advice_is_new(a, who) || !advice_read(a, KIND_GUARDRAIL, name, &s)) {
        return;
    }
    for (size_t i = 0; i < s.guardrail.n_checks; i++) {
        const struct spec_check *c = &s.guardrail.checks[i];
        struct errmsg why;
        if (c->type == SPEC_CHECK_JUDGE || c->type == SPEC_CHECK_TOPICS) {
            advice_asks(a, who, c->model); /* A webhook's is none of ours. */
        } else if (c->type == SPEC_CHECK_REGEX || c->type == SPEC_CHECK_LIST) {
            advice_patterns(a, who, i, c->type == SPEC_CHECK_LIST ? "words" : "deny",
                            (struct spec_texts){c->texts, c->n_texts});
            advice_patterns(a, who, i, "allow", c->allow);
        } else if (c->type == SPEC_CHECK_JSON_SCHEMA &&
                   schema_find_unenforced(c->schema, c->schema_formats, &why)) {
            advice_say(a, slice_str(arena_printf(&a->arena, "%sschema: %s", who, why.text)));
        }
        advice_patterns(a, who, i, "except", c->except);
    }
}

/* --- what was changed --- */

static void advice_quality(struct advice *a, const char *who, const struct spec_quality *q)
{
    for (size_t i = 0; i < q->teams.n; i++) {
        const struct slice team = q->teams.of[i];
        if (!spec_is_pattern(team) && !fsm_get(a->f, KIND_TEAM, team, NULL)) {
            advice_say(
                a, slice_str(arena_printf(&a->arena, "%steam %.*s not found, so it has no scores",
                                          who, SLICE_FMT(team))));
        }
    }
    if (quality_scores_needed(q) > (double)q->window) {
        advice_say(a, slice_str(arena_printf(
                          &a->arena,
                          "%sno target can become adequate, because that takes at least %.0f "
                          "perfect scores; raise quality.window, or lower quality.confidence",
                          who, quality_scores_needed(q))));
    }
}

static struct slice advice_full_name(struct advice *a, struct slice provider, struct slice model)
{
    return slice_str(arena_printf(&a->arena, "%.*s/%.*s", SLICE_FMT(provider), SLICE_FMT(model)));
}

/* Targets of several routes often share an alias, and it may well be a provider/model. */
static void advice_aliases(struct advice *a, const char *who, struct slice route,
                           const struct spec_patterns *names, bool are_of_target)
{
    for (size_t i = 0; i < names->n; i++) {
        const struct slice name = names->of[i],
                           meant = view_name_unalias(advice_names(a), NULL, name);

        if (are_of_target ? slice_eq(meant, name) && view_route_find(advice_names(a), name) != NULL
                          : !slice_eq(meant, route)) {
            advice_sayf(a,
                        "%sthe alias %.*s already names something else, which keeps its requests",
                        who, SLICE_FMT(name));
        }
    }
}

static void advice_route(struct advice *a, struct slice route)
{
    const char *who = arena_printf(&a->arena, "route %.*s: ", SLICE_FMT(route));
    struct spec s;

    if (!advice_is_new(a, who) || !advice_read(a, KIND_ROUTE, route, &s)) {
        return;
    }
    advice_asks(a, who, s.route.cache.embeddings);
    advice_asks(a, who, s.route.cache.verify);
    advice_honors(a, who, &s.route);
    advice_aliases(a, who, route, &s.route.aliases, false);
    advice_aliases(a, who, route, &s.route.listed_as, false);
    if (s.route.strategy == SPEC_ROUTE_QUALITY) {
        advice_quality(a, who, &s.route.quality);
    }
    for (size_t i = 0; i < s.route.targets.n + s.route.fallbacks.n; i++) {
        const struct spec_target *t = i < s.route.targets.n
                                          ? &s.route.targets.of[i]
                                          : &s.route.fallbacks.of[i - s.route.targets.n];
        advice_aliases(a, who, route, &t->aliases, true);
        if (t->route.n == 0) { /* A route in it has its own advice. */
            advice_target(a, who, advice_full_name(a, t->provider, t->model));
        }
    }
}

static void advice_all(struct advice *a)
{
    for (struct resource r = {0}; advice_may_look(a) && fsm_next(a->f, KIND_ROUTE, &r);) {
        advice_route(a, r.name);
    }
    for (struct resource r = {0}; advice_may_look(a) && fsm_next(a->f, KIND_MODEL, &r);) {
        advice_own_model(a, r.name);
    }
}

/* Makes the budget @name the one that warnings name, if it needs more of a model than the last. */
static void advice_consider_hard(struct advice *a, struct slice name)
{
    struct spec s;

    if (!a->hard_usd && advice_read(a, KIND_BUDGET, name, &s) && s.budget.mode == SPEC_MODE_HARD &&
        s.budget.unit != UNIT_REQUESTS && (a->hard.n == 0 || s.budget.unit == UNIT_USD)) {
        a->hard = arena_slice(&a->arena, name);
        a->hard_usd = s.budget.unit == UNIT_USD;
    }
}

/* One is enough to be told: whoever has it will meet it. */
static void advice_find_hard(struct advice *a)
{
    char past[NAME_BYTES_MAX + 1];
    size_t looks = 0;

    for (struct resource r = {0};
         !a->hard_usd && looks++ < ADVICE_LOOKS_MAX && fsm_next(a->f, KIND_BUDGET, &r);) {
        if (spec_is_child(r.name)) {
            r.name = fsm_each_past(r.name, past);
        } else {
            advice_consider_hard(a, r.name);
        }
    }
}

static void advice_budget(struct advice *a, struct slice name)
{
    const struct slice team = advice_prepaid_team(a->f, name, &a->arena);
    struct spec s;
    const bool is_read = advice_read(a, KIND_BUDGET, name, &s);

    if (is_read && s.budget.lost_calls == BUDGET_LOST_ESTIMATE && s.budget.mode == SPEC_MODE_HARD) {
        char most[AMOUNT_TEXT_BYTES];

        advice_say(a,
                   slice_str(arena_printf(
                       &a->arena,
                       "budget %.*s: lost_calls: estimate lets lost calls exceed its limit by up "
                       "to a tenth (%s %s) in each window; remove it for a limit that holds",
                       SLICE_FMT(name),
                       amount_text(s.budget.limit / 10, unit_decimals(s.budget.unit), most),
                       unit_name(s.budget.unit))));
    }
    if (is_read && s.budget.limit > 0 && s.budget.allowance >= s.budget.limit) {
        advice_say(a,
                   slice_str(arena_printf(&a->arena,
                                          "budget %.*s: its allowance is not below its limit, so "
                                          "requests that need the allowance are refused; lower it",
                                          SLICE_FMT(name))));
    }
    if (team.n > 0 && advice_is_new(a, arena_printf(&a->arena, "team %.*s: ", SLICE_FMT(team)))) {
        const char *text = advice_prepaid(a->f, team, &a->arena);
        if (text != NULL) {
            advice_say(a, slice_str(text));
        }
    }
}

static void advice_on_warning(void *advice, struct slice text)
{
    advice_say(advice, text);
}

static void advice_op(struct advice *a, const struct cmd_resource_op *op)
{
    if (op->kind == KIND_PROVIDER) {
        advice_provider(a, op->name);
        advice_shares_check(a->f, op, advice_on_warning, a);
    } else if (op->kind == KIND_MODEL) {
        advice_own_model(a, op->name);
    } else if (op->kind == KIND_LIMIT && !op->is_delete) {
        advice_shares_check(a->f, op, advice_on_warning, a);
    } else if (op->kind == KIND_BUDGET && !op->is_delete) {
        advice_budget(a, op->name);
    } else if (op->kind == KIND_PROMPT) {
        advice_prompt(a, op->name);
    } else if (op->kind == KIND_GUARDRAIL) {
        advice_guardrail(a, op->name);
    } else if (op->kind == KIND_EVALUATOR) {
        advice_evaluator(a, op->name);
    } else if (advice_tools_matter(op) && advice_may_look(a)) {
        advice_tools_check(a->f, op, advice_on_warning, a);
    }
}

/* Routes come first, so that a provider's fault is reported with a route that it breaks. */
static void advice_written(struct advice *a, const struct advice_change *c)
{
    for (size_t i = 0; i < c->n; i++) {
        if (c->ops[i].kind == KIND_ROUTE) {
            advice_route(a, c->ops[i].name);
        }
    }
    for (size_t i = 0; i < c->n; i++) {
        advice_op(a, &c->ops[i]);
        if (c->ops[i].kind == KIND_BUDGET && !c->ops[i].is_delete &&
            slice_search(c->ops[i].spec, SLICE("self_approve")) < c->ops[i].spec.n) {
            advice_steps(a, c->ops[i].name, c->login_cure);
        }
    }
    advice_above(a, c);
    advice_labels_written(a, c);
    const char *clamp = advice_clamp(a->f, a->newest, c->ops, c->n, &a->arena);
    if (clamp != NULL) {
        advice_say(a, slice_str(clamp));
    }
    for (size_t i = 0; i < c->n; i++) {
        if (c->ops[i].kind == KIND_KEY || c->ops[i].kind == KIND_TEAM) {
            advice_grants(a, &c->ops[i]);
        }
    }
}

/* --- the effects of a change --- */

static void advice_traffic(struct advice *a, const struct advice_change *c)
{
    for (size_t i = 0, looks = 0; i < c->n && looks < ADVICE_LOOKS_MAX; i++) {
        if (c->ops[i].kind == KIND_BUDGET || c->ops[i].kind == KIND_TEAM) {
            const char *text = advice_stop(a->f, c->ops[i].kind, c->ops[i].name, &a->arena);
            looks++;
            if (text != NULL) {
                advice_say(a, slice_str(text));
            }
        }
    }
}

static void advice_dependents(struct advice *a, const struct cmd_resource_op *op)
{
    const struct slice provider = slice_of(op->name.p, slice_find(op->name, '/'));
    struct slice route = SLICE("");

    if (op->kind == KIND_PROVIDER || op->kind == KIND_MODEL) {
        while (fsm_referrer_next(a->f, KIND_PROVIDER, provider, KIND_ROUTE, &route)) {
            advice_route(a, route);
        }
    }
    if (op->kind == KIND_MODEL && op->is_delete) {
        advice_provider(a, provider);
    } else if (op->kind == KIND_LIMIT && op->is_delete && advice_may_look(a)) {
        advice_shares_check(a->f, op, advice_on_warning, a);
    }
}

static void advice_others(struct advice *a, const struct advice_change *c)
{
    size_t budgets = 0;

    for (size_t i = 0; i < c->n; i++) {
        advice_dependents(a, &c->ops[i]);
    }
    advice_labels_effects(a, c);
    /* What other budgets demand of the remaining models is no effect of this change. */
    a->hard = SLICE("");
    a->hard_usd = false;
    for (size_t i = 0; i < c->n && budgets < ADVICE_LOOKS_MAX; i++) {
        if (c->ops[i].kind == KIND_BUDGET && !c->ops[i].is_delete) {
            budgets++;
            advice_consider_hard(a, c->ops[i].name);
        }
    }
    if (a->w == NULL ? budgets > 0 : a->hard.n > 0) {
        advice_all(a);
    }
}

static void advice_init(struct advice *a, const struct fsm *f, const struct advice_change *c,
                        struct jsonw *w)
{
    *a = (struct advice){.f = f, .secrets = c->secrets, .newest = c->newest, .w = w};
    arena_init(&a->arena, NULL);
    strmap_init(&a->seen);
    strmap_init(&a->known);
    for (size_t i = 0; i < c->n; i++) {
        const enum kind k = c->ops[i].kind;
        if (k == KIND_ROUTE || k == KIND_PROVIDER || k == KIND_MODEL) {
            advice_find_hard(a);
            break;
        }
    }
}

static void advice_deinit(struct advice *a)
{
    view_unref(a->names);
    strmap_deinit(&a->known);
    strmap_deinit(&a->seen);
    arena_deinit(&a->arena);
}

void advice_prepare(const struct fsm *before, struct advice_change *change, struct arena *arena)
{
    const struct strmap_entry *e;
    struct advice a;

    change->spending = advice_spending(before, change, arena);
    advice_init(&a, before, change, NULL);
    advice_traffic(&a, change);
    if (!change->is_by_team) {
        advice_others(&a, change);
    }
    for (size_t i = 0; (e = strmap_next(&a.known, &i)) != NULL;) {
        struct advice_known *k = arena_alloc(arena, sizeof *k);
        *k = (struct advice_known){change->known, arena_slice(arena, slice_of(e->key, e->key_n))};
        change->known = k;
    }
    advice_deinit(&a);
}

/* A file may well list keys that have expired, but someone who edits one key may have mistyped. */
static void advice_expired(struct advice *a, const struct advice_change *c)
{
    char at[CIVIL_TEXT_BYTES];
    struct spec s;

    if (c->n == 1 && c->ops->kind == KIND_KEY && advice_read(a, KIND_KEY, c->ops->name, &s) &&
        s.key.expires_ms != 0 && s.key.expires_ms <= clock_expiry_ms(clock_system())) {
        civil_text(s.key.expires_ms, at);
        advice_sayf(a, "key %.*s: its requests are rejected, because it expired at %s",
                    SLICE_FMT(c->ops->name), at);
    }
}

void advice_write(const struct fsm *after, const struct advice_change *change, struct slice omitted,
                  struct jsonw *w)
{
    struct advice a;

    advice_init(&a, after, change, w);
    jsonw_key(w, "warnings");
    jsonw_arr(w);
    for (const char **text = change->spending; text != NULL && *text != NULL; text++) {
        jsonw_str(w, *text);
    }
    if (omitted.n > 0) {
        advice_say(&a, omitted);
    }
    advice_alerts(&a, change);
    advice_expired(&a, change);
    advice_scopes(&a, change);
    if (!change->is_by_team) {
        advice_written(&a, change);
    }
    advice_provisioning(&a, change);
    advice_overdraft(&a, change);
    for (const struct advice_known *k = change->known; k != NULL; k = k->next) {
        (void)strmap_put(&a.known, k->text, &a);
    }
    a.n = 0; /* Many faults of the written resources must not hide an effect. */
    advice_traffic(&a, change);
    if (!change->is_by_team) {
        advice_others(&a, change);
    }
    jsonw_arr_end(w);
    advice_deinit(&a);
}

/* A key's spec is shown without its secrets, so nothing else says that it has several. */
static void advice_other_secrets(struct advice *a, const struct resource *r)
{
    const int64_t now_ms = clock_expiry_ms(clock_system());
    struct spec_key_secret other;
    char until[CIVIL_TEXT_BYTES];
    size_t n_listed = 1;
    int64_t last_ms = 0;
    struct spec s;

    if (r->kind != KIND_KEY || !advice_read(a, KIND_KEY, r->name, &s) || s.key.revoked) {
        return;
    }
    for (size_t i = 1; spec_key_secret_at(&s.key, i, &other); i++) {
        if (!spec_secret_is_replaced(&other)) {
            n_listed++;
        } else if (other.until_ms > last_ms) {
            last_ms = other.until_ms;
        }
    }
    if (n_listed > 1) {
        advice_sayf(a, "key %.*s: it has %zu valid secrets, until its hashes list only one",
                    SLICE_FMT(r->name), n_listed);
    }
    if (last_ms > now_ms) {
        civil_text(last_ms, until);
        advice_sayf(a,
                    "key %.*s: another secret stays valid until %s; to end it now, rotate the key "
                    "with an overlap of 0",
                    SLICE_FMT(r->name), until);
    }
}

void advice_write_standing(const struct fsm *f, const struct resource *r,
                           const struct view_secrets *secrets, const struct view *newest,
                           bool is_for_team, struct jsonw *w)
{
    const struct cmd_resource_op op = {.kind = r->kind, .name = r->name, .spec = r->spec};
    const struct advice_change same = {.ops = &op, .n = 1, .secrets = secrets, .newest = newest};
    struct advice a;

    advice_init(&a, f, &same, w);
    jsonw_key(w, "warnings");
    jsonw_arr(w);
    advice_other_secrets(&a, r);
    if (!is_for_team) { /* These name routes and providers, which a team does not see. */
        advice_scopes(&a, &same);
        advice_written(&a, &same);
        advice_overdraft(&a, &same);
    }
    jsonw_arr_end(w);
    advice_deinit(&a);
}
