/* Settlement: the only path from a response's usage to money. A refused request costs nothing. A
 * request that may have been processed, but reported no usage, costs an upper bound. */
#include "base/check.h"
#include "base/json.h"
#include "base/metrics.h"
#include "node/pipeline/attempt/attempt.h"

/* --- from usage to cost --- */

/* Some models search on every request without reporting it in their usage. */
static uint64_t cost_searches(const struct attempt *a, uint64_t reported)
{
    const struct view_provider *p = a->candidate.provider;
    bool always = vendor_searches(p->biller, p->spec.dialect, a->candidate.model);

    return reported == 0 && (always || a->reservation.searches) ? 1 : reported;
}

i128 attempt_fees(const struct attempt *a, uint64_t searches)
{
    return a->price == NULL
               ? 0
               : a->price->request_pusd + (i128)cost_searches(a, searches) * a->price->search_pusd;
}

/* Returns the model that produced this part of the response, if it has its own price. */
static const struct spec_model *cost_model(const struct attempt *a, const struct usage_part *p)
{
    struct slice name = slice_str(p->model);
    const struct spec_model *other = name.n == 0 || slice_eq(name, a->candidate.model)
                                         ? NULL
                                         : view_model_find(a->view, a->candidate.provider->name,
                                                           name, loop_wall_ms(a->worker->loop));

    return other != NULL ? other : a->price;
}

static i128 cost_usd(const struct attempt *a, const struct chat_usage *u)
{
    i128 usd = attempt_fees(a, u->searches);

    if (a->byok) {
        return 0;
    }
    if (u->cost_told) { /* The provider's own figure takes precedence. */
        return u->cost_pusd;
    }
    for (size_t i = 0; a->price != NULL && i < u->n_parts; i++) {
        usd +=
            price_of_part(cost_model(a, &u->parts[i]), u, &u->parts[i], a->reservation.long_cache);
    }
    return usd;
}

static void cost_of_usage(const struct attempt *a, const struct chat_usage *u,
                          struct gov_actual *ret)
{
    attempt_bound_set(&ret->cost, cost_usd(a, u), (int64_t)u->input_tokens,
                      (int64_t)u->output_tokens);
    ret->input_tokens = u->input_tokens;
    ret->cached_tokens = u->cache_read_tokens;
    ret->output_tokens = u->output_tokens;
}

/* Formats the request's total cost for a usage event. */
static struct slice cost_text(void *arg, const struct chat_usage *u, char space[CHAT_COST_BYTES])
{
    const struct attempt *a = arg;
    struct gov_actual actual = {.error = false};

    static_assert(CHAT_COST_BYTES >= AMOUNT_TEXT_BYTES, "an amount fits");
    if (a->req == NULL || !u->known || u->odd) {
        return SLICE("");
    }
    cost_of_usage(a, u, &actual);
    return slice_str(
        amount_text(a->req->record->cost_pusd + actual.cost.amount[UNIT_USD], 12, space));
}

void attempt_cost_observe(struct attempt *a)
{
    if (a->call->include_cost) {
        chat_answer_want_cost(a->relay.parser, cost_text, a);
    }
}

/* --- without usage --- */

enum attempt_charge attempt_cut_charge(const struct attempt *a)
{
    if (attempt_is_free(a)) {
        return CHARGE_NOTHING;
    }
    if (chat_answer_usage(a->relay.parser)->known) {
        return CHARGE_USAGE;
    }
    return a->candidate.provider->spec.cancel == SPEC_CANCEL_NONE ? CHARGE_BOUND : CHARGE_OBSERVED;
}

enum attempt_charge attempt_end_charge(const struct attempt *a)
{
    if (attempt_is_free(a)) {
        return CHARGE_NOTHING;
    }
    if (a->reservation.billing == BILLING_BOUND) {
        return chat_answer_usage(a->relay.parser)->known ? CHARGE_USAGE : CHARGE_BOUND;
    }
    if (a->reservation.billing == BILLING_ESTIMATE && !chat_answer_usage(a->relay.parser)->known) {
        return CHARGE_OBSERVED;
    }
    return chat_answer_is_empty(a->relay.parser) ? CHARGE_NOTHING : CHARGE_USAGE;
}

/* An HTML page comes from a proxy in front of the provider, and an empty body from no model. */
enum attempt_charge attempt_unread_charge(const struct attempt *a)
{
    bool page = slice_starts(headers_get(&a->upstream.headers, "content-type"), SLICE("text/html"));
    bool empty = a->req != NULL && a->relay.hold.n_bytes == 0 && !a->relay.truncated;

    return page || empty ? CHARGE_NOTHING : attempt_cut_charge(a);
}

/* An error from the provider means that it did no work. Only a timeout reported by an intermediary
 * leaves that open. */
