/* The list of finish reasons that do not mean success. */
#include "node/llm/dialect/finish.h"

static const struct finish_reason {
    enum finish_field field;
    const char *name;
    enum finish_outcome outcome;
    bool is_prefix;
} finish_reasons[] = {
    {FINISH_FIELD_OPENAI, "error", FINISH_FAILED, false},
    {FINISH_FIELD_OPENAI, "abort", FINISH_FAILED, false},
    {FINISH_FIELD_OPENAI, "insufficient_system_resource", FINISH_FAILED, false},
    {FINISH_FIELD_GEMINI, "MALFORMED_FUNCTION_CALL", FINISH_FAILED, false},
    {FINISH_FIELD_GEMINI, "MALFORMED_RESPONSE", FINISH_FAILED, false},
    {FINISH_FIELD_GEMINI, "UNEXPECTED_TOOL_CALL", FINISH_FAILED, false},
    {FINISH_FIELD_GEMINI, "TOO_MANY_TOOL_CALLS", FINISH_FAILED, false},
    {FINISH_FIELD_GEMINI, "MISSING_THOUGHT_SIGNATURE", FINISH_FAILED, false},
    {FINISH_FIELD_GEMINI, "OTHER", FINISH_UNCERTAIN, false},
    {FINISH_FIELD_BEDROCK, "malformed_", FINISH_FAILED, true},
};

enum finish_outcome finish_classify(enum finish_field field, struct slice reason)
{
    for (size_t i = 0; i < sizeof finish_reasons / sizeof finish_reasons[0]; i++) {
        const struct finish_reason *r = &finish_reasons[i];
        struct slice name = slice_str(r->name);

        if (r->field == field &&
            (r->is_prefix ? slice_starts(reason, name) : slice_eq(reason, name))) {
            return r->outcome;
        }
    }
    return FINISH_NORMAL;
}
