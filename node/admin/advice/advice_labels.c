/* Warns of evaluators and guardrails' checks whose provider lacks a label that the team or key
 * whose text they read requires. */
#include "base/check.h"
#include "base/text/split.h"
#include "node/admin/advice/advice_i.h"
#include "node/gov/view/models/view_names.h"
#include "node/gov/view/view_labels.h"

/* The raft loop has more to do than this. */
#define LABELS_SCANNED_MAX 20000
#define LABELS_SOURCES_MAX 256

struct labels_source { /* A team or a key with require_targets. */
    struct labels_source *next;
    const char *title;
    struct slice org, team, key;
    struct spec_labels required;
};

struct labels_search {
    struct advice *advice;
    struct labels_source *sources;
    size_t n;
    bool lacks_sources; /* All of them count, but they are listed only when they are needed. */
};

static bool labels_mentions(struct slice spec, const char *word)
{
    return slice_search(spec, slice_str(word)) < spec.n;
}

static void labels_add_source(struct labels_search *q, enum kind kind, struct slice name,
                              struct slice json)
{
    struct advice *a = q->advice;
    struct labels_source source = {q->sources, .team = name};
    struct spec s;

    if (q->n == LABELS_SOURCES_MAX || !labels_mentions(json, "require_targets") ||
        !advice_read(a, kind, name, &s) || (kind == KIND_KEY && s.key.revoked)) {
        return;
    }
    source.title = arena_printf(&a->arena, "%s %.*s", kind_name(kind), SLICE_FMT(name));
    source.required = kind == KIND_KEY ? s.key.require : s.team.require;
    if (kind == KIND_KEY) {
        source.key = name;
        source.team = s.key.team;
    }
    if (advice_read(a, KIND_TEAM, source.team, &s)) {
        source.org = s.team.org;
    }
    if (source.required.n > 0) {
        q->sources = arena_dup(&a->arena, &source, sizeof source);
        q->n++;
    }
}

static void labels_add_sources(struct labels_search *q, enum kind kind)
{
    struct resource r = {0};

    for (size_t i = 0; i < LABELS_SCANNED_MAX && fsm_next(q->advice->f, kind, &r); i++) {
        labels_add_source(q, kind, r.name, r.spec);
    }
}

static bool labels_route_meets(const struct view_route *r, const struct spec_labels *required,
                               int depth)
{
    for (const struct view_target *t = r->targets; t < r->targets + r->n; t++) {
        if (t->provider != NULL ? view_labels_lacking(required, &t->provider->spec, t->spec).n == 0
                                : t->route != NULL && depth < ROUTE_DEPTH_MAX &&
                                      labels_route_meets(t->route, required, depth + 1)) {
            return true;
        }
    }
    return false;
}

/* A name that leads nowhere has a warning of its own. */
static bool labels_are_met(struct advice *a, const struct spec_check *c,
                           const struct spec_labels *required)
{
    struct view_offers o = {.n = 0};

    if (c->provider.n > 0) {
        o.providers[0] = view_provider_find(advice_names(a), c->provider);
        o.n = o.providers[0] != NULL;
    } else if (!view_name_resolve(advice_names(a), NULL, c->model, &o)) {
        return true;
    }
    for (size_t i = 0; i < o.n; i++) {
        if (view_labels_lacking(required, &o.providers[i]->spec, NULL).n == 0) {
            return true;
        }
    }
    return o.route != NULL && labels_route_meets(o.route, required, 1);
}

static const char *labels_effect(enum kind kind, const struct spec_check *c)
{
    if (kind == KIND_EVALUATOR) {
        return "so its text is not scored";
    }
    return c->open || c->action == SPEC_GUARD_LOG
               ? "so its requests skip the check"
               : "so the check cannot run and blocks its requests";
}

