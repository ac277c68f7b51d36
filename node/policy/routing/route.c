#include "node/policy/routing/route.h"

#include "base/check.h"
#include "node/gov/view/models/view_gemini.h"
#include "node/gov/view/models/view_names.h"
#include "node/policy/routing/route_gemini.h"
#include "node/policy/routing/route_i.h"

#define ROUTE_SHORT_BYTES 16384 /* Prompts up to this size fit every model. */

/* Prefers the client's dialect if the provider supports it, because that needs no translation. An
 * attempt changes to OpenAI's other API if the model's profile requires it. */
static inline enum dialect route_dialect(const struct view_provider *p, enum dialect client)
{
    bool responses = p->spec.responses && client == DIALECT_RESPONSES;

    switch (p->spec.dialect) {
    case SPEC_DIALECT_OPENAI:
        return responses ? DIALECT_RESPONSES : DIALECT_OPENAI;
    case SPEC_DIALECT_ANTHROPIC:
        return DIALECT_ANTHROPIC;
    case SPEC_DIALECT_GEMINI:
        return DIALECT_GEMINI;
    case SPEC_DIALECT_BEDROCK:
        return DIALECT_BEDROCK;
    case SPEC_DIALECT_SIM: /* The simulator supports both. */
        return client == DIALECT_ANTHROPIC ? DIALECT_ANTHROPIC : DIALECT_OPENAI;
    }
    UNREACHABLE();
}

enum dialect route_native_dialect(const struct view_provider *p)
{
    return route_dialect(p, DIALECT_OPENAI);
}

void route_prefer_gemini_api(struct route_plan *p)
{
    for (size_t i = 0; i < p->n; i++) {
        struct candidate *c = &p->candidates[i];
        if (view_gemini_is_beside(c->provider, c->model)) {
            c->dialect = DIALECT_GEMINI;
        }
    }
}

static void route_add(struct route_walk *w, const struct view_provider *provider,
                      struct slice model)
{
    const enum dialect client = w->q->dialect;
    const bool is_native = client == DIALECT_GEMINI && view_gemini_is_beside(provider, model);

    w->plan->candidates[w->plan->n++] =
        (struct candidate){.provider = provider,
                           .model = model,
                           .named = w->q->model,
                           .dialect = is_native ? client : route_dialect(provider, client)};
}

/* Returns false if the target lacks a required label. */
static bool route_is_eligible(struct route_walk *w, const struct view_provider *p,
                              struct view_target *t)
{
    struct slice missing =
        w->n_wanted > 0 ? route_missing_label(w, p, t != NULL ? t->spec : NULL) : SLICE("");

    if (missing.n == 0) {
        return true;
    }
    w->plan->unmet = missing;
    if (w->q->notes != NULL && t != NULL) {
        route_note(w->q->notes, t, "skipped: it lacks %.*s", SLICE_FMT(missing));
    }
    return false;
}

/* Estimates tokens from bytes. Requests with media are exempt: images are many bytes but few
 * tokens. */
static bool route_exceeds_context(const struct route_request *q, const struct view_target *t)
{
    uint64_t bytes = q->chat->body_bytes;
    const struct spec_model *m =
        bytes > ROUTE_SHORT_BYTES && !q->chat->media ? view_model_now(t->price, q->wall_ms) : NULL;

    return m != NULL && m->max_input_tokens > 0 && bytes / 4 > (uint64_t)m->max_input_tokens;
}

/* Models that seem too small go last but are not dropped, because the catalog may be out of
 * date. */
static void route_demote_too_small(struct route_plan *p)
{
    size_t n = 0;

    for (size_t i = 0; i < p->n; i++) {
        struct candidate c = p->candidates[i];
        if (!c.tight) {
            memmove(&p->candidates[n + 1], &p->candidates[n], (i - n) * sizeof c);
            p->candidates[n++] = c;
        }
    }
}

static void route_add_target(struct route_walk *w, const struct view_route *r,
                             struct view_target *t, const char *why)
{
    struct candidate *c = &w->plan->candidates[w->plan->n];

    if (route_is_eligible(w, t->provider, t)) {
        route_add(w, t->provider, t->spec->model);
        c->route = r;
        c->target = t;
        c->outer = w->outer;
        c->group = w->group;
        c->retries = w->retries;
        c->tight = route_exceeds_context(w->q, t);
        c->why = c->tight ? "last, because the prompt is too long for it" : why;
        c->lenient = r->spec.unsupported == SPEC_UNSUPPORTED_DROP;
    }
}

static void route_walk(struct route_walk *w, const struct view_route *r, int depth);

static void route_walk_nested(struct route_walk *w, const struct view_route *r,
                              const struct view_route *nested, int depth)
{
    const struct route_chain link = {r, w->outer};

    w->outer = arena_dup(w->arena, &link, sizeof link);
    route_walk(w, nested, depth + 1);
    w->outer = link.outer;
}

static void route_walk(struct route_walk *w, const struct view_route *r, int depth)
{
    const uint16_t group = w->group;
    const uint8_t retries = w->retries;
    uint8_t order[ROUTE_TARGETS_MAX];
    size_t n = r->spec.targets.n;
    const char *why, *why_next;

    ASSERT(n <= ROUTE_TARGETS_MAX);
    if (r->spec.strategy == SPEC_ROUTE_QUALITY) {
        why = route_quality_order(w, r, order);
        why_next = "by measured quality";
    } else {
        route_order(w, r, order);
        why = why_next = route_order_name(w, r);
    }
    for (size_t k = 0; k < r->n; k++, why = why_next) {
        struct view_target *t = &r->targets[k < n ? order[k] : k];
        const char *failed = r->picky ? route_when(w->q, t) : NULL;
        if (k >= n) {
            w->group = (uint16_t)++w->plan->n_groups;
            w->retries = t->route != NULL ? (uint8_t)t->route->spec.retries_max : 0;
        }
        if (failed != NULL) {
            if (w->q->notes != NULL) {
                route_note(w->q->notes, t, "skipped: %s does not match", failed);
            }
        } else if (t->provider != NULL) {
            route_add_target(w, r, t, k < n ? why : ROUTE_WHY_FALLBACK);
        } else if (t->route != NULL && depth < ROUTE_DEPTH_MAX) {
            route_walk_nested(w, r, t->route, depth);
        }
    }
    w->group = group;
    w->retries = retries;
}

