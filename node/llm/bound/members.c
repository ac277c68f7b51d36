#include "node/llm/bound/members.h"

static bool members_has(const char *names, struct slice name)
{
    struct slice rest = slice_str(names), word;

    while ((word = scan_word(&rest)).n > 0) {
        if (slice_eq(word, name)) {
            return true;
        }
    }
    return false;
}

bool members_is_setting(struct slice name)
{
    return members_has("model max_tokens max_completion_tokens max_output_tokens stream "
                       "stream_options temperature top_p top_k seed stop stop_sequences metadata "
                       "client_metadata user safety_identifier prompt_cache_key "
                       "prompt_cache_retention cache_control store include service_tier "
                       "prompt_cache_options serviceTier "
                       "inference_geo inferenceConfig requestMetadata safetySettings labels",
                       name);
}

bool members_is_counted(enum dialect d, bool vertex, struct slice name)
{
    static const char *const counted[DIALECT_N_] = {
        [DIALECT_OPENAI] = "",
        [DIALECT_ANTHROPIC] = "messages system tools tool_choice thinking output_config "
                              "output_format context_management",
        [DIALECT_RESPONSES] = "input instructions tools tool_choice parallel_tool_calls reasoning "
                              "text previous_response_id",
        [DIALECT_GEMINI] = "contents systemInstruction system_instruction tools generationConfig "
                           "generation_config",
        [DIALECT_BEDROCK] = "messages system toolConfig",
    };

    return members_has(counted[d], name) ||
           (d == DIALECT_GEMINI && !vertex && members_has("toolConfig tool_config", name));
}

bool members_is_remote(struct slice name)
{
    return members_has("conversation prompt container mcp_servers cachedContent cached_content",
                       name);
}
