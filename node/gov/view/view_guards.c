/* Guardrails of a view. Their patterns are compiled elsewhere (node/policy/guardrails/rules.h). */
#include "node/gov/view/view_guards.h"

#include "base/log.h"
#include "node/gov/view/view_i.h"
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
        } else if (guard_rules_new(r.name, r.spec, r.revision, &g, &err) == 0) {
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

    return (m->team.n == 0 || slice_eq(m->team, name)) &&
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

        if (!g->asked && guard_rules_withholding(e->value) != NULL &&
            view_guard_covers(v, &g->match, team)) {
            found[(*ret_n)++] = e->value;
        }
    }
    return found;
}
