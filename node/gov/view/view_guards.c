/* Guardrails of a view. Their patterns are compiled elsewhere (node/policy/guardrails/rules.h). */
#include "node/gov/view/view_guards.h"

#include "base/log.h"
#include "base/text/split.h"
#include "node/gov/view/models/view_identity.h"
#include "node/gov/view/view_i.h"
#include "node/gov/view/view_search.h"
#include "node/policy/guardrails/rules.h"

static void view_guard_free(void *entry)
{
    guard_rules_unref(entry);
}

/* What has not changed is not compiled again. */
struct view_table *view_build_guards(const struct fsm *f, const struct view_table *old,
                                     uint64_t stamp)
{
    struct view_table *t = view_table_new(stamp);

    t->entry_free = view_guard_free;
    for (struct resource r = {0}; fsm_next(f, KIND_GUARDRAIL, &r);) {
        struct guard_rules *g = old != NULL ? strmap_get(&old->map, r.name) : NULL;
        struct errmsg err = {{0}};
        if (g != NULL && guard_rules_revision(g) == r.revision) {
            (void)strmap_put(&t->map, r.name, guard_rules_ref(g));
        } else if (guard_rules_new(r.name, r.spec, r.revision, g, &g, &err) == 0) {
            (void)strmap_put(&t->map, r.name, g);
        } else {
            LOG_ERROR("a guardrail is not understood by this version and is not used here",
                      LOG_SLICE("name", r.name), LOG_STR("why", err.text));
        }
    }
    return t;
}

struct guard_rules *view_guard_named(const struct view *v, struct slice name)
{
    return strmap_get(&v->guards->map, name);
}

static bool view_guard_covers(const struct view *v, const struct spec_match *m, struct slice name)
{
    const struct view_team *team = view_team_find(v, &(struct view_key){.spec.team = name});
    const struct view_key *key = m->key.n > 0 ? view_key_find(v, m->key) : NULL;

    return match_allows(m->team, name) &&
           (m->org.n == 0 || (team != NULL && slice_eq(m->org, team->org))) &&
           (m->key.n == 0 || (key != NULL && slice_eq(key->spec.team, name)));
}

struct guard_rules **view_guards_of_team(const struct view *v, struct slice team, struct arena *a,
                                         size_t *ret_n)
{
    struct guard_rules **found = arena_alloc(a, (v->guards->map.n_live + 1) * sizeof *found);
    struct strmap_entry *e;

    *ret_n = 0;
    for (size_t i = 0; (e = strmap_next(&v->guards->map, &i)) != NULL;) {
        const struct spec_guardrail *g = guard_rules_spec(e->value);
        struct guard_rules *serving = guard_rules_serving(e->value);

        if (!g->asked && guard_rules_withholding(serving) != NULL &&
            view_guard_covers(v, &g->match, team)) {
            found[(*ret_n)++] = serving;
        }
    }
    return found;
}

/* --- the guardrails of a request --- */

/* Routes in routes have no circles (raft/state/fsm_route.c). */
static bool view_guards_route(const struct view *v, const struct spec_match *m,
                              const struct view_route *r, struct slice asked)
{
    for (size_t i = 0; r != NULL && i < r->n; i++) {
        const struct spec_target *t = r->targets[i].spec;
        if (t->route.n > 0 ? view_guards_route(v, m, r->targets[i].route, asked)
                           : view_matches_model(v, m, asked, t->provider, t->model)) {
            return true;
        }
    }
    return false;
}

/* The name that the client asks for, or a model that it may lead to. */
static bool view_guards_model(const struct view *v, const struct spec_match *m, struct slice asked)
{
    size_t slash = slice_find(asked, '/');

    return m->model.n == 0 || match_globs(m, asked) ||
           view_guards_route(v, m, view_route_find(v, asked), asked) ||
           (slash < asked.n &&
            view_matches_model(v, m, asked, slice_of(asked.p, slash),
                               slice_of(asked.p + slash + 1, asked.n - slash - 1)));
}

/* A request can only add to what is for it anyway. */
static bool view_guards_named(const struct view_facts *f, struct slice name)
{
    for (size_t i = 0; i < f->n_guards; i++) {
        if (slice_eq(f->guards[i], name)) {
            return true;
        }
    }
    return false;
}

