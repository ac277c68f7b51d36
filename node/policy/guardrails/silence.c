#include "node/policy/guardrails/silence.h"

#include "base/check.h"

static bool silence_is_over(yyjson_val *o)
{
    static const char *const ends[][2] = {
        {"finish_reason", "stop"},        {"finish_reason", "length"},
        {"finishReason", "STOP"},         {"finishReason", "MAX_TOKENS"},
        {"stop_reason", "end_turn"},      {"stop_reason", "max_tokens"},
        {"stop_reason", "stop_sequence"}, {"reason", "max_output_tokens"}};

    for (size_t i = 0; i < ARRAY_LEN(ends); i++) {
        if (yyjson_equals_str(yyjson_obj_get(o, ends[i][0]), ends[i][1])) {
            return true;
        }
    }
    return yyjson_equals_str(yyjson_obj_get(o, "object"), "response") &&
           yyjson_equals_str(yyjson_obj_get(o, "status"), "completed");
}

static bool silence_is_broken(yyjson_val *o)
{
    struct slice type = json_slice(yyjson_obj_get(o, "type"));

    return yyjson_arr_size(yyjson_obj_get(o, "tool_calls")) > 0 ||
           yyjson_is_obj(yyjson_obj_get(o, "function_call")) ||
           yyjson_is_obj(yyjson_obj_get(o, "functionCall")) ||
           json_slice(yyjson_obj_get(o, "refusal")).n > 0 || slice_ends(type, SLICE("_call")) ||
           slice_eq(type, SLICE("tool_use")) || slice_eq(type, SLICE("mcp_approval_request"));
}

void silence_hear(struct silence *s, yyjson_val *o)
{
    if (!s->broken) {
        s->broken = silence_is_broken(o);
        s->over = s->over || silence_is_over(o);
    }
}
