#include "node/admin/api/status/status.h"

#include "node/admin/api/listing.h"
#include "node/admin/api/targets/incidents.h"
#include "node/admin/self/entitlements.h"
#include "raft/state/fsm_audit.h"

bool status_exists(enum kind k)
{
    return k == KIND_KEY || k == KIND_PROVIDER || k == KIND_WEBHOOK || k == KIND_EVALUATOR;
}

/* An incident may concern another region, or outlast what this node knows of the provider. */
static void status_find_incidents(struct status_report *r)
{
    struct call *c = r->budgets.call;

    for (struct incident i = {0}; incident_next_open(r->budgets.fsm, &i);) {
        const struct status *known = strmap_get(&r->known, i.provider);

        if ((known == NULL || known->reason == NULL) && !incidents_is_recovering(c, &i)) {
            static struct status open = {"incident", "it has an open incident"};

            (void)strmap_put(&r->known, i.provider, &open);
        }
    }
}

void status_begin(struct call *c, void (*then)(struct call *c, struct status_report *r))
{
    const struct self_world world = self_world_of(c);
    struct status_report *r;

    if (!status_exists(c->kind) || !call_flag(c, "status") || world.view == NULL) {
        then(c, NULL);
        return;
    }
    r = arena_zalloc(&c->arena, sizeof *r);
    budgets_report_begin(&r->budgets, c);
    r->view = view_ref((struct view *)(uintptr_t)world.view);
    r->now_ms = world.now_ms;
    r->then = then;
    strmap_init(&r->known);
    if (c->kind == KIND_EVALUATOR) {
        status_find_evaluators(r);
        return;
    }
    if (c->kind == KIND_PROVIDER) {
        health_find_providers(r);
        status_find_incidents(r);
    }
    then(c, r);
}

void status_end(struct status_report *r)
{
    if (r != NULL) {
        budgets_report_end(&r->budgets);
        strmap_deinit(&r->known);
        view_unref(r->view);
    }
}

static struct status status_of_provider(const struct status_report *r, struct slice name)
{
    const struct view_provider *p = view_provider_find(r->view, name);
    const struct status *known = strmap_get(&r->known, name);

    if (p != NULL && p->spec.drill.until_ms > r->now_ms) {
        return (struct status){"drill", "a failover drill is running"};
    }
    return known != NULL ? *known : (struct status){"idle", NULL};
}

static struct status status_of_webhook(const struct fsm *f, struct slice name, struct arena *a)
{
    const struct hook_trouble t = fsm_hook_trouble(f, name);

    if (!t.is_failing) {
        return (struct status){"ok", NULL};
    }
    return (struct status){"failing", arena_join(a, SLICE("the last delivery failed: "), t.error)};
}

struct status status_of(struct status_report *r, const struct resource *of, struct arena *a)
{
    r->budgets.fsm = listing_fsm(r->budgets.call);
    if (of->kind == KIND_KEY) {
        return applies_key_status(r, of->name, a);
    }
    if (of->kind == KIND_PROVIDER) {
        return status_of_provider(r, of->name);
    }
    return of->kind == KIND_WEBHOOK ? status_of_webhook(r->budgets.fsm, of->name, a)
                                    : status_of_evaluator(r, of, a);
}

void status_write(struct status s, struct jsonw *w)
{
    jsonw_kobj(w, "status");
    jsonw_kstr(w, "state", s.state);
    if (s.reason != NULL) {
        jsonw_kstr(w, "reason", s.reason);
    }
    jsonw_obj_end(w);
}
