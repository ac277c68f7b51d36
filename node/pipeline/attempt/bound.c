/* The most that an attempt can cost, assuming the most expensive choice wherever the request leaves
 * one open. A request whose cost has no bound is refused under a hard budget. */
#include "node/pipeline/attempt/bound.h"

#include "base/check.h"
#include "node/gov/view/view_book.h"
#include "node/gov/view/view_margin.h"
#include "node/gov/view/view_output.h"
#include "node/gov/view/view_profile.h"
#include "node/pipeline/attempt/added_limit.h"
#include "node/pipeline/attempt/rating.h"
#include "node/pipeline/attempt/sizing.h"
#include "node/pipeline/attempt/target_cure.h"
#include "node/pipeline/request/budget_cure.h"

/* Stands for reasoning that nothing limits. It is never reserved, since it needs an allowance. */
#define BOUND_ENDLESS_TOKENS INT32_MAX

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
        a->reservation.facts.prompt = bound_pictures(a, a->reservation.facts.prompt);
    }
}

static void bound_measure(struct attempt *a)
{
    const struct chat_facts *f = a->translation.facts;
    const struct spec_model *m = a->price;

    a->reservation.facts.output = view_output_least(f->max_output, req_output_max(a->req), m);
    a->reservation.facts.prompt = bound_prompt(a, m);
}

/* --- the amount --- */

const struct spec_model *attempt_held_price(const struct attempt *a, struct slice model,
                                            const struct spec_model *approved)
{
    const struct spec_model *held;

    if (!a->reservation.hard || approved == NULL || !view_book_has_held(a->view)) {
        return NULL;
    }
    held = view_book_held_in(a->view, a->candidate.provider->name, model, attempt_wall_ms(a));
    return held != NULL ? held : approved;
}

struct quote_prices attempt_prices(const struct attempt *a)
{
    return (struct quote_prices){a->price, attempt_held_price(a, a->candidate.model, a->price),
                                 a->tariff, a->reservation.margin};
}

void attempt_requote(struct attempt *a)
{
    struct attempt_reservation *r = &a->reservation;
    struct attempt_allowance *x = r->allowance;
    const struct quote_prices prices = attempt_prices(a);

    r->bound = quote(&r->facts, &prices, attempt_policy(a, NULL));
    if (x != NULL) {
        const struct bound full =
            quote(&r->facts, &prices, (struct quote_policy){x->others, x->amount});
        x->surplus = quote_excess(&full, &r->bound);
    }
}

