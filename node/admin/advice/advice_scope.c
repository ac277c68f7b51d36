/* Warns of a protection that covers less than its name suggests. What depends on the traffic is
 * left to the rule's coverage. */
#include "base/body/body.h"
#include "node/admin/advice/advice_i.h"

#define SCOPE_RESOURCES_MAX 1000
#define SCOPE_RULES_MAX     16 /* Of one kind, for each team of a priced call. */

static void scope_literal(struct advice *a, const char *who, const char *field, struct slice value)
{
    if (spec_is_pattern(value)) {
        advice_sayf(
            a, "%smatch.%s %.*s matches only that exact text; * is a wildcard only in match.model",
            who, field, SLICE_FMT(value));
    }
}

static void scope_callers(struct advice *a, const char *who, const struct spec_match *m)
{
    struct spec s;

    scope_literal(a, who, "user", m->user);
    scope_literal(a, who, "session", m->session);
    for (size_t i = 0; i < m->n_tags; i++) {
        scope_literal(a, who, arena_printf(&a->arena, "tag.%.*s", SLICE_FMT(m->tags[i].key)),
                      m->tags[i].value);
    }
    if (m->key.n > 0 && m->team.n > 0 && advice_read(a, KIND_KEY, m->key, &s) &&
        !slice_eq(s.key.team, m->team)) {
        advice_sayf(a, "%smatches no request, because the key %.*s is not in the team %.*s", who,
                    SLICE_FMT(m->key), SLICE_FMT(m->team));
    }
    if (m->team.n > 0 && m->org.n > 0 && advice_read(a, KIND_TEAM, m->team, &s) &&
        !slice_eq(s.team.org, m->org)) {
        advice_sayf(a, "%smatches no request, because the team %.*s is not in the org %.*s", who,
                    SLICE_FMT(m->team), SLICE_FMT(m->org));
    }
}

static void scope_match(struct advice *a, const struct advice_change *c, const char *who,
                        const struct spec_match *m, unsigned applies_to)
{
    scope_callers(a, who, m);
    if (!c->is_by_team) {
        advice_pattern_of_rule(a, who, m, applies_to);
    }
}

/* Whether the key @name itself gives its requests the user and the tags of @m. */
static bool scope_key_states(struct advice *a, struct slice name, const struct spec_match *m)
{
    size_t n_pinned = 0;
    struct spec s;

    if (!advice_read(a, KIND_KEY, name, &s)) {
        return false;
    }
    for (size_t i = 0; i < m->n_tags; i++) {
        for (size_t k = 0; k < s.key.n_pin_tags; k++) {
            n_pinned += slice_eq(s.key.pin_tags[k].key, m->tags[i].key) &&
                        slice_eq(s.key.pin_tags[k].value, m->tags[i].value);
        }
    }
    return n_pinned == m->n_tags && (m->user.n == 0 || slice_ieq(spec_key_owner(&s.key), m->user) ||
                                     slice_ieq(s.key.pin_user, m->user));
}

/* Returns true too if there are too many keys to tell. */
static bool scope_team_states(struct advice *a, struct slice team, const struct spec_match *m)
{
    for (struct slice key = SLICE(""); fsm_referrer_next(a->f, KIND_TEAM, team, KIND_KEY, &key);) {
        if (a->n_looks++ >= SCOPE_RESOURCES_MAX || scope_key_states(a, key, m)) {
            return true;
        }
    }
    return false;
}

/* It is not refused, because a login, a child key or a later key may still match. */
static void scope_card(struct advice *a, const char *who, const struct spec_ratecard *card)
{
    const struct spec_match *m = &card->match;
    struct slice team = SLICE("");
    bool is_stated;

    scope_callers(a, who, m);
    if (card->trust_headers || m->user.n + m->n_tags == 0) {
        return;
    }
    is_stated = m->key.n > 0 ? scope_key_states(a, m->key, m)
                             : m->team.n > 0 && scope_team_states(a, m->team, m);
    while (!is_stated && m->key.n + m->team.n == 0 &&
           fsm_referrer_next(a->f, KIND_ORG, m->org, KIND_TEAM, &team)) {
        is_stated = a->n_looks++ >= SCOPE_RESOURCES_MAX || scope_team_states(a, team, m);
    }
    if (!is_stated) {
        advice_sayf(a,
                    "%sno key in its scope has its %s, so only a login or a child key can match; "
                    "if your own backend sends %s, set trust_headers",
                    who, m->n_tags == 0 ? "user" : (m->user.n > 0 ? "user and tags" : "tags"),
                    m->user.n > 0 ? "x-quorate-user" : "x-quorate-metadata");
    }
}

