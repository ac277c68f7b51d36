/* The most that an attempt can cost, assuming the most expensive choice wherever the request leaves
 * one open. A request whose cost has no bound is refused under a hard budget. */
#include "node/pipeline/attempt/bound.h"

#include "base/check.h"
#include "node/gov/view/view_output.h"
#include "node/gov/view/view_profile.h"
#include "node/pipeline/attempt/held_price.h"
#include "node/pipeline/attempt/margin.h"
#include "node/pipeline/attempt/rating.h"
#include "node/pipeline/attempt/sizing.h"
#include "node/pipeline/request/borrow.h"

void attempt_bound_set(struct bound *b, i128 usd, int64_t input, int64_t output)
{
    b->amount[UNIT_USD] = usd;
    b->amount[UNIT_INPUT_TOKENS] = input;
    b->amount[UNIT_OUTPUT_TOKENS] = output;
    b->amount[UNIT_TOKENS] = (i128)input + output;
    b->amount[UNIT_REQUESTS] = 1;
    b->to_cost = b->to_charged = 0;
}

static int64_t bound_least(int64_t a, int64_t b)
{
    return a < 0 ? b : b < 0 ? a : a < b ? a : b;
}

static int64_t bound_known(int64_t v)
{
    return v > 0 ? v : -1;
}

/* Content that the request only references can fill the model's context. Images have a smaller
 * known bound. */
static int64_t bound_pictures(const struct attempt *a, int64_t context)
{
    struct model_profile profile;

    if (a->reservation.media_bound != 0) {
        return bound_least(a->reservation.media_bound, context);
    }
    if (a->reservation.measured != NULL && a->reservation.measured->is_valid) {
        return bound_least(a->reservation.measured->whole, context);
    }
    view_profile(a->view, a->candidate.provider, a->dialect, a->candidate.model, &profile);
    return bound_least(
        prompt_bound_of_media(a->translation.scan, a->translation.body, profile.image_tokens),
        context);
}

static int64_t bound_prompt(const struct attempt *a, const struct spec_model *m)
{
    const struct chat_facts *f = a->translation.facts;
    int64_t context = m != NULL ? bound_known(m->max_input_tokens) : -1;

    if (!f->refers) {
        return chat_prompt_bound(f);
    }
    return a->reservation.hard && !attempt_is_passthrough(a) ? bound_pictures(a, context) : context;
}

void attempt_bound_late(struct attempt *a)
{
    if (a->req != NULL && !a->reservation.hard && a->translation.facts->refers &&
        !attempt_is_passthrough(a)) {
        a->reservation.prompt_bound = bound_pictures(a, a->reservation.prompt_bound);
    }
}

static void bound_measure(struct attempt *a)
{
    const struct chat_facts *f = a->translation.facts;
    const struct spec_model *m = a->price;
    int64_t out = f->max_output;

    out = bound_least(out, bound_known(req_output_max(a->req)));
    if (m != NULL) {
        out = bound_least(out, bound_known(m->max_output_tokens));
    }
    a->reservation.output_bound = out;
    a->reservation.prompt_bound = bound_prompt(a, m);
}

/* --- the amount --- */

void bound_add(struct bound *to, const struct bound *more, int64_t times)
{
    for (int u = 0; u < UNIT_N_; u++) {
        to->amount[u] += u == UNIT_REQUESTS ? 0 : times * more->amount[u];
    }
}

