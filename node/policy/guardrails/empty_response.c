#include "node/policy/guardrails/empty_response.h"

#include "base/check.h"
#include "node/llm/dialect/items.h"

static bool empty_response_is_finished(yyjson_val *o)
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

static bool empty_response_has_output(yyjson_val *o)
{
    struct slice type = json_slice(yyjson_obj_get(o, "type"));

    return yyjson_arr_size(yyjson_obj_get(o, "tool_calls")) > 0 ||
           yyjson_is_obj(yyjson_obj_get(o, "function_call")) ||
           yyjson_is_obj(yyjson_obj_get(o, "functionCall")) ||
           json_slice(yyjson_obj_get(o, "refusal")).n > 0 || slice_ends(type, SLICE("_call")) ||
           items_is_call(items_kind_of(type));
}

void empty_response_observe(struct empty_response *s, yyjson_val *o)
{
    if (!s->has_output) {
        s->has_output = empty_response_has_output(o);
        s->finished = s->finished || empty_response_is_finished(o);
    }
}
