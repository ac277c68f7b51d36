#include "node/policy/guardrails/doc_paths.h"

#include "base/check.h"

#define PATH(dialect, path, text, may_be_signed) \
    {DIALECT_##dialect, SLICE_INIT(path), SLICE_INIT(text), may_be_signed}
#define DELTA(path, text, may_be_signed) PATH(OPENAI, "choices[].delta." path, text, may_be_signed)

static const struct doc_path doc_paths[] = {
    DELTA("content", "content", false),
    DELTA("refusal", "refusal", false),
    DELTA("tool_calls[].function.arguments", "arguments", false),
    DELTA("tool_calls[].custom.input", "input", false),
    DELTA("function_call.arguments", "function_call", false),
    DELTA("audio.transcript", "transcript", false),
    PATH(OPENAI, "choices[].text", "completion", false),
    /* Compatible servers have their own names for reasoning, and may use several at once. */
    DELTA("reasoning", "reasoning", false),
    DELTA("reasoning_content", "reasoning_content", false),
    DELTA("reasoning_text", "reasoning_text", false),
    DELTA("thinking", "thinking", false),
    DELTA("reasoning_details[].text", "details", true), /* OpenRouter */
    DELTA("reasoning_details[].summary", "summary", true),
    DELTA("thinking_blocks[].thinking", "blocks", true), /* LiteLLM */
    DELTA("provider_specific_fields.thinking_blocks[].thinking", "provider_blocks", true),
    DELTA("content[].text", "content", false), /* Mistral */
    DELTA("content[].thinking", "thinking_part", false),
    DELTA("content[].thinking[].text", "thinking_part", false),

    PATH(ANTHROPIC, "delta.text", "text", false),
    PATH(ANTHROPIC, "delta.thinking", "thinking", true),
    PATH(ANTHROPIC, "delta.partial_json", "arguments", false),
    PATH(ANTHROPIC, "content_block.text", "text", false),
    PATH(ANTHROPIC, "content_block.thinking", "thinking", true),

    /* The type of the event says which text it is. */
    PATH(RESPONSES, "delta", "delta", false),
    PATH(RESPONSES, "delta.stdout", "stdout", false),
    PATH(RESPONSES, "delta.stderr", "stderr", false),

    PATH(GEMINI, "candidates[].content.parts[].text", "text", false),
};

const struct doc_path *doc_path_find(enum dialect d, struct slice path)
{
    for (const struct doc_path *p = doc_paths; p < doc_paths + ARRAY_LEN(doc_paths); p++) {
        if (slice_eq(p->path, path) && (p->dialect == d || d == DOC_ANY_DIALECT)) {
            return p;
        }
    }
    return NULL;
}
