/* Bounds the work that a provider does beyond one run of the model: hosted tools, plugins, a
 * model's own searches, and further runs. */
#include "node/gov/view/view_output.h"
#include "node/gov/view/view_profile.h"
#include "node/pipeline/attempt/bound.h"
#include "node/pipeline/attempt/fees.h"
#include "node/pipeline/attempt/fitting.h"
#include "node/pipeline/attempt/rate_limit.h"
#include "node/pipeline/attempt/target_cure.h"
#include "node/pipeline/request/borrow.h"
#include "node/pipeline/request/budget_cure.h"

/* The name of the work that a model does by itself. */
#define BOUND_OWN_WORK "model"
/* Perplexity's request fees at the largest search context, without and with Pro Search. */
#define BOUND_SONAR_PUSD      14000000000
#define BOUND_PRO_SEARCH_PUSD 22000000000
#define BOUND_PREVIEW_PUSD    25000000000 /* OpenAI's fee for a search preview model. */
#define BOUND_RESULT_PUSD     4000000000  /* OpenRouter's fee for one result from Exa. */

/* --- work without a bound --- */

static void bound_refuse_work(struct attempt *a, const struct chat_tools *tools)
{
    const bool settable = tools->unlimited && tools->limit != NULL;
    const char *step = refusal_allowance_step(a->req, attempt_forbids(a, ALLOWANCE_TOOLS));

    if (!tools->is_field) {
        attempt_error(a, 400, "invalid_request",
                      "Tools that the provider hosts cannot be used under a hard budget: the cost "
                      "has no upper bound. Remove %s%s%s, or %s.",
                      tools->name, settable ? ", limit it with " : "", settable ? tools->limit : "",
                      step);
    } else if (strcmp(tools->name, BOUND_OWN_WORK) == 0) {
        attempt_error(a, 400, "invalid_request",
                      "The model %.*s cannot be used under a hard budget: it searches or runs "
                      "further passes by itself, and the cost has no upper bound. Choose another "
                      "model, or %s.",
                      SLICE_FMT(a->candidate.model), step);
        a->call->last_error.try_next = true;
    } else {
        attempt_error(a, 400, "invalid_request",
                      "The field %s cannot be used under a hard budget: the cost has no upper "
                      "bound. Remove it, or %s.",
                      tools->name, step);
        a->call->last_error.param = arena_strdup(a->req->arena, slice_str(tools->name));
    }
    a->call->last_error.cure = budget_cure_unbounded(a->req, &a->req->budgets, ALLOWANCE_TOOLS);
}

/* --- hosted work --- */

struct bound_others {
    struct attempt *attempt;
    struct chat_tools *tools;
    int64_t runs;         /* How often each model may run again for the hosted tools. */
    struct bound dearest; /* Of the models that may respond instead. */
    struct bound dearest_tight, tight; /* The same, and the other runs, as `further_tight`. */
    bool has_loose;
    i128 dearest_held; /* The same in dollars, at the higher of the approved and held prices. */
};

/* Returns NULL if a run of @model has no bound. */
static const struct spec_model *bound_other_model(const struct attempt *a, struct slice model)
{
    const struct spec_model *m =
        view_model_find(a->view, a->candidate.provider->name, model, borrow_wall_ms(a->req));
    struct model_profile profile;

    view_profile(a->view, a->candidate.provider, a->dialect, model, &profile);
    return m != NULL && profile.work == PROFILE_WORK_NONE &&
                   view_output_reasoning(a->candidate.provider, model, m) >= 0
               ? m
               : NULL;
}

static void bound_check_other(void *arg, const struct chat_other_model *other)
{
    const struct bound_others *o = arg;

    if (bound_other_model(o->attempt, other->name) == NULL) {
        chat_tools_add_field(o->tools, other->field, -1);
    }
}

/* Returns the highest fee for a request to a model that searches for a flat fee. Resellers pass it
 * on, although their price lists lack it. */
static i128 bound_search_fee(enum profile_work work, const struct chat_tools *tools)
{
    if (work == PROFILE_WORK_PRO_SEARCH || (work == PROFILE_WORK_SONAR && tools->pro_search)) {
        return BOUND_PRO_SEARCH_PUSD;
    }
    return work == PROFILE_WORK_SONAR     ? BOUND_SONAR_PUSD
           : work == PROFILE_WORK_PREVIEW ? BOUND_PREVIEW_PUSD
                                          : 0;
}

