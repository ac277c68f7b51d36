/* Writes a request for Bedrock's Converse API. */
#include "node/llm/translate/anthropic/anthropic.h"
#include "node/llm/translate/bedrock/bedrock.h"

const struct format format_bedrock = {.write = bedrock_write,
                                      .decode = bedrock_decode,
                                      .decode_document = bedrock_decode_document,
                                      .cites = true};

/* --- tools --- */

static bool bedrock_has_calls(const struct conv *c)
{
    for (const struct conv_turn *t = c->turns; t != NULL; t = t->next) {
        for (const struct conv_part *p = t->parts; p != NULL; p = p->next) {
            if (p->kind == CONV_CALL) {
                return true;
            }
        }
    }
    return false;
}

static void bedrock_write_tool(struct jsonw *w, const struct conv_tool *t)
{
    jsonw_obj(w);
    jsonw_key(w, "toolSpec");
    jsonw_obj(w);
    jsonw_kslice(w, "name", t->name);
    if (t->description.n > 0) {
        jsonw_kslice(w, "description", t->description);
    }
    jsonw_key(w, "inputSchema");
    jsonw_obj(w);
    if (t->custom) {
        jsonw_key(w, "json");
        jsonw_raw(w, SLICE("{\"type\":\"object\",\"properties\":{\"input\":{\"type\":\"string\"}},"
                           "\"required\":[\"input\"]}"));
    } else {
        conv_write_schema(w, "json", t->schema);
    }
    jsonw_obj_end(w);
    jsonw_obj_end(w);
    jsonw_obj_end(w);
}

static void bedrock_write_choice(const struct conv *c, struct jsonw *w)
{
    bool one = c->choice == CONV_CHOICE_ONE || (c->schema_as_tool && c->tools->next == NULL);

    if (one) {
        jsonw_key(w, "toolChoice");
        jsonw_obj(w);
        jsonw_key(w, "tool");
        jsonw_obj(w);
        jsonw_kslice(w, "name", c->choice == CONV_CHOICE_ONE ? c->choice_name : SLICE(SCHEMA_TOOL));
        jsonw_obj_end(w);
        jsonw_obj_end(w);
    } else if (c->choice == CONV_CHOICE_ANY || c->schema_as_tool) {
        jsonw_key(w, "toolChoice");
        jsonw_raw(w, SLICE("{\"any\":{}}"));
    }
}

/* Converse can forbid tool use only by defining no tools, yet requires some if the history has a
 * call. A placeholder tool satisfies both rules. */
static void bedrock_write_tools(struct conv *c, struct jsonw *w)
{
    bool none = c->tools == NULL || (c->choice == CONV_CHOICE_NONE && !c->schema_as_tool);

    if (none && !bedrock_has_calls(c)) {
        return;
    }
    jsonw_key(w, "toolConfig");
    jsonw_obj(w);
    jsonw_key(w, "tools");
    jsonw_arr(w);
    if (none) {
        jsonw_raw(w, SLICE("{\"toolSpec\":{\"name\":\"none\",\"description\":\"Not to be called.\","
                           "\"inputSchema\":{\"json\":{\"type\":\"object\"}}}}"));
    }
    for (const struct conv_tool *t = none ? NULL : c->tools; t != NULL; t = t->next) {
        bedrock_write_tool(w, t);
    }
    jsonw_arr_end(w);
    if (!none) {
        bedrock_write_choice(c, w);
    }
    jsonw_obj_end(w);
    if (c->no_parallel_calls) {
        conv_ignore(c, "parallel_tool_calls");
    }
}

/* Structured output is emulated with a tool call for every model. */
static void bedrock_emulate_schema(struct conv *c)
{
    struct conv_tool *t;

    if (c->output_format != CONV_OUTPUT_TEXT) {
        t = conv_add_tool(c, SLICE(SCHEMA_TOOL));
        t->description = SLICE("Gives the answer, in the form that was asked for.");
        t->schema = c->response_schema;
        c->schema_as_tool = true;
    }
}

/* --- thinking, for Claude models only --- */

/* Thinking is allowed only if no tool is forced and the last assistant turn has reasoning with its
 * tool calls. */
static bool bedrock_may_think(const struct conv *c)
{
    const struct conv_turn *last = NULL;
    bool calls = false;

    for (const struct conv_turn *t = c->turns; t != NULL; t = t->next) {
        last = t->role == CONV_ASSISTANT ? t : last;
    }
    for (const struct conv_part *p = last != NULL ? last->parts : NULL; p != NULL; p = p->next) {
        if (p->kind == CONV_THINKING) {
            return !c->schema_as_tool && c->choice <= CONV_CHOICE_NONE;
        }
        calls = calls || p->kind == CONV_CALL;
    }
    return !calls && !c->schema_as_tool && c->choice <= CONV_CHOICE_NONE;
}

