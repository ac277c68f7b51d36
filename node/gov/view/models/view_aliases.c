/* Route aliases; see view_names.h. */
#include "node/gov/view/models/view_names.h"

#include "node/gov/view/view_i.h"

static void view_aliases_add(struct view_table *routes, const struct view_route *route,
                             const struct spec_patterns *names, bool is_of_target)
{
    for (size_t i = 0; i < names->n; i++) {
        struct view_alias *first = strmap_get(&routes->aliases, names->of[i]), **at = &first;
        const struct view_alias added = {.route = route,
                                         .of_targets = is_of_target ? names->of[i] : SLICE("")};

        while (*at != NULL && slice_cmp((*at)->route->name, route->name) < 0) {
            at = &(*at)->next;
        }
        if (*at == NULL || (*at)->route != route) {
            struct view_alias *rest = *at;

            *at = arena_dup(&routes->arena, &added, sizeof added);
            (*at)->next = rest;
            (void)strmap_put(&routes->aliases, names->of[i], first);
        }
    }
}

void view_aliases_index(struct view_table *routes)
{
    const struct strmap_entry *e;

    for (size_t i = 0; (e = strmap_next(&routes->map, &i)) != NULL;) {
        const struct view_route *r = e->value;

        view_aliases_add(routes, r, &r->spec.listed_as, false);
        view_aliases_add(routes, r, &r->spec.aliases, false);
        for (size_t k = 0; k < r->n; k++) {
            view_aliases_add(routes, r, &r->targets[k].spec->aliases, true);
        }
    }
}

bool view_name_is_served(const struct view *v, struct slice name)
{
    struct view_offers o;

    /* A prefix such as "gpt-" does not make "gpt-5 (EU)" or "gpt-5/azure" a model of its vendor. */
    return view_name_resolve(v, NULL, name, &o) &&
           (o.route != NULL || o.model.n < name.n ||
            (slice_find(name, ' ') == name.n && slice_find(name, '/') == name.n) ||
            view_table_listed(v->models, o.providers[0]->name, name) != NULL);
}

/* In LiteLLM a model's name wins over a wildcard, so it does among the routes of one import. */
static bool view_alias_wins(const struct view_alias *a, const struct view_route *other)
{
    const struct slice proxy = annotations_get(&a->route->spec.annotations, "litellm/proxy");

    return other != NULL && proxy.n > 0 &&
           slice_eq(proxy, annotations_get(&other->spec.annotations, "litellm/proxy"));
}

const struct view_alias *view_alias_find(const struct view *v, const struct view_key *key,
                                         struct slice name)
{
    const struct view_alias *first = strmap_get(&v->routes->aliases, name), *winner = NULL;
    const struct view_route *pattern;
    bool is_served, is_usable;

    if (first == NULL || strmap_get(&v->routes->map, name) != NULL) {
        return NULL;
    }
    pattern = view_route_find(v, name);
    is_served = view_name_is_served(v, name);
    is_usable = is_served && (key == NULL || view_key_allows_name(v, key, name));
    for (const struct view_alias *a = first; a != NULL; a = a->next) {
        const bool wins = !is_served || view_alias_wins(a, pattern);

        if ((wins || !is_usable) &&
            (key == NULL || view_key_allows_model(v, key, a->route->name))) {
            return a;
        }
        winner = winner == NULL && wins ? a : winner;
    }
    return winner;
}

struct slice view_name_unalias(const struct view *v, const struct view_key *key, struct slice name)
{
    const struct view_alias *a = view_alias_find(v, key, name);

    return a != NULL ? a->route->name : name;
}

bool view_has_aliases(const struct view *v)
{
    return v->routes->aliases.n_live > 0;
}

bool view_name_is_cached(const struct view *v, const struct view_key *key, struct slice name)
{
    const struct view_route *r =
        v->routes->n_caching > 0 ? view_route_find(v, view_name_unalias(v, key, name)) : NULL;

    return r != NULL && r->spec.cache.on;
}