/* Reads the work that the request and its model cause. Returns the fee of the model's search. */
static i128 bound_read_work(struct attempt *a, struct chat_tools *tools)
{
    const struct view_provider *p = a->candidate.provider;
    struct model_profile profile;

    chat_tools_read(a->translation.scan, a->translation.body, tools);
    view_profile(a->view, p, a->dialect, a->candidate.model, &profile);
    if (a->api->output != CALL_OUTPUT_TEXT || (p->is_own_server && p->biller == NULL)) {
        profile.work = PROFILE_WORK_NONE; /* Open weights may have such a name too. */
        profile.preamble_tokens = 0;
    }
    tools->hidden_tokens += profile.preamble_tokens;
    if (profile.work == PROFILE_WORK_UNBOUNDED || profile.work == PROFILE_WORK_SEARCH) {
        chat_tools_add_field(tools, SLICE(BOUND_OWN_WORK),
                             profile.work == PROFILE_WORK_SEARCH ? 1 : -1);
    } else if (profile.work == PROFILE_WORK_NONE && tools->search_options) {
        chat_tools_add_field(tools, SLICE("web_search_options"), -1);
    }
    a->reservation.facts.other_models = tools->other_models;
    if (tools->other_models) {
        tools_fields_each_model(a->translation.scan, a->translation.body, bound_check_other,
                                &(struct bound_others){a, .tools = tools});
    }
    return bound_search_fee(profile.work, tools);
}

/* Whether the provider is known to keep to the limits that the request sets on its tools. */
static bool bound_tools_are_limited(const struct attempt *a, const struct chat_tools *tools)
{
    const struct vendor *v = a->candidate.provider->biller;
    struct model_profile profile;

    if (tools->unlimited || a->price == NULL || a->price->max_input_tokens <= 0) {
        return false;
    }
    if (tools->google_search) {
        view_profile(a->view, a->candidate.provider, a->dialect, a->candidate.model, &profile);
        return profile.search_per_prompt;
    }
    return a->dialect != DIALECT_RESPONSES || tools->searches + tools->file_searches == 0 ||
           vendor_may_be_openai(v);
}

/* No request limits the size of a tool's results, so each further run may fill the context. */
static bool bound_tools(struct attempt *a, struct chat_tools *tools)
{
    const struct usage_tools uses = {.searches = (uint64_t)tools->searches + tools->google_search,
                                     .file_searches = (uint64_t)tools->file_searches};
    struct attempt_reservation *r = &a->reservation;

    r->hosted = arena_strdup(&a->arena, slice_str(tools->name));
    if (bound_tools_are_limited(a, tools)) {
        r->facts.tool_runs = tools->runs;
        r->facts.tool_fees = fees_of_tools(NULL, SLICE(""), a->price, &uses,
                                           &(struct hosted_options){.container_gb = 0}, 0) +
                             (i128)tools->search_results * BOUND_RESULT_PUSD;
        return true;
    }
    if (attempt_allow_unbounded(a, ALLOWANCE_TOOLS)) {
        return true;
    }
    if (attempt_drop_cached_search(a)) {
        r->hosted = NULL;
        (void)bound_read_work(a, tools);
        return !tools->hosted || bound_tools(a, tools);
    }
    bound_refuse_work(a, tools);
    return false;
}

bool bound_hosted(struct attempt *a, struct chat_tools *tools)
{
    const struct chat_facts *f = a->translation.facts;
    i128 fee = 0;

    if (attempt_is_passthrough(a)) {
        *tools = (struct chat_tools){f->hosted_tools, f->hosted_tools, .name = "them"};
    } else {
        fee = bound_read_work(a, tools);
    }
    if (fee > 0) { /* The fees of the model's price are reserved anyway. */
        a->reservation.facts.further.amount[UNIT_USD] += i128_max(0, fee - attempt_fees(a, NULL));
    }
    return !tools->hosted || bound_tools(a, tools);
}

/* --- further model runs --- */

static struct bound bound_of_run(const struct attempt *a, const struct spec_model *m, int64_t input,
                                 int64_t output)
{
    const struct price_terms terms = bound_terms(a, m);

    return quote_run(m, &terms, input, output);
}

static int64_t bound_context_of(const struct attempt *a, const struct spec_model *m)
{
    return m->max_input_tokens > 0 ? m->max_input_tokens : a->price->max_input_tokens;
}

/* Returns what a run of @model, whose price is @m, costs more at a price that awaits approval. */
static i128 bound_held_surplus(const struct attempt *a, struct slice model,
                               const struct spec_model *m, int64_t input, int64_t output)
{
    const struct spec_model *held = attempt_held_price(a, model, m);

    return held != NULL ? i128_max(0, bound_of_run(a, held, input, output).amount[UNIT_USD] -
                                          bound_of_run(a, m, input, output).amount[UNIT_USD])
                        : 0;
}