/* A pattern is walked as a copy with the requested model. Candidates refer to the view's own route,
 * because an attempt can outlive the request's arena. */
static void route_walk_root(struct route_walk *w, const struct view_route *r)
{
    const struct view_route *bound = view_route_bind(w->q->view, r, w->q->model, w->arena);

    route_walk(w, bound, 1);
    for (size_t i = 0; bound != r && i < w->plan->n; i++) {
        struct candidate *c = &w->plan->candidates[i];
        c->route = c->route == bound ? r : c->route;
    }
}

static void route_require(struct route_walk *w)
{
    w->n_wanted = view_requires(w->q->view, w->q->key, w->wanted) ? 2 : 0;
    if (w->q->quoted != NULL) {
        w->wanted[w->n_wanted++] = w->q->quoted;
    }
    if (w->q->wants != NULL) {
        w->wanted[w->n_wanted++] = w->q->wants;
    }
}

static void route_keep_aliased(struct route_plan *p, struct slice alias)
{
    size_t n = 0;

    for (const struct candidate *c = p->candidates; c < p->candidates + p->n; c++) {
        const struct spec_patterns *names = &c->target->spec->aliases;
        bool has = false;

        for (size_t i = 0; i < names->n && !has; i++) {
            has = slice_eq(names->of[i], alias);
        }
        if (has) {
            p->candidates[n++] = *c;
        }
    }
    p->n = n;
}

int route_plan(const struct route_request *q, struct arena *a, struct route_plan *ret)
{
    struct route_walk w = {.q = q, .plan = ret, .arena = a};
    struct view_offers offers;
    const bool is_served = view_name_resolve(q->view, q->key, q->model, &offers);
    const struct view_route *route = offers.route;

    *ret = (struct route_plan){.retries_max = ROUTE_RETRIES_DEFAULT, .route = route};
    route_require(&w);
    if (route != NULL) {
        const struct spec_route *s = &route->spec;
        ret->candidates = arena_alloc(a, (route->n_most + 1) * sizeof *ret->candidates);
        ret->retries_max = (unsigned)s->retries_max;
        ret->attempts_max = (unsigned)s->attempts_max;
        ret->timeouts =
            (struct fetch_timeouts){s->connect_ms, s->first_byte_ms, s->idle_ms, s->total_ms};
        route_walk_root(&w, route);
        if (q->alias.n > 0) {
            route_keep_aliased(ret, q->alias);
        }
        if (q->chat->body_bytes > ROUTE_SHORT_BYTES) {
            route_demote_too_small(ret);
        }
        if (ret->affinity.placement != 0) {
            route_find_home(&w);
        }
        return 0;
    }
    if (!is_served) {
        return Q_ENOTFOUND;
    }
    ret->candidates = arena_alloc(a, sizeof *ret->candidates);
    for (size_t i = 0; i < offers.n && ret->n == 0; i++) {
        if (route_is_eligible(&w, offers.providers[i], NULL)) {
            route_add(&w, offers.providers[i], offers.model);
        }
    }
    return 0;
}

static void route_inherit_timeouts(struct fetch_timeouts *t, const struct spec_route *s)
{
    t->connect_ms = t->connect_ms > 0 ? t->connect_ms : s->connect_ms;
    t->first_byte_ms = t->first_byte_ms > 0 ? t->first_byte_ms : s->first_byte_ms;
    t->idle_ms = t->idle_ms > 0 ? t->idle_ms : s->idle_ms;
    t->total_ms = t->total_ms > 0 ? t->total_ms : s->total_ms;
}

struct fetch_timeouts route_timeouts(const struct route_plan *p, const struct candidate *c)
{
    const struct route_chain own = {c->route, c->outer};
    struct fetch_timeouts t = {0};

    if (c->route == NULL || c->route == p->route) {
        return p->timeouts;
    }
    for (const struct route_chain *it = &own; it != NULL; it = it->outer) {
        route_inherit_timeouts(&t, &it->route->spec);
    }
    if (p->route != NULL) { /* It is not on the chain of a client's own fallback. */
        route_inherit_timeouts(&t, &p->route->spec);
    }
    return t;
}

uint64_t route_first_token_ms(const struct route_plan *p, const struct candidate *c)
{
    const struct route_chain own = {c->route, c->outer};
    struct fetch_timeouts t;

    for (const struct route_chain *it = c->route != NULL ? &own : NULL; it != NULL;
         it = it->outer) {
        if (it->route->spec.first_token_ms > 0) {
            return it->route->spec.first_token_ms;
        }
    }
    if (p->route != NULL && p->route->spec.first_token_ms > 0) {
        return p->route->spec.first_token_ms;
    }
    /* A provider that sends only keep-alives gets as long as one that sends nothing. */
    t = route_timeouts(p, c);
    return t.first_byte_ms > 0 && t.idle_ms > 0 ? t.first_byte_ms + t.idle_ms : 0;
}
