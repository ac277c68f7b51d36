/* The route step turns the model's name into an ordered list of candidates. The strategies
 * themselves are in node/policy/routing. */
#include "node/gov/view/models/view_names.h"
#include "node/gov/view/view_child.h"
#include "node/pipeline/call/broken.h"
#include "node/pipeline/call/call.h"
#include "node/pipeline/call/restricted.h"
#include "node/pipeline/request/authorized.h"
#include "node/pipeline/request/egress.h"
#include "node/pipeline/request/own_token.h"
#include "node/pipeline/request/record/origin.h"
#include "node/policy/routing/route_gemini.h"
#include "node/policy/routing/route_terms.h"

#define ROUTE_TRACE_BYTES_MAX 4096

static struct extra_calls route_extra_calls;

void call_pin_target(struct call *call, struct candidate c)
{
    call->plan =
        (struct route_plan){.candidates = arena_dup(call->req->arena, &c, sizeof c), .n = 1};
}

static const struct conversation *route_read_conversation(void *arg, size_t steps_max)
{
    struct call *call = arg;
    struct req *r = call->req;
    uint8_t key[32];

    if (call->conversation != NULL && steps_max == 1) {
        return call->conversation;
    }
    view_mark_key(r->view, r->caller.key, key);
    call->conversation = arena_zalloc(r->arena, sizeof *call->conversation);
    if (call_has_prompt(call)) {
        conversation_read(&(struct conversation_request){.dialect = r->dialect,
                                                         .body = req_body(r),
                                                         .key = key,
                                                         .owner = r->caller.key->spec.team,
                                                         .steps_max = steps_max},
                          call->conversation);
    }
    return call->conversation;
}

static struct slice route_read_trace(void *call)
{
    struct row row = {.kind = ROW_REQUEST};

    origin_fill(((struct call *)call)->req, &row);
    return row.trace;
}

void call_identify(struct call *call)
{
    const struct req *r = call->req;

    if (!call->plan.affinity.is_identified && call_has_prompt(call)) {
        route_identify(&(struct route_request){.key = r->caller.key,
                                               .facts = &r->caller.attribution,
                                               .chat = call->facts,
                                               .conversation = route_read_conversation,
                                               .conversation_arg = call,
                                               .now_us = loop_now_us(r->worker->loop),
                                               .gov = r->worker->gov},
                       &call->plan.affinity);
    }
}

/* Explains the routing decision in one line. */
static const char *route_trace_line(struct req *r, struct route_notes *n)
{
    struct call *call = call_of(r);
    struct buf line;
    char *text;

    route_explain(&call->plan, n);
    buf_init(&line, ROUTE_TRACE_BYTES_MAX);
    for (size_t i = 0; i < n->n; i++) {
        buf_printf(&line, "%s%s %s", i > 0 ? "; " : "", n->of[i].name, n->of[i].why);
    }
    text = arena_strdup(r->arena, buf_slice(&line));
    buf_deinit(&line);
    return text;
}

static enum step_result route_nobody(struct req *r, struct slice model)
{
    struct call *call = call_of(r);

    if (call->plan.unmet.n > 0) {
        return req_fail(r, 403, "model_not_allowed",
                        "No target of %.*s has the label %.*s, which is required for this "
                        "%s (require_targets).",
                        SLICE_FMT(model), SLICE_FMT(call->plan.unmet),
                        egress_source_labels(r) != NULL ? "text" : "key");
    }
    return req_fail(r, 400, "invalid_request",
                    "No target of the route %.*s matches this request. Send "
                    "x-quorate-route-trace: 1 to see why.",
                    SLICE_FMT(model));
}

/* --- bring your own key --- */