void attempt_bound_finish(struct attempt *a)
{
    struct attempt_reservation *r = &a->reservation;
    const struct bound *margin =
        view_margin_find(a->view, a->candidate.provider->name, a->candidate.model);

    if (margin != NULL && r->margin == NULL) {
        record_why(a->req->record, "The reservation includes the margin of %.*s/%.*s.",
                   SLICE_FMT(a->candidate.provider->name), SLICE_FMT(a->candidate.model));
    }
    r->margin = margin;
    if (r->facts.reasoning > 0 || r->facts.tool_runs > 0 || r->facts.further_tight != NULL ||
        (a->price != NULL && a->price->routes)) {
        attempt_allow(a, ALLOWANCE_ALL);
    }
    if (r->allowance != NULL && r->allowance->kind == ALLOWANCE_ALL) {
        record_why(a->req->record, "Reserved the allowance for what has no tight bound.");
    }
    if (r->allowance != NULL && r->allowance->raised_for != NULL) {
        record_why(a->req->record, "The allowance has risen to what requests under %.*s have cost.",
                   SLICE_FMT(r->allowance->raised_for->name));
    }
    if (r->facts.reasoning > 0 && (r->allowance == NULL || r->allowance->others < ALLOWANCE_ALL)) {
        record_why(a->req->record,
                   "Reserved %lld more tokens for reasoning, which the output limit %s cover.",
                   (long long)r->facts.reasoning,
                   view_output_is_uncovered(a->candidate.provider, a->candidate.model, a->price)
                       ? "does not"
                       : "is not known to");
    }
    attempt_requote(a);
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

static bool bound_refuse_unknown(struct attempt *a, const char *why, const char *changes)
{
    (void)bound_refuse(a, why);
    target_cure_model(a, changes);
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

/* Whether tokens of @unit, which is input or output, cost nothing and count in no hard budget. */
static bool bound_is_free(const struct attempt *a, enum unit unit)
{
    const struct view_path *path = &a->req->budgets;
    struct quote_prices prices;

    if (a->price == NULL || a->price->price.output_pusd > 0 || a->reservation.hosted != NULL ||
        a->api->output != CALL_OUTPUT_TEXT || attempt_is_passthrough(a)) {
        return false;
    }
    for (size_t i = 0; i < path->n; i++) {
        const struct spec_budget *b = &path->budgets[i]->spec;
        if (b->mode == SPEC_MODE_HARD && (b->unit == unit || b->unit == UNIT_TOKENS)) {
            return false;
        }
    }
    prices = attempt_prices(a);
    prices.margin = view_margin_find(a->view, a->candidate.provider->name, a->candidate.model);
    return quote_is_free(&a->reservation.facts, &prices, unit);
}

/* A hard budget needs an output limit, so a request that sets none is given one. */
static void bound_default_output(struct attempt *a)
{
    struct attempt_reservation *r = &a->reservation;
    const struct chat_facts *f = a->translation.facts;
    int64_t limit, prompt = r->facts.prompt;

    if (f->max_output >= 0 || a->api->output != CALL_OUTPUT_TEXT ||
        (r->facts.output >= 0 && added_limit_is_optional(a))) {
        return;
    }
    if (r->facts.output >= 0 && (a->price == NULL || a->price->max_output_tokens <= 0)) {
        return; /* The key has set the limit. */
    }
    /* The bound would leave little of a small window, and a refusal is cheap at an own server. */
    if (a->candidate.provider->biller == NULL) {
        prompt = bound_least(prompt, added_limit_likely_prompt(a));
    }
    limit = view_output_limit(a->price, prompt) + f->thinking;
    if (r->facts.output < 0 || limit < r->facts.output) {
        record_why(a->req->record, "The output was limited to %lld tokens, because %s.",
                   (long long)limit,
                   r->facts.output < 0 ? "a hard budget needs a limit and the model's is not known"
                                       : "the prompt shares the model's context window with it");
        r->facts.output = limit;
    }
}

bool bound_reasoning(struct attempt *a)
{
    const struct candidate *c = &a->candidate;
    const int64_t tokens = view_output_reasoning(c->provider, c->model, a->price);
    const char *cure = "set reasoning_bounded on the provider if max_tokens covers it";

    if (tokens >= 0 || attempt_allow_unbounded(a, ALLOWANCE_ALL)) {
        a->reservation.facts.reasoning = tokens >= 0 ? tokens : BOUND_ENDLESS_TOKENS;
        return true;
    }
    if (a->price != NULL) {
        cure = "set max_input_tokens on the model";
    } else if (view_output_is_uncovered(c->provider, c->model, a->price)) {
        cure = "set its prices and max_input_tokens in a model resource";
    }
    (void)bound_refuse(
        a,
        arena_printf(&a->arena,
                     "its hidden reasoning has no known limit; %s, or allowance on the budget %.*s",
                     cure, SLICE_FMT(attempt_forbids(a, ALLOWANCE_ALL)->name)));
    a->call->last_error.cure = budget_cure_unbounded(a->req, &a->req->budgets, ALLOWANCE_ALL);
    return false;
}

/* Refuses the attempt if the model or provider is not described well enough for a bound. */
static bool bound_is_known(struct attempt *a)
{
    const bool is_free = bound_is_free(a, UNIT_OUTPUT_TOKENS);

    if (a->reservation.facts.prompt < 0 && bound_is_free(a, UNIT_INPUT_TOKENS)) {
        a->reservation.facts.prompt = chat_prompt_bound(a->translation.facts);
    }
    if (a->reservation.facts.prompt < 0) {
        return bound_refuse_unknown(a,
                                    "the request refers to external content and the model's "
                                    "max_input_tokens is not known; set it on the model",
                                    "max_input_tokens=TOKENS");
    }
    if (a->translation.facts->max_output == 0) { /* Some servers read 0 as unlimited. */
        attempt_error(a, 400, "invalid_request", "The output token limit must be at least 1.");
        return false;
    }
    if (is_free && a->translation.facts->max_output < 0 && req_output_max(a->req) == 0) {
        a->reservation.limit_rule = LIMIT_OMITTED;
        a->reservation.facts.output = view_output_limit(a->price, 0); /* For rate limits. */
        return true;
    }
    bound_default_output(a);
    added_limit_fit(a);
    if (a->reservation.facts.output < 0) {
        return bound_refuse_unknown(
            a, "its output limit is not known; set max_output_tokens on the model",
            "max_output_tokens=TOKENS");
    }
    return a->api->output != CALL_OUTPUT_TEXT || is_free || bound_reasoning(a);
}

bool attempt_is_bounded(const struct attempt *a)
{
    if (a->reservation.limit_rule != LIMIT_IF_NEEDED) {
        return a->reservation.limit_rule == LIMIT_FITTED;
    }
    return a->reservation.facts.output >= 0 && a->api->output == CALL_OUTPUT_TEXT &&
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
    if (f->thinking > 0 && attempt_is_bounded(a) && a->reservation.facts.output <= f->thinking) {
        attempt_error(a, 400, "invalid_request",
                      "This request is limited to %lld output tokens, but budget_tokens "
                      "asks for %lld thinking tokens. Lower budget_tokens.",
                      (long long)a->reservation.facts.output, (long long)f->thinking);
        a->call->last_error.try_next = true; /* Another model may allow longer output. */
        return false;
    }
    /* Only the request itself is counted. */
    if (!a->reservation.hard || a->api->reserves_nothing) {
        added_limit_fit(a);
        quote_set(&a->reservation.bound, 0, 0, 0);
        return true;
    }
    if (a->req->budgets.hard_usd && m == NULL && !rating_is_enough(a)) {
        return bound_refuse_unknown(
            a,
            "it has no price; a model resource can state one, or name a listed "
            "model with same_as, or the provider can set input_usd_per_mtok and "
            "output_usd_per_mtok for all its models",
            TARGET_CURE_PRICES);
    }
    if (!bound_set_terms(a) || !bound_hosted(a, &tools) || !bound_is_known(a)) {
        return false;
    }
    a->reservation.hidden_tokens = tools.hidden_tokens;
    a->reservation.facts.prompt += tools.hidden_tokens;
    f = a->translation.facts; /* The body has been scanned again if a tool was removed. */
    a->reservation.facts.choices = f->n > 1 ? f->n : 1;
    if (a->reservation.facts.choices > 1024 || a->reservation.facts.output > (1ll << 40)) {
        attempt_error(a, 400, "invalid_request", "`n` or the output token limit is too large.");
        return false;
    }
    a->reservation.facts.fees = attempt_fees(a, NULL);
    if (!bound_further_runs(a)) {
        return false;
    }
    attempt_bound_finish(a);
    return true;
}