/* @c says where the resource @r sends the text of the requests that @m selects. */
static void labels_check(struct labels_search *q, const struct resource *r,
                         const struct spec_match *m, const struct spec_check *c)
{
    const struct slice to = c->provider.n > 0 ? c->provider : c->model;
    struct advice *a = q->advice;
    struct slice team = m->team;
    struct spec key;

    if (q->lacks_sources) {
        q->lacks_sources = false;
        labels_add_sources(q, KIND_TEAM);
        labels_add_sources(q, KIND_KEY);
    }
    if (q->n > 0 && m->key.n > 0 && advice_read(a, KIND_KEY, m->key, &key)) {
        team = key.key.team;
    }
    for (const struct labels_source *s = q->sources; s != NULL; s = s->next) {
        const char *text = NULL;

        if ((m->org.n > 0 && !slice_eq(m->org, s->org)) || !match_allows(team, s->team) ||
            (m->key.n > 0 && s->key.n > 0 && !slice_eq(m->key, s->key))) {
            continue;
        }
        if (c->url.n > 0) {
            text = arena_printf(&a->arena,
                                "guardrail %.*s: a check's url gets the text of the %s whatever "
                                "its require_targets; name a provider with the labels instead",
                                SLICE_FMT(r->name), s->title);
        } else if (!labels_are_met(a, c, &s->required)) {
            text = arena_printf(&a->arena,
                                "%s %.*s: %.*s lacks a label in the require_targets of the %s, %s; "
                                "use a provider that has the labels",
                                kind_name(r->kind), SLICE_FMT(r->name), SLICE_FMT(to), s->title,
                                labels_effect(r->kind, c));
        }
        if (text != NULL && advice_is_new(a, text)) {
            advice_say(a, slice_str(text));
        }
    }
}

static struct slice labels_judge_model(struct advice *a, const struct spec_evaluator *e)
{
    const struct spec_prompt_text *text = NULL;
    struct slice rest = e->prompt;
    struct spec s;

    if (e->model.n == 0 && rest.n > 0 && advice_read(a, KIND_PROMPT, split_next(&rest, '@'), &s)) {
        text = prompt_version(&s.prompt, rest);
    }
    return text != NULL ? text->model : e->model;
}

static void labels_check_resource(struct labels_search *q, const struct resource *r)
{
    struct spec s;

    if (r->kind == KIND_EVALUATOR && advice_read(q->advice, r->kind, r->name, &s) &&
        s.evaluator.team.n > 0) {
        const struct spec_check judge = {.model = labels_judge_model(q->advice, &s.evaluator)};

        if (judge.model.n > 0) {
            labels_check(q, r, &(struct spec_match){.team = s.evaluator.team}, &judge);
        }
    } else if (r->kind == KIND_GUARDRAIL &&
               (labels_mentions(r->spec, "webhook") || labels_mentions(r->spec, "model")) &&
               advice_read(q->advice, r->kind, r->name, &s)) {
        for (size_t i = 0; i < s.guardrail.n_checks; i++) {
            if (spec_check_is_outside(&s.guardrail.checks[i])) {
                labels_check(q, r, &s.guardrail.match, &s.guardrail.checks[i]);
            }
        }
    }
}

static void labels_check_all(struct labels_search *q)
{
    static const enum kind kinds[] = {KIND_GUARDRAIL, KIND_EVALUATOR};

    for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
        for (struct resource r = {0};
             (q->lacks_sources || q->n > 0) && fsm_next(q->advice->f, kinds[i], &r);) {
            labels_check_resource(q, &r);
        }
    }
}

void advice_labels_written(struct advice *a, const struct advice_change *c)
{
    struct labels_search all = {a, .lacks_sources = true}, written = {.advice = a};

    for (const struct cmd_resource_op *op = c->ops; op < c->ops + c->n; op++) {
        if (op->is_delete) {
            continue;
        }
        if (op->kind == KIND_TEAM || op->kind == KIND_KEY) {
            labels_add_source(&written, op->kind, op->name, op->spec);
        } else {
            labels_check_resource(
                &all, &(struct resource){.kind = op->kind, .name = op->name, .spec = op->spec});
        }
    }
    labels_check_all(&written);
}

void advice_labels_effects(struct advice *a, const struct advice_change *c)
{
    for (const struct cmd_resource_op *op = c->ops; op < c->ops + c->n; op++) {
        if (op->kind == KIND_PROVIDER || op->kind == KIND_ROUTE || op->kind == KIND_SETTING) {
            labels_check_all(&(struct labels_search){a, .lacks_sources = true});
            return;
        }
    }
}
