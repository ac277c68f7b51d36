/* Finds the step that would make a refused request fit into its budget. */
#include <string.h>

#include "base/text/format.h"
#include "node/gov/view/models/view_output.h"
#include "node/gov/view/models/view_rates.h"
#include "node/gov/view/view_child.h"
#include "node/pipeline/attempt/money/refusal_i.h"
#include "node/pipeline/attempt/money/sizing.h"
#include "node/pipeline/attempt/prepare/output_limit.h"

#define LIMIT_FIELD_BYTES_MAX 64 /* With the object around it in the Gemini API. */
/* If even a prompt of this size does not fit, the budget is spent and no advice helps. */
#define ADVICE_SHORT_PROMPT 256
/* Where a limit can be lowered, a cure pays for this much output. */
#define ADVICE_AMPLE_OUTPUT 16384

static bool advice_is_by_bytes(const struct attempt *a)
{
    const struct attempt_sizing *s = a->reservation.sizing;

    return s != NULL && s->prompt.count_tried && s->prompt.counted == 0 && !s->prompt.is_tight;
}

static const char *advice_prompt(const struct attempt *a)
{
    const struct admission *r = &a->admission;
    long long tokens = r->facts.prompt - r->hidden_tokens;

    if (a->translation.facts->refers && a->price != NULL && tokens == a->price->max_input_tokens) {
        return arena_printf(
            a->req->arena,
            " The prompt has a file or stored content that is large or of unknown size, so it "
            "counts as the model's whole context of %lld tokens. Send a part of that content, "
            "send it as text, or leave it out.",
            tokens);
    }
    return arena_printf(a->req->arena,
                        " The prompt is too expensive: it may have up to %lld tokens%s. Shorten or "
                        "compact the conversation%s.",
                        (long long)r->facts.prompt,
                        advice_is_by_bytes(a) ? ", one for each byte, as no count is available"
                                              : "",
                        a->call->routing == CALL_NEAR_END ? "" : ", or use a cheaper model");
}

const char *refusal_allowance_step(struct req *r, const struct view_budget *b)
{
    const struct view_child *child = r->caller.key->child;

    if (child != NULL && b == child->budget) {
        return "give the child key an allowance (quoratectl run --allowance)";
    }
    return arena_printf(
        r->arena, "ask your operator to set allowance on the budget %.*s%s", SLICE_FMT(b->name),
        budget_allows(&b->spec) == ALLOWANCE_TOOLS ? " in place of hosted_tool_allowance" : "");
}

static int64_t advice_ample_output(const struct attempt *a, const struct view_budget *b)
{
    const int64_t ample = ADVICE_AMPLE_OUTPUT + a->translation.facts->thinking;

    return clamp_is_allowed(&a->admission, b) && !attempt_is_passthrough(a) &&
                   ample < a->admission.facts.output
               ? ample
               : a->admission.facts.output;
}

/* Makes an allowance the cure. A request reserves the largest allowance of all its budgets. */
static void advice_allow(const struct attempt *a, const struct view_budget *b, enum allowance kind,
                         i128 allowance, struct budget_cure *ret)
{
    const struct view_path *path = &a->req->budgets;
    const struct quote_prices prices = admission_prices(&a->admission);
    struct quote_facts facts = a->admission.facts;
    i128 amounts[UNIT_N_] = {0};
    struct bound bound;

    for (size_t i = 0; i < path->n; i++) {
        const struct spec_budget *s = &path->budgets[i]->spec;
        amounts[s->unit] = i128_max(amounts[s->unit], s == &b->spec ? allowance : s->allowance);
    }
    facts.output = advice_ample_output(a, b);
    bound = quote(&facts, &prices, (struct quote_policy){kind, amounts});
    *ret = (struct budget_cure){
        .allows = kind, .allowance = allowance, .need = bound_for_budget(&bound, &b->spec)};
}

