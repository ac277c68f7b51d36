/* What a change means to the ways of requests: routes lead to routes, and teams and keys require
 * labels of the provider that responds. What could never work is refused, with the field and the
 * reason. */
#include <stdio.h>

#include "raft/state/fsm_i.h"

/* --- routes in routes --- */

struct route_way { /* From the route that is looked at down to this one. */
    const struct route_way *up;
    struct slice name;
};

struct route_look {
    struct fsm *f;
    size_t n;       /* Whom it can ask. */
    char place[48]; /* "fallbacks.0.route", of the route at the top. */
    char why[ERRMSG_BYTES_MAX / 2];
};

static bool route_look_at(struct route_look *l, const struct route_way *way, size_t depth);

static bool route_look_target(struct route_look *l, const struct route_way *way, size_t depth,
                              const struct spec_target *t)
{
    struct route_way next = {way, t->route};

    if (t->route.n == 0 && ++l->n > ROUTE_PLAN_MAX) {
        (void)snprintf(l->why, sizeof l->why, "leads to over %d targets", ROUTE_PLAN_MAX);
        return false;
    }
    for (const struct route_way *w = way; t->route.n > 0 && w != NULL; w = w->up) {
        if (slice_eq(w->name, t->route)) {
            (void)snprintf(l->why, sizeof l->why, "a circle: %.*s leads back to %.*s",
                           SLICE_FMT(way->name), SLICE_FMT(t->route));
            return false;
        }
    }
    return t->route.n == 0 || route_look_at(l, &next, depth + 1);
}

/* False: `why` says what is wrong, and `place` which line of the one at the top leads there. */
static bool route_look_at(struct route_look *l, const struct route_way *way, size_t depth)
{
    struct spec s;

    if (depth > ROUTE_DEPTH_MAX) {
        (void)snprintf(l->why, sizeof l->why, "over %d routes in each other", ROUTE_DEPTH_MAX);
        return false;
    }
    if (!fsm_spec_of(l->f, KIND_ROUTE, way->name, &s)) {
        return true; /* That it does not exist has been looked at. */
    }
    for (size_t k = 0; k < 2; k++) {
        const struct spec_targets *list = k == 0 ? &s.route.targets : &s.route.fallbacks;
        for (size_t i = 0; i < list->n; i++) {
            if (way->up == NULL) {
                (void)snprintf(l->place, sizeof l->place, "%s.%zu.%s",
                               k == 0 ? "targets" : "fallbacks", i,
                               list->of[i].route.n > 0 ? "route" : "provider");
            }
            if (!route_look_target(l, way, depth, &list->of[i])) {
                return false;
            }
        }
    }
    return true;
}

/* Also those that lead to it: they have grown with it. */
static void route_check(struct fsm *f, struct slice name, struct fsm_result *ret)
{
    struct route_look l = {.f = f};
    struct route_way top = {NULL, name};
    struct slice by = SLICE("");

    if (!route_look_at(&l, &top, 1)) {
        fsm_result_fail(ret, Q_EINVAL, "route %.*s: spec.%s: %s", SLICE_FMT(name), l.place, l.why);
    }
    while (ret->status == 0 && fsm_referrer_next(f, KIND_ROUTE, name, KIND_ROUTE, &by)) {
        route_check(f, by, ret);
    }
}

/* --- what is required of targets --- */

static bool route_meets(const struct spec_labels *wanted, const struct spec_provider *p,
                        const struct spec_target *t)
{
    struct slice region = t != NULL && t->region.n > 0 ? t->region : p->region;

    return labels_lacking(wanted, region, &p->labels, t != NULL ? &t->labels : NULL).n == 0;
}

static bool route_any_meets(struct fsm *f, const struct spec_labels *wanted)
{
    static const struct spec_provider sim;
    struct spec s, p;

    for (struct resource r = {0}; fsm_next(f, KIND_PROVIDER, &r);) {
        if (fsm_spec_of(f, KIND_PROVIDER, r.name, &p) && route_meets(wanted, &p.provider, NULL)) {
            return true;
        }
    }
    for (struct resource r = {0}; fsm_next(f, KIND_ROUTE, &r);) {
        bool found = fsm_spec_of(f, KIND_ROUTE, r.name, &s);
        for (size_t i = 0; found && i < s.route.targets.n + s.route.fallbacks.n; i++) {
            const struct spec_target *t = i < s.route.targets.n
                                              ? &s.route.targets.of[i]
                                              : &s.route.fallbacks.of[i - s.route.targets.n];
            bool known = t->provider.n > 0 && fsm_spec_of(f, KIND_PROVIDER, t->provider, &p);
            if (t->provider.n > 0 && route_meets(wanted, known ? &p.provider : &sim, t)) {
                return true;
            }
        }
    }
    return false;
}

static struct spec_labels route_join(struct fsm *f, const struct spec_labels *a,
                                     const struct spec_labels *b)
{
    struct spec_labels all = {arena_zalloc(&f->arena, (a->n + b->n + 1) * sizeof *all.of), 0};

    for (size_t i = 0; i < a->n + b->n; i++) {
        all.of[all.n++] = i < a->n ? a->of[i] : b->of[i - a->n];
    }
    return all;
}

static bool route_same(const struct spec_labels *a, const struct spec_labels *b)
{
    bool same = a->n == b->n;

    for (size_t i = 0; same && i < a->n; i++) {
        same = slice_eq(a->of[i], b->of[i]);
    }
    return same;
}

/* @met: what the one before it required; many keys ask for the same. */
static void route_check_required(struct fsm *f, const struct cmd_resource_op *op,
                                 const struct spec *s, struct spec_labels *met,
                                 struct fsm_result *ret)
{
    static const struct spec_labels none;
    bool is_key = op->kind == KIND_KEY;
    const struct spec_labels *own = is_key ? &s->key.require : &s->team.require;
    struct spec_labels all;
    struct spec team;

    if (own->n == 0) {
        return;
    }
    all = route_join(f, own,
                     is_key && fsm_spec_of(f, KIND_TEAM, s->key.team, &team) ? &team.team.require
                                                                             : &none);
    if (route_same(&all, met)) {
        return;
    }
    if (!route_any_meets(f, &all)) {
        struct buf names;
        buf_init(&names, ERRMSG_BYTES_MAX / 2);
        for (size_t i = 0; i < all.n; i++) {
            buf_printf(&names, "%s%.*s", i > 0 ? ", " : "", SLICE_FMT(all.of[i]));
        }
        fsm_result_fail(ret, Q_EINVAL,
                        "%s %.*s: spec.require_targets: no provider and no target has %s%.*s",
                        kind_name(op->kind), SLICE_FMT(op->name), all.n > 1 ? "all of " : "",
                        SLICE_FMT(buf_slice(&names)));
        buf_deinit(&names);
        return;
    }
    *met = all;
}

void fsm_route_check(struct fsm *f, const struct cmd *c, const struct spec *specs,
                     struct fsm_result *ret)
{
    struct spec_labels met = {NULL, 0};

    for (size_t i = 0; i < c->resources.n && ret->status == 0; i++) {
        const struct cmd_resource_op *op = &c->resources.ops[i];
        if (op->is_delete) {
            continue;
        }
        if (op->kind == KIND_ROUTE) {
            route_check(f, op->name, ret);
        } else if (op->kind == KIND_TEAM || op->kind == KIND_KEY) {
            route_check_required(f, op, &specs[i], &met, ret);
        }
    }
}
