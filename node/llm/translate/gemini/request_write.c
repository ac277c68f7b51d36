/* Writes a request for a provider of Gemini's generateContent API. */
#include "node/llm/translate/gemini/gemini.h"

#define STOPS_MAX 5 /* Gemini's limit on stop sequences. */

/* How a model generation configures thinking: not at all, by token budget, or by level. */
enum gemini_model { GEMINI_OLD, GEMINI_BUDGETS, GEMINI_LEVELS };

static enum gemini_model gemini_model_of(struct slice name)
{
    size_t at = slice_search(name, SLICE("gemini-"));
    struct slice rest = at < name.n ? slice_of(name.p + at + 7, name.n - at - 7) : SLICE("");

    if (slice_starts(rest, SLICE("1")) || slice_starts(rest, SLICE("2.0")) || at == name.n) {
        return GEMINI_OLD;
    }
    return slice_starts(rest, SLICE("2")) ? GEMINI_BUDGETS : GEMINI_LEVELS;
}

/* --- tools --- */

static void gemini_write_tool(struct jsonw *w, const struct conv_tool *t)
{
    jsonw_obj(w);
    jsonw_kslice(w, "name", t->name);
    if (t->description.n > 0) {
        jsonw_kslice(w, "description", t->description);
    }
    if (t->custom) {
        jsonw_key(w, "parametersJsonSchema");
        jsonw_raw(w, SLICE("{\"type\":\"object\",\"properties\":{\"input\":{\"type\":\"string\"}},"
                           "\"required\":[\"input\"]}"));
    } else if (yyjson_obj_size(yyjson_obj_get(t->schema, "properties")) > 0) {
        conv_write(w, "parametersJsonSchema", t->schema);
    } /* Gemini rejects an object schema without properties. */
    jsonw_obj_end(w);
}

static void gemini_write_choice(const struct conv *c, struct jsonw *w)
{
    static const char *const modes[] = {[CONV_CHOICE_AUTO] = "AUTO",
                                        [CONV_CHOICE_NONE] = "NONE",
                                        [CONV_CHOICE_ANY] = "ANY",
                                        [CONV_CHOICE_ONE] = "ANY"};
    enum conv_choice choice =
        c->schema_as_tool && c->choice != CONV_CHOICE_ONE ? CONV_CHOICE_ANY : c->choice;

    if (!c->choice_set && !c->schema_as_tool) {
        return;
    }
    jsonw_key(w, "toolConfig");
    jsonw_obj(w);
    jsonw_key(w, "functionCallingConfig");
    jsonw_obj(w);
    jsonw_kstr(w, "mode", modes[choice]);
    if (choice == CONV_CHOICE_ONE) {
        jsonw_key(w, "allowedFunctionNames");
        jsonw_arr(w);
        jsonw_slice(w, c->choice_name);
        jsonw_arr_end(w);
    }
    jsonw_obj_end(w);
    jsonw_obj_end(w);
}

/* Older models cannot combine search with function calling. */
static int gemini_check_search(struct conv *c, enum gemini_model m)
{
    if (c->search.field == NULL || c->tools == NULL || m == GEMINI_LEVELS) {
        return 0;
    }
    if (conv_refuse(c, c->search.field, "it cannot combine web search with function tools") != 0) {
        return Q_EINVAL;
    }
    c->search.field = NULL;
    return 0;
}

static void gemini_write_tools(struct conv *c, struct jsonw *w)
{
    if (c->tools == NULL && c->search.field == NULL) {
        return;
    }
    jsonw_key(w, "tools");
    jsonw_arr(w);
    if (c->search.field != NULL) {
        jsonw_raw(w, SLICE("{\"googleSearch\":{}}"));
    }
    if (c->tools == NULL) {
        jsonw_arr_end(w);
        return;
    }
    jsonw_obj(w);
    jsonw_key(w, "functionDeclarations");
    jsonw_arr(w);
    for (const struct conv_tool *t = c->tools; t != NULL; t = t->next) {
        gemini_write_tool(w, t);
    }
    jsonw_arr_end(w);
    jsonw_obj_end(w);
    jsonw_arr_end(w);
    gemini_write_choice(c, w);
    if (c->no_parallel_calls) {
        conv_ignore(c, "parallel_tool_calls");
    }
}

/* Older models cannot combine a response schema with functions, so the schema becomes a
 * function. */
static void gemini_emulate_schema(struct conv *c, enum gemini_model m)
{
    struct conv_tool *t;

    if (c->output_format == CONV_OUTPUT_SCHEMA && c->tools != NULL && m != GEMINI_LEVELS) {
        t = conv_add_tool(c, SLICE(SCHEMA_TOOL));
        t->description = SLICE("Gives the answer, in the form that was asked for.");
        t->schema = c->response_schema;
        c->schema_as_tool = true;
    }
}

/* --- generationConfig --- */

static enum conv_effort gemini_effort(const struct conv *c)
{
    if (c->effort != CONV_EFFORT_UNSET || c->thinking < 0) {
        return c->effort;
    }
    return c->thinking < 2048   ? CONV_EFFORT_LOW
           : c->thinking < 8192 ? CONV_EFFORT_MEDIUM
                                : CONV_EFFORT_HIGH;
}

