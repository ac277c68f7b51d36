/* Finds the budgets that apply to an attempt, and reserves its bound from them. */
#include "base/log.h"
#include "node/gov/view/models/view_output.h"
#include "node/gov/view/view_rules.h"
#include "node/pipeline/attempt/money/added_limit.h"
#include "node/pipeline/attempt/money/rate_limit.h"
#include "node/pipeline/attempt/money/sizing.h"
#include "node/pipeline/request/naming.h"
#include "node/pipeline/request/record/covered.h"

#define TOO_MANY_LOG_US 60000000

/* --- which budgets and limits apply --- */

/* Only the operator can fix this, so it is logged and the client gets x-should-retry: false. */
static void attempt_too_many(struct attempt *a, const char *what, int max)
{
    struct req_worker *w = a->worker;
    uint64_t now_us = loop_now_us(w->loop);

    attempt_error(a, 400, "invalid_request",
                  "More than %d %s match this request, which is the maximum. Ask your "
                  "operator to merge some, or to make their matches narrower.",
                  max, what);
    a->call->last_error.should_retry = 0;
    a->call->last_error.try_next = true; /* Some of them may match only this provider or model. */
    if (w->too_many_us == 0 || now_us - w->too_many_us > TOO_MANY_LOG_US) {
        w->too_many_us = now_us;
        LOG_ERROR("requests are refused: too many budgets or rate limits match them; merge some, "
                  "or make their matches narrower",
                  LOG_STR("what", what), LOG_I64("at_most", max),
                  LOG_SLICE("key", a->req->caller.key->id),
                  LOG_SLICE("provider", a->candidate.provider->name),
                  LOG_SLICE("model", a->candidate.model));
    }
}

static bool attempt_limit_is_callers(const struct permit *p)
{
    struct slice name;

    /* The other permits belong to the operator's account. */
    return permit_owner(p, &name) == KIND_LIMIT;
}

/* If the client pays, dollar budgets and the limits of the operator's account do not apply. */
static void attempt_scope_byok(struct req *r)
{
    struct view_path *p = &r->budgets;
    const size_t n_budgets = p->n;
    size_t n = 0;

    covered_note_budgets(r, UNIT_USD, COVERAGE_OWN_KEY);
    view_path_clear(p);
    for (size_t i = 0; i < n_budgets; i++) {
        if (p->budgets[i]->spec.unit != UNIT_USD) {
            view_path_append(p, p->budgets[i]);
        }
    }
    for (size_t i = 0; i < r->limits.n; i++) {
        if (attempt_limit_is_callers(r->limits.permits[i])) {
            r->limits.permits[n++] = r->limits.permits[i];
        }
    }
    r->limits.n = n;
}

static enum step_result attempt_bound_default(struct attempt *a)
{
    return attempt_bound(a) ? STEP_NEXT : STEP_REFUSED;
}

static enum step_result attempt_match(struct attempt *a)
{
    struct call *call = a->call;
    struct req *r = a->req;
    const struct slice provider = a->candidate.provider->name, model = a->candidate.model;
    const struct view_facts *facts = &r->caller.attribution;
    bool has_budgets, whole;

    covered_begin(r, COVERAGE_ADMISSION);
    has_budgets = view_path_find(r->view, r->caller.key, facts, provider, model, &r->budgets);
    whole = has_budgets &&
            view_permits_find(r->view, r->caller.key, facts, provider, model, &r->limits);
    covered_end_admission(r);
    call->keepalive.is_admitted = false;
    if (!has_budgets) {
        attempt_too_many(a, "budgets", PATH_BUDGETS_MAX);
        return STEP_REFUSED;
    }
    if (!whole) {
        attempt_too_many(a, "limits (counting each rate)", PERMIT_PATH_MAX);
    }
    if (attempt_client_pays(a)) {
        attempt_scope_byok(r);
    }
    attempt_bound_begin(a);
    r->record->lowered_output = 0;
    if (!whole) {
        return STEP_REFUSED;
    }
    if (!attempt_bound_prepare(a)) {
        return STEP_WAIT;
    }
    if (a->api->bound != NULL) {
        return a->api->bound(a) ? STEP_NEXT : STEP_REFUSED;
    }
    /* Only a hard budget makes it read the tools, and perhaps remove one. */
    return a->admission.hard && !attempt_is_passthrough(a)
               ? attempt_borrow(a, attempt_bound_default, NULL)
               : attempt_bound_default(a);
}

const struct attempt_step attempt_bound_step = {"bound", .run = attempt_match};

/* --- reserving --- */

void attempt_set_billing(struct attempt *a, enum call_billing billing, int64_t assumed_output)
{
    a->reservation.billing = billing;
    a->reservation.assumed_output = assumed_output > 0 ? (uint64_t)assumed_output : 0;
}

bool attempt_reserve_begin(struct attempt *a, const struct gov_reserve *q)
{
    a->reservation.open = gov_reserve(a->worker->gov, q, &a->reservation.pending);
    return a->reservation.open != NULL;
}

void attempt_reserve_end(struct attempt *a, struct reservation *granted)
{
    a->reservation.pending = NULL;
    a->reservation.open = granted;
}