/* The runs for hosted tools are counted at the price of the request's own model. */
static void bound_add_tool_runs(const struct bound_others *o, const struct spec_model *m,
                                int64_t output, bool runs_too)
{
    struct attempt *a = o->attempt;
    const struct bound own = bound_of_run(a, a->price, a->price->max_input_tokens, 0);
    const struct bound run = bound_of_run(a, m, bound_context_of(a, m), output);

    a->reservation.facts.tool_fees +=
        o->runs * i128_max(0, run.amount[UNIT_USD] - own.amount[UNIT_USD]);
    a->reservation.facts.tool_runs += runs_too ? o->runs : 0;
}

static void bound_add_other(void *arg, const struct chat_other_model *other)
{
    struct bound_others *o = arg;
    struct attempt *a = o->attempt;
    struct attempt_reservation *r = &a->reservation;
    const struct spec_model *m = bound_other_model(a, other->name);
    int64_t input = r->facts.prompt, output = other->max_output;
    struct model_profile profile;
    struct bound run, tight;
    int64_t reasoning;
    i128 surplus;

    if (m == NULL) {
        return; /* The allowance stands for it. */
    }
    view_profile(a->view, a->candidate.provider, a->dialect, other->name, &profile);
    if (a->price != NULL && a->translation.facts->refers && input >= a->price->max_input_tokens &&
        m->max_input_tokens > input) {
        input = m->max_input_tokens; /* The first model's context was all that limited it. */
    }
    if (output < 0 || (output < r->facts.output && a->dialect != DIALECT_ANTHROPIC)) {
        output = r->facts.output; /* Only Anthropic is known to obey a fallback's own limit. */
    }
    reasoning = view_output_reasoning(a->candidate.provider, other->name, m);
    input += profile.preamble_tokens;
    tight = bound_of_run(a, m, input, output * r->facts.choices);
    if (m->routes) {
        const struct price_terms terms = bound_terms(a, m);
        tight.amount[UNIT_USD] = quote_router_prompt(m, &terms, input);
    }
    o->has_loose = o->has_loose || reasoning > 0 || m->routes;
    output = (output + reasoning) * r->facts.choices;
    run = bound_of_run(a, m, input, output);
    surplus = bound_held_surplus(a, other->name, m, input, output);
    if (o->runs > 0) {
        bound_add_tool_runs(o, m, output, other->runs_too);
        r->facts.further_held +=
            o->runs * bound_held_surplus(a, other->name, m, bound_context_of(a, m), output);
    }
    if (other->runs_too) {
        quote_add(&r->facts.further, &run, 1);
        quote_add(&o->tight, &tight, 1);
        r->facts.further_held += surplus;
        return;
    }
    o->dearest_held = i128_max(o->dearest_held, run.amount[UNIT_USD] + surplus);
    for (int u = 0; u < UNIT_N_; u++) {
        o->dearest.amount[u] = i128_max(o->dearest.amount[u], run.amount[u]);
        o->dearest_tight.amount[u] = i128_max(o->dearest_tight.amount[u], tight.amount[u]);
    }
}

/* Compaction and provider-side fallbacks each read the whole prompt again. */
bool bound_further_runs(struct attempt *a)
{
    struct attempt_reservation *r = &a->reservation;
    const struct spec_model *m = a->price;

    if (a->translation.facts->compacts) { /* The output limit may not cover the summary. */
        struct bound run;
        if (m == NULL || m->max_output_tokens == 0) {
            (void)bound_refuse_part(a, "Compaction with a model whose max_output_tokens is "
                                       "not known");
            target_cure_model(a, "max_output_tokens=TOKENS");
            return false;
        }
        run = bound_of_run(a, m, r->facts.prompt, m->max_output_tokens + r->facts.reasoning);
        quote_add(&r->facts.further, &run, 1);
    }
    if (r->facts.other_models) {
        struct bound_others others = {a, .runs = r->facts.tool_runs, .tight = r->facts.further};
        tools_fields_each_model(a->translation.scan, a->translation.body, bound_add_other, &others);
        quote_add(&r->facts.further, &others.dearest, 1);
        r->facts.further_held += others.dearest_held - others.dearest.amount[UNIT_USD];
        if (others.has_loose) {
            quote_add(&others.tight, &others.dearest_tight, 1);
            r->facts.further_tight = arena_dup(&a->arena, &others.tight, sizeof others.tight);
        }
    }
    return true;
}
