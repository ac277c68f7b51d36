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

const struct view_alias *view_alias_find(const struct view *v, const struct view_key *key,
                                         struct slice name)
{
    const struct view_alias *first =
        view_has_aliases(v) ? strmap_get(&v->routes->aliases, name) : NULL;
    const bool is_served = first != NULL && view_name_is_served(v, name);

    if (is_served && (key == NULL || view_key_allows_name(v, key, name) ||
                      strmap_get(&v->routes->map, name) != NULL)) {
        return NULL;
    }
    for (const struct view_alias *a = first; a != NULL && key != NULL; a = a->next) {
        if (view_key_allows_model(v, key, a->route->name)) {
            return a;
        }
    }
    return is_served ? NULL : first;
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
