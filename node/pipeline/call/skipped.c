#include "node/pipeline/call/skipped.h"

#include "node/pipeline/request/record/held_row.h"

static struct record_attempt *skipped_new(struct arena *a, const struct candidate *c,
                                          struct record_attempt *next)
{
    static const char *const reasons[] = {
        [HEALTH_FINE] = "probe",          [HEALTH_PROBE] = "probe",
        [HEALTH_ILL] = "circuit_breaker", [HEALTH_COOLING] = "cooldown",
        [HEALTH_SILENT] = "silence",      [HEALTH_DEGRADED] = "degraded"};
    const struct record_attempt skipped = {
        next, arena_strdup(a, c->provider->name), arena_strdup(a, c->model),
        c->is_crowded ? "cooldown" : reasons[c->way], HELD_ROW_NEVER_US};

    return arena_dup(a, &skipped, sizeof skipped);
}

/* Lists the candidates that are not well, except for @first. */
static struct record_attempt *skipped_others(struct call *call, const struct candidate *first)
{
    struct record_attempt *list = NULL;

    for (size_t i = call->plan.n; i > 1; i--) {
        const struct candidate *c = &call->plan.candidates[i - 1];

        if (c != first && c->way != HEALTH_FINE && c->way != HEALTH_PROBE) {
            list = skipped_new(call->req->arena, c, list);
        }
    }
    return list;
}

void call_note_avoided(struct call *call, const struct candidate *first)
{
    struct req *r = call->req;

    r->log.avoided = skipped_new(r->arena, first, skipped_others(call, first));
    if (first->way == HEALTH_SILENT || first->way == HEALTH_DEGRADED) {
        record_why(r->record, "%s/%s %s, so other targets came first.", r->log.avoided->provider,
                   r->log.avoided->model,
                   first->way == HEALTH_SILENT ? "is silent"
                   : route_is_out_for_all(&call->plan, first, loop_now_us(r->worker->loop))
                       ? "is degraded"
                       : "has been failing for this team");
    }
}

void call_note_failover(struct call *call)
{
    struct req *r = call->req;
    struct record_attempt first = *r->record->earlier;

    first.next = r->log.avoided == NULL ? skipped_others(call, NULL) : NULL;
    if (first.next != NULL) {
        r->log.avoided = arena_dup(r->arena, &first, sizeof first);
    }
}