static void scope_guardrail_spans(struct advice *a, const char *who, const struct spec_guardrail *g,
                                  struct slice team)
{
    struct spec s;

    if (!advice_read(a, KIND_TEAM, team, &s) ||
        (s.team.protect_records && !s.team.record_content)) {
        return;
    }
    for (size_t i = 0; i < g->n_checks; i++) {
        if (spec_check_is_outside(&g->checks[i]) && g->checks[i].action == SPEC_GUARD_REDACT) {
            advice_sayf(a,
                        "%swhat checks.%zu redacts stays in the spans of the team %.*s, because "
                        "no external check runs on spans",
                        who, i, SLICE_FMT(team));
        }
    }
}

static void scope_guardrail(struct advice *a, const char *who, const struct spec_guardrail *g)
{
    if (g->uninspectable_files == SPEC_FILES_BLOCK && g->only_logs) {
        advice_sayf(a, "%suninspectable_files: block refuses nothing while all checks only log",
                    who);
    }
    for (struct slice rest = g->asked ? SLICE("") : g->match.team; rest.n > 0;) {
        scope_guardrail_spans(a, who, g, split_next(&rest, ','));
    }
}

bool advice_concerns_key(struct slice spec)
{
    bool has_field = false;

    for (struct slice rest = SLICE("models allowed_ips byok require_targets");
         !has_field && rest.n > 0;) {
        has_field = body_is_given(body_member(body_of_text(spec), scan_word(&rest)));
    }
    return has_field;
}

static void scope_empty_list(struct advice *a, const char *who, const char *field, const char *what)
{
    advice_sayf(a, "%s%s: [] allows no %s; to allow all, remove the field", who, field, what);
}

static void scope_key(struct advice *a, const char *who, const struct spec_key *k)
{
    struct spec s;

    if (k->allows_no_model) {
        scope_empty_list(a, who, "models", "model");
    }
    if (k->allows_no_ip) {
        scope_empty_list(a, who, "allowed_ips", "address");
    }
    if (k->byok == SPEC_BYOK_ALLOW &&
        (k->require.n > 0 ||
         (k->team.n > 0 && advice_read(a, KIND_TEAM, k->team, &s) && s.team.require.n > 0))) {
        advice_sayf(a,
                    "%swith byok, require_targets assumes that a provider's labels also hold for "
                    "the client's own account there",
                    who);
    }
}

static void scope_tools(struct advice *a, const char *who, const struct spec_labels *required,
                        const struct spec_patterns *tools)
{
    if (required->n > 0 && tools->n > 0) {
        advice_sayf(a,
                    "%srequire_targets does not apply to MCP servers; list only those in tools "
                    "that may get its data",
                    who);
    }
}

/* A provider's region may be a part of a node's, as eu-west is of eu. */
static bool scope_has_region(const struct spec_labels *residency, struct slice region, bool or_part)
{
    for (size_t i = 0; i < residency->n; i++) {
        if (slice_glob(residency->of[i], region) ||
            (or_part && slice_starts(region, residency->of[i]))) {
            return true;
        }
    }
    return false;
}

static void scope_residency(struct advice *a, const char *who, const struct spec_team *t)
{
    const struct view_provider *p;
    bool has_server = false;

    if (t->residency.n == 0) {
        return;
    }
    for (const struct member *m = NULL; !has_server && (m = fsm_node_next(a->f, m)) != NULL;) {
        has_server = !m->gateway && scope_has_region(&t->residency, m->region, false);
    }
    if (!has_server) {
        advice_sayf(
            a, "%sno server is in a region of its residency, so its records cannot be stored%s",
            who,
            t->require.n > 0 ? "" : "; to restrict where prompts are sent, set require_targets");
        return;
    }
    for (size_t at = 0;
         t->require.n == 0 && (p = view_provider_next(advice_names(a), &at)) != NULL;) {
        if (p->spec.region.n > 0 && !scope_has_region(&t->residency, p->spec.region, true)) {
            advice_sayf(a,
                        "%sresidency covers only stored data, and does not keep prompts from the "
                        "provider %.*s in %.*s; set require_targets for that",
                        who, SLICE_FMT(p->name), SLICE_FMT(p->spec.region));
            return;
        }
    }
}

