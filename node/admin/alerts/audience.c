/* The rules are those by which ../webhooks/hooks.c addresses events. */
#include "node/admin/alerts/audience.h"

#include "base/spec/spec.h"
#include "base/text/split.h"

struct audience_hook {
    struct audience_hook *next;
    struct slice name;
    struct spec_webhook spec;
};

static bool audience_read(struct audience *a, enum kind k, struct slice name, struct spec *ret)
{
    struct resource r;

    return fsm_get(a->f, k, name, &r) && spec_parse(k, name, r.spec, a->arena, ret, NULL) == 0;
}

static void audience_load(struct audience *a)
{
    struct spec s;

    for (struct resource r = {0}; !a->is_loaded && fsm_next(a->f, KIND_WEBHOOK, &r);) {
        if (audience_read(a, KIND_WEBHOOK, r.name, &s)) {
            const struct audience_hook k = {a->hooks, r.name, s.webhook};
            a->hooks = arena_dup(a->arena, &k, sizeof k);
        }
    }
    a->is_loaded = true;
}

/* The events of a budget with `each` are named BUDGET/VALUE. */
static bool audience_follows(const struct spec_webhook *w, enum event_what what, struct slice name)
{
    bool does = w->names.n == 0;

    for (struct slice rest = w->names; !does && rest.n > 0;) {
        struct slice pattern = slice_trim(split_next(&rest, ','));

        does = slice_glob(split_next(&pattern, '/'), name);
    }
    return does && (w->events >> (what - 1) & 1) != 0;
}

/* Whether events of the budget @name, whose spec is @b, can be those of @team. */
static bool audience_is_of(struct audience *a, struct slice name, const struct spec_budget *b,
                           struct slice team)
{
    if (match_is_each_team(b->each)) {
        return fsm_get(a->f, KIND_BUDGET, fsm_each_name(a->arena, name, team), NULL);
    }
    return slice_eq(team, b->match.team) || b->match.team.n + b->match.org.n == 0;
}

const char *audience_warning(struct audience *a, struct slice name)
{
    const char *why = "no webhook takes its events";
    struct spec s, watched;

    if (!audience_read(a, KIND_ALERT, name, &s) ||
        (s.alert.budget.n > 0 && !audience_read(a, KIND_BUDGET, s.alert.budget, &watched))) {
        return NULL;
    }
    audience_load(a);
    for (const struct audience_hook *k = a->hooks; k != NULL; k = k->next) {
        const struct spec_webhook *w = &k->spec;

        if (s.alert.budget.n > 0
                ? audience_follows(w, EVENT_ALERT, s.alert.budget) &&
                      (w->team.n == 0 ||
                       audience_is_of(a, s.alert.budget, &watched.budget, w->team))
                : audience_follows(w, EVENT_FIRING, name) && slice_eq(w->team, s.alert.team) &&
                      (s.alert.webhook.n == 0 || slice_eq(s.alert.webhook, k->name))) {
            return NULL;
        }
    }
    if (s.alert.team.n > 0) {
        why = arena_printf(a->arena, "no admin has given a webhook to the team %.*s that takes it",
                           SLICE_FMT(s.alert.team));
    }
    return arena_printf(a->arena, "alert %.*s: nobody is notified when it fires, because %s",
                        SLICE_FMT(name), why);
}