bool call_use_own_key(struct call *call, const struct view_provider *p)
{
    struct req *r = call->req;

    if (r->several_vendor_keys) {
        (void)req_fail(r, 400, "invalid_request",
                       "Several provider credentials were sent. Send only the one for %.*s.",
                       SLICE_FMT(p->name));
        return false;
    }
    if (own_token_is_foreign(r, p)) {
        (void)req_fail(r, 400, "invalid_request",
                       "Your own credential is not sent to %.*s, which is not known to be its "
                       "vendor. Leave it out, or name a route, to use the gateway's credential.%s",
                       SLICE_FMT(p->name),
                       p->vendor == NULL ? " An admin marks a vendor's proxy with behaves_as."
                                         : "");
        return false;
    }
    call->byok = true;
    FACT_SET(&r->log.facts, is_byok, !p->bills_owner);
    record_why(r->record, "The client's own %s is sent to %.*s%s.",
               own_token_is_bearer(r, p) ? "access token" : "provider key", SLICE_FMT(p->name),
               p->bills_owner ? ", which bills the account in its URL" : "");
    return true;
}

/* With `byok: allow`, a client may send its own key for the provider that it names. The key goes
 * only to that provider's configured address and is never stored, so all other candidates are
 * removed. */
static bool route_apply_byok(struct call *call)
{
    struct req *r = call->req;
    struct route_plan *p = &call->plan;
    const struct candidate *first = &p->candidates[0];
    size_t n = 0;

    if (p->n == 0 || first->route != NULL || first->provider->spec.dialect == SPEC_DIALECT_SIM) {
        return true; /* A route always uses the operator's credentials. */
    }
    if (slice_eq(first->model, slice_str(call->facts->model)) &&
        !view_provider_makes(first->provider, first->model)) {
        (void)req_fail(r, 400, "invalid_request",
                       "To send your own credential to %.*s, name the model as %.*s/%.*s.",
                       SLICE_FMT(first->provider->name), SLICE_FMT(first->provider->name),
                       SLICE_FMT(first->model));
        return false;
    }
    for (size_t i = 0; i < p->n; i++) {
        if (p->candidates[i].route == NULL && p->candidates[i].provider == first->provider) {
            p->candidates[n++] = p->candidates[i];
        }
    }
    p->n = n;
    return call_use_own_key(call, first->provider);
}

/* --- planning --- */

static int route_make_plan(struct req *r, const struct route_request *q, bool near_end)
{
    struct call *call = call_of(r);

    FILTER_EACH (it, r, plan) {
        return it->filter->plan(it->state, q, near_end);
    }
    return route_plan(q, r->arena, &call->plan);
}

/* Whether the client may end up paying the provider directly. */
static bool route_is_own(const struct req *r, struct slice model)
{
    return r->caller.vendor_key.n > 0 && view_route_find(r->view, model) == NULL;
}

static void route_keep_authorized(struct route_plan *p, const struct req *r)
{
    size_t n = 0;

    for (const struct candidate *c = p->candidates; c < p->candidates + p->n; c++) {
        const char *name =
            arena_printf(r->arena, "%.*s/%.*s", SLICE_FMT(c->provider->name), SLICE_FMT(c->model));

        if (authorized_lists(r, slice_str(name), c->route != NULL ? c->route->name : SLICE(""))) {
            p->candidates[n++] = *c;
        }
    }
    p->n = n;
}

/* Removes the targets of the route @name that the caller may use neither through a route nor by
 * their own name. */
static void route_keep_allowed(struct call *call, struct slice name)
{
    struct route_plan *p = &call->plan;

    if (!call_allows_model(call, name)) {
        route_keep_listed(p, call->req->view, call->req->caller.key, call->req->arena);
    }
    if (!authorized_allows(call->req, name)) {
        route_keep_authorized(p, call->req);
    }
    if (p->n == 0) {
        record_why(call->req->record, "The key may not use the budget's cheaper route %.*s.",
                   SLICE_FMT(name));
    }
}

/* Plans the cheaper route of @b, and returns whether that can serve the request. The gateway's own
 * calls keep their model, because a cheaper judge would give another verdict. */
static bool route_plan_cheaper(struct req *r, const struct route_request *q,
                               const struct view_budget *b)
{
    struct call *call = call_of(r);
    struct route_request cheaper = *q;
    int rv;

    if (!call_generates_text(call) || route_is_own(r, q->model) || call_is_internal(call)) {
        return false;
    }
    cheaper.model = b->spec.near_end.route;
    cheaper.alias = SLICE("");
    cheaper.notes = NULL;
    rv = route_make_plan(r, &cheaper, true);
    if (rv != 0 || call->plan.n == 0) {
        return false;
    }
    route_keep_allowed(call, cheaper.model);
    if (call->plan.n == 0) {
        return false;
    }
    for (size_t i = 0; i < call->plan.n; i++) {
        call->plan.candidates[i].named = SLICE(""); /* The operator chose it, not the client. */
    }
    return restricted_prune(call, NULL) == NULL;
}