bool view_guards_caller(const struct spec_guardrail *g, const struct view_search *s,
                        const struct view_facts *f)
{
    return !g->asked && view_matches_key(&g->match, s) &&
           (view_matches_facts(&g->match, f, f, false) ||
            (f->counted != NULL &&
             view_matches_facts(&g->match, f, f->counted, view_matches_owner(s, &g->match))));
}

static bool view_guards_way(const struct view *v, const struct spec_match *m,
                            const struct view_way *way)
{
    for (size_t i = 0; i < way->n_names; i++) {
        if (view_matches_model(v, m, way->names[i], way->provider, way->model)) {
            return true;
        }
    }
    return false;
}

bool view_has_guards(const struct view *v)
{
    return v->guards->map.n_live > 0;
}

bool view_guards_on_way(const struct view *v, const struct view_key *k, const struct view_facts *f,
                        const struct view_way *way, struct guard_rules **ret, size_t max,
                        size_t *ret_n)
{
    const struct view_search s = {.view = v, .key = k, .team = view_team_find(v, k)};
    struct strmap_entry *e;

    *ret_n = 0;
    for (size_t i = 0; (e = strmap_next(&v->guards->map, &i)) != NULL;) {
        const struct spec_guardrail *g = guard_rules_spec(e->value);
        if ((g->applies_to & SPEC_APPLIES_MODELS) == 0 ||
            g->match.model.n + g->match.provider.n == 0 || !view_guards_caller(g, &s, f)) {
            continue;
        }
        if (!view_guards_way(v, &g->match, way)) {
            if (view_misses_model(f, &g->match, way->provider)) {
                coverage_miss(f->notes,
                              coverage_find(v, KIND_GUARDRAIL, guard_rules_name(e->value)),
                              COVERAGE_UNKNOWN_MODEL);
            }
            continue;
        }
        if (*ret_n == max) {
            return false;
        }
        ret[(*ret_n)++] = guard_rules_serving(e->value);
    }
    return true;
}

bool view_guards_of_tool(const struct view *v, const struct view_key *k, const struct view_facts *f,
                         struct guard_rules **ret, size_t max, size_t *ret_n)
{
    struct view_search s = {.view = v, .key = k};
    struct slice tool = f->asked, provider;
    struct strmap_entry *e;

    *ret_n = 0;
    if (v->guards->map.n_live == 0) {
        return true;
    }
    s.team = view_team_find(v, k);
    provider = split_next(&tool, '/');
    for (size_t i = 0; (e = strmap_next(&v->guards->map, &i)) != NULL;) {
        const struct spec_guardrail *g = guard_rules_spec(e->value);
        if ((g->applies_to & SPEC_APPLIES_TOOLS) == 0 ||
            (!view_guards_named(f, guard_rules_name(e->value)) &&
             !(view_guards_caller(g, &s, f) &&
               (f->asked.n == 0 || view_matches_model(v, &g->match, f->asked, provider, tool))))) {
            continue;
        }
        if (*ret_n == max) {
            return false;
        }
        ret[(*ret_n)++] = guard_rules_serving(e->value);
    }
    return true;
}

bool view_guard_exists(const struct view *v, struct slice name)
{
    return strmap_get(&v->guards->map, name) != NULL;
}

bool view_guards_find(const struct view *v, const struct view_key *k, const struct view_facts *f,
                      struct guard_rules **ret, size_t max, size_t *ret_n)
{
    struct view_search s = {.view = v, .key = k};
    struct strmap_entry *e;

    *ret_n = 0;
    if (v->guards->map.n_live == 0) {
        return true;
    }
    s.team = view_team_find(v, k);
    for (size_t i = 0; (e = strmap_next(&v->guards->map, &i)) != NULL;) {
        struct guard_rules *g = e->value;
        const struct spec_match *m = &guard_rules_spec(g)->match;
        if ((guard_rules_spec(g)->applies_to & SPEC_APPLIES_MODELS) == 0) {
            continue;
        }
        if (!view_guards_named(f, guard_rules_name(g)) &&
            (m->provider.n > 0 || !view_guards_caller(guard_rules_spec(g), &s, f) ||
             !view_guards_model(v, m, f->asked))) {
            continue;
        }
        if (*ret_n == max) {
            return false;
        }
        ret[(*ret_n)++] = guard_rules_serving(g);
    }
    return true;
}
