/* Provider-native passthrough: /NAME/... goes unchanged to the provider NAME, if its `paths` allow
 * it or it has a price.
 *
 * The caller is authenticated and rate limited, but the request is not inspected. So it is refused
 * wherever inspection is needed: under a list of allowed models, a guardrail or a hard budget. A
 * price makes that unnecessary for budgets in dollars or requests.
 * Only vector stores have owners. */
#include "base/text/split.h"
#include "node/endpoints/files/files.h"
#include "node/endpoints/files/files_i.h"
#include "node/endpoints/files/native_price.h"
#include "node/endpoints/llm/passthrough.h"
#include "node/pipeline/attempt/money/fixed_charge.h"
#include "node/pipeline/request/authorized.h"
#include "node/pipeline/request/own_token.h"
#include "node/pipeline/request/record/covered.h"

struct native_call {
    struct files_call store; /* The call's api_state. */
    int64_t pusd;            /* Its fixed price. */
};

static const struct call_api native_priced_api;

static struct native_call *native_of(const struct call *call)
{
    return CONTAINER_OF(call->api_state, struct native_call, store);
}

/* Rejects "..", its encodings, and anything else that could escape the allowed paths. */
static bool native_path_is_safe(struct slice path)
{
    for (size_t i = 0; i + 1 < path.n; i++) {
        struct slice rest = slice_of(path.p + i, path.n - i);
        if (slice_starts(rest, SLICE("..")) || slice_starts(rest, SLICE("//")) ||
            slice_starts(rest, SLICE("/./")) || path.p[i] == '\\' ||
            (rest.n > 2 && rest.p[0] == '%' &&
             (slice_ieq(slice_of(rest.p, 3), SLICE("%2e")) ||
              slice_ieq(slice_of(rest.p, 3), SLICE("%2f")) ||
              slice_ieq(slice_of(rest.p, 3), SLICE("%5c"))))) {
            return false;
        }
    }
    return true;
}

static bool native_is_listed(const struct view_provider *p, struct slice path)
{
    for (size_t i = 0; i < p->spec.n_paths; i++) {
        if (slice_glob(p->spec.paths[i], path)) {
            return true;
        }
    }
    return false;
}

static bool native_accepts(const struct req_worker *w, const struct exchange_request *q)
{
    const struct view *view = gov_view(w->gov);
    struct slice name = slice_of(q->path.p + 1, q->path.n - 1), rest;
    const struct view_provider *p;

    name.n = slice_find(name, '/');
    rest = slice_of(name.p + name.n, q->path.n - 1 - name.n);
    p = view != NULL ? view_provider_find(view, name) : NULL;
    return p != NULL && native_path_is_safe(rest) &&
           (native_is_listed(p, rest) || native_price_like(p, rest) != NULL);
}

/* Copies the query without the gateway's key. */
static void native_add_query(struct slice query, struct buf *out)
{
    char before = '?';

    while (query.n > 0) {
        const struct slice pair = split_next(&query, '&');
        if (!slice_starts(pair, SLICE("key="))) {
            buf_printf(out, "%c%.*s", before, SLICE_FMT(pair));
            before = '&';
        }
    }
}

static enum step_result native_parse(struct call *call)
{
    struct req *r = call->req;
    const struct exchange_request *q = exchange_request(r->exchange);
    struct native_call *n = arena_zalloc(r->arena, sizeof *n);
    struct buf target;

    call->api_state = &n->store;
    buf_init(&target, HTTP_URL_BYTES_MAX);
    buf_add_u8(&target, '/');
    buf_add_slice(&target, r->params[1]);
    native_add_query(q->query, &target);
    call->operation = arena_strdup(r->arena, buf_slice(&target));
    buf_deinit(&target);
    call->forwards_type = headers_get(&q->headers, "content-type").n > 0;
    call->raw_response = call->any_model = true;
    r->coverage.lacks_model = true;
    passthrough_set_facts(call, "native");
    return STEP_NEXT;
}

static enum step_result native_check_guardrail(struct call *call, const struct spec_guardrail *g,
                                               struct slice name)
{
    (void)g;
    return passthrough_refuse_guardrail(call, name, "provider-native passthrough requests");
}

/* Usage and records show the call in place of a model. */
static void native_pin_priced(struct call *call, const struct view_provider *p,
                              const struct spec_priced_call *c)
{
    struct req *r = call->req;

    call->api = &native_priced_api;
    native_of(call)->pusd = c->pusd;
    call->billing = BILLING_FIXED;
    call->schedule.client_tries = 1; /* A retry might be billed too. */
    r->coverage.lacks_model = false;
    passthrough_set_facts(
        call, arena_printf(r->arena, "%s %.*s", priced_call_method(c), SLICE_FMT(c->path)));
    files_pin_provider(call, p, slice_str(call->facts->model));
}

