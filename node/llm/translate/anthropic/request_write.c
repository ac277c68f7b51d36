/* Writes a request for a provider of Anthropic's Messages API. */
#include "base/limits.h"
#include "node/llm/translate/anthropic/anthropic.h"

#define THINKING_MIN   1024  /* Anthropic's minimum thinking budget. */
#define OUTPUT_DEFAULT 32768 /* Used when the model's output limit is unknown. */

/* --- thinking --- */

enum conv_effort anthropic_effort(const struct conv *c, const struct anthropic_model *m)
{
    if (c->effort == CONV_EFFORT_UNSET && c->thinking >= 0) {
        return c->thinking < 2048   ? CONV_EFFORT_LOW
               : c->thinking < 8192 ? CONV_EFFORT_MEDIUM
                                    : CONV_EFFORT_HIGH;
    }
    if (c->effort == CONV_EFFORT_XHIGH && m->samples) { /* Only newer models accept xhigh. */
        return CONV_EFFORT_HIGH;
    }
    return c->effort == CONV_EFFORT_MINIMAL ? CONV_EFFORT_LOW : c->effort;
}

static int64_t anthropic_budget(const struct conv *c)
{
    static const int64_t by_effort[] = {
        [CONV_EFFORT_MINIMAL] = THINKING_MIN, [CONV_EFFORT_LOW] = THINKING_MIN,
        [CONV_EFFORT_MEDIUM] = 2048,          [CONV_EFFORT_HIGH] = 4096,
        [CONV_EFFORT_XHIGH] = 8192,           [CONV_EFFORT_MAX] = 16384};

    if (c->thinking >= 0) {
        return c->thinking < THINKING_MIN ? THINKING_MIN : c->thinking;
    }
    return c->effort > CONV_EFFORT_NONE ? by_effort[c->effort] : 0;
}

/* A thinking budget is allowed only if no tool is forced and the last assistant turn has reasoning
 * with its tool calls. */
static bool anthropic_may_think(const struct conv *c)
{
    const struct conv_turn *last = NULL;
    bool calls = false, has_reasoning = false;

    for (const struct conv_turn *t = c->turns; t != NULL; t = t->next) {
        last = t->role == CONV_ASSISTANT ? t : last;
    }
    for (const struct conv_part *p = last != NULL ? last->parts : NULL; p != NULL; p = p->next) {
        calls = calls || p->kind == CONV_CALL;
        has_reasoning = has_reasoning || p->kind == CONV_THINKING;
    }
    return (!calls || has_reasoning) && !c->schema_as_tool && c->choice != CONV_CHOICE_ANY &&
           c->choice != CONV_CHOICE_ONE;
}

/* Returns the thinking budget, which is added to the client's output limit. */
static int64_t anthropic_write_thinking(struct conv *c, const struct anthropic_model *m,
                                        struct jsonw *w)
{
    int64_t budget = anthropic_budget(c);

    if (anthropic_effort(c, m) <= CONV_EFFORT_NONE) {
        return 0;
    }
    if (m->adaptive) {
        jsonw_key(w, "thinking");
        jsonw_raw(w, m->samples ? SLICE("{\"type\":\"adaptive\"}")
                                : SLICE("{\"type\":\"adaptive\",\"display\":\"summarized\"}"));
        return 0;
    }
    if (!m->thinks || !anthropic_may_think(c)) {
        conv_ignore(c, "reasoning_effort");
        return 0;
    }
    jsonw_key(w, "thinking");
    jsonw_obj(w);
    jsonw_kstr(w, "type", "enabled");
    jsonw_ki64(w, "budget_tokens", budget);
    jsonw_obj_end(w);
    return budget;
}

static void anthropic_write_config(struct conv *c, const struct anthropic_model *m, struct jsonw *w)
{
    enum conv_effort effort = m->adaptive ? anthropic_effort(c, m) : CONV_EFFORT_UNSET;
    bool has_schema = c->output_format == CONV_OUTPUT_SCHEMA && !c->schema_as_tool;

    if (!has_schema && effort <= CONV_EFFORT_NONE) {
        return;
    }
    jsonw_key(w, "output_config");
    jsonw_obj(w);
    if (effort > CONV_EFFORT_NONE) {
        jsonw_kstr(w, "effort", conv_effort_name(effort));
    }
    if (has_schema) {
        jsonw_key(w, "format");
        jsonw_obj(w);
        jsonw_kstr(w, "type", "json_schema");
        anthropic_write_strict_schema(w, "schema", c->response_schema);
        jsonw_obj_end(w);
    }
    jsonw_obj_end(w);
}

