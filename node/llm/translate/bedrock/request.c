/* Writes a request for Bedrock's Converse API. */
#include "base/jsonw.h"
#include "base/text/split.h"
#include "node/llm/translate/anthropic/anthropic.h"
#include "node/llm/translate/bedrock/bedrock.h"
#include "node/llm/translate/core/billing.h"

const struct format format_bedrock = {
    .write = bedrock_write, .decode = bedrock_decode, .decode_document = bedrock_decode_document};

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
        jsonw_raw(w, SLICE(CONV_TEXT_SCHEMA));
    } else {
        conv_write_schema(w, "json", t->schema);
    }
    jsonw_obj_end(w);
    if (t->strict && !t->custom) {
        jsonw_kbool(w, "strict", true);
    }
    jsonw_obj_end(w);
    jsonw_obj_end(w);
    bedrock_write_mark(w, t->cache_breakpoint, t->cache_long);
}

static void bedrock_write_choice(const struct conv *c, struct jsonw *w)
{
    if (c->choice == CONV_CHOICE_ONE) {
        jsonw_key(w, "toolChoice");
        jsonw_obj(w);
        jsonw_key(w, "tool");
        jsonw_obj(w);
        jsonw_kslice(w, "name", c->choice_name);
        jsonw_obj_end(w);
        jsonw_obj_end(w);
    } else if (c->choice == CONV_CHOICE_ANY) {
        jsonw_key(w, "toolChoice");
        jsonw_raw(w, SLICE("{\"any\":{}}"));
    }
}

/* Converse can forbid tool use only by defining no tools, yet requires some if the history has a
 * call. A placeholder tool satisfies both rules. */
static void bedrock_write_tools(const struct conv *c, struct jsonw *w)
{
    bool none = c->tools == NULL || c->choice == CONV_CHOICE_NONE;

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
}

/* --- other parameters --- */

static void bedrock_write_config(const struct conv *c, struct jsonw *w)
{
    jsonw_key(w, "inferenceConfig");
    jsonw_obj(w);
    if (c->max_output >= 0) {
        jsonw_ki64(w, "maxTokens", c->max_output);
    }
    conv_write_number(w, "temperature", c->temperature);
    conv_write_number(w, "topP", c->top_p);
    conv_write_stops(c, w, "stopSequences");
    jsonw_obj_end(w);
}

static void bedrock_write_beta(struct slice flags, struct jsonw *w)
{
    if (flags.n > 0) {
        jsonw_karr(w, "anthropic_beta");
        while (flags.n > 0) {
            jsonw_slice(w, split_next(&flags, ','));
        }
        jsonw_arr_end(w);
    }
}

/* Converse passes these to the model as they are. */
static void bedrock_write_model_fields(const struct conv *c, const struct translate_target *to,
                                       struct jsonw *w)
{
    const struct model_profile *p = to->profile;
    const bool own_fields = profile_has_reasoning_fields(p);
    const bool has_effort =
        own_fields ? c->effort != CONV_EFFORT_UNSET : c->effort == CONV_EFFORT_NONE;

    if (to->beta_flags.n == 0 && c->top_k.n == 0 && c->thinking <= 0 && !c->thinking_auto &&
        !c->thinking_between_tools && !has_effort) {
        return;
    }
    jsonw_key(w, "additionalModelRequestFields");
    jsonw_obj(w);
    bedrock_write_beta(to->beta_flags, w);
    conv_write_number(w, "top_k", c->top_k);
    if (own_fields) {
        reasoning_write_fields(c, p, w);
    } else {
        anthropic_write_thinking(c, p, w);
    }
    jsonw_obj_end(w);
}

static void bedrock_write_format(const struct conv *c, struct jsonw *w)
{
    jsonw_key(w, "textFormat");
    jsonw_obj(w);
    jsonw_kstr(w, "type", "json_schema");
    jsonw_key(w, "structure");
    jsonw_obj(w);
    jsonw_key(w, "jsonSchema");
    jsonw_obj(w);
    jsonw_kslice(w, "schema", conv_json(c, c->response_schema)); /* Converse wants a string. */
    jsonw_kslice(w, "name", c->schema_name.n > 0 ? c->schema_name : SLICE(SCHEMA_TOOL));
    jsonw_obj_end(w);
    jsonw_obj_end(w);
    jsonw_obj_end(w);
}

static void bedrock_write_output(const struct conv *c, const struct model_profile *p,
                                 struct jsonw *w)
{
    const bool has_effort = c->effort > CONV_EFFORT_NONE && !profile_has_reasoning_fields(p);

    if (c->output_format != CONV_OUTPUT_SCHEMA && !has_effort) {
        return;
    }
    jsonw_key(w, "outputConfig");
    jsonw_obj(w);
    if (has_effort) {
        jsonw_kstr(w, "effort", conv_effort_name(c->effort));
    }
    if (c->output_format == CONV_OUTPUT_SCHEMA) {
        bedrock_write_format(c, w);
    }
    jsonw_obj_end(w);
}

int bedrock_write(struct conv *c, const struct translate_target *to, struct jsonw *w)
{
    int rv;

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
    bedrock_write_config(c, w);
    bedrock_write_tools(c, w);
    bedrock_write_model_fields(c, to, w);
    bedrock_write_output(c, to->profile, w);
    if (c->billing.tier.n > 0) {
        jsonw_key(w, "serviceTier");
        jsonw_obj(w);
        billing_write_tier(c, w, "type");
        jsonw_obj_end(w);
    }
    if (c->guardrail_config != NULL) {
        conv_write(w, "guardrailConfig", c->guardrail_config);
    }
    jsonw_obj_end(w);
    return rv;
}
