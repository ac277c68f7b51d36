/* Routes of a view: names become pointers, so that a request that is sent looks nothing up. */
#include "base/log.h"
#include "base/tz.h"
#include "node/gov/permit/permit.h"
#include "node/gov/view/view_i.h"

struct view_routes {
    struct view_table *table;
    const struct view_table *providers, *models, *limits;
};

/* By whose clock the target's hours are. */
static const struct tz *view_zone(struct view_routes *b, const struct spec_when *w)
{
    struct tz *zone;
    struct errmsg err;

    if ((w->days == 0 && w->from_min == w->until_min) || slice_eq(w->tz, SLICE("UTC"))) {
        return NULL;
    }
    zone = arena_zalloc(&b->table->arena, sizeof *zone);
    if (tz_load(w->tz, &b->table->arena, zone, &err) != 0) {
        LOG_WARN("a time zone is not installed on this node: using UTC", LOG_SLICE("tz", w->tz),
                 LOG_STR("why", err.text));
        return NULL;
    }
    return zone;
}

/* Every view that shares these routes has the same providers, so its limits hold these permits. */
static void view_link_permits(struct view_routes *b, struct view_target *t)
{
    char bytes[PERMIT_KEY_BYTES];
    const struct view_limit *l = strmap_get(
        &b->limits->map, permit_key(bytes, KIND_PROVIDER, METER_CONCURRENCY, t->provider->name));

    if (l != NULL) {
        t->permits = arena_dup(&b->table->arena, l->permits, sizeof l->permits);
        t->n_permits = l->n;
    }
}

static void view_link_target(struct view_routes *b, struct view_route *r,
                             const struct spec_target *spec)
{
    struct view_target *t = &r->targets[r->n++];

    t->spec = spec;
    t->hash = slice_hash(spec->route, slice_hash(spec->model, slice_hash(spec->provider, 0)));
    if (spec->variant.n > 0) {
        t->hash = slice_hash(spec->variant, t->hash);
    }
    t->zone = view_zone(b, &spec->when);
    if (spec->route.n > 0) {
        t->route = strmap_get(&b->table->map, spec->route);
    } else {
        t->provider = strmap_get(&b->providers->map, spec->provider);
    }
    if (t->provider != NULL) {
        t->price = view_table_model(b->models, spec->provider, spec->model);
        t->searches = vendor_searches(t->provider->biller, t->provider->spec.dialect, spec->model);
        view_link_permits(b, t);
    }
    r->picky = r->picky || spec->when.is_said || spec->region.n > 0 ||
               (t->provider != NULL && t->provider->spec.region.n > 0);
}

/* The state machine lets neither circles nor deep trees in. */
static size_t view_count(const struct view_route *r, int depth)
{
    size_t n = 0;

    for (size_t i = 0; i < r->n && depth <= ROUTE_DEPTH_MAX; i++) {
        const struct view_target *t = &r->targets[i];
        n += t->route != NULL ? view_count(t->route, depth + 1) : t->provider != NULL;
    }
    return n;
}

struct view_table *view_build_routes(const struct fsm *f, const struct view_table *providers,
                                     const struct view_table *models,
                                     const struct view_table *limits, uint64_t stamp)
{
    struct view_routes b = {view_table_new(stamp), providers, models, limits};
    struct strmap_entry *e;
    struct spec s;

    for (struct resource r = {0}; fsm_next(f, KIND_ROUTE, &r);) {
        if (view_parse(&b.table->arena, &r, &s)) {
            struct view_route *route = arena_zalloc(&b.table->arena, sizeof *route);
            route->name = arena_slice(&b.table->arena, r.name);
            route->revision = r.revision;
            route->spec = s.route;
            b.table->n_changing += s.route.transform.on;
            b.table->n_caching += s.route.cache.on;
            strmap_put(&b.table->map, route->name, route);
        }
    }
    for (size_t i = 0; (e = strmap_next(&b.table->map, &i)) != NULL;) {
        struct view_route *r = e->value;
        const struct spec_route *spec = &r->spec;
        r->targets = arena_zalloc(&b.table->arena,
                                  (spec->targets.n + spec->fallbacks.n + 1) * sizeof *r->targets);
        for (size_t k = 0; k < spec->targets.n; k++) {
            view_link_target(&b, r, &spec->targets.of[k]);
        }
        for (size_t k = 0; k < spec->fallbacks.n; k++) {
            view_link_target(&b, r, &spec->fallbacks.of[k]);
        }
    }
    for (size_t i = 0; (e = strmap_next(&b.table->map, &i)) != NULL;) {
        struct view_route *r = e->value;
        r->n_most = view_count(r, 1);
    }
    view_patterns_index(b.table);
    view_aliases_index(b.table);
    return b.table;
}
