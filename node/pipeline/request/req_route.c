/* Step route: from the model's name to a list of candidates. */
#include "base/metrics.h"
#include "node/pipeline/request/req.h"

#define ROUTE_TRACE_BYTES_MAX 4096

/* The decision in a line, for who asked for it. */
static const char *route_line(struct req *r, struct route_notes *n)
{
    struct buf line;
    char *text;

    route_tell(&r->plan, n);
    buf_init(&line, ROUTE_TRACE_BYTES_MAX);
    for (size_t i = 0; i < n->n; i++) {
        buf_printf(&line, "%s%s %s", i > 0 ? "; " : "", n->of[i].name, n->of[i].why);
    }
    text = arena_strdup(r->arena, buf_slice(&line));
    buf_deinit(&line);
    return text;
}

static enum step_next route_nobody(struct req *r, struct slice model)
{
    if (r->plan.unmet.n > 0) {
        return req_fail(r, 403, "model_not_allowed",
                        "Nobody who may answer as %.*s has the label %.*s, which is required of "
                        "all who answer this key.",
                        SLICE_FMT(model), SLICE_FMT(r->plan.unmet));
    }
    return req_fail(r, 400, "invalid_request",
                    "No target of the route %.*s is for this request; x-quorate-route-trace: 1 "
                    "tells why.",
                    SLICE_FMT(model));
}

static enum step_next route_paused(struct req *r, struct slice model)
{
    metric_inc(METRIC_pause_refused_total);
    (void)req_fail(r, 429, "upstream_rate_limited", "Every provider of %.*s has asked for a pause.",
                   SLICE_FMT(model));
    r->error.retry_after_s = (int64_t)((r->plan.cool_us + 999999) / 1000000);
    r->error.should_retry = 1;
    return STEP_REFUSED;
}

/* --- a key of the client's own --- */

/* `byok: allow`: a client may bring its key of the vendor that its request names. It goes to the
 * address of that provider in our configuration and nowhere else, and is kept nowhere. What it
 * costs is between the two: no budget of dollars counts it, and what the vendor says of that
 * account says nothing of ours. */
static bool route_own_key(struct req *r)
{
    struct route_plan *p = &r->plan;
    const struct candidate *first = &p->candidates[0];
    size_t n = 0;

    if (p->n == 0 || first->route != NULL || first->provider->spec.dialect == SPEC_DIALECT_SIM) {
        return true; /* A route is the operator's choice, and so are its keys. */
    }
    if (r->vendor_keys) {
        (void)req_fail(r, 400, "invalid_request",
                       "Several keys of vendors were sent; send that of %.*s alone.",
                       SLICE_FMT(first->provider->name));
        return false;
    }
    for (size_t i = 0; i < p->n; i++) {
        if (p->candidates[i].route == NULL && p->candidates[i].provider == first->provider) {
            p->candidates[n++] = p->candidates[i];
        }
    }
    p->n = n;
    r->own_key = true;
    record_why(r->record, "The client's own key goes to %.*s.", SLICE_FMT(first->provider->name));
    return true;
}

static bool route_limit_holds(const struct permit *p)
{
    struct slice name;

    return permit_owner(p, &name) == KIND_LIMIT; /* Others are of our account. */
}

void req_byok_scope(struct req *r)
{
    struct view_path *p = &r->path;
    size_t n = 0;

    p->n_hard = 0;
    p->hard_usd = p->hard_bounds = false;
    for (size_t i = 0; i < p->n; i++) {
        const struct view_budget *b = p->budgets[i];
        if (b->spec.unit != UNIT_USD) {
            p->budgets[n++] = b;
            p->n_hard += b->spec.mode == SPEC_MODE_HARD;
            p->hard_bounds =
                p->hard_bounds || (b->spec.mode == SPEC_MODE_HARD && b->spec.unit != UNIT_REQUESTS);
        }
    }
    p->n = n;
    n = 0;
    for (size_t i = 0; i < r->limits.n; i++) {
        if (route_limit_holds(r->limits.permits[i])) {
            r->limits.permits[n++] = r->limits.permits[i];
        }
    }
    r->limits.n = n;
}

/* The client may pay the vendor itself. */
static bool route_is_own(const struct req *r, struct slice model)
{
    return r->vendor_key.n > 0 && view_route_find(r->view, model) == NULL;
}

/* --- the choice --- */

/* Near the end of a budget a cheaper route answers, if it can. */
static bool route_near_end(struct req *r, const struct route_ask *q)
{
    const struct view_budget *b = r->plain == NULL && !r->counts && !route_is_own(r, q->model)
                                      ? gov_near_end(r->worker->gov, &r->path)
                                      : NULL;
    struct route_ask cheaper = *q;
    int rv;

    if (b == NULL) {
        return false;
    }
    cheaper.model = b->spec.near_end.route;
    cheaper.notes = NULL;
    rv = r->habits != NULL ? req_habit_plan_near(r, &cheaper)
                           : route_plan(&cheaper, r->arena, &r->plan);
    if (rv != 0 || r->plan.n == 0) {
        return false;
    }
    record_why(r->record, "The budget %.*s is near its end: the route %.*s.", SLICE_FMT(b->name),
               SLICE_FMT(cheaper.model));
    return true;
}

static int route_choose(struct req *r, const struct route_ask *q)
{
    return route_near_end(r, q) ? 0
           : r->habits != NULL  ? req_habit_plan(r, q)
                                : route_plan(q, r->arena, &r->plan);
}

enum step_next req_route(struct req *r)
{
    struct route_ask q = {.view = r->view,
                          .model = slice_str(r->facts->model),
                          /* OpenAI counts there. */
                          .dialect = r->counts ? DIALECT_RESPONSES : r->dialect,
                          .key = r->key,
                          .facts = &r->facts_of,
                          .chat = r->facts,
                          .body = &r->body,
                          .region = r->worker->region,
                          .gov = r->worker->gov,
                          .wall_ms = loop_wall_ms(r->worker->loop),
                          .now_us = loop_now_us(r->worker->loop),
                          .rng = &r->worker->rng};
    bool found;
    int rv;

    if (r->plan.n > 0) {
        return STEP_ON; /* To who keeps it, or has its session. */
    }
    if (slice_eq(req_own_header(r, "x-quorate-route-trace"), SLICE("1"))) {
        q.notes = arena_zalloc(r->arena, sizeof *q.notes);
        q.notes->arena = r->arena;
    }
    rv = route_choose(r, &q);
    if (rv == Q_EPERM) {
        return STEP_REFUSED;
    }
    if (rv != 0) {
        return req_fail(r, 404, "model_not_found",
                        "There is no model %.*s; use a route's name or provider/model.",
                        SLICE_FMT(q.model));
    }
    if (r->vendor_key.n > 0 && !route_own_key(r)) {
        return STEP_REFUSED;
    }
    if (r->refers != NULL && req_refers_plan(r) != STEP_ON) {
        return STEP_REFUSED;
    }
    found = r->plan.n > 0;
    if (r->own_key) {
        r->plan.n_all = r->plan.n; /* A pause is for our account. */
    } else {
        route_by_health(&r->plan, gov_health(r->worker->gov), q.now_us, q.rng);
    }
    if (q.notes != NULL) {
        r->route_line = route_line(r, q.notes);
    }
    if (r->plan.n == 0) {
        return found ? route_paused(r, q.model) : route_nobody(r, q.model);
    }
    r->all_rate_limited = true;
    req_retry_save(r->worker);
    return STEP_ON;
}
