/* The finish reasons of all dialects and of the servers that imitate them. */
#include "node/llm/dialect/finish.h"

#include "base/check.h"

#define REASON_BYTES_MAX 64

static const struct finish_reason {
    const char *name;
    enum finish_kind kind;
} finish_reasons[] = {
    {"stop", FINISH_STOP},
    {"end_turn", FINISH_STOP},
    {"eos", FINISH_STOP},       /* Together */
    {"eos_token", FINISH_STOP}, /* Text Generation Inference */
    {"complete", FINISH_STOP},  /* Cohere */
    {"completed", FINISH_STOP},
    {"normal", FINISH_STOP}, /* Baidu */
    {"stop_sequence", FINISH_SEQUENCE},

    {"tool_calls", FINISH_TOOL_CALLS},
    {"tool_call", FINISH_TOOL_CALLS},
    {"tool_use", FINISH_TOOL_CALLS},
    {"function_call", FINISH_TOOL_CALLS},

    {"length", FINISH_LENGTH},
    {"max_tokens", FINISH_LENGTH},
    {"max_output_tokens", FINISH_LENGTH},
    {"max_messages", FINISH_LENGTH},
    {"model_length", FINISH_LENGTH}, /* Mistral */
    {"model_context_window_exceeded", FINISH_LENGTH},
    {"compaction", FINISH_LENGTH},

    {"pause_turn", FINISH_PAUSED},
    {"continuation", FINISH_PAUSED},

    {"content_filter", FINISH_FILTERED},
    {"content_filtered", FINISH_FILTERED},
    {"guardrail_intervened", FINISH_FILTERED},
    {"refusal", FINISH_FILTERED},
    {"sensitive", FINISH_FILTERED}, /* Z.ai */
    {"safety", FINISH_FILTERED},
    {"recitation", FINISH_FILTERED},
    {"language", FINISH_FILTERED},
    {"blocklist", FINISH_FILTERED},
    {"prohibited_content", FINISH_FILTERED},
    {"spii", FINISH_FILTERED},
    {"image_safety", FINISH_FILTERED},
    {"image_prohibited_content", FINISH_FILTERED},
    {"image_recitation", FINISH_FILTERED},
    {"model_armor", FINISH_FILTERED},
    {"escalation", FINISH_FILTERED},
    {"jailbreak", FINISH_FILTERED},

    {"error", FINISH_FAILED},
    {"abort", FINISH_FAILED},                        /* vLLM */
    {"insufficient_system_resource", FINISH_FAILED}, /* DeepSeek */
    {"network_error", FINISH_FAILED},                /* Z.ai */
    {"timeout", FINISH_FAILED},                      /* Cohere */
    {"failed", FINISH_FAILED},
    {"cancelled", FINISH_FAILED},
    {"schema_enforcement_failed", FINISH_FAILED},
    {"unexpected_tool_call", FINISH_FAILED},
    {"too_many_tool_calls", FINISH_FAILED},
    {"missing_thought_signature", FINISH_FAILED},
};

enum finish_kind finish_classify(struct slice reason)
{
    const struct slice malformed = SLICE("malformed_");

    if (reason.n == 0) {
        return FINISH_NONE;
    }
    for (size_t i = 0; i < ARRAY_LEN(finish_reasons); i++) {
        if (slice_ieq(reason, slice_str(finish_reasons[i].name))) {
            return finish_reasons[i].kind;
        }
    }
    return reason.n > malformed.n && slice_ieq(slice_of(reason.p, malformed.n), malformed)
               ? FINISH_FAILED
               : FINISH_UNKNOWN;
}

enum finish_kind finish_classify_value(struct body reason)
{
    char space[REASON_BYTES_MAX];
    const struct slice text = body_string_in(reason, space, sizeof space);

    if (text.n == 0 && body_type(reason) == BODY_STRING && !body_is(reason, SLICE(""))) {
        return FINISH_UNKNOWN; /* It is too long. */
    }
    return finish_classify(text);
}

const char *finish_name(enum finish_kind kind)
{
    static const char *const names[] = {[FINISH_STOP] = "stop",
                                        [FINISH_SEQUENCE] = "stop_sequence",
                                        [FINISH_LENGTH] = "length",
                                        [FINISH_TOOL_CALLS] = "tool_calls",
                                        [FINISH_FILTERED] = "content_filter",
                                        [FINISH_PAUSED] = "paused",
                                        [FINISH_FAILED] = "error",
                                        [FINISH_UNKNOWN] = "other"};

    return names[kind];
}

static bool finish_is_filtered(void *arg, struct body reason)
{
    (void)arg;
    return finish_classify_value(reason) == FINISH_FILTERED;
}

static bool finish_is_block_reason(void *arg, struct body reason)
{
    (void)arg;
    return finish_classify_value(reason) != FINISH_NONE;
}

/* Other objects have a `reason` too. */
static bool finish_is_content_filter(void *arg, struct body reason)
{
    (void)arg;
    return body_is(reason, SLICE("content_filter"));
}

bool finish_is_filtered_in(struct slice text)
{
    static const struct {
        const char *key;
        bool (*accepts)(void *arg, struct body value);
    } members[] = {{"finish_reason", finish_is_filtered},   {"finishReason", finish_is_filtered},
                   {"stop_reason", finish_is_filtered},     {"stopReason", finish_is_filtered},
                   {"blockReason", finish_is_block_reason}, {"reason", finish_is_content_filter}};

    for (size_t i = 0; i < ARRAY_LEN(members); i++) {
        if (body_is_given(
                body_find_field(body_of_text(text), members[i].key, members[i].accepts, NULL))) {
            return true;
        }
    }
    return false;
}
