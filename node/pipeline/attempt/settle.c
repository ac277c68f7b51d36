/* Settlement: the only path from a response's usage to money. A refused request costs nothing. A
 * request that may have been processed, but reported no usage, costs an upper bound. */
#include "base/check.h"
#include "base/metrics.h"
#include "node/gov/view/view_profile.h"
#include "node/pipeline/attempt/cache_facts.h"
#include "node/pipeline/attempt/closing.h"
#include "node/pipeline/attempt/cost.h"
#include "node/pipeline/attempt/off_peak.h"
#include "node/pipeline/attempt/rate_limit.h"
#include "node/pipeline/attempt/sizing.h"
#include "node/pipeline/request/exported.h"

/* No model that hides its output generates faster than this. */
#define HIDDEN_TOKENS_PER_SECOND 1000

/* --- without usage --- */

enum attempt_charge attempt_cut_charge(const struct attempt *a)
{
    if (attempt_is_free(a)) {
        return CHARGE_NOTHING;
    }
    if (answer_partial_usage(a->relay.parser) == NULL) {
        if (chat_answer_usage(a->relay.parser)->known) {
            return CHARGE_USAGE;
        }
    } else if (chat_answer_error(a->relay.parser).n > 0) {
        return CHARGE_OBSERVED; /* The provider itself has stopped. */
    }
    return closing_stops_billing(a) ? CHARGE_OBSERVED : CHARGE_BOUND;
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
    if (chat_answer_is_empty(a->relay.parser)) {
        return CHARGE_NOTHING;
    }
    /* Usage that comes with every chunk is not final if an error follows it. */
    return chat_answer_error(a->relay.parser).n > 0 && answer_partial_usage(a->relay.parser) != NULL
               ? CHARGE_OBSERVED
               : CHARGE_USAGE;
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

/* Returns the reservation at the approved prices. A job's is no quote, and is left as it is. */
static struct bound cost_reserved(const struct attempt *a)
{
    const struct attempt_reservation *r = &a->reservation;
    struct quote_prices prices = attempt_prices(a);

    if (prices.held == NULL || r->facts.choices == 0 ||
        quote(&r->facts, &prices, attempt_policy(a, NULL)).amount[UNIT_USD] !=
            r->bound.amount[UNIT_USD]) {
        return r->bound;
    }
    prices.held = NULL;
    return quote(&r->facts, &prices, attempt_policy(a, NULL));
}

static struct bound cost_estimate(const struct attempt *a, struct quote_unreported u)
{
    const struct attempt_reservation *r = &a->reservation;
    const struct quote_prices prices = attempt_prices(a);
    const struct bound reserved = cost_reserved(a);
    struct quote_facts facts = r->facts;