static bool route_near_end(struct req *r, const struct route_request *q)
{
    const struct view_budget *b = gov_near_end(r->worker->gov, &r->budgets);

    if (b == NULL || !route_plan_cheaper(r, q, b)) {
        return false;
    }
    call_of(r)->routing = CALL_NEAR_END;
    record_why(r->record, "The budget %.*s is nearly exhausted, so the route %.*s is used.",
               SLICE_FMT(b->name), SLICE_FMT(b->spec.near_end.route));
    return true;
}

/* Routing reads the first tag of a name, so a pinned tag wins over a classifier's, and that over
 * the client's. */
static const struct view_facts *route_facts(const struct call *call)
{
    const struct req *r = call->req;
    const struct spec_key *k = &r->caller.key->spec;
    const struct view_facts *own = &r->caller.attribution;
    struct view_facts *all;
    struct spec_kv *tags;
    size_t n = 0;

    if (call->n_route_tags == 0) {
        return own;
    }
    tags = arena_alloc(r->arena, (k->n_pin_tags + call->n_route_tags + own->n_tags) * sizeof *tags);
    for (size_t i = 0; i < k->n_pin_tags; i++) {
        tags[n++] = k->pin_tags[i];
    }
    for (size_t i = 0; i < call->n_route_tags; i++) {
        tags[n++] = call->route_tags[i];
    }
    for (size_t i = 0; i < own->n_tags; i++) {
        tags[n++] = own->tags[i];
    }
    all = arena_dup(r->arena, own, sizeof *own);
    all->tags = tags;
    all->n_tags = n;
    return all;
}

/* Removes the candidates that must not get the request. Returns false after req_fail(). */
static bool route_restrict(struct req *r, struct route_notes *notes)
{
    struct call *call = call_of(r);
    const struct restriction *unmet =
        call->plan.route != NULL ? restricted_prune(call, notes) : NULL;

    if (unmet != NULL) {
        (void)req_fail(r, 400, "unsupported_parameter", "%s", restricted_message(call, unmet));
        r->error.param = unmet->member.p;
        return false;
    }
    FILTER_EACH (it, r, restrict_plan) {
        if (it->filter->restrict_plan(it->state) != STEP_NEXT) {
            return false;
        }
    }
    return true;
}

/* A key without a team is its own, together with its child keys. */
struct health_scope call_health_scope_of(const struct call *call)
{
    const struct req *r = call->req;
    static const struct chat_facts unparsed = {.stream = false};
    const struct chat_facts *f = call->facts != NULL ? call->facts : &unparsed;
    const struct view_key *key = r->caller.key;
    struct slice name = key->spec.team;

    while (name.n == 0 && view_child_parent(key) != NULL) {
        key = view_child_parent(key);
    }
    if (name.n == 0) {
        name = r->caller.subject.n > 0 ? r->caller.subject : key->id;
    }
    return (struct health_scope){
        .team = (uint32_t)slice_hash(name, 0) | 1,
        .class =
            (uint8_t)((f->stream ? HEALTH_STREAMED : 0) |
                      (f->body_bytes >= HEALTH_LONG_BYTES ? HEALTH_LONG : 0) |
                      (f->is_hard && view_feature_level(r->view) >= LEVEL_HEALTHY_DAY ? HEALTH_HARD
                                                                                      : 0))};
}

