/* Replaces the role `developer` with `system`, for vendors that do not support it. */
#include "node/llm/dialect/dialect.h"

bool roles_plain(struct body_edit *e)
{
    struct body_iter it;
    bool changed = false;

    for (body_iter_init(&it, body_get(body_of_text(e->text), "messages")); body_next(&it);) {
        const struct body role = body_get(it.value, "role");
        if (body_is(role, SLICE("developer"))) {
            body_edit_replace(e, role, SLICE("\"system\""));
            changed = true;
        }
    }
    return changed;
}
