#include "node/pipeline/attempt/money/worst.h"

#include "node/gov/view/models/view_output.h"
#include "node/gov/view/models/view_profile.h"
#include "node/pipeline/attempt/money/cost.h"
#include "node/pipeline/attempt/money/sizing.h"

/* Returns the reservation at the approved prices. A job's is no quote, and is left as it is. */
static struct bound worst_reserved(const struct attempt *a)
{
    const struct admission *r = &a->admission;
    struct quote_prices prices = admission_prices(&a->admission);
    const int64_t unreserved = attempt_meter_unreserved(a);

    if (unreserved > 0) { /* The provider bills it, although no lease came for it. */
        struct quote_facts facts = r->facts;
        facts.metered_output += unreserved;
        prices.held = NULL;
        return quote(&facts, &prices, admission_policy(r, NULL));
    }
    if (prices.held == NULL || r->facts.choices == 0 ||
        quote(&r->facts, &prices, admission_policy(&a->admission, NULL)).amount[UNIT_USD] !=
            r->bound.amount[UNIT_USD]) {
        return r->bound;
    }
    prices.held = NULL;
    return quote(&r->facts, &prices, admission_policy(&a->admission, NULL));
}

static struct bound worst_quote(const struct attempt *a, struct quote_unreported u)
{
    const struct admission *r = &a->admission;
    const struct quote_prices prices = admission_prices(&a->admission);
    const struct bound reserved = worst_reserved(a);
    struct quote_facts facts = r->facts;

    facts.terms = attempt_terms(a);
    facts.fees = attempt_fees(a, NULL);
    u.reserved = r->hard ? &reserved : NULL;
    return quote_estimate(&facts, &prices, admission_policy(&a->admission, NULL), &u);
}

struct bound worst_of_probe(const struct attempt *a)
{
    const int64_t output = a->upstream.probe_bill->output_limit + a->admission.facts.reasoning;

    return worst_quote(a, (struct quote_unreported){NULL, PROBE_PROMPT_TOKENS_MAX, output,
                                                    .fees = attempt_fees(a, NULL)});
}

/* Goes by the prompt's bound and one token for each byte of output. @u is what little the response
 * has reported. */
static struct bound worst_of_seen(const struct attempt *a, const struct chat_usage *u,
                                  uint64_t output_tokens)
{
    const struct admission *r = &a->admission;
    int64_t input = r->facts.prompt >= 0 ? r->facts.prompt : 0;
    int64_t output = output_tokens > INT32_MAX ? INT32_MAX : (int64_t)output_tokens;

    if (u->total_only) { /* Hidden reasoning is what the prompt cannot account for. */
        i128 total = u->input_tokens;
        output = (int64_t)MIN(total, MAX(output, total - input));
        input = (int64_t)total - output;
    }
    return worst_quote(
        a, (struct quote_unreported){NULL, input, output, attempt_fees(a, &u->tools),
                                     .ran_further = r->hosted != NULL || r->facts.other_models});
}

/* Returns a bound on what the model has generated without showing it. */
static uint64_t worst_hidden_output(const struct attempt *a)
{
    return answer_shows_all(a->relay.parser)
               ? 0
               : (loop_now_us(a->worker->loop) - a->upstream.sent_us) / 1000 *
                     HIDDEN_TOKENS_PER_SECOND / 1000;
}

static bool worst_model_reasons(const struct attempt *a)
{
    struct model_profile profile;

    if (a->api->output != CALL_OUTPUT_TEXT) {
        return false;
    }
    view_profile(a->view, a->candidate.provider, a->dialect, a->candidate.model, &profile);
    return profile.family[0] != 0 && profile.maker != PROFILE_OTHER && profile.reasoning != 0;
}

/* Whether a hard budget must count hidden output when a response reports no usage. A token for
 * each byte of the prompt leaves some room for it, but not for a model that is known to reason. */
static bool worst_needs_hidden_output(const struct attempt *a)
{
    const struct admission *r = &a->admission;

    return r->facts.reasoning > 0 ||
           (a->reservation.sizing != NULL && a->reservation.sizing->prompt.is_tight) ||
           (r->hard && worst_model_reasons(a));
}

uint64_t worst_output_unseen(const struct attempt *a)
{
    if (answer_partial_usage(a->relay.parser) != NULL || worst_model_reasons(a) ||
        view_output_reasoning(a->candidate.provider, a->candidate.model, a->price) != 0) {
        return worst_hidden_output(a);
    }
    return 0;
}

