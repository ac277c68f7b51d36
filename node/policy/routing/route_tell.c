/* A decision in words: whom a request asks, in which order, and who is left out. */
#include <stdarg.h>
#include <stdio.h>

#include "node/policy/routing/route.h"

static const char *tell_name(struct arena *a, const struct view_target *t)
{
    return t->route != NULL ? arena_printf(a, "route %.*s", SLICE_FMT(t->spec->route))
                            : arena_printf(a, "%.*s/%.*s", SLICE_FMT(t->spec->provider),
                                           SLICE_FMT(t->spec->model));
}

static void tell_add(struct route_notes *n, const char *name, const char *why)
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
    tell_add(n, tell_name(n->arena, t), arena_strdup(n->arena, slice_str(text)));
}

static const char *tell_way(enum health_way way)
{
    switch (way) {
    case HEALTH_FINE:
        return "";
    case HEALTH_PROBE:
        return ", to find out whether it answers again";
    case HEALTH_ILL:
        return ", behind the others: it fails";
    case HEALTH_COOLING:
        break;
    }
    return ", if at all: it has asked for a pause";
}

void route_tell(const struct route_plan *p, struct route_notes *n)
{
    struct route_notes left_out = *n;

    n->n = 0;
    for (size_t i = 0; i < p->n_all; i++) {
        const struct candidate *c = &p->candidates[i];
        const char *name =
            arena_printf(n->arena, "%.*s/%.*s", SLICE_FMT(c->provider->name), SLICE_FMT(c->model));
        const char *why = c->why != NULL ? c->why : "as asked for";
        bool inner = c->route != NULL && c->route != p->route;
        tell_add(n, name,
                 arena_printf(n->arena, "%zu: %s%s%.*s%s", i + 1, why, inner ? " in " : "",
                              inner ? (int)c->route->name.n : 0, inner ? c->route->name.p : "",
                              tell_way(c->way)));
    }
    for (size_t i = 0; i < left_out.n; i++) {
        tell_add(n, left_out.of[i].name, left_out.of[i].why);
    }
}