/* Returns the thinking budget in tokens, or 0 if thinking is off. */
static int64_t bedrock_budget(struct conv *c, const struct anthropic_model *m, bool claude)
{
    bool requested = c->effort > CONV_EFFORT_NONE || c->thinking > 0;
    int64_t budget = c->thinking > 0                   ? c->thinking
                     : c->effort >= CONV_EFFORT_HIGH   ? 4096
                     : c->effort == CONV_EFFORT_MEDIUM ? 2048
                                                       : 1024;

    if (!requested || c->effort == CONV_EFFORT_NONE) {
        return 0;
    }
    if (!claude || !(m->thinks || m->adaptive) || !bedrock_may_think(c)) {
        conv_ignore(c, "reasoning_effort");
        return 0;
    }
    return budget < 1024 ? 1024 : budget;
}

static void bedrock_write_more(const struct conv *c, const struct anthropic_model *m, bool claude,
                               int64_t budget, struct jsonw *w)
{
    bool top_k = claude && c->top_k.n > 0 && budget == 0 && m->samples;

    if (!top_k && budget == 0) {
        return;
    }
    jsonw_key(w, "additionalModelRequestFields");
    jsonw_obj(w);
    if (top_k) {
        conv_write_number(w, "top_k", c->top_k);
    }
    if (budget > 0) {
        jsonw_key(w, "thinking");
        jsonw_obj(w);
        jsonw_kstr(w, "type", m->adaptive ? "adaptive" : "enabled");
        if (!m->adaptive) {
            jsonw_ki64(w, "budget_tokens", budget);
        }
        jsonw_obj_end(w);
    }
    jsonw_obj_end(w);
}

/* --- other parameters --- */

static void bedrock_write_config(const struct conv *c, const struct anthropic_model *m,
                                 int64_t budget, struct jsonw *w)
{
    bool samples = budget == 0 && m->samples;

    jsonw_key(w, "inferenceConfig");
    jsonw_obj(w);
    if (c->max_output >= 0) {
        jsonw_ki64(w, "maxTokens", c->max_output + (m->adaptive ? 0 : budget));
    }
    conv_write_number(w, "temperature",
                      samples ? anthropic_temperature(c->temperature) : SLICE(""));
    conv_write_number(w, "topP", samples && c->temperature.n == 0 ? c->top_p : SLICE(""));
    if (c->n_stops > 0) {
        jsonw_key(w, "stopSequences");
        jsonw_arr(w);
        for (size_t i = 0; i < c->n_stops; i++) {
            jsonw_slice(w, c->stops[i]);
        }
        jsonw_arr_end(w);
    }
    jsonw_obj_end(w);
}

static void bedrock_ignore(struct conv *c, const struct anthropic_model *m, bool claude,
                           int64_t budget)
{
    const struct {
        const char *name;
        bool is_set;
    } unknown[] = {{"frequency_penalty", c->frequency_penalty.n > 0},
                   {"presence_penalty", c->presence_penalty.n > 0},
                   {"seed", c->seed.n > 0},
                   {"user", c->user.n > 0},
                   {"temperature", c->temperature.n > 0 && (budget > 0 || !m->samples)},
                   {"top_k", c->top_k.n > 0 && (!claude || budget > 0 || !m->samples)}};

    for (size_t i = 0; i < sizeof unknown / sizeof unknown[0]; i++) {
        if (unknown[i].is_set) {
            conv_ignore(c, unknown[i].name);
        }
    }
}

int bedrock_write(struct conv *c, const struct translate_target *to, struct jsonw *w)
{
    bool claude = slice_search(c->model, SLICE("claude")) < c->model.n;
    struct anthropic_model m = anthropic_model_of(c->model);
    int64_t budget;
    int rv;

    bedrock_emulate_schema(c);
    conv_filter_reasoning(c, claude ? CONV_VENDOR_ANTHROPIC : CONV_VENDOR_NONE);
    rv = conv_normalize(c, false);
    rv = rv == 0 ? conv_refuse_search(c) : rv;
    if (rv == 0 && c->n > 1) {
        rv = conv_refuse(c, "n", "it returns only one choice per request");
    }
    if (rv == 0 && c->logprobs) {
        rv = conv_refuse(c, "logprobs", "it does not return log probabilities");
    }
    if (rv != 0) {
        return rv;
    }
    budget = bedrock_budget(c, &m, claude);
    jsonw_obj(w);
    if (to->counts) {
        jsonw_key(w, "input");
        jsonw_obj(w);
        jsonw_key(w, "converse");
        jsonw_obj(w);
        rv = bedrock_write_turns(c, w);
        bedrock_write_tools(c, w);
        jsonw_obj_end(w);
        jsonw_obj_end(w);
        jsonw_obj_end(w);
        return rv;
    }
    rv = bedrock_write_turns(c, w);
    bedrock_write_config(c, &m, budget, w);
    bedrock_write_tools(c, w);
    bedrock_write_more(c, &m, claude, budget, w);
    if (budget > 0 && m.adaptive) {
        jsonw_key(w, "outputConfig");
        jsonw_obj(w);
        jsonw_kstr(w, "effort", conv_effort_name(anthropic_effort(c, &m)));
        jsonw_obj_end(w);
    }
    jsonw_obj_end(w);
    bedrock_ignore(c, &m, claude, budget);
    return rv;
}
