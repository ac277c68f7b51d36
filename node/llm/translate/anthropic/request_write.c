/* Writes a request for a provider of Anthropic's Messages API. */
#include "node/llm/translate/anthropic/anthropic.h"
#include "node/llm/translate/core/billing.h"

void anthropic_write_thinking(const struct conv *c, const struct model_profile *p, struct jsonw *w)
{
    bool on = c->thinking > 0 || c->thinking_auto;

    if (c->thinking_between_tools) {
        jsonw_key(w, "thinking");
        jsonw_raw(w, SLICE("{\"type\":\"between_tools\"}"));
        return;
    }
    if (!on && c->effort != CONV_EFFORT_NONE) {
        return;
    }
    jsonw_key(w, "thinking");
    jsonw_obj(w);
    jsonw_kstr(w, "type", !on ? "disabled" : c->thinking > 0 ? "enabled" : "adaptive");
    if (c->thinking > 0) {
        jsonw_ki64(w, "budget_tokens", c->thinking);
    }
    if (on && p->thinking_display) {
        jsonw_kstr(w, "display", "summarized");
    }
    jsonw_obj_end(w);
}

static void anthropic_write_config(const struct conv *c, struct jsonw *w)
{
    if (c->output_format != CONV_OUTPUT_SCHEMA && c->effort <= CONV_EFFORT_NONE) {
        return;
    }
    jsonw_key(w, "output_config");
    jsonw_obj(w);
    if (c->effort > CONV_EFFORT_NONE) {
        jsonw_kstr(w, "effort", conv_effort_name(c->effort));
    }
    if (c->output_format == CONV_OUTPUT_SCHEMA) {
        jsonw_key(w, "format");
        jsonw_obj(w);
        jsonw_kstr(w, "type", "json_schema");
        conv_write(w, "schema", c->response_schema);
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
    } else {
        conv_write_schema(w, "input_schema", t->schema);
    }
    if (t->strict && !t->custom) {
        jsonw_kbool(w, "strict", true);
    }
    conv_write_mark(w, t->cache_breakpoint, t->cache_long);
    jsonw_obj_end(w);
}

static void anthropic_write_choice(const struct conv *c, struct jsonw *w)
{
    static const char *const types[] = {[CONV_CHOICE_AUTO] = "auto",
                                        [CONV_CHOICE_NONE] = "none",
                                        [CONV_CHOICE_ANY] = "any",
                                        [CONV_CHOICE_ONE] = "tool"};

    if (!c->choice_set && !c->no_parallel_calls) {
        return;
    }
    jsonw_key(w, "tool_choice");
    jsonw_obj(w);
    jsonw_kstr(w, "type", types[c->choice]);
    if (c->choice == CONV_CHOICE_ONE) {
        jsonw_kslice(w, "name", c->choice_name);
    }
    if (c->no_parallel_calls && c->choice != CONV_CHOICE_NONE) {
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

/* --- the request --- */

int anthropic_write(struct conv *c, const struct translate_target *to, struct jsonw *w)
{
    int rv;

    jsonw_obj(w);
    jsonw_kslice(w, "model", c->model);
    anthropic_write_thinking(c, to->profile, w);
    rv = anthropic_write_turns(c, w);
    anthropic_write_config(c, w);
    anthropic_write_tools(c, w);
    if (to->counts) { /* Token counting accepts no other fields. */
        jsonw_obj_end(w);
        return rv;
    }
    jsonw_ki64(w, "max_tokens", c->max_output);
    if (c->stream) {
        jsonw_kbool(w, "stream", true);
    }
    billing_write_tier(c, w, "service_tier");
    conv_write_stops(c, w, "stop_sequences");
    conv_write_number(w, "temperature", c->temperature);
    conv_write_number(w, "top_p", c->top_p);
    conv_write_number(w, "top_k", c->top_k);
    if (c->user.n > 0) {
        jsonw_key(w, "metadata");
        jsonw_obj(w);
        jsonw_kslice(w, "user_id", c->user);
        jsonw_obj_end(w);
    }
    jsonw_obj_end(w);
    return rv;
}
