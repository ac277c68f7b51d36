/* Bounds the work that a provider does beyond one run of the model: hosted tools, plugins and a
 * model's own searches. */
#include "node/admission/admission.h"

/* Perplexity's request fees at the largest search context, without and with Pro Search. */
#define WORK_SONAR_PUSD      14000000000
#define WORK_PRO_SEARCH_PUSD 22000000000
#define WORK_PREVIEW_PUSD    25000000000 /* OpenAI's fee for a search preview model. */
#define WORK_RESULT_PUSD     4000000000  /* OpenRouter's fee for one result from Exa. */

/* Some models search on every request without reporting it, and some bill all searches as one. */
uint64_t admission_searches(const struct admission *x, const struct spec_model *m,
                            uint64_t reported)
{
    const struct view_provider *p = x->in.to.provider;
    struct model_profile profile;

    if (reported == 0 && !x->searches) {
        return vendor_searches(p->biller, p->spec.dialect, x->in.to.model);
    }
    fitness_profile(&x->in.to, &profile);
    if ((profile.work == PROFILE_WORK_SONAR || profile.work == PROFILE_WORK_PRO_SEARCH) &&
        m->request_pusd > 0) {
        return 0; /* The fee for the request pays for them. */
    }
    return profile.search_per_prompt || reported == 0 ? 1 : reported;
}

i128 admission_fees(const struct admission *x)
{
    const struct spec_model *m = x->in.to.price;

    return m != NULL ? price_of_request(m, admission_searches(x, m, 0) > 0) : 0;
}

/* Returns the highest fee for a request to a model that searches for a flat fee. Resellers pass it
 * on, although their price lists lack it. */
static i128 work_search_fee(enum profile_work work, const struct chat_tools *tools)
{
    if (work == PROFILE_WORK_PRO_SEARCH || (work == PROFILE_WORK_SONAR && tools->pro_search)) {
        return WORK_PRO_SEARCH_PUSD;
    }
    return work == PROFILE_WORK_SONAR     ? WORK_SONAR_PUSD
           : work == PROFILE_WORK_PREVIEW ? WORK_PREVIEW_PUSD
                                          : 0;
}

/* Adds the work that the model causes. Returns the fee of the model's search. */
static i128 work_add_own(struct admission *x, struct chat_tools *tools)
{
    const struct view_provider *p = x->in.to.provider;
    struct model_profile profile;

    fitness_profile(&x->in.to, &profile);
    if (!x->in.generates_text || (p->is_own_server && p->biller == NULL)) {
        profile.work = PROFILE_WORK_NONE; /* Open weights may have such a name too. */
        profile.preamble_tokens = 0;
    }
    tools->hidden_tokens += profile.preamble_tokens;
    if (profile.work == PROFILE_WORK_UNBOUNDED || profile.work == PROFILE_WORK_SEARCH) {
        chat_tools_add_field(tools, SLICE(ADMISSION_OWN_WORK),
                             profile.work == PROFILE_WORK_SEARCH ? 1 : -1);
    } else if (profile.work == PROFILE_WORK_NONE && tools->search_options) {
        chat_tools_add_field(tools, SLICE("web_search_options"), -1);
    }
    x->facts.other_models = tools->other_models;
    return work_search_fee(profile.work, tools);
}

/* Whether the provider is known to keep to the limits that the request sets on its tools. */
static bool work_tools_are_limited(const struct admission *x, const struct chat_tools *tools)
{
    const struct vendor *v = x->in.to.provider->biller;
    struct model_profile profile;

    if (tools->unlimited || x->in.to.price == NULL || x->in.to.price->max_input_tokens <= 0) {
        return false;
    }
    if (tools->google_search) {
        fitness_profile(&x->in.to, &profile);
        return profile.search_per_prompt;
    }
    return x->in.to.dialect != DIALECT_RESPONSES || tools->searches + tools->file_searches == 0 ||
           vendor_may_be_openai(v);
}

/* No request limits the size of a tool's results, so each further run may fill the context. */
static bool work_bound_tools(struct admission *x, const struct chat_tools *tools)
{
    const struct usage_tools uses = {.searches = (uint64_t)tools->searches + tools->google_search,
                                     .file_searches = (uint64_t)tools->file_searches};

    if (!work_tools_are_limited(x, tools)) {
        return admission_allow_unbounded(x, ALLOWANCE_TOOLS);
    }
    x->facts.tool_runs = tools->runs;
    x->facts.tool_fees =
        price_of_tools(x->in.to.price, &uses, 0) + (i128)tools->search_results * WORK_RESULT_PUSD;
    return true;
}

enum admission_verdict admission_bound_work(struct admission *x, struct chat_tools *tools)
{
    const i128 fee = x->in.is_passthrough ? 0 : work_add_own(x, tools);

    x->hosted = tools->hosted ? arena_strdup(x->arena, slice_str(tools->name)) : NULL;
    if (tools->hosted && !work_bound_tools(x, tools)) {
        return tools->is_field && strcmp(tools->name, ADMISSION_OWN_WORK) == 0
                   ? ADMISSION_ENDLESS_MODEL
                   : ADMISSION_ENDLESS_WORK;
    }
    if (fee > 0) { /* The fees of the model's price are reserved anyway. */
        x->facts.further.amount[UNIT_USD] += i128_max(0, fee - admission_fees(x));
    }
    return ADMISSION_OK;
}
