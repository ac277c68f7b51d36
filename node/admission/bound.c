/* The most that an attempt can cost, assuming the most expensive choice wherever the request leaves
 * one open. A request whose cost has no bound is refused under a hard budget. */
#include <string.h>

#include "base/spec/vendor/billing.h"
#include "node/admission/admission.h"
#include "node/gov/view/models/view_book.h"
#include "node/gov/view/models/view_output.h"
#include "node/gov/view/view_margin.h"

/* Stands for reasoning that nothing limits. It is never reserved, since it needs an allowance. */
#define BOUND_ENDLESS_TOKENS  INT32_MAX
#define BOUND_TEMPLATE_TOKENS 128

int64_t admission_likely_prompt(const struct admission *x)
{
    return (int64_t)x->in.chat->body_bytes * 2 / 7 + BOUND_TEMPLATE_TOKENS;
}

bool admission_is_bounded(const struct admission *x)
{
    if (x->limit_rule != LIMIT_IF_NEEDED) {
        return x->limit_rule == LIMIT_FITTED;
    }
    return x->facts.output >= 0 && x->in.generates_text && (x->hard || x->in.output_max > 0) &&
           (x->own_limit == 0 || x->facts.output < x->own_limit);
}

bool admission_adds_limit(const struct admission *x)
{
    return x->in.chat->max_output < 0 && x->in.output_max == 0 && admission_is_bounded(x);
}

bool admission_lower_prompt(struct admission *x, int64_t tokens)
{
    const bool is_lower = tokens >= 0 && (x->facts.prompt < 0 || tokens < x->facts.prompt);

    if (is_lower) {
        x->facts.prompt = tokens;
    }
    return is_lower;
}

enum admission_verdict admission_measure(struct admission *x, int64_t media)
{
    const struct chat_facts *f = x->in.chat;
    const struct spec_model *m = x->in.to.price;

    x->facts.output = view_output_least(f->max_output, x->in.output_max, m);
    if (f->refers) { /* Content that the request only references can fill the model's context. */
        x->facts.prompt = m != NULL && m->max_input_tokens > 0 ? m->max_input_tokens : -1;
        (void)admission_lower_prompt(x, media);
    } else {
        x->facts.prompt = chat_prompt_bound(f);
    }
    if (f->max_output < 0 && x->in.generates_text && !x->in.is_passthrough) {
        x->own_limit = view_output_own(x->in.to.provider, x->in.to.model, m);
    }
    quote_set(&x->bound, 0, 0, 0);
    return f->thinking > 0 && admission_is_bounded(x) && x->facts.output <= f->thinking
               ? ADMISSION_THINKS_TOO_LONG
               : ADMISSION_OK;
}

/* --- under a hard budget --- */

/* Whether own prices bound all that the hard budgets count, so that no list price is needed. */
static bool bound_has_own_prices(const struct admission *x)
{
    const struct view_path *path = x->in.budgets;
    bool is = x->in.tariff != NULL && x->in.tariff->own != NULL;

    for (size_t i = 0; i < path->n && is; i++) {
        const struct spec_budget *b = &path->budgets[i]->spec;
        is = b->mode != SPEC_MODE_HARD || budget_counted(b) != COUNTED_COST;
    }
    return is;
}

/* Whether tokens of @unit, which is input or output, cost nothing and count in no hard budget. */
static bool bound_is_free(const struct admission *x, enum unit unit)
{
    const struct view_path *path = x->in.budgets;
    struct quote_prices prices;

    if (x->in.to.price == NULL || x->in.to.price->price.output_pusd > 0 || x->hosted != NULL ||
        !x->in.generates_text || x->in.is_passthrough) {
        return false;
    }
    for (size_t i = 0; i < path->n; i++) {
        const struct spec_budget *b = &path->budgets[i]->spec;
        if (b->mode == SPEC_MODE_HARD && (b->unit == unit || b->unit == UNIT_TOKENS)) {
            return false;
        }
    }
    prices = admission_prices(x);
    prices.margin = view_margin_find(x->in.to.view, x->in.to.provider->name, x->in.to.model);
    return quote_is_free(&x->facts, &prices, unit);
}