/* --- tools --- */

static void anthropic_write_tool(struct jsonw *w, const struct conv_tool *t)
{
    jsonw_obj(w);
    jsonw_kslice(w, "name", t->name);
    if (t->description.n > 0) {
        jsonw_kslice(w, "description", t->description);
    }
    if (t->custom) {
        jsonw_key(w, "input_schema");
        jsonw_raw(w, SLICE(CONV_TEXT_SCHEMA));
    } else if (t->strict) {
        anthropic_write_strict_schema(w, "input_schema", t->schema);
        jsonw_kbool(w, "strict", true);
    } else {
        conv_write_schema(w, "input_schema", t->schema);
    }
    if (t->cache_breakpoint) {
        jsonw_key(w, "cache_control");
        jsonw_raw(w, SLICE("{\"type\":\"ephemeral\"}"));
    }
    jsonw_obj_end(w);
}

static void anthropic_write_choice(const struct conv *c, struct jsonw *w)
{
    static const char *const types[] = {[CONV_CHOICE_AUTO] = "auto",
                                        [CONV_CHOICE_NONE] = "none",
                                        [CONV_CHOICE_ANY] = "any",
                                        [CONV_CHOICE_ONE] = "tool"};
    enum conv_choice choice = c->choice;
    struct slice name = c->choice_name;

    if (c->schema_as_tool && choice != CONV_CHOICE_ONE) {
        choice = c->tools->next == NULL ? CONV_CHOICE_ONE : CONV_CHOICE_ANY;
        name = SLICE(SCHEMA_TOOL);
    } else if (!c->choice_set && !c->no_parallel_calls) {
        return;
    }
    jsonw_key(w, "tool_choice");
    jsonw_obj(w);
    jsonw_kstr(w, "type", types[choice]);
    if (choice == CONV_CHOICE_ONE) {
        jsonw_kslice(w, "name", name);
    }
    if (c->no_parallel_calls && choice != CONV_CHOICE_NONE) {
        jsonw_kbool(w, "disable_parallel_tool_use", true);
    }
    jsonw_obj_end(w);
}

static void anthropic_write_search(const struct conv *c, struct jsonw *w)
{
    jsonw_obj(w);
    jsonw_kstr(w, "type", "web_search_20250305");
    jsonw_kstr(w, "name", "web_search");
    conv_write_number(w, "max_uses", c->search.max_uses);
    if (yyjson_arr_size(c->search.allowed) > 0) {
        conv_write(w, "allowed_domains", c->search.allowed);
    } else if (yyjson_arr_size(c->search.blocked) > 0) {
        conv_write(w, "blocked_domains", c->search.blocked);
    }
    conv_write_user_location(c, w);
    jsonw_obj_end(w);
}

static void anthropic_write_tools(const struct conv *c, struct jsonw *w)
{
    if (c->tools == NULL && c->search.field == NULL) {
        return;
    }
    jsonw_key(w, "tools");
    jsonw_arr(w);
    for (const struct conv_tool *t = c->tools; t != NULL; t = t->next) {
        anthropic_write_tool(w, t);
    }
    if (c->search.field != NULL) {
        anthropic_write_search(c, w);
    }
    jsonw_arr_end(w);
    anthropic_write_choice(c, w);
}

/* Emulates structured output: with a forced tool call for a schema that the model cannot enforce,
 * and with a system instruction for JSON mode. */
static void anthropic_emulate_schema(struct conv *c, const struct anthropic_model *m)
{
    struct conv_tool *t;

    if (c->output_format == CONV_OUTPUT_SCHEMA && !m->structured_output) {
        t = conv_add_tool(c, SLICE(SCHEMA_TOOL));
        t->description = SLICE("Gives the answer, in the form that was asked for.");
        t->schema = c->response_schema;
        c->schema_as_tool = true;
    } else if (c->output_format == CONV_OUTPUT_JSON) {
        struct conv_turn *first = c->turns;
        struct conv_part *p;
        if (first == NULL || first->role != CONV_SYSTEM) {
            first = arena_zalloc(c->arena, sizeof *first);
            first->role = CONV_SYSTEM;
            first->last = &first->parts;
            first->next = c->turns;
            c->turns = first;
        }
        p = conv_add(c, first, CONV_TEXT);
        p->text = SLICE("Answer with one JSON object and nothing else.");
    }
}

