#include "node/admission/parameters.h"

#include "base/check.h"
#include "base/thresholds.h"
#include "node/llm/fields/tools.h"

#define PARAMETERS_MEMBERS_MAX 32
#define PARAMETERS_BYTES_MAX   (16u << 10) /* A longer value is not looked into. */

static unsigned parameters_choice(struct body v)
{
    const struct body word = body_type(v) == BODY_OBJECT ? body_get(v, "type") : v;

    return body_is(word, SLICE("auto")) || body_is(word, SLICE("none")) ? 0 : PARAMETER_FORCED_CALL;
}

static unsigned parameters_calling(struct body v)
{
    return body_is(body_get(v, "mode"), SLICE("ANY")) ? PARAMETER_FORCED_CALL : 0;
}

static unsigned parameters_effort(struct body v)
{
    return body_is(v, SLICE("none")) ? PARAMETER_NO_REASONING : PARAMETER_REASONING;
}

static unsigned parameters_thinking(struct body v)
{
    return body_is(body_get(v, "type"), SLICE("disabled")) ? PARAMETER_NO_REASONING
                                                           : PARAMETER_REASONING;
}

static unsigned parameters_include(struct body v)
{
    return body_may_have(v, "*logprobs") ? PARAMETER_LOGPROBS : 0;
}

static unsigned parameters_mime(struct body v)
{
    return body_is(v, SLICE("application/json")) ? PARAMETER_FORMAT : PARAMETER_OTHER;
}

/* A PLAIN member is among the scanner's facts, or no translation refuses it. */
#define NAME(text)  {text, sizeof(text) - 1}
#define PLAIN(text) {NAME(text), .bits = 0}
static const struct parameter {
    struct slice name;
    unsigned bits;
    bool has_members;
    unsigned (*read)(struct body v);
} parameters[] = {
    /* clang-format off */
    PLAIN("model"), PLAIN("messages"), PLAIN("stream"), PLAIN("max_tokens"), PLAIN("tools"),
    PLAIN("system"), PLAIN("temperature"), PLAIN("metadata"), PLAIN("user"), PLAIN("input"),
    PLAIN("max_completion_tokens"), PLAIN("stream_options"), PLAIN("top_p"), PLAIN("n"),
    PLAIN("instructions"), PLAIN("store"), PLAIN("parallel_tool_calls"), PLAIN("prompt_cache_key"),
    PLAIN("max_output_tokens"), PLAIN("service_tier"), PLAIN("seed"), PLAIN("top_k"),
    PLAIN("frequency_penalty"), PLAIN("presence_penalty"), PLAIN("safety_identifier"),
    PLAIN("cache_control"), PLAIN("context_management"), PLAIN("verbosity"), PLAIN("summary"),
    PLAIN("prompt"), PLAIN("encoding_format"), PLAIN("contents"), PLAIN("systemInstruction"),
    PLAIN("maxOutputTokens"), PLAIN("candidateCount"), PLAIN("topP"), PLAIN("topK"),
    PLAIN("serviceTier"),
    /* clang-format on */
    {NAME("tool_choice"), .read = parameters_choice},
    {NAME("functionCallingConfig"), .read = parameters_calling},
    {NAME("thinking"), .read = parameters_thinking},
    {NAME("reasoning_effort"), .read = parameters_effort},
    {NAME("effort"), .read = parameters_effort},
    {NAME("thinkingConfig"), .bits = PARAMETER_REASONING},
    {NAME("stop"), .bits = PARAMETER_STOP},
    {NAME("stop_sequences"), .bits = PARAMETER_STOP},
    {NAME("stopSequences"), .bits = PARAMETER_STOP},
    {NAME("logprobs"), .bits = PARAMETER_LOGPROBS},
    {NAME("top_logprobs"), .bits = PARAMETER_LOGPROBS},
    {NAME("responseLogprobs"), .bits = PARAMETER_LOGPROBS},
    {NAME("include"), .read = parameters_include},
    {NAME("response_format"), .bits = PARAMETER_FORMAT},
    {NAME("format"), .bits = PARAMETER_FORMAT},
    {NAME("responseSchema"), .bits = PARAMETER_FORMAT},
    {NAME("responseJsonSchema"), .bits = PARAMETER_FORMAT},
    {NAME("responseMimeType"), .read = parameters_mime},
    {NAME("reasoning"), .has_members = true},
    {NAME("text"), .has_members = true},
    {NAME("output_config"), .has_members = true},
    {NAME("generationConfig"), .has_members = true},
    {NAME("toolConfig"), .has_members = true},
};
#undef PLAIN
#undef NAME

static const struct parameter *parameters_find(struct slice name)
{
    static const struct parameter other = {.bits = PARAMETER_OTHER};

    for (size_t i = 0; i < ARRAY_LEN(parameters); i++) {
        if (slice_eq(name, parameters[i].name)) {
            return &parameters[i];
        }
    }
    return &other;
}

static unsigned parameters_of(struct body object, bool is_nested)
{
    struct body_iter it;
    unsigned found = 0;

    for (body_iter_init(&it, object); body_next(&it);) {
        const struct parameter *p = parameters_find(it.key);

        if (it.no == PARAMETERS_MEMBERS_MAX) {
            return found | PARAMETER_OTHER;
        }
        if (p->read == NULL && !p->has_members) {
            found |= p->bits != 0 && body_type(it.value) > BODY_FALSE ? p->bits : 0;
        } else if (body_size(it.value) > PARAMETERS_BYTES_MAX || (p->has_members && is_nested)) {
            found |= PARAMETER_OTHER;
        } else if (body_is_given(it.value)) {
            found |= p->read != NULL ? p->read(it.value) : parameters_of(it.value, true);
        }
    }
    return found;
}

unsigned parameters_read(const struct chat_scan *s, const struct chunkq *body)
{
    if (body->n_bytes >
        THRESHOLD_EDIT_BYTES) { /* With many members, it would all be passed over. */
        return PARAMETER_OTHER;
    }
    return tools_fields_are_ordinary(s, body) ? 0 : parameters_of(chat_body(s, body), false);
}