/* Whether the request could use the budget's allowance, if that were not as large as its limit. */
static bool advice_allowance_never_fits(const struct attempt *a, const struct gov_refusal *why,
                                        const struct view_budget *b)
{
    const bool is_loose =
        a->admission.facts.reasoning > 0 || (a->price != NULL && a->price->routes);

    return b->spec.allowance >= why->limit && !why->prepaid &&
           !refusal_is_child_amount(a->req, why) &&
           (a->admission.hosted != NULL || (is_loose && b->spec.allows_all));
}

static const char *advice_hosted(const struct attempt *a, const struct view_budget *b,
                                 struct budget_cure *cure)
{
    if (admission_policy(&a->admission, &b->spec).allows != ALLOWANCE_NONE) {
        return arena_printf(a->req->arena,
                            " The allowance for the hosted tool %s does not fit. Remove the tool, "
                            "or lower the allowance.",
                            a->admission.hosted);
    }
    if (b->spec.allowance == 0) {
        advice_allow(a, b, ALLOWANCE_ALL, budget_cure_usual_allowance(b->spec.unit), cure);
    }
    return arena_printf(a->req->arena,
                        " The hosted tool %s is too expensive: its results may fill the model's "
                        "context several times. Remove it, or %s.",
                        a->admission.hosted, refusal_allowance_step(a->req, b));
}

static const char *advice_more_money(const struct attempt *a, const struct gov_refusal *why,
                                     const struct view_budget *b)
{
    if (refusal_is_child_amount(a->req, why)) {
        return " Give the child key a larger amount.";
    }
    if (why->too_large) {
        return " Ask your operator to raise max_request_share.";
    }
    if (b->spec.step > 0 && why->limit > 0) { /* The link or the cure says who can raise it. */
        return "";
    }
    return why->prepaid ? " Add credit." : " Ask your operator to raise the budget.";
}

/* Returns the reason and the cure if an allowance would replace a part of the bound, or NULL. */
static const char *advice_allowance(const struct attempt *a, const struct view_budget *b,
                                    struct budget_cure *cure)
{
    const struct quote_facts *f = &a->admission.facts;
    const char *reason = "A router counts as the most expensive model that it can choose";

    /* An allowance that is set and was not reserved is even larger than the bound. */
    if (admission_policy(&a->admission, &b->spec).allows == ALLOWANCE_ALL ||
        budget_allows(&b->spec) == ALLOWANCE_ALL) {
        return NULL;
    }
    if (a->price == NULL || !a->price->routes) {
        if (f->reasoning == 0) {
            return NULL;
        }
        reason = arena_printf(
            a->req->arena, "%s, so %lld more tokens are reserved for it",
            view_output_is_uncovered(a->candidate.provider, a->candidate.model, a->price)
                ? "The output limit does not cover this model's hidden reasoning"
                : "The model's hidden reasoning is not known to obey the output limit",
            (long long)f->reasoning);
    }
    advice_allow(a, b, ALLOWANCE_ALL,
                 i128_max(b->spec.allowance, budget_cure_usual_allowance(b->spec.unit)), cure);
    return arena_printf(a->req->arena, " %s. To reserve a fixed amount instead, %s.", reason,
                        refusal_allowance_step(a->req, b));
}

/* The request would not fit even with a short prompt. */
static const char *advice_no_room(const struct attempt *a, const struct gov_refusal *why,
                                  const struct view_budget *b, struct budget_cure *cure)
{
    const struct admission *r = &a->admission;
    const struct chat_facts *f = a->translation.facts;
    const char *allowance;

    if (why->left <= 0) {
        return advice_more_money(a, why, b);
    }
    if (advice_allowance_never_fits(a, why, b)) {
        advice_allow(a, b, budget_allows(&b->spec),
                     i128_min(b->spec.allowance, budget_cure_usual_allowance(why->unit)), cure);
        return arena_printf(
            a->req->arena, " The allowance%s%s does not fit: it is not below the budget's limit.",
            r->hosted != NULL ? " for the hosted tool " : "", r->hosted != NULL ? r->hosted : "");
    }
    if ((allowance = advice_allowance(a, b, cure)) != NULL) {
        return allowance;
    }
    if (r->allowance != NULL && r->allowance->raised_for != NULL) {
        return arena_printf(
            a->req->arena,
            " The allowance for this model has risen for a day, because a response cost more.%s",
            advice_more_money(a, why, b));
    }
    if (r->hosted != NULL) {
        return advice_hosted(a, b, cure);
    }
    if (f->compacts || f->n_fallbacks > 0) {
        return " Compaction and provider-side fallbacks each reserve another run of a model. "
               "Leave them out.";
    }
    if (r->margin == NULL) {
        return advice_more_money(a, why, b);
    }
    return arena_printf(
        a->req->arena, " The model has a margin, because a response cost more than was reserved.%s",
        advice_more_money(a, why, b));
}