enum attempt_charge attempt_error_charge(const struct attempt *a)
{
    bool timeout = a->upstream.status == 504 || a->upstream.status == 524;
    bool own =
        slice_starts(headers_get(&a->upstream.headers, "content-type"), SLICE("application/json"));

    return timeout && !own ? attempt_cut_charge(a) : CHARGE_NOTHING;
}

/* Estimates the cost from the prompt's bound and one token for each byte of output. */
static void cost_of_seen(const struct attempt *a, uint64_t output_tokens, struct gov_actual *ret)
{
    const struct price_terms once = {.times = SPEC_TIMES_ONE,
                                     .media = true,
                                     .brief = a->dialect == DIALECT_ANTHROPIC &&
                                              !a->reservation.long_cache};
    const struct price_terms *terms =
        a->reservation.terms.times > 0 ? &a->reservation.terms : &once;
    int64_t input = a->reservation.prompt_bound >= 0 ? a->reservation.prompt_bound : 0;
    int64_t output = output_tokens > INT32_MAX ? INT32_MAX : (int64_t)output_tokens;
    i128 usd = a->price != NULL ? price_max(a->price, terms, input, output) : 0;

    attempt_bound_set(&ret->cost, usd + attempt_fees(a, 0), input, output);
    /* Never exceed the reservation. */
    for (size_t i = 0; a->reservation.hard && i < UNIT_N_; i++) {
        ret->cost.amount[i] = i128_min(ret->cost.amount[i], a->reservation.bound.amount[i]);
    }
}

static void cost_set_tokens(struct gov_actual *ret)
{
    ret->input_tokens = (uint64_t)i128_to_i64_sat(ret->cost.amount[UNIT_INPUT_TOKENS]);
    ret->output_tokens = (uint64_t)i128_to_i64_sat(ret->cost.amount[UNIT_OUTPUT_TOKENS]);
}

/* For a model that is priced per request, the cost is exact without any usage. */
static bool cost_is_fee(const struct attempt *a, const struct gov_actual *actual)
{
    return attempt_is_passthrough(a) && a->price != NULL &&
           actual->cost.amount[UNIT_USD] == attempt_fees(a, 0);
}

void attempt_settle(struct attempt *a, enum attempt_charge charge, bool error)
{
    struct gov_actual actual = {.error = error};
    const struct chat_usage *u =
        a->relay.parser != NULL ? chat_answer_usage(a->relay.parser) : NULL;
    struct reservation *r = a->reservation.open;

    RESPONSE_FILTER_EACH (it, a, on_settle) {
        if (it->filter->on_settle(it->state, &charge)) {
            return;
        }
    }
    ASSERT(r != NULL);
    if (charge == CHARGE_USAGE && (u == NULL || !u->known || u->odd)) {
        charge = u != NULL && u->odd ? CHARGE_BOUND : CHARGE_OBSERVED;
    }
    if (charge == CHARGE_BOUND && !a->reservation.hard) { /* No bound was computed. */
        charge = CHARGE_OBSERVED;
    }
    switch (charge) {
    case CHARGE_NOTHING:
        break;
    case CHARGE_USAGE:
        cost_of_usage(a, u, &actual);
        attempt_meter_learn(a, u->output_tokens);
        if (a->dialect == DIALECT_ANTHROPIC) { /* Cache reads are exempt from its rate limits. */
            a->permits.uncounted = (int64_t)u->cache_read_tokens;
        }
        break;
    case CHARGE_OBSERVED:
        attempt_bound_late(a);
        cost_of_seen(a,
                     (a->relay.parser != NULL ? attempt_output_seen(a) : 0) + CANCEL_MARGIN_TOKENS,
                     &actual);
        cost_set_tokens(&actual);
        break;
    case CHARGE_BOUND:
        actual.cost = a->reservation.bound;
        cost_set_tokens(&actual);
        break;
    }
    if (a->byok) { /* The provider bills the client directly. */
        actual.cost.amount[UNIT_USD] = 0;
    }
    actual.is_bound =
        (charge == CHARGE_OBSERVED && !cost_is_fee(a, &actual)) || charge == CHARGE_BOUND;
    actual.is_unpriced = charge != CHARGE_NOTHING && a->price == NULL && !a->byok &&
                         !(charge == CHARGE_USAGE && u->cost_told);
    if (actual.is_unpriced) {
        attempt_warn_unpriced(a);
    }
    a->reservation.open = NULL;
    permit_hold_end(&a->permits, &actual.cost);
    if (a->req != NULL) {
        a->req->record->cost_pusd += actual.cost.amount[UNIT_USD];
        a->req->record->input_tokens += actual.input_tokens;
        a->req->log.cached_tokens += actual.cached_tokens;
        a->req->record->output_tokens += actual.output_tokens;
    }
    gov_settle(a->worker->gov, r, &actual);
}
