/* Reads Responses API requests. A table maps each top-level member to its reader. */
#include "base/check.h"
#include "node/llm/translate/core/billing.h"
#include "node/llm/translate/core/take.h"
#include "node/llm/translate/openai/openai.h"
#include "node/llm/translate/responses/responses.h"

static int responses_read_max(struct conv *c, yyjson_val *v)
{
    return settings_count(c, v, "max_output_tokens", &c->max_output);
}
static int responses_read_temperature(struct conv *c, yyjson_val *v)
{
    return settings_number(c, v, "temperature", &c->temperature);
}
static int responses_read_top_p(struct conv *c, yyjson_val *v)
{
    return settings_number(c, v, "top_p", &c->top_p);
}
static int responses_read_logprobs(struct conv *c, yyjson_val *v)
{
    int rv = settings_count(c, v, "top_logprobs", &c->top_logprobs);

    c->logprobs = c->top_logprobs > 0;
    return rv;
}

static int responses_read_thinking(struct conv *c, yyjson_val *v)
{
    yyjson_val *effort = take_peek(c, v, "effort");

    (void)take_word(c, v, "context", "auto");
    (void)take_word(c, v, "mode", "standard");
    if (!yyjson_is_str(effort)) {
        return 0;
    }
    (void)take_word(c, v, "summary", "auto"); /* Reasoning that was asked for is returned. */
    return openai_read_effort(c, effort, "reasoning.effort");
}

static int responses_read_format(struct conv *c, yyjson_val *v)
{
    yyjson_val *format = take_peek(c, v, "format");

    c->verbosity = settings_level(c, v, "verbosity");
    return take_peek(c, format, "type") != NULL
               ? openai_read_format(c, format, format, "text.format")
               : 0;
}

/* Signatures are always included. The other values concern OpenAI's own tools. */
static int responses_read_include(struct conv *c, yyjson_val *v)
{
    yyjson_val *one;
    size_t i, n;

    yyjson_arr_foreach(v, i, n, one)
    {
        bool logprobs = yyjson_equals_str(one, "message.output_text.logprobs");
        if (logprobs || yyjson_equals_str(one, "reasoning.encrypted_content")) {
            (void)take_value(c, one);
        }
        c->logprobs = c->logprobs || logprobs;
    }
    return 0;
}

#define STATE "it cannot read stored conversation state; send the whole conversation in input"
static int responses_read_previous(struct conv *c, yyjson_val *v)
{
    (void)v;
    return conv_refuse_always(c, "previous_response_id", STATE);
}
static int responses_read_conversation(struct conv *c, yyjson_val *v)
{
    (void)v;
    return conv_refuse_always(c, "conversation", STATE);
}
static int responses_read_prompt(struct conv *c, yyjson_val *v)
{
    (void)v;
    return conv_refuse(c, "prompt", "it cannot read prompts stored in another provider's account");
}

/* OpenAI's API lacks these. Requests that came as Google's interactions have them. */
static int responses_read_seed(struct conv *c, yyjson_val *v)
{
    return settings_number(c, v, "seed", &c->seed);
}
static int responses_read_stop(struct conv *c, yyjson_val *v)
{
    return settings_stops(c, v, "stop_sequences");
}
static int responses_read_modalities(struct conv *c, yyjson_val *v)
{
    return settings_modalities(c, v, "modalities");
}

/* The order matters: `input` can add to `tools`, and `tool_choice` refers to them. */
static const struct take_member responses_members[] = {
    {"previous_response_id", responses_read_previous},
    {"conversation", responses_read_conversation},
    {"prompt", responses_read_prompt},
    {"instructions", responses_read_instructions},
    {"tools", responses_read_tools},
    {"input", responses_read_input},
    {"max_output_tokens", responses_read_max},
    {"temperature", responses_read_temperature},
    {"top_p", responses_read_top_p},
    {"top_logprobs", responses_read_logprobs},
    {"tool_choice", responses_read_choice},
    {"seed", responses_read_seed},
    {"stop_sequences", responses_read_stop},
    {"modalities", responses_read_modalities},
    {"image_config", settings_image_config},
    {"thinking", settings_thinking},
    {"reasoning", responses_read_thinking},
    {"text", responses_read_format},
    {"include", responses_read_include},
};

static int responses_read_request(struct conv *c, yyjson_val *request)
{
    int rv;

    c->include_usage = true;
    c->turns_name = "input";
    openai_read_common(c, request);
    c->stores = c->stores && !take_bool(c, request, "store", false);
    if (c->stores) {
        (void)take_bool(c, request, "store", true);
    }
    (void)take_object(c, request, "metadata"); /* It is echoed in the response. */
    (void)take_word(c, request, "truncation", "disabled");
    if (take_flag(c, request, "background") && c->origin == NULL &&
        conv_refuse(c, "background", "it does not support background mode") != 0) {
        return Q_EINVAL;
    }
    rv = take_members(c, request, responses_members, ARRAY_LEN(responses_members));
    if (rv == 0 && yyjson_obj_get(request, "input") == NULL && c->origin == NULL) {
        return conv_invalid(c, "a string or a list of at least one item", "input");
    }
    if (rv == 0 && c->late_format != NULL) {
        c->output_format = CONV_OUTPUT_TEXT;
        c->response_schema = NULL;
        rv = openai_read_format(c, c->late_format, c->late_format, "input[].text.format");
    }
    settings_apply_late_effort(c);
    c->provider_searches_tools = !c->client_searches_tools;
    billing_end_reading(c);
    conv_load_tools(c);
    rv = rv == 0 && c->error.text[0] != 0 ? Q_EINVAL : rv;
    if (c->origin == NULL || c->origin->to->repairs != FIT_SETTINGS) {
        responses_echo(c, request);
    }
    return rv;
}

int responses_read(struct conv *c, yyjson_val *request)
{
    return take_request(c, request, responses_read_request);
}
