#include "node/policy/guardrails/turns.h"

#include "node/llm/dialect/dialog.h"

_Static_assert(SPEC_ROLE_SYSTEM == (int)DIALOG_SYSTEM && SPEC_ROLE_USER == (int)DIALOG_USER &&
                   SPEC_ROLE_ASSISTANT == (int)DIALOG_ASSISTANT &&
                   SPEC_ROLE_TOOL == (int)DIALOG_TOOL,
               "a role is its bit in a guardrail");

struct turns_place turns_of_member(struct slice key)
{
    bool system = slice_starts(key, SLICE("system")) || slice_eq(key, SLICE("instructions"));

    return (struct turns_place){.role = system ? SPEC_ROLE_SYSTEM : SPEC_ROLE_USER};
}

/* An unknown role counts as the user's, because that is what most guardrails check. */
static uint8_t turns_role(yyjson_val *message)
{
    struct slice role = json_slice(yyjson_obj_get(message, "role"));
    struct slice type = role.n == 0 ? json_slice(yyjson_obj_get(message, "type")) : SLICE("");
    const enum dialog_role known = dialog_role_named(role, type);

    return (uint8_t)(known != DIALOG_NO_ROLE ? known : DIALOG_USER);
}

size_t turns_last(yyjson_val *list)
{
    size_t i, n, last = 0, after_response = 0;
    yyjson_val *message;

    yyjson_arr_foreach(list, i, n, message)
    {
        uint8_t role = turns_role(message);
        if (role == SPEC_ROLE_ASSISTANT) {
            after_response = i + 1;
        } else if (role != SPEC_ROLE_SYSTEM) {
            last = after_response;
        }
    }
    return last;
}

struct turns_place turns_of_message(yyjson_val *message, size_t index, size_t last)
{
    uint8_t role = turns_role(message);

    return (struct turns_place){.message = (uint32_t)index + 1,
                                .role = role,
                                .earlier = index < last && role != SPEC_ROLE_SYSTEM};
}