    facts.terms = attempt_terms(a);
    facts.fees = attempt_fees(a, NULL);
    u.reserved = r->hard ? &reserved : NULL;
    return quote_estimate(&facts, &prices, attempt_policy(a, NULL), &u);
}

/* Estimates the cost from the prompt's bound and one token for each byte of output. @u, which may
 * be NULL, is what little the response has reported. */
static void cost_of_seen(const struct attempt *a, const struct chat_usage *u,
                         uint64_t output_tokens, struct gov_actual *ret)
{
    const struct attempt_reservation *r = &a->reservation;
    int64_t input = r->facts.prompt >= 0 ? r->facts.prompt : 0;
    int64_t output = output_tokens > INT32_MAX ? INT32_MAX : (int64_t)output_tokens;

    if (u != NULL && u->total_only) { /* Hidden reasoning is what the prompt cannot account for. */
        i128 total = u->input_tokens;
        output = (int64_t)i128_min(total, i128_max(output, total - input));
        input = (int64_t)total - output;
    }
    ret->cost =
        cost_estimate(a, (struct quote_unreported){
                             NULL, input, output, attempt_fees(a, u != NULL ? &u->tools : NULL),
                             .ran_further = r->hosted != NULL || r->facts.other_models});
}

static void cost_set_tokens(struct gov_actual *ret)
{
    ret->input_tokens = (uint64_t)i128_to_i64_sat(ret->cost.amount[UNIT_INPUT_TOKENS]);
    ret->output_tokens = (uint64_t)i128_to_i64_sat(ret->cost.amount[UNIT_OUTPUT_TOKENS]);
}

/* Returns a bound on what the model has generated without showing it. */
static uint64_t cost_hidden_output(const struct attempt *a)
{
    return answer_shows_all(a->relay.parser)
               ? 0
               : (loop_now_us(a->worker->loop) - a->upstream.sent_us) / 1000 *
                     HIDDEN_TOKENS_PER_SECOND / 1000;
}

/* Whether a hard budget must pay for hidden output when a response reports no usage. A token for
 * each byte of the prompt leaves some room for it, but not for a model that is known to reason. */
static bool cost_needs_hidden_output(const struct attempt *a)
{
    struct model_profile profile;

    if (a->reservation.facts.reasoning > 0 ||
        (a->reservation.sizing != NULL && a->reservation.sizing->prompt.is_tight)) {
        return true;
    }
    if (!a->reservation.hard || a->api->output != CALL_OUTPUT_TEXT) {
        return false;
    }
    view_profile(a->view, a->candidate.provider, a->dialect, a->candidate.model, &profile);
    return profile.family[0] != 0 && profile.maker != PROFILE_OTHER && profile.reasoning != 0;
}

uint64_t attempt_output_unseen(const struct attempt *a)
{
    return answer_partial_usage(a->relay.parser) != NULL || cost_needs_hidden_output(a)
               ? cost_hidden_output(a)
               : 0;
}

/* Returns a bound on the output of a stream that has stopped. */
static int64_t cost_output_so_far(const struct attempt *a, const struct chat_usage *partial)
{
    const struct attempt_reservation *r = &a->reservation;
    i128 output = i128_max(attempt_output_seen(a), partial->output_tokens) + CANCEL_MARGIN_TOKENS;

    output += cost_hidden_output(a);
    return (int64_t)i128_min(
        output, r->hard ? r->facts.choices * (r->facts.output + r->facts.reasoning) : INT32_MAX);
}

/* A broken stream costs what it has reported, plus a bound for the rest of its output. */
static void cost_of_broken(const struct attempt *a, const struct chat_usage *partial,
                           enum attempt_charge charge, struct gov_actual *ret)
{
    const struct attempt_reservation *r = &a->reservation;
    const int64_t most = charge == CHARGE_BOUND ? r->facts.choices * r->facts.output
                                                : cost_output_so_far(a, partial);