/* @output is the limit that would fit. */
static const char *advice_cure(const struct attempt *a, const struct gov_refusal *why,
                               const struct view_budget *b, int64_t output,
                               struct budget_cure *cure)
{
    const struct quote_facts *f = &a->admission.facts;
    const char *allowance;

    if (attempt_is_passthrough(a) || f->choices == 0) {
        const bool draws = a->call->operation != NULL &&
                           slice_starts(slice_str(a->call->operation), SLICE("images/"));
        if (why->code == GOV_RESERVED) {
            return "";
        }
        return draws && why->left > 0 ? " A lower n, size or quality may fit."
                                      : advice_more_money(a, why, b);
    }
    if (why->code == GOV_RESERVED) {
        if ((allowance = advice_allowance(a, b, cure)) != NULL) {
            return allowance;
        }
        return !clamp_is_allowed(&a->admission, b) && output > 0 && f->output > 1
                   ? " More requests fit at once with a lower "
                     "max_tokens, or with clamp on the budget."
                   : "";
    }
    if (output > 0 && !clamp_is_allowed(&a->admission, b)) {
        /* Neither a customer nor the parent of a child key can set clamp. */
        if (!why->prepaid && !refusal_is_child_amount(a->req, why) &&
            clamp_useful(&a->admission) < f->output) {
            cure->clamp = true;
            cure->need =
                admission_need_for(&a->admission, &b->spec, f->prompt, clamp_useful(&a->admission));
        }
        return arena_printf(a->req->arena,
                            " The output limit of %lld tokens is too expensive. Lower it, or ask "
                            "your operator to set clamp on the budget.",
                            (long long)f->output);
    }
    if (why->left <= 0 ||
        admission_need_for(&a->admission, &b->spec, ADVICE_SHORT_PROMPT, 1) > why->left) {
        return advice_no_room(a, why, b, cure);
    }
    /* A shorter prompt is no help if the lowest useful output limit alone does not fit. */
    return output > 0 && (output <= a->translation.facts->thinking || f->prompt < output ||
                          admission_need_for(&a->admission, &b->spec, 0,
                                             clamp_useful(&a->admission)) > why->left)
               ? advice_more_money(a, why, b)
               : advice_prompt(a);
}

/* Returns the sentence about the largest part of the bound, after a space and before @cure. */
static const char *advice_largest(const struct attempt *a, const struct gov_refusal *why,
                                  const struct spec_budget *b, const char *cure)
{
    static const char *const names[QUOTE_PARTS] = {
        [QUOTE_PROMPT] = "the prompt",          [QUOTE_OUTPUT] = "the output",
        [QUOTE_REASONING] = "hidden reasoning", [QUOTE_TOOLS] = "hosted tools",
        [QUOTE_FURTHER] = "further model runs", [QUOTE_ALLOWANCE] = "the allowance",
        [QUOTE_MARGIN] = "the model's margin"};
    const struct quote_prices prices = admission_prices(&a->admission);
    i128 parts[QUOTE_PARTS];
    size_t largest = 0;
    bool has_fee;

    if (a->api->bound != NULL || a->admission.facts.choices == 0 ||
        !refusal_shows_need(a->req, why)) {
        return cure;
    }
    quote_parts(&a->admission.facts, &prices, admission_policy(&a->admission, b), why->counted,
                parts);
    for (size_t i = 0; i < QUOTE_PARTS; i++) {
        largest = parts[i] > parts[largest] ? i : largest;
    }
    has_fee = largest == QUOTE_PROMPT && why->unit == UNIT_USD && a->admission.facts.fees > 0;
    return arena_printf(a->req->arena, " The largest part is %s for %s%s.%s",
                        refusal_amount(a->req, why->unit, parts[largest], true), names[largest],
                        has_fee ? " and the model's fee per request" : "", cure);
}