/* A hard budget needs an output limit, so a request that sets none is given one. */
static void bound_default_output(struct admission *x)
{
    const struct chat_facts *f = x->in.chat;
    int64_t limit, prompt = x->facts.prompt;

    if (f->max_output >= 0 || !x->in.generates_text ||
        (x->facts.output >= 0 && x->in.limit_is_optional)) {
        return;
    }
    if (x->facts.output >= 0 &&
        (x->in.to.price == NULL || x->in.to.price->max_output_tokens <= 0)) {
        return; /* The key has set the limit. */
    }
    /* The bound would leave little of a small window, and a refusal is cheap at an own server. */
    if (x->in.to.provider->biller == NULL) {
        prompt = MIN(prompt, admission_likely_prompt(x));
    }
    limit = view_output_limit(x->in.to.price, prompt) + f->thinking;
    if (x->facts.output < 0 || limit < x->facts.output) {
        x->facts.output = limit;
    }
}

enum admission_verdict admission_bound_reasoning(struct admission *x)
{
    const int64_t tokens = view_output_reasoning(x->in.to.provider, x->in.to.model, x->in.to.price);

    if (tokens < 0 && !admission_allow_unbounded(x, ALLOWANCE_ALL)) {
        return ADMISSION_ENDLESS_REASONING;
    }
    x->facts.reasoning = tokens >= 0 ? tokens : BOUND_ENDLESS_TOKENS;
    return ADMISSION_OK;
}

/* In Anthropic's API, a limit of 0 only fills the prompt cache. Servers that imitate it may read 0
 * as unlimited. An own server cannot run Claude, so one that offers it is a proxy. */
static bool bound_zero_is_limit(const struct admission *x)
{
    const struct view_provider *p = x->in.to.provider;
    struct model_profile profile;

    if (x->in.to.dialect != DIALECT_ANTHROPIC) {
        return false;
    }
    if (p->biller != NULL) {
        return field_is_word("anthropic azure bedrock bedrock-mantle vertex",
                             slice_str(p->biller->name));
    }
    fitness_profile(&x->in.to, &profile);
    return !p->is_own_server || strcmp(profile.family, "claude") == 0;
}

static enum admission_verdict bound_tokens(struct admission *x)
{
    const bool is_free = bound_is_free(x, UNIT_OUTPUT_TOKENS);

    if (x->facts.prompt < 0 && bound_is_free(x, UNIT_INPUT_TOKENS)) {
        x->facts.prompt = chat_prompt_bound(x->in.chat);
    }
    if (x->facts.prompt < 0) {
        return ADMISSION_NO_CONTEXT;
    }
    if (x->in.chat->max_output == 0) {
        return bound_zero_is_limit(x) ? ADMISSION_OK : ADMISSION_ZERO_OUTPUT;
    }
    if (is_free && x->in.chat->max_output < 0 && x->in.output_max == 0) {
        x->limit_rule = LIMIT_OMITTED;
        x->facts.output = view_output_limit(x->in.to.price, 0); /* For rate limits. */
        return ADMISSION_OK;
    }
    bound_default_output(x);
    if (x->facts.output < 0) {
        return ADMISSION_NO_OUTPUT_LIMIT;
    }
    return !x->in.generates_text || is_free ? ADMISSION_OK : admission_bound_reasoning(x);
}

/* Compaction reads the whole prompt again, and the output limit may not cover its summary. */
static enum admission_verdict bound_compaction(struct admission *x)
{
    const struct spec_model *m = x->in.to.price;
    struct bound run;

    if (m == NULL || m->max_output_tokens == 0) {
        return ADMISSION_ENDLESS_COMPACTION;
    }
    run = quote_run(m, &x->facts.terms, x->facts.prompt, m->max_output_tokens + x->facts.reasoning);
    quote_add(&x->facts.further, &run, 1);
    return ADMISSION_OK;
}

enum admission_verdict admission_bound(struct admission *x, struct chat_tools *tools)
{
    const enum billing_api api =
        x->in.to.dialect == DIALECT_RESPONSES ? BILLING_API_RESPONSES : BILLING_API_ANY;
    enum admission_verdict verdict;