    cost_of_usage(a, partial, ret);
    ret->cost = cost_estimate(
        a, (struct quote_unreported){&ret->cost, (int64_t)partial->input_tokens,
                                     (int64_t)i128_max(most, (int64_t)partial->output_tokens),
                                     .ran_further = charge == CHARGE_BOUND || r->hosted != NULL});
}

static void cost_of_charge(struct attempt *a, enum attempt_charge charge,
                           const struct chat_usage *u, struct gov_actual *ret)
{
    const struct chat_usage *partial;

    if (charge == CHARGE_NOTHING) {
        return;
    }
    if (charge == CHARGE_USAGE) {
        cost_of_usage(a, u, ret);
        if (ret->priced_as.n > 0) { /* So far it is the name as the response spells it. */
            ret->priced_as = cost_model_name(a, u);
        }
        attempt_meter_learn(a, u->output_tokens);
        if (a->dialect == DIALECT_ANTHROPIC) { /* Cache reads are exempt from its rate limits. */
            a->permits.uncounted = (int64_t)u->cache_read_tokens;
        }
        if (a->reservation.sizing != NULL) {
            sizing_prompt_learn(a->reservation.sizing, u);
        }
        return;
    }
    partial =
        u != NULL && !attempt_is_passthrough(a) ? answer_partial_usage(a->relay.parser) : NULL;
    if (partial != NULL) {
        cost_of_broken(a, partial, charge, ret);
    } else if (charge == CHARGE_BOUND) {
        ret->cost = cost_reserved(a);
    } else {
        uint64_t output = u == NULL ? 0 : attempt_output_seen(a);
        output += u != NULL && cost_needs_hidden_output(a) ? cost_hidden_output(a) : 0;
        attempt_bound_late(a);
        cost_of_seen(a, u, output + CANCEL_MARGIN_TOKENS, ret);
    }
    cost_set_tokens(ret);
}

/* For a model that is priced per request, the cost is exact without any usage. */
static bool cost_is_fee(const struct attempt *a, const struct gov_actual *actual)
{
    return attempt_is_passthrough(a) && a->price != NULL &&
           actual->cost.amount[UNIT_USD] == attempt_fees(a, NULL);
}

/* After a response has cost more than was reserved, the cluster adds the excess to the bounds of
 * that model for a while (raft/state/fsm_condition.h). An allowance is not a bound, and a caller's
 * own account may have other terms, so neither says anything about other requests. */
static void cost_learn_margin(struct attempt *a, const struct bound *cost)
{
    const struct attempt_reservation *r = &a->reservation;
    bool is_exceeded = false;

    for (size_t u = 0; r->hard && u < UNIT_N_; u++) {
        is_exceeded = is_exceeded || cost->amount[u] > r->bound.amount[u];
    }
    if (is_exceeded && r->allowance == NULL && !a->byok && r->facts.choices > 0) {
        struct quote_prices prices = attempt_prices(a);
        struct quote_facts facts = r->facts;
        struct bound plain, excess;
        prices.margin = NULL;
        facts.metered = false; /* A metered stream has reserved only a part of its bound. */
        plain = quote(&facts, &prices, attempt_policy(a, NULL));
        excess = quote_excess(cost, &plain);
        gov_margin_learn(a->worker->gov, r->open, cost, &excess);
    }
}

static void attempt_log_cost(struct attempt *a, const struct chat_usage *u,
                             const struct gov_actual *actual)
{
    struct req_cost cost = {.pusd = bound_counted(&actual->cost, COUNTED_COST),
                            .discount_pusd = -actual->cost.to_cost,
                            .markup_pusd = actual->cost.to_charged - actual->cost.to_cost -
                                           actual->forgiven_pusd,
                            .input_tokens = actual->input_tokens,
                            .cached_tokens = actual->cached_tokens,
                            .cache_write_tokens = actual->cache_write_tokens,
                            .output_tokens = actual->output_tokens,
                            .is_unpriced = actual->is_unpriced};

    if (actual->cached_tokens > 0 && u != NULL) {
        cost.saved_pusd = cost_discount_pusd(a, u, COUNTED_CHARGED);
        cost.saved_markup_pusd =
            a->tariff != NULL ? cost.saved_pusd - cost_discount_pusd(a, u, COUNTED_COST) : 0;
    }
    if (a->worker->exports && a->req != NULL && u != NULL && !actual->is_unreported) {
        exported_note_usage(a->req, u);
    }
    if (a->req != NULL) {
        req_add_cost(a->req, &cost);
    } else {
        a->late.cost = cost;
    }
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
    if (charge == CHARGE_USAGE && (u == NULL || !cost_is_reported(a, u))) {
        charge = u != NULL && u->odd ? CHARGE_BOUND : CHARGE_OBSERVED;
    }
    if (charge == CHARGE_BOUND && !a->reservation.hard) { /* No bound was computed. */
        charge = CHARGE_OBSERVED;
    }
    off_peak_apply(a);
    cost_of_charge(a, charge, u, &actual);
    sizing_end(a);
    if (a->byok) { /* The provider bills the client directly. */
        actual.cost.amount[UNIT_USD] = actual.cost.to_cost = actual.cost.to_charged = 0;
    }
    if (charge != CHARGE_USAGE) {
        actual.is_unreported = true;
        actual.is_estimate =
            charge == CHARGE_OBSERVED ? !cost_is_fee(a, &actual) : charge == CHARGE_BOUND;
        actual.is_unpriced = charge != CHARGE_NOTHING && a->price == NULL && !a->byok;
    }
    if (actual.is_unpriced) {
        attempt_warn_unpriced(a);
    }
    if (charge == CHARGE_USAGE && !actual.is_estimate) {
        cost_learn_margin(a, &actual.cost);
    }
    if (a->req != NULL && a->req->log.watch != NULL && charge == CHARGE_USAGE && !error) {
        cache_facts_on_usage(a, u);
    }
    if (charge != CHARGE_NOTHING && (error || a->req == NULL)) {
        delivery_settle(a, &actual);
    }
    a->reservation.open = NULL;
    attempt_limits_end(a, charge, &actual.cost);
    attempt_log_cost(a, u, &actual);
    gov_settle(a->worker->gov, r, &actual);
}
