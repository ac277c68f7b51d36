/* Writes a Chat Completions request. */
#include "node/llm/translate/core/billing.h"
#include "node/llm/translate/openai/openai.h"

/* Most compatible providers support only functions, so a custom tool is written as one. */
static void openai_write_tool(struct jsonw *w, const struct conv_tool *t)
{
    jsonw_obj(w);
    jsonw_kstr(w, "type", "function");
    jsonw_key(w, "function");
    jsonw_obj(w);
    jsonw_kslice(w, "name", t->name);
    if (t->description.n > 0) {
        jsonw_kslice(w, "description", t->description);
    }
    if (t->custom) {
        jsonw_key(w, "parameters");
        jsonw_raw(w, SLICE(CONV_TEXT_SCHEMA));
    } else {
        conv_write_schema(w, "parameters", t->schema);
    }
    if (t->strict && !t->custom) {
        jsonw_kbool(w, "strict", true);
    }
    jsonw_obj_end(w);
    jsonw_obj_end(w);
}

static void openai_write_choice(const struct conv *c, struct jsonw *w)
{
    switch (c->choice) {
    case CONV_CHOICE_AUTO:
        jsonw_kstr(w, "tool_choice", "auto");
        return;
    case CONV_CHOICE_NONE:
        jsonw_kstr(w, "tool_choice", "none");
        return;
    case CONV_CHOICE_ANY:
        jsonw_kstr(w, "tool_choice", "required");
        return;
    case CONV_CHOICE_ONE:
        jsonw_key(w, "tool_choice");
        jsonw_obj(w);
        jsonw_kstr(w, "type", "function");
        jsonw_key(w, "function");
        jsonw_obj(w);
        jsonw_kslice(w, "name", c->choice_name);
        jsonw_obj_end(w);
        jsonw_obj_end(w);
        return;
    }
}

static void openai_write_tools(struct conv *c, struct jsonw *w)
{
    if (c->tools == NULL) {
        return;
    }
    jsonw_key(w, "tools");
    jsonw_arr(w);
    for (const struct conv_tool *t = c->tools; t != NULL; t = t->next) {
        openai_write_tool(w, t);
    }
    jsonw_arr_end(w);
    if (c->choice_set) {
        openai_write_choice(c, w);
    }
    if (c->no_parallel_calls) {
        jsonw_kbool(w, "parallel_tool_calls", false);
    }
}

static void openai_write_format(const struct conv *c, struct jsonw *w)
{
    if (c->output_format == CONV_OUTPUT_TEXT) {
        return;
    }
    jsonw_key(w, "response_format");
    jsonw_obj(w);
    jsonw_kstr(w, "type", c->output_format == CONV_OUTPUT_JSON ? "json_object" : "json_schema");
    if (c->output_format == CONV_OUTPUT_SCHEMA) {
        jsonw_key(w, "json_schema");
        jsonw_obj(w);
        jsonw_kslice(w, "name", c->schema_name.n > 0 ? c->schema_name : SLICE(SCHEMA_TOOL));
        if (c->schema_description.n > 0) {
            jsonw_kslice(w, "description", c->schema_description);
        }
        conv_write_schema(w, "schema", c->response_schema);
        jsonw_kbool(w, "strict", c->schema_strict);
        jsonw_obj_end(w);
    }
    jsonw_obj_end(w);
}

static void openai_write_search(const struct conv *c, struct jsonw *w)
{
    jsonw_key(w, "web_search_options");
    jsonw_obj(w);
    if (c->search.context_size.n > 0) {
        jsonw_kslice(w, "search_context_size", c->search.context_size);
    }
    if (yyjson_is_obj(c->search.user_location)) {
        jsonw_key(w, "user_location");
        jsonw_obj(w);
        jsonw_kstr(w, "type", "approximate");
        jsonw_key(w, "approximate");
        jsonw_obj(w);
        conv_write_location(c, w);
        jsonw_obj_end(w);
        jsonw_obj_end(w);
    }
    jsonw_obj_end(w);
}

int openai_write(struct conv *c, const struct translate_target *to, struct jsonw *w)
{
    int rv;

    jsonw_obj(w);
    jsonw_kslice(w, "model", c->model);
    rv = openai_write_messages(c, to, w);
    if (c->stream) {
        jsonw_kbool(w, "stream", true);
    }
    if (c->max_output >= 0) {
        jsonw_ki64(w, "max_completion_tokens", c->max_output);
    }
    conv_write_number(w, "temperature", c->temperature);
    conv_write_number(w, "top_p", c->top_p);
    conv_write_number(w, "top_k", c->top_k);
    conv_write_number(w, "frequency_penalty", c->frequency_penalty);
    conv_write_number(w, "presence_penalty", c->presence_penalty);
    conv_write_number(w, "seed", c->seed);
    conv_write_stops(c, w, "stop");
    if (c->n > 1) {
        jsonw_ki64(w, "n", c->n);
    }
    if (c->logprobs) {
        jsonw_kbool(w, "logprobs", true);
        if (c->top_logprobs >= 0) {
            jsonw_ki64(w, "top_logprobs", c->top_logprobs);
        }
    }
    if (c->user.n > 0) {
        jsonw_kslice(w, "user", c->user);
    }
    billing_write_openai(c, w);
    openai_write_tools(c, w);
    reasoning_write_fields(c, to->profile, w);
    if (c->verbosity.n > 0) {
        jsonw_kslice(w, "verbosity", c->verbosity);
    }
    openai_write_format(c, w);
    if (c->search.field != NULL) {
        openai_write_search(c, w);
    }
    if (c->moderation != NULL) {
        conv_write(w, "moderation", c->moderation);
    }
    jsonw_obj_end(w);
    return rv;
}