static enum step_result native_refuse_unpriced(struct req *r, const struct view_provider *p,
                                               struct slice path, const char *why)
{
    (void)req_fail(r, 400, "invalid_request", "%s", why);
    r->error.cure = native_price_cure(r, p, path);
    return STEP_REFUSED;
}

static enum step_result native_admit(struct call *call)
{
    struct req *r = call->req;
    const struct view_provider *p = view_provider_find(r->view, r->params[0]);
    const struct view_team *team = view_team_limits(r->view, r->caller.key);
    const struct slice path = slice_str(arena_join(r->arena, SLICE("/"), r->params[1]));
    const struct spec_priced_call *price;

    if (p == NULL) {
        return req_fail(r, 400, "invalid_request", "The provider %.*s has been removed.",
                        SLICE_FMT(r->params[0]));
    }
    if (!view_key_allows_model(r->view, r->caller.key, SLICE("*")) ||
        (team != NULL && team->max_output_tokens > 0)) {
        return req_fail(r, 403, "model_not_allowed",
                        "Passthrough requests cannot be used under a list of models or a team's "
                        "output limit: their content is not inspected.");
    }
    if (!authorized_allows_unseen(r, SLICE("*"), SLICE(""))) {
        return authorized_refuse_unseen(r, SLICE("every model (*), which passthrough needs"));
    }
    if (native_price_find(r, p, path, &price) != STEP_NEXT) {
        return STEP_REFUSED;
    }
    if (price != NULL) {
        native_pin_priced(call, p, price);
        return STEP_NEXT;
    }
    /* Many servers treat HEAD as GET, or take both GET and POST. */
    if (!native_is_listed(p, path) || native_price_like(p, path) != NULL) {
        return native_refuse_unpriced(r, p, path, "This method has no price at this path.");
    }
    files_pin_provider(call, p, slice_str(call->facts->model));
    if (own_token_is_for(r, p) && !call_use_own_key(call, p)) {
        return STEP_REFUSED;
    }
    if (call->byok && !p->bills_owner) {
        call->api = &native_priced_api; /* It costs the operator nothing. */
        return STEP_NEXT;
    }
    if (files_has_hard_budget(r)) {
        return native_refuse_unpriced(r, p, path,
                                      "Passthrough requests cannot be used under a hard budget: "
                                      "their cost has no upper bound.");
    }
    return STEP_NEXT;
}

static enum step_result native_resolve(struct call *call)
{
    const enum step_result next = native_admit(call);

    return next == STEP_NEXT ? vector_stores_resolve(call, call->req->params[1]) : next;
}

static bool native_bound(struct attempt *a)
{
    return attempt_bound(a) && fixed_charge_bound(a, native_of(a->call)->pusd);
}

static struct slice native_target(struct attempt *a)
{
    const struct slice base = slice_str(a->candidate.provider->url.path);

    if (a->call->billing != BILLING_FIXED) {
        covered_note_budgets(a->req, UNIT_USD, COVERAGE_UNMETERED);
    }
    covered_note_budgets(a->req, UNIT_TOKENS, COVERAGE_UNMETERED);
    covered_note_token_limits(a->req, COVERAGE_UNMETERED);
    return slice_str(
        arena_join(&a->arena, base, priced_call_below(base, slice_str(a->call->operation))));
}

#define NATIVE_API                                                                             \
    .input = CALL_INPUT_PASSTHROUGH, .output = CALL_OUTPUT_OTHER, .reserves_nothing = true,    \
    .forwards_method = true, .parse = native_parse, .check_guardrail = native_check_guardrail, \
    .resolve = native_resolve, .cancel_resolve = files_cancel_resolve,                         \
    .prepare = vector_stores_prepare, .next_page = list_next_page,                             \
    .finish_document = vector_stores_finish_document, .write_body = passthrough_write_body,    \
    .target = native_target

static const struct call_api native_api = {NATIVE_API};
static const struct call_api native_priced_api = {NATIVE_API, .bound = native_bound};

const struct handler native_handler = {.accepts = native_accepts,
                                       .shares_path = true,
                                       .has_dialect = true,
                                       .dialect = DIALECT_OPENAI,
                                       CALL_HANDLER_MEMBERS(&native_api)};
