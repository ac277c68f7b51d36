/* Gives node/admission what only the body of a request shows, and words its refusals. */
#include "node/pipeline/attempt/money/bound.h"

#include "base/check.h"
#include "node/admission/parameters.h"
#include "node/gov/view/models/view_output.h"
#include "node/pipeline/attempt/money/added_limit.h"
#include "node/pipeline/attempt/money/sizing.h"
#include "node/pipeline/attempt/prepare/fitting.h"
#include "node/pipeline/attempt/target_cure.h"
#include "node/pipeline/request/budget_cure.h"

/* Returns the bound of a prompt with media, or -1 if they may fill the model's context. */
static int64_t bound_pictures(const struct attempt *a)
{
    struct model_profile profile;

    if (a->reservation.media_bound != 0) {
        return a->reservation.media_bound;
    }
    if (a->reservation.measured != NULL && a->reservation.measured->is_valid) {
        return a->reservation.measured->whole;
    }
    fitness_profile(&a->admission.in.to, &profile);
    return prompt_bound_of_media(a->translation.scan, a->translation.body, profile.image_tokens);
}

void attempt_bound_late(struct attempt *a)
{
    if (a->req != NULL && !a->admission.hard && a->translation.facts->refers &&
        !attempt_is_passthrough(a)) {
        admission_lower_prompt(&a->admission, bound_pictures(a));
    }
}

/* --- the amount --- */

struct price_terms attempt_terms(const struct attempt *a)
{
    if (a->admission.facts.terms.times > 0) {
        return a->admission.facts.terms;
    }
    return (struct price_terms){.times = SPEC_TIMES_ONE,
                                .media = true,
                                .brief = a->dialect == DIALECT_ANTHROPIC && !a->long_cache};
}