struct bound bound_at(const struct attempt *a, const struct spec_model *held, int64_t prompt,
                      int64_t output)
{
    const struct attempt_reservation *r = &a->reservation;
    struct bound b, run;

    output += r->outputs * r->reasoning_bound;
    attempt_bound_set(&b, a->price != NULL ? price_max(a->price, &r->terms, prompt, output) : 0,
                      prompt, output);
    bound_add(&b, &r->extra, 1);
    if (r->hosted.runs > 0) {
        int64_t context = a->price->max_input_tokens;
        attempt_bound_set(&run, price_max(a->price, &r->terms, context, output), context, output);
        bound_add(&b, &run, r->hosted.runs);
        b.amount[UNIT_USD] += r->hosted.fees;
    }
    if (held != NULL) {
        b.amount[UNIT_USD] += held_price_surplus(a, held, &b);
    }
    if (a->tariff != NULL) {
        rating_bound(a, &b);
    }
    b.amount[UNIT_USD] += r->hosted.allowance;
    if (r->margin != NULL) {
        const struct bound plain = b;
        margin_add(r->margin, &b);
        if (rating_has_own(a)) {
            rating_add_margin(a, &plain, &b);
        }
    }
    return b;
}

struct bound attempt_bound_for(const struct attempt *a, int64_t prompt, int64_t output)
{
    return bound_at(a, held_price_of(a), prompt, output);
}

void attempt_bound_of(struct attempt *a, int64_t output)
{
    a->reservation.bound = attempt_bound_for(a, a->reservation.prompt_bound, output);
}

/* --- requests without a bound --- */

bool bound_refuse(struct attempt *a, const char *why)
{
    attempt_error(a, 400, "unpriced_model",
                  "%.*s/%.*s cannot be used under a hard budget: %s. Ask your operator.",
                  SLICE_FMT(a->candidate.provider->name), SLICE_FMT(a->candidate.model), why);
    a->call->last_error.try_next = true;
    a->call->last_error.unusable = true;
    return false;
}

bool attempt_bound_unpriced(struct attempt *a)
{
    return bound_refuse(a, "it has no price for this kind of request");
}

bool bound_refuse_part(struct attempt *a, const char *what)
{
    attempt_error(a, 400, "invalid_request",
                  "%s cannot be used under a hard budget: the cost has no upper bound.", what);
    return false;
}

/* A hard budget needs an output limit, so a request that sets none is given one. */
static void bound_default_output(struct attempt *a)
{
    struct attempt_reservation *r = &a->reservation;
    const struct chat_facts *f = a->translation.facts;
    int64_t limit;

    /* A limit of the model's own needs no field, which some APIs do not have. */
    if (f->max_output >= 0 || a->api->output != CALL_OUTPUT_TEXT ||
        (r->output_bound >= 0 && a->call->operation != NULL && a->api->write_body != NULL)) {
        return;
    }
    if (r->output_bound >= 0 && (a->price == NULL || a->price->max_output_tokens <= 0)) {
        return; /* The key has set the limit. */
    }
    limit = view_output_limit(a->price, r->prompt_bound) + f->thinking;
    if (r->output_bound < 0 || limit < r->output_bound) {
        record_why(a->req->record, "The output was limited to %lld tokens, because %s.",
                   (long long)limit,
                   r->output_bound < 0 ? "a hard budget needs a limit and the model's is not known"
                                       : "the prompt shares the model's context window with it");
        r->output_bound = limit;
    }
}

static bool bound_reasoning(struct attempt *a)
{
    int64_t tokens =
        a->api->output == CALL_OUTPUT_TEXT
            ? view_output_reasoning(a->candidate.provider, a->candidate.model, a->price)
            : 0;
    const bool uncovered = tokens != 0 && view_output_is_uncovered(a->candidate.provider,
                                                                   a->candidate.model, a->price);

    if (tokens < 0 && a->price != NULL) {
        return bound_refuse(
            a, "its hidden reasoning has no known limit; set max_input_tokens on the model");
    }
    if (tokens < 0) {
        return bound_refuse(a, uncovered
                                   ? "its hidden reasoning has no known limit; set its prices "
                                     "and max_input_tokens in a model resource"
                                   : "its hidden reasoning has no known limit; set "
                                     "reasoning_bounded on the provider if max_tokens covers it");
    }
    a->reservation.reasoning_bound = tokens;
    if (tokens > 0) {
        record_why(a->req->record,
                   "Reserved %lld more tokens for reasoning, which the output limit %s cover.",
                   (long long)tokens, uncovered ? "does not" : "is not known to");
    }
    return true;
}