static inline __attribute__((always_inline)) struct route_request route_request_of(struct req *r)
{
    struct call *call = call_of(r);

    return (struct route_request){
        .view = r->view,
        .model = slice_str(call->facts->model),
        .alias = call->name != NULL ? call->name->alias : SLICE(""),
        /* OpenAI counts tokens only in its Responses API. */
        .dialect = call->api->output == CALL_OUTPUT_TOKEN_COUNT ? DIALECT_RESPONSES : r->dialect,
        .key = r->caller.key,
        .quoted = egress_source_labels(r),
        .facts = route_facts(call),
        .chat = call->facts,
        .conversation = call_has_prompt(call) ? route_read_conversation : NULL,
        .trace = route_read_trace,
        .conversation_arg = call,
        .region = r->worker->region,
        .gov = r->worker->gov,
        .wall_ms = loop_cluster_ms(r->worker->loop),
        .now_us = loop_now_us(r->worker->loop),
        .rng = &r->worker->rng};
}

/* Orders the candidates by their health. */
static void route_order(struct call *call, const struct route_request *q)
{
    const struct health_scope of = call_health_scope_of(call);
    struct req *r = call->req;

    /* An interaction is translated in any case, and the compatible API has no hosted tools. */
    if (call->api->always_translates) {
        route_prefer_gemini_api(&call->plan);
    }
    if (call->plan.n > 1 && call_may_have_hint(call, HINT_BROKEN)) {
        broken_avoid(call);
    }
    call->plan.caller = of.team;
    call->plan.class = of.class;
    if (!call->byok) { /* Pauses apply to the operator's account only. */
        call->schedule.health = gov_health(r->worker->gov);
        route_by_health(&call->plan, call->schedule.health, q->now_us);
    }
}

/* The current attempt still needs the present plan. */
bool call_plan_cheaper(struct call *call, const struct view_budget *b)
{
    struct req *r = call->req;
    const struct route_request q = route_request_of(r);
    const struct route_plan present = call->plan;
    const struct req_error error = r->error;

    if (call->routing != CALL_ROUTED || call->hedge != NULL || call->schedule.is_closed) {
        return false;
    }
    if (route_plan_cheaper(r, &q, b) && route_restrict(r, NULL)) {
        route_order(call, &q);
        call->routing = CALL_NEAR_END;
        if (call->plan.route != present.route) {
            call->cheaper = arena_dup(r->arena, &call->plan, sizeof call->plan);
        }
    }
    call->plan = present;
    r->error = error; /* The budget's refusal says more than a restriction of the route. */
    return call->cheaper != NULL;
}

static enum step_result call_route(struct req *r)
{
    struct call *call = call_of(r);
    struct route_request q = route_request_of(r);
    int rv;

    FACT_SET(&r->log.facts, is_steered,
             call->plan.n > 0 || call->object != NULL || call->issuer != NULL ||
                 call->n_route_tags > 0 || q.alias.n > 0);
    call->schedule.plan = &call->plan;
    call->schedule.extra = &route_extra_calls;
    call->schedule.worker = (uint32_t)((uintptr_t)r->worker / alignof(max_align_t));
    if (call->plan.n > 0) {
        return STEP_NEXT; /* The target is pinned. */
    }
    if (slice_eq(req_own_header(r, "x-quorate-route-trace"), SLICE("1"))) {
        q.notes = arena_zalloc(r->arena, sizeof *q.notes);
        q.notes->arena = r->arena;
    }
    call->routing = CALL_ROUTED;
    rv = route_near_end(r, &q) ? 0 : route_make_plan(r, &q, false);
    if (rv == Q_EPERM) {
        return STEP_REFUSED;
    }
    if (rv != 0) {
        return req_fail(r, 404, "model_not_found",
                        "Model \"%.*s\" not found. Use a route name or provider/model; GET "
                        "/v1/models lists them.",
                        SLICE_FMT(q.model));
    }
    if (r->caller.vendor_key.n > 0 && !route_apply_byok(call)) {
        return STEP_REFUSED;
    }
    if (!route_restrict(r, q.notes)) {
        return STEP_REFUSED;
    }
    if (call->plan.n > 0) { /* Restrictions may have left only a fallback for one kind of error. */
        call->plan.candidates[0].standing = CANDIDATE_OPEN;
    }
    route_order(call, &q);
    if (q.notes != NULL) {
        call->route_trace = route_trace_line(r, q.notes);
    }
    return call->plan.n > 0 ? STEP_NEXT : route_nobody(r, q.model);
}

const struct req_step call_route_step = {"route", .run = call_route};