void attempt_bound_finish(struct attempt *a)
{
    struct admission *r = &a->admission;
    const struct bound *margin = r->margin;

    admission_finish(r);
    if (r->margin != NULL && margin == NULL) {
        record_why(a->req->record, "The reservation includes the margin of %.*s/%.*s.",
                   SLICE_FMT(a->candidate.provider->name), SLICE_FMT(a->candidate.model));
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

static void bound_refuse_unknown(struct attempt *a, const char *why, const char *changes)
{
    (void)bound_refuse(a, why);
    target_cure_model(a, changes);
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

static void bound_refuse_reasoning(struct attempt *a)
{
    const struct candidate *c = &a->candidate;
    const char *cure = "set reasoning_bounded on the provider if max_tokens covers it";

    if (a->price != NULL) {
        cure = "set max_input_tokens on the model";
    } else if (view_output_is_uncovered(c->provider, c->model, a->price)) {
        cure = "set its prices and max_input_tokens in a model resource";
    }
    (void)bound_refuse(
        a,
        arena_printf(&a->arena,
                     "its hidden reasoning has no known limit; %s, or allowance on the budget %.*s",
                     cure, SLICE_FMT(admission_forbids(&a->admission, ALLOWANCE_ALL)->name)));
    a->call->last_error.cure = budget_cure_unbounded(a->req, &a->req->budgets, ALLOWANCE_ALL);
}

bool bound_accept(struct attempt *a, enum admission_verdict verdict, const struct chat_tools *tools)
{
    switch (verdict) {
    case ADMISSION_OK:
        return true;
    case ADMISSION_NO_PRICE:
        bound_refuse_unknown(a,
                             "it has no price; a model resource can state one, or name a listed "
                             "model with same_as, or the provider can set input_usd_per_mtok and "
                             "output_usd_per_mtok for all its models",
                             target_cure_prices(a));
        break;
    case ADMISSION_NO_CONTEXT:
        bound_refuse_unknown(a,
                             "the request refers to external content and the model's "
                             "max_input_tokens is not known; set it on the model",
                             "max_input_tokens=TOKENS");
        break;
    case ADMISSION_NO_OUTPUT_LIMIT:
        bound_refuse_unknown(a, "its output limit is not known; set max_output_tokens on the model",
                             "max_output_tokens=TOKENS");
        break;
    case ADMISSION_ENDLESS_REASONING:
        bound_refuse_reasoning(a);
        break;
    case ADMISSION_THINKS_TOO_LONG:
        attempt_error(a, 400, "invalid_request",
                      "This request is limited to %lld output tokens, but budget_tokens "
                      "asks for %lld thinking tokens. Lower budget_tokens.",
                      (long long)a->admission.facts.output,
                      (long long)a->translation.facts->thinking);
        break;
    case ADMISSION_ENDLESS_MODEL:
    case ADMISSION_ENDLESS_WORK:
        bound_refuse_work(a, tools);
        break;
    case ADMISSION_ENDLESS_COMPACTION:
        (void)bound_refuse_part(a, "Compaction with a model whose max_output_tokens is not known");
        target_cure_model(a, "max_output_tokens=TOKENS");
        break;
    case ADMISSION_NO_TIER_PRICE:
        attempt_error(a, 400, "invalid_request",
                      "This service tier cannot be used under a hard budget: its price for %.*s is "
                      "not known. Leave out service_tier and speed, or ask your operator to set "
                      "the tier's multiplier on the model, beside same_as or its prices.",
                      SLICE_FMT(a->candidate.model));
        target_cure_tier(a);
        break;
    case ADMISSION_ZERO_OUTPUT:
        attempt_error(
            a, 400, "invalid_request",
            "The output token limit must be at least 1. Under a hard budget, 0 is allowed only at "
            "Anthropic's own Messages API, because other servers may read it as unlimited.");
        break;
    case ADMISSION_TOO_LARGE:
        attempt_error(a, 400, "invalid_request", "`n` or the output token limit is too large.");
        break;
    }
    a->call->last_error.try_next = admission_tries_next(verdict);
    return false;
}

/* --- the step --- */

void attempt_bound_begin(struct attempt *a)
{
    const struct translate *translator = a->translation.translator;
    const char *tier = translator != NULL ? translate_billing(translator).vertex_tier : NULL;
    struct admission *x = &a->admission;

    x->in = (struct admission_input){.to = attempt_fitness_target(a),
                                     .tariff = a->tariff,
                                     .key = a->req->caller.key,
                                     .budgets = &a->req->budgets,
                                     .chat = a->translation.facts,
                                     .output_max = req_output_max(a->req),
                                     .is_chat = a->api->input == CALL_INPUT_CHAT,
                                     .generates_text = a->api->output == CALL_OUTPUT_TEXT,
                                     .is_passthrough = attempt_is_passthrough(a),
                                     .has_own_bound = a->api->bound != NULL,
                                     .reserves_nothing = a->api->reserves_nothing,
                                     .is_open_ended = a->call->facts->max_output < 0,
                                     .limit_is_optional = added_limit_is_optional(a),
                                     .has_priority_header =
                                         FACT(&a->req->log.facts, has_priority_header) ||
                                         (tier != NULL && strcmp(tier, "priority") == 0)};
    FACT_SET(&a->req->log.facts, was_lenient, a->candidate.lenient);
    if (x->in.has_own_bound) { /* That of an earlier target no longer holds. */
        a->req->log.facts.words[FACTS_OWN_BOUND] = 0;
    }
    x->arena = &a->arena;
    x->hard = a->req->budgets.hard_bounds;
    if (x->hard) {
        x->in.held = admission_held_price(x, a->candidate.model, a->price, attempt_wall_ms(a));
    }
}

/* PDFs are read only if the model's context cannot serve as their bound. */
bool attempt_bound_prepare(struct attempt *a)
{
    const bool has_context = a->price != NULL && a->price->max_input_tokens > 0;

    if (!a->translation.facts->refers || !a->admission.hard || a->api->input != CALL_INPUT_CHAT ||
        a->reservation.measured != NULL) {
        return true;
    }
    if (a->translation.body->n_bytes <= THRESHOLD_SCAN_BYTES) {
        const int64_t bound = bound_pictures(a);
        if (bound >= 0 || has_context || a->api->reserves_nothing) {
            a->reservation.media_bound = bound;
            return true;
        }
    }
    return sizing_prompt_measure(a, !has_context);
}

/* The record gets what a hard budget would need, as far as the worker can read that quickly. */
static void bound_note_unneeded(struct attempt *a)
{
    const struct attempt_translation *t = &a->translation;
    struct facts *facts = &a->req->log.facts;
    const bool reads_fields = (FACT(facts, parameters) & PARAMETERS_COSTLY) != 0 ||
                              t->facts->state || route_variant_of(&a->candidate).n > 0;
    struct chat_tools tools;

    if (a->worker->rows.to == NULL || !call_has_prompt(a->call) || a->api->reserves_nothing) {
        return;
    }
    if (t->facts->refers && a->api->input == CALL_INPUT_CHAT &&
        t->body->n_bytes <= THRESHOLD_PARSE_BYTES) {
        a->reservation.media_bound = bound_pictures(a);
        facts_set_media(facts, a->reservation.media_bound);
    }
    if (chat_tools_read_quickly(t->scan, t->body, reads_fields, &tools)) {
        facts_set_tools(facts, &tools);
    }
}

static bool bound_complete(struct attempt *a)
{
    struct admission *x = &a->admission;
    const int64_t asked = x->facts.output;
    enum admission_verdict verdict;
    struct chat_tools tools;

    bound_read_tools(a, &tools);
    if (x->hard && tools.may_outlast && !tools.unlimited) {
        if (!attempt_forbid_storing(a)) {
            return false;
        }
        bound_read_tools(a, &tools);
    }
    facts_set_tools(&a->req->log.facts, &tools);
    verdict = admission_bound(x, &tools);
    if (verdict == ADMISSION_ENDLESS_WORK && attempt_drop_cached_search(a)) {
        bound_read_tools(a, &tools);
        verdict = admission_bound(x, &tools);
    }
    if (!bound_accept(a, verdict, &tools)) {
        return false;
    }
    if (x->facts.output != asked && x->limit_rule != LIMIT_OMITTED) {
        record_why(a->req->record, "The output was limited to %lld tokens, because %s.",
                   (long long)x->facts.output,
                   asked < 0 ? "a hard budget needs a limit and the model's is not known"
                             : "the prompt shares the model's context window with it");
    }
    added_limit_fit(a);
    if (x->facts.other_models) {
        bound_other_models(a);
    }
    attempt_bound_finish(a);
    return true;
}

bool attempt_bound(struct attempt *a)
{
    struct admission *x = &a->admission;
    int64_t media = -1;

    if (a->translation.facts->refers && x->hard && !attempt_is_passthrough(a)) {
        media = bound_pictures(a);
        facts_set_media(&a->req->log.facts, media);
    }
    if (!bound_accept(a, admission_measure(x, media), NULL)) {
        return false;
    }
    if (admission_needs_bound(x)) {
        return bound_complete(a);
    }
    added_limit_fit(a);
    bound_note_unneeded(a);
    return true;
}