    if (x->in.budgets->hard_usd && x->in.to.price == NULL && !bound_has_own_prices(x)) {
        return ADMISSION_NO_PRICE;
    }
    verdict = admission_set_terms(x);
    if (verdict == ADMISSION_OK) {
        verdict = admission_bound_work(x, tools);
    }
    if (verdict == ADMISSION_OK) {
        verdict = bound_tokens(x);
    }
    if (verdict != ADMISSION_OK) {
        return verdict;
    }
    x->hidden_tokens = tools->hidden_tokens;
    x->facts.prompt += tools->hidden_tokens;
    x->facts.choices = x->in.chat->n > 1 ? x->in.chat->n : 1;
    if (x->facts.choices > ADMISSION_CHOICES_MAX || x->facts.output > ADMISSION_OUTPUT_MAX) {
        return ADMISSION_TOO_LARGE;
    }
    x->facts.fees = admission_fees(x) + billing_highest_fee(x->in.to.provider->biller, api);
    return x->in.chat->compacts ? bound_compaction(x) : ADMISSION_OK;
}

struct bound admission_bound_as_sent(const struct admission *soft, struct chat_tools *tools)
{
    const struct spec_model *m = soft->in.to.price;
    const enum billing_api api =
        soft->in.to.dialect == DIALECT_RESPONSES ? BILLING_API_RESPONSES : BILLING_API_ANY;
    struct admission x = *soft;
    struct quote_facts *f = &x.facts;
    struct quote_prices prices;

    (void)admission_set_terms(&x);
    if (!x.in.has_own_bound) {
        (void)admission_bound_work(&x, tools);
    }
    f->prompt = (f->prompt >= 0 ? f->prompt : chat_prompt_bound(x.in.chat)) + tools->hidden_tokens;
    f->output = f->output >= 0 ? f->output : view_output_limit(m, 0);
    f->output = MIN(MAX(0, f->output), ADMISSION_OUTPUT_MAX);
    f->choices = MIN(MAX(MAX(1, f->choices), x.in.chat->n), ADMISSION_CHOICES_MAX);
    if (x.in.generates_text) {
        f->reasoning = MAX(0, view_output_reasoning(x.in.to.provider, x.in.to.model, m));
    }
    f->fees = admission_fees(&x) + billing_highest_fee(x.in.to.provider->biller, api);
    if (x.in.chat->compacts) {
        (void)bound_compaction(&x);
    }
    prices = admission_prices(&x);
    prices.margin = view_margin_find(x.in.to.view, x.in.to.provider->name, x.in.to.model);
    return quote(f, &prices, (struct quote_policy){ALLOWANCE_NONE, NULL});
}

/* --- the amount --- */

const struct spec_model *admission_held_price(const struct admission *x, struct slice model,
                                              const struct spec_model *approved, int64_t now_ms)
{
    const struct spec_model *held;

    if (!x->hard || approved == NULL || !view_book_has_held(x->in.to.view)) {
        return NULL;
    }
    held = view_book_held_in(x->in.to.view, x->in.to.provider->name, model, now_ms);
    return held != NULL ? held : approved;
}

void admission_requote(struct admission *x)
{
    struct admission_allowance *w = x->allowance;
    const struct quote_prices prices = admission_prices(x);

    x->bound = quote(&x->facts, &prices, admission_policy(x, NULL));
    if (w != NULL) {
        const struct bound full =
            quote(&x->facts, &prices, (struct quote_policy){w->others, w->amount});
        w->surplus = quote_excess(&full, &x->bound);
    }
}

void admission_finish(struct admission *x)
{
    x->margin = view_margin_find(x->in.to.view, x->in.to.provider->name, x->in.to.model);
    if (x->margin != NULL || x->facts.other_models) { /* The list may not tell all. */
        x->own_limit = 0;
    }
    if (x->facts.reasoning > 0 || x->facts.tool_runs > 0 || x->facts.further_tight != NULL ||
        (x->in.to.price != NULL && x->in.to.price->routes)) {
        admission_allow(x, ALLOWANCE_ALL);
    }
    admission_requote(x);
}
