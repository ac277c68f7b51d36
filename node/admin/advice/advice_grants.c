#include "node/admin/advice/advice_grants.h"

#include "node/admin/advice/advice_spelling.h"
#include "raft/state/fsm.h"

#define GRANTS_SPELT_BYTES_MIN 5 /* Shorter names are all alike. */

struct grants_search {
    const struct view *view;
    struct view_key key;
    bool found;
};

static bool grants_try(void *arg, struct slice id, struct slice owner)
{
    struct grants_search *s = arg;

    (void)owner;
    s->found = view_name_for_key(s->view, &s->key, id).n > 0;
    return !s->found;
}

/* A provider takes any name and a route may be a pattern, so a matching start is enough there. */
static bool grants_may_match(const struct fsm *f, const struct view *v, struct slice glob)
{
    struct grants_search s = {.view = v,
                              .key = {.spec = {.team = SLICE(""), .models = &glob, .n_models = 1}}};
    struct slice start = slice_of(glob.p, slice_find(glob, '*'));
    const struct view_provider *p;

    start.n = slice_find(start, '?');
    for (size_t at = 0; !s.found && (p = view_provider_next(v, &at)) != NULL;) {
        s.found = slice_starts(p->name, start);
    }
    for (struct resource r = {0}; !s.found && fsm_next(f, KIND_ROUTE, &r);) {
        s.found = spec_is_pattern(r.name) && (r.name.p[0] == '*' || slice_starts(r.name, start));
    }
    if (!s.found) {
        view_models_each(v, grants_try, &s);
    }
    return s.found;
}

static bool grants_team_allows(const struct view *v, const struct spec_patterns *team,
                               struct slice name)
{
    const struct view_key key = {
        .spec = {.team = SLICE(""), .models = team->of, .n_models = team->n}};

    return team->n > 0 &&
           (view_key_allows_name(v, &key, name) || view_name_for_key(v, &key, name).n > 0);
}

const char *advice_grants_fault(const struct fsm *f, const struct view *v, struct slice entry,
                                const struct spec_patterns *team, struct arena *a)
{
    struct view_offers o;
    const bool is_served = view_name_resolve(v, NULL, entry, &o);
    struct slice meant = SLICE("");

    if (slice_starts(entry, SLICE("!"))) {
        return "excludes nothing, because models is an allowlist; to block a model, give it a rate "
               "limit of 0";
    }
    if (view_name_is_glob(entry)) {
        return is_served || grants_may_match(f, v, entry) ? NULL : "matches no route or model";
    }
    if (!is_served) {
        return view_alias_find(v, NULL, entry) != NULL
                   ? "is an alias, which allows nothing; use the name of its route"
                   : "not found; use a route name or provider/model";
    }
    if (team != NULL && team->given && !grants_team_allows(v, team, entry)) {
        return "is not among the models of the key's team";
    }
    if (o.n > 0 && o.providers[0]->biller != NULL && view_offers_price(v, &o, 0) == NULL) {
        meant = advice_meant(slice_str(o.providers[0]->biller->name), o.model);
    } else if (o.n > 0 && o.model.n >= GRANTS_SPELT_BYTES_MIN &&
               view_offers_price(v, &o, 0) == NULL) {
        const struct slice listed = advice_meant_listed(v, entry, a);
        const size_t start = entry.n - o.model.n;

        if (slice_starts(listed, slice_of(entry.p, start))) {
            meant = slice_of(listed.p + start, listed.n - start);
        }
    }
    return meant.n == 0 ? NULL
                        : arena_printf(a, "is not in the price list. Did you mean %.*s%.*s?",
                                       (int)(entry.n - o.model.n), entry.p, SLICE_FMT(meant));
}