/* --- other parameters --- */

static void anthropic_write_stops(struct conv *c, struct jsonw *w)
{
    bool any = false;

    for (size_t i = 0; i < c->n_stops; i++) {
        if (slice_trim(c->stops[i]).n == 0) { /* Anthropic rejects blank stop sequences. */
            conv_ignore(c, "stop");
            continue;
        }
        if (!any) {
            jsonw_key(w, "stop_sequences");
            jsonw_arr(w);
            any = true;
        }
        jsonw_slice(w, c->stops[i]);
    }
    if (any) {
        jsonw_arr_end(w);
    }
}

struct slice anthropic_temperature(struct slice text)
{
    bool over = text.n > 0 && text.p[0] != '0' && text.p[0] != '-' &&
                slice_find(text, 'e') == text.n && slice_find(text, 'E') == text.n;

    return over ? SLICE("1") : text;
}

static int anthropic_write_sampling(struct conv *c, const struct anthropic_model *m, bool thinks,
                                    struct jsonw *w)
{
    const struct {
        const char *name;
        struct slice value;
    } unknown[] = {{"frequency_penalty", c->frequency_penalty},
                   {"presence_penalty", c->presence_penalty},
                   {"seed", c->seed},
                   {"temperature", !m->samples || thinks ? c->temperature : SLICE("")},
                   {"top_p", !m->samples || thinks || c->temperature.n > 0 ? c->top_p : SLICE("")},
                   {"top_k", !m->samples || thinks ? c->top_k : SLICE("")}};

    for (size_t i = 0; i < sizeof unknown / sizeof unknown[0]; i++) {
        if (unknown[i].value.n > 0) {
            conv_ignore(c, unknown[i].name);
        }
    }
    if (m->samples && !thinks) {
        conv_write_number(w, "temperature", anthropic_temperature(c->temperature));
        conv_write_number(w, "top_p", c->temperature.n > 0 ? SLICE("") : c->top_p);
        conv_write_number(w, "top_k", c->top_k);
    }
    if (c->n > 1 && conv_refuse(c, "n", "it returns only one choice per request") != 0) {
        return Q_EINVAL;
    }
    return c->logprobs ? conv_refuse(c, "logprobs", "it does not return log probabilities") : 0;
}

int anthropic_write(struct conv *c, const struct translate_target *to, struct jsonw *w)
{
    struct anthropic_model m = anthropic_model_of(c->model);
    int64_t max = c->max_output >= 0 ? c->max_output : to->max_output, budget;
    int rv;

    anthropic_emulate_schema(c, &m);
    conv_filter_reasoning(c, CONV_VENDOR_ANTHROPIC);
    rv = conv_normalize(c, false);
    if (rv != 0) {
        return rv;
    }
    jsonw_obj(w);
    jsonw_kslice(w, "model", c->model);
    budget = anthropic_write_thinking(c, &m, w);
    rv = anthropic_write_turns(c, w);
    anthropic_write_config(c, &m, w);
    anthropic_write_tools(c, w);
    if (to->counts) { /* Token counting accepts no other fields. */
        jsonw_obj_end(w);
        return rv;
    }
    jsonw_ki64(w, "max_tokens",
               (max >= 0 ? max : OUTPUT_DEFAULT) + (c->max_output >= 0 ? budget : 0));
    if (c->stream) {
        jsonw_kbool(w, "stream", true);
    }
    anthropic_write_stops(c, w);
    if (rv == 0) {
        rv = anthropic_write_sampling(c, &m,
                                      budget > 0 || anthropic_effort(c, &m) > CONV_EFFORT_NONE, w);
    }
    if (c->user.n > 0) {
        jsonw_key(w, "metadata");
        jsonw_obj(w);
        jsonw_kslice(w, "user_id", c->user);
        jsonw_obj_end(w);
    }
    jsonw_obj_end(w);
    return rv;
}