void attempt_record_reserved(const struct attempt *a)
{
    const struct admission *r = &a->admission;
    const i128 surplus =
        r->allowance != NULL ? bound_counted(&r->allowance->surplus, COUNTED_CHARGED) : 0;

    if (a->req != NULL && a->req->budgets.hard_usd) {
        a->req->record->reserved_pusd =
            i128_to_i64_sat(bound_counted(&r->bound, COUNTED_CHARGED) + surplus);
    }
}

/* Reports an output limit that is below the client's, unless a budget has lowered it further. */
static void attempt_record_capped(const struct attempt *a)
{
    const int64_t sent = a->admission.facts.output;

    if (a->req != NULL && sent > 0 && sent < a->call->facts->max_output &&
        a->req->record->lowered_output == 0 && admission_is_bounded(&a->admission)) {
        a->req->record->lowered_output = sent;
        record_why(
            a->req->record, "The output limit was lowered to %lld tokens, the maximum of %s.",
            (long long)sent, sent == req_output_max(a->req) ? "the key or its team" : "the model");
    }
}

static void attempt_on_granted(struct attempt *a)
{
    a->call->keepalive.is_admitted = true;
    if (a->req != NULL && a->req->skipped != NULL) {
        req_each_admitted(a->req, a->reservation.open, a->candidate.provider->name,
                          a->candidate.model);
    }
    attempt_record_reserved(a);
    if (a->reservation.sizing != NULL) {
        sizing_on_reserved(a);
    }
    attempt_record_capped(a);
    added_limit_report(a);
}

static void attempt_reserved(void *owner, struct reservation *res, const struct gov_refusal *why)
{
    struct attempt *a = owner;

    attempt_reserve_end(a, res);
    if (res != NULL) {
        attempt_on_granted(a);
    }
    attempt_resume(a, res != NULL ? attempt_limits_renew(a) : sizing_after_refusal(a, why));
}

struct gov_reserve attempt_reserve_request(const struct attempt *a)
{
    const struct admission_allowance *allowance = a->admission.allowance;
    const struct req *r = a->req;
    struct gov_reserve q = {.view = a->view,
                            .key = r->caller.key,
                            .provider = a->candidate.provider->name,
                            .model = a->candidate.model,
                            .user = naming_usage_user(r),
                            .is_user_inferred = naming_is_user_inferred(r),
                            .tags = req_counted(r)->tags,
                            .n_tags = req_counted(r)->n_tags,
                            .is_rated = r->caller.attribution.card != NULL,
                            .park_ms = PARK_MS,
                            .timeout_ms = r->timeout_ms,
                            .path = r->budgets,
                            .bound = a->admission.bound};

    if (allowance != NULL && allowance->others < allowance->kind) {
        q.surplus = &allowance->surplus;
        q.surplus_below = allowance->kind;
    }
    return q;
}

/* A soft budget needs a bound only if it becomes hard, which is not worth a wait for the tools. */
static struct bound attempt_soft_bound(const struct attempt *a)
{
    struct chat_tools tools = {.hosted = false};

    if (call_has_prompt(a->call) && !attempt_is_passthrough(a) &&
        !chat_tools_read_quickly(a->translation.scan, a->translation.body,
                                 a->translation.body->n_bytes <= THRESHOLD_SCAN_BYTES, &tools)) {
        tools = (struct chat_tools){.hosted = false};
    }
    return admission_bound_as_sent(&a->admission, &tools);
}

/* The request's body is gone by now, and once the client has left, so are its facts. */
static struct bound attempt_late_bound(void *owner)
{
    const struct attempt *a = owner;

    return a->req != NULL
               ? admission_bound_as_sent(&a->admission, &(struct chat_tools){.hosted = false})
               : a->admission.bound;
}

static enum step_result attempt_reserve(struct attempt *a)
{
    struct bound worst;
    struct gov_reserve q;
    enum step_result next;

    attempt_meter_begin(a);
    next = a->admission.hard ? sizing_run(a) : STEP_NEXT;
    if (next == STEP_NEXT && a->permits.is_returned) {
        next = attempt_limits_retake(a);
    }
    if (next != STEP_NEXT) {
        return next;
    }
    q = attempt_reserve_request(a);
    if (q.path.n > q.path.n_hard && !a->api->reserves_nothing) {
        worst = admission_needs_bound(&a->admission) ? q.bound : attempt_soft_bound(a);
        q.worst = &worst;
    } else if (!a->admission.hard && !a->api->reserves_nothing) {
        q.worst_of = attempt_late_bound;
    }
    q.cb = attempt_reserved;
    q.owner = a;
    if (!attempt_reserve_begin(a, &q)) {
        return STEP_WAIT;
    }
    attempt_on_granted(a);
    return a->reservation.sizing != NULL ? attempt_limits_renew(a) : STEP_NEXT;
}

static void attempt_reserve_cancel(struct attempt *a)
{
    attempt_limits_cancel(a);
    if (a->reservation.pending != NULL) {
        gov_cancel(a->worker->gov, a->reservation.pending);
        a->reservation.pending = NULL;
    }
}

const struct attempt_step attempt_reserve_step = {"reserve", .run = attempt_reserve,
                                                  .cancel = attempt_reserve_cancel};
