/* Describes a routing decision: which targets would be tried, in what order, and which are
 * excluded. */
#include <stdarg.h>
#include <stdio.h>

#include "node/policy/routing/route_quality.h"

const char *route_target_name(struct arena *a, const struct view_target *t)
{
    return t->route != NULL ? arena_printf(a, "route %.*s", SLICE_FMT(t->spec->route))
                            : arena_printf(a, "%.*s/%.*s%.*s", SLICE_FMT(t->spec->provider),
                                           SLICE_FMT(t->spec->model), SLICE_FMT(t->spec->variant));
}

static void explain_add(struct route_notes *n, const char *name, const char *why)
{
    if (n->n < ARRAY_LEN(n->of)) {
        n->of[n->n++] = (struct route_note){name, why};
    }
}

void route_note(struct route_notes *n, const struct view_target *t, const char *fmt, ...)
{
    char text[256];
    va_list ap;

    va_start(ap, fmt);
    (void)vsnprintf(text, sizeof text, fmt, ap);
    va_end(ap);
    explain_add(n, route_target_name(n->arena, t), arena_strdup(n->arena, slice_str(text)));
}

static const char *explain_health(enum health_way way)
{
    switch (way) {
    case HEALTH_FINE:
        return "";
    case HEALTH_PROBE:
        return ", as a probe of whether it has recovered";
    case HEALTH_ILL:
        return ", after the others: its circuit breaker is open";
    case HEALTH_SILENT:
        return ", after the others: it is silent";
    case HEALTH_DEGRADED:
        return ", after the others: it is degraded";
    case HEALTH_COOLING:
        break;
    }
    return ", as a last resort: it is cooling down";
}

void route_explain(const struct route_plan *p, struct route_notes *n)
{
    struct route_notes excluded = *n;

    n->n = 0;
    for (size_t i = 0; i < p->n; i++) {
        const struct candidate *c = &p->candidates[i];
        const char *name = arena_printf(n->arena, "%.*s/%.*s%.*s", SLICE_FMT(c->provider->name),
                                        SLICE_FMT(c->model), SLICE_FMT(route_variant_of(c)));
        const char *why = c->why != NULL ? c->why : "as requested";
        bool inner = c->route != NULL && c->route != p->route;
        explain_add(n, name,
                    arena_printf(n->arena, "%zu: %s%s%.*s%s", i + 1, why, inner ? " in " : "",
                                 inner ? (int)c->route->name.n : 0, inner ? c->route->name.p : "",
                                 explain_health(c->way)));
    }
    for (size_t i = 0; i < excluded.n; i++) {
        explain_add(n, excluded.of[i].name, excluded.of[i].why);
    }
}