static int64_t worst_within_limit(const struct attempt *a, i128 output)
{
    const struct admission *r = &a->admission;

    return (int64_t)MIN(output, r->hard && r->limit_rule != LIMIT_OMITTED
                                    ? r->facts.choices * (r->facts.output + r->facts.reasoning)
                                    : INT32_MAX);
}

/* Returns a bound on the output of a stream that has stopped. */
static int64_t worst_output_so_far(const struct attempt *a, const struct chat_usage *partial)
{
    return worst_within_limit(a, i128_max(attempt_output_seen(a), partial->output_tokens) +
                                     CANCEL_MARGIN_TOKENS + worst_hidden_output(a));
}

/* A broken stream may cost what it has reported, plus a bound for the rest of its output. */
static struct bound worst_of_broken(const struct attempt *a, const struct chat_usage *partial,
                                    enum attempt_charge charge)
{
    const struct admission *r = &a->admission;
    const int64_t most = charge == CHARGE_BOUND ? r->facts.choices * r->facts.output
                                                : worst_output_so_far(a, partial);
    struct gov_actual known = {.error = false};

    cost_of_usage(a, partial, &known);
    return worst_quote(
        a, (struct quote_unreported){&known.cost, (int64_t)partial->input_tokens,
                                     MAX(most, (int64_t)partial->output_tokens),
                                     .ran_further = charge == CHARGE_BOUND || r->hosted != NULL});
}

/* The choices of a chat share their prompt, but a completion can have several. */
struct bound worst_of_choices(const struct attempt *a, const struct chat_usage *u)
{
    return a->api->input == CALL_INPUT_PROMPT ? worst_reserved(a)
                                              : worst_of_broken(a, u, CHARGE_BOUND);
}

struct bound worst_case(struct attempt *a, enum attempt_charge charge)
{
    const struct chat_usage *partial = answer_partial_usage(a->relay.parser);
    uint64_t output = attempt_output_seen(a) + CANCEL_MARGIN_TOKENS;

    if (!a->admission.hard) { /* No bound was computed. */
        charge = CHARGE_OBSERVED;
    }
    if (partial != NULL && !attempt_is_passthrough(a)) {
        return worst_of_broken(a, partial, charge);
    }
    if (charge == CHARGE_BOUND) {
        return worst_reserved(a);
    }
    if (worst_needs_hidden_output(a)) {
        output += worst_hidden_output(a);
    }
    attempt_bound_late(a);
    return worst_of_seen(a, chat_answer_usage(a->relay.parser), output);
}

/* --- a broken call that has ended --- */

/* Even of a stream that shows everything, a break loses what was on its way. */
static i128 worst_output_lost(const struct attempt *a)
{
    const bool has_shown = a->stream && answer_shows_all(a->relay.parser) && a->relay.read_ms > 0;
    const uint64_t since_ms = has_shown ? a->relay.read_ms : a->upstream.sent_us / 1000;

    return ((i128)loop_now_us(a->worker->loop) / 1000 - since_ms) * HIDDEN_TOKENS_PER_SECOND / 1000;
}

struct bound worst_until_break(const struct attempt *a)
{
    const struct chat_usage *partial = answer_partial_usage(a->relay.parser);
    const struct quote_facts *f = &a->admission.facts;
    const i128 told = partial != NULL ? partial->output_tokens : 0;
    const i128 seen = i128_max(chat_answer_output_bytes(a->relay.parser), told);
    const i128 output = seen + f->choices * (CANCEL_MARGIN_TOKENS + worst_output_lost(a));
    struct gov_actual known = {.error = false};
    struct quote_unreported u = {
        .output = (int64_t)MAX(told, worst_within_limit(a, output)),
        .ran_further = a->admission.hosted != NULL || f->other_models || f->tool_runs > 0 ||
                       f->further.amount[UNIT_USD] + f->further.amount[UNIT_TOKENS] > 0 ||
                       a->admission.margin != NULL || (a->price != NULL && a->price->routes)};

    if (partial != NULL) {
        cost_of_usage(a, partial, &known);
        u.known = &known.cost;
        u.input = (int64_t)partial->input_tokens;
    } else {
        u.input = f->prompt;
        u.fees = attempt_fees(a, &chat_answer_usage(a->relay.parser)->tools);
    }
    return worst_quote(a, u);
}