/* Returns a rule on all of the team's requests that needs their content, or NULL. */
static const char *scope_needs_content(struct advice *a, struct slice team)
{
    static const enum kind kinds[] = {KIND_BUDGET, KIND_GUARDRAIL};
    struct spec s;

    if (advice_read(a, KIND_TEAM, team, &s) &&
        (s.team.models.given || s.team.max_output_tokens > 0)) {
        return "its list of models or its output limit";
    }
    for (const enum kind *k = kinds; k < kinds + ARRAY_LEN(kinds); k++) {
        struct slice name = SLICE("");

        for (size_t n = 0;
             n < SCOPE_RULES_MAX && fsm_referrer_next(a->f, KIND_TEAM, team, *k, &name) &&
             advice_read(a, *k, name, &s);
             n++) {
            const struct spec_match *m = *k == KIND_BUDGET ? &s.budget.match : &s.guardrail.match;
            const bool needs = *k == KIND_BUDGET
                                   ? s.budget.mode == SPEC_MODE_HARD && s.budget.unit != UNIT_USD &&
                                         s.budget.unit != UNIT_REQUESTS
                                   : (s.guardrail.applies_to & SPEC_APPLIES_MODELS) != 0;

            if (needs &&
                m->provider.n + m->model.n + m->key.n + m->user.n + m->session.n + m->n_tags == 0) {
                return arena_printf(&a->arena, "the %s %.*s", kind_name(*k), SLICE_FMT(name));
            }
        }
    }
    return NULL;
}

static void scope_priced_call(struct advice *a, const char *who, const struct spec_priced_call *c)
{
    for (const struct slice *team = c->teams; team < c->teams + c->n_teams; team++) {
        const char *what = arena_printf(&a->arena, "%sthe team %.*s cannot make priced calls", who,
                                        SLICE_FMT(*team));
        const char *rule = advice_is_new(a, what) ? scope_needs_content(a, *team) : NULL;

        if (rule != NULL) {
            advice_sayf(a, "%s, because %s cannot judge them", what, rule);
        }
    }
}

static void scope_resource(struct advice *a, const struct advice_change *c,
                           const struct cmd_resource_op *op, const struct spec *s)
{
    const char *who =
        arena_printf(&a->arena, "%s %.*s: ", kind_name(op->kind), SLICE_FMT(op->name));

    if (s->kind == KIND_BUDGET || s->kind == KIND_LIMIT) {
        scope_match(a, c, who, s->kind == KIND_BUDGET ? &s->budget.match : &s->limit.match,
                    SPEC_APPLIES_MODELS | SPEC_APPLIES_TOOLS);
    } else if (s->kind == KIND_GUARDRAIL) {
        scope_match(a, c, who, &s->guardrail.match, s->guardrail.applies_to);
        scope_guardrail(a, who, &s->guardrail);
    } else if (s->kind == KIND_KEY && !s->key.revoked && !s->key.disabled) {
        scope_key(a, who, &s->key);
        scope_tools(a, who, &s->key.require, &s->key.tools);
    } else if (c->is_by_team) {
        return;
    } else if (s->kind == KIND_TEAM) {
        scope_residency(a, who, &s->team);
        scope_tools(a, who, &s->team.require, &s->team.tools);
    } else if (s->kind == KIND_EVALUATOR && s->evaluator.target == SPEC_EVALUATOR_REQUESTS) {
        advice_pattern_of_field(a, who, s, SLICE(""), s->evaluator.asked);
    } else if (s->kind == KIND_RATECARD) {
        scope_card(a, who, &s->ratecard);
        for (size_t i = 0; i < s->ratecard.n_rates; i++) {
            advice_pattern_of_field(a, who, s, SLICE(""), s->ratecard.rates[i].prices.model);
        }
    } else if (s->kind == KIND_PROVIDER) {
        for (size_t i = 0; i < s->provider.discounts.n; i++) {
            advice_pattern_of_field(a, who, s, op->name, s->provider.discounts.of[i].model);
        }
        for (size_t i = 0; i < s->provider.priced_calls.n; i++) {
            scope_priced_call(a, who, &s->provider.priced_calls.of[i]);
        }
    }
}

void advice_scopes(struct advice *a, const struct advice_change *c)
{
    static const bool has_scope[KIND_N_] = {
        [KIND_BUDGET] = true,   [KIND_LIMIT] = true,    [KIND_GUARDRAIL] = true,
        [KIND_KEY] = true,      [KIND_TEAM] = true,     [KIND_EVALUATOR] = true,
        [KIND_RATECARD] = true, [KIND_PROVIDER] = true, [KIND_WEBHOOK] = true};
    size_t n_read[KIND_N_] = {0}; /* Many keys must not hide a guardrail. */
    struct spec s;

    for (size_t i = 0; i < c->n; i++) {
        const struct cmd_resource_op *op = &c->ops[i];

        if (has_scope[op->kind] && !op->is_delete && !spec_is_child(op->name) &&
            n_read[op->kind]++ < SCOPE_RESOURCES_MAX && advice_read(a, op->kind, op->name, &s)) {
            scope_resource(a, c, op, &s);
        }
    }
}