/* Refuses the attempt if the model or provider is not described well enough for a bound. */
static bool bound_is_known(struct attempt *a)
{
    if (a->reservation.prompt_bound < 0) {
        return bound_refuse(a, "the request refers to external content and the model's "
                               "max_input_tokens is not known; set it on the model");
    }
    if (a->translation.facts->max_output == 0) { /* Some servers read 0 as unlimited. */
        attempt_error(a, 400, "invalid_request", "The output token limit must be at least 1.");
        return false;
    }
    bound_default_output(a);
    if (a->reservation.output_bound < 0) {
        return bound_refuse(a, "its output limit is not known; set max_output_tokens on the model");
    }
    return bound_reasoning(a);
}

bool attempt_is_bounded(const struct attempt *a)
{
    return a->reservation.output_bound >= 0 && a->api->output == CALL_OUTPUT_TEXT &&
           (a->reservation.hard || req_output_max(a->req) > 0);
}

/* PDFs are read only if the model's context cannot serve as their bound. */
bool attempt_bound_prepare(struct attempt *a)
{
    const bool has_context = a->price != NULL && a->price->max_input_tokens > 0;

    if (!a->translation.facts->refers || !a->reservation.hard || a->api->input != CALL_INPUT_CHAT ||
        a->reservation.measured != NULL) {
        return true;
    }
    if (a->translation.body->n_bytes <= THRESHOLD_SCAN_BYTES) {
        const int64_t bound = bound_pictures(a, -1);
        if (bound >= 0 || has_context || a->api->reserves_nothing) {
            a->reservation.media_bound = bound;
            return true;
        }
    }
    return sizing_prompt_measure(a, !has_context);
}

bool attempt_bound(struct attempt *a)
{
    const struct chat_facts *f = a->translation.facts;
    const struct spec_model *m = a->price;
    struct chat_tools tools;

    bound_measure(a);
    if (f->thinking > 0 && attempt_is_bounded(a) && a->reservation.output_bound <= f->thinking) {
        attempt_error(a, 400, "invalid_request",
                      "This request is limited to %lld output tokens, but budget_tokens "
                      "asks for %lld thinking tokens. Lower budget_tokens.",
                      (long long)a->reservation.output_bound, (long long)f->thinking);
        a->call->last_error.try_next = true; /* Another model may allow longer output. */
        return false;
    }
    /* Only the request itself is counted. */
    if (!a->reservation.hard || a->api->reserves_nothing) {
        attempt_bound_set(&a->reservation.bound, 0, 0, 0);
        return true;
    }
    if (a->req->budgets.hard_usd && m == NULL && !rating_is_enough(a)) {
        return bound_refuse(a, "it has no price; a model resource can state one, or name a listed "
                               "model with same_as");
    }
    if (!bound_set_terms(a) || !bound_hosted(a, &tools) || !bound_is_known(a)) {
        return false;
    }
    a->reservation.hidden_tokens = tools.hidden_tokens;
    a->reservation.prompt_bound += tools.hidden_tokens;
    f = a->translation.facts; /* The body has been scanned again if a tool was removed. */
    a->reservation.outputs = f->n > 1 ? f->n : 1;
    if (a->reservation.outputs > 1024 || a->reservation.output_bound > (1ll << 40)) {
        attempt_error(a, 400, "invalid_request", "`n` or the output token limit is too large.");
        return false;
    }
    a->reservation.extra.amount[UNIT_USD] += attempt_fees(a, NULL);
    if (!bound_further_runs(a)) {
        return false;
    }
    margin_find(a);
    attempt_bound_of(a, a->reservation.outputs * a->reservation.output_bound);
    return true;
}