/* Programs parse "max_tokens N would fit", so any other name of the field follows that. */
static const char *advice_limit_field(const struct attempt *a)
{
    const enum dialect d = a->req->dialect;

    if (d == DIALECT_OPENAI && a->api->input != CALL_INPUT_PROMPT && output_limit_needs_newer(a)) {
        return " (as max_completion_tokens)";
    }
    if (d == DIALECT_RESPONSES) {
        return " (as max_output_tokens)";
    }
    return d == DIALECT_GEMINI ? " (as maxOutputTokens)" : "";
}

/* Whether only more money would help, and the client's message already has all amounts. */
static bool advice_is_plain(const struct attempt *a, const struct view_budget *b,
                            const struct gov_refusal *why, const struct refusal_advice *advice,
                            const char *cure)
{
    return why->code == GOV_EXCEEDED && why->left > 0 && why->doubt == 0 && advice->reserved <= 0 &&
           advice->output_tokens <= 0 && a->admission.facts.fees == 0 &&
           strcmp(cure, advice_more_money(a, why, b)) == 0;
}

const char *refusal_advise(struct attempt *a, const struct view_budget *b, struct gov_refusal *why,
                           struct refusal_advice *ret)
{
    struct quote_facts *f = &a->admission.facts;
    const int64_t fits =
        why->left > 0 ? clamp_affordable(&a->admission, &b->spec, f->prompt, why->left) : -1;
    /* The suggestion must still fit when the client adds it to a request that has no limit. */
    const int64_t added = a->translation.facts->max_output < 0 ? LIMIT_FIELD_BYTES_MAX : 0;
    const int64_t suggested = added > 0 && fits > 0 ? clamp_affordable(&a->admission, &b->spec,
                                                                       f->prompt + added, why->left)
                                                    : fits;
    /* Clamping has chosen the limit, unless what fits is below its floor. */
    const bool needs_limit = fits < f->output && (!clamp_is_allowed(&a->admission, b) ||
                                                  fits < clamp_useful(&a->admission));
    const char *cure = advice_cure(a, why, b, fits, &ret->cure);

    ret->sentences = cure;
    if (ret->cure.need == 0 && why->code == GOV_EXCEEDED) {
        const int64_t ample = advice_ample_output(a, b);
        ret->cure.need = ample < f->output && f->choices > 0
                             ? admission_need_for(&a->admission, &b->spec, f->prompt, ample)
                             : admission_need(&a->admission, &b->spec);
    }

    /* With clamp, the request would be served as soon as its lowest limit fits. */
    if (why->code == GOV_EXCEEDED && clamp_is_allowed(&a->admission, b) &&
        !attempt_is_passthrough(a) && f->choices > 0 && fits < clamp_useful(&a->admission) &&
        clamp_useful(&a->admission) < f->output &&
        admission_need_for(&a->admission, &b->spec, f->prompt, clamp_useful(&a->admission)) >
            why->left) {
        f->output = clamp_useful(&a->admission);
        f->metered = false;
        admission_requote(&a->admission);
        cure = arena_printf(a->req->arena, " Clamping does not go below %lld tokens.%s",
                            (long long)f->output, cure);
    }
    why->need = admission_need(&a->admission, &b->spec);
    ret->output_tokens = suggested;
    if (why->code == GOV_EXCEEDED && suggested > 0 && needs_limit) {
        ret->clause = arena_printf(a->req->arena, "; max_tokens %lld would fit%s%s",
                                   (long long)suggested, advice_limit_field(a),
                                   suggested <= a->translation.facts->thinking
                                       ? ", but budget_tokens alone may exceed that"
                                       : "");
    }
    return advice_is_plain(a, b, why, ret, cure) ? NULL : advice_largest(a, why, &b->spec, cure);
}