static int64_t gemini_budget(const struct conv *c, enum conv_effort effort)
{
    static const int64_t by_effort[] = {
        [CONV_EFFORT_NONE] = 0,      [CONV_EFFORT_MINIMAL] = 1024, [CONV_EFFORT_LOW] = 1024,
        [CONV_EFFORT_MEDIUM] = 8192, [CONV_EFFORT_HIGH] = 24576,   [CONV_EFFORT_XHIGH] = 24576,
        [CONV_EFFORT_MAX] = 24576};
    bool pro = slice_search(c->model, SLICE("-pro")) < c->model.n;

    if (effort == CONV_EFFORT_NONE) {
        return pro ? 128 : 0; /* Pro models cannot turn thinking off. */
    }
    return c->thinking > 0 ? c->thinking : by_effort[effort];
}

static void gemini_write_thinking(struct conv *c, enum gemini_model m, struct jsonw *w)
{
    static const char *const levels[] = {
        [CONV_EFFORT_NONE] = "low",  [CONV_EFFORT_MINIMAL] = "low",
        [CONV_EFFORT_LOW] = "low",   [CONV_EFFORT_MEDIUM] = "medium",
        [CONV_EFFORT_HIGH] = "high", [CONV_EFFORT_XHIGH] = "high",
        [CONV_EFFORT_MAX] = "high"};
    enum conv_effort effort = gemini_effort(c);

    if (effort == CONV_EFFORT_UNSET) {
        return;
    }
    if (m == GEMINI_OLD) {
        if (effort != CONV_EFFORT_NONE) {
            conv_ignore(c, "reasoning_effort");
        }
        return;
    }
    jsonw_key(w, "thinkingConfig");
    jsonw_obj(w);
    if (m == GEMINI_BUDGETS) {
        jsonw_ki64(w, "thinkingBudget", gemini_budget(c, effort));
    } else {
        jsonw_kstr(w, "thinkingLevel", levels[effort]);
    }
    if (effort != CONV_EFFORT_NONE) {
        jsonw_kbool(w, "includeThoughts", true);
    }
    jsonw_obj_end(w);
}

static void gemini_write_stops(struct conv *c, struct jsonw *w)
{
    if (c->n_stops == 0) {
        return;
    }
    jsonw_key(w, "stopSequences");
    jsonw_arr(w);
    for (size_t i = 0; i < c->n_stops && i < STOPS_MAX; i++) {
        jsonw_slice(w, c->stops[i]);
    }
    jsonw_arr_end(w);
    if (c->n_stops > STOPS_MAX) {
        conv_ignore(c, "stop");
    }
}

static void gemini_write_config(struct conv *c, enum gemini_model m, struct jsonw *w)
{
    jsonw_key(w, "generationConfig");
    jsonw_obj(w);
    if (c->max_output >= 0) {
        jsonw_ki64(w, "maxOutputTokens", c->max_output);
    }
    conv_write_number(w, "temperature", c->temperature);
    conv_write_number(w, "topP", c->top_p);
    conv_write_number(w, "topK", c->top_k);
    conv_write_number(w, "seed", c->seed);
    conv_write_number(w, "presencePenalty", c->presence_penalty);
    conv_write_number(w, "frequencyPenalty", c->frequency_penalty);
    if (c->n > 1) {
        jsonw_ki64(w, "candidateCount", c->n);
    }
    gemini_write_stops(c, w);
    if (c->output_format != CONV_OUTPUT_TEXT && !c->schema_as_tool) {
        jsonw_kstr(w, "responseMimeType", "application/json");
        if (c->output_format == CONV_OUTPUT_SCHEMA) {
            conv_write(w, "responseJsonSchema", c->response_schema);
        }
    }
    gemini_write_thinking(c, m, w);
    if (c->logprobs) {
        jsonw_kbool(w, "responseLogprobs", true);
        if (c->top_logprobs >= 0) {
            jsonw_ki64(w, "logprobs", c->top_logprobs);
        }
    }
    jsonw_obj_end(w);
}

int gemini_write(struct conv *c, const struct translate_target *to, struct jsonw *w)
{
    enum gemini_model m = gemini_model_of(c->model);
    int rv;

    gemini_emulate_schema(c, m);
    conv_filter_reasoning(c, CONV_VENDOR_GOOGLE);
    rv = conv_normalize(c, false);
    rv = rv == 0 ? gemini_check_search(c, m) : rv;
    if (rv != 0) {
        return rv;
    }
    conv_order_results(c);
    jsonw_obj(w);
    if (to->counts) { /* Wrap the full request, so that tools are counted too. */
        jsonw_key(w, "generateContentRequest");
        jsonw_obj(w);
        jsonw_kstr(w, "model", arena_join(c->arena, SLICE("models/"), c->model));
    }
    rv = gemini_write_contents(c, m == GEMINI_LEVELS, w);
    gemini_write_tools(c, w);
    gemini_write_config(c, m, w);
    jsonw_obj_end(w);
    if (to->counts) {
        jsonw_obj_end(w);
    }
    if (c->user.n > 0) {
        conv_ignore(c, "user");
    }
    return rv;
}
