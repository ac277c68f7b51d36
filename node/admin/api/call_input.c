/* What a handler reads of its call: parameters, members of the body, and its own state. */
#include "node/admin/api/api_i.h"

#include <string.h>

#include "base/check.h"
#include "base/text/split.h"

struct slice call_decode(struct call *c, struct slice s)
{
    return percent_decode(&c->arena, s);
}

struct slice call_param(struct call *c, const char *name)
{
    const struct slice value = input_param(c->input.query, slice_str(name));

    return slice_find(value, '%') < value.n ? call_decode(c, value) : value;
}

bool call_flag(const struct call *c, const char *name)
{
    return slice_eq(input_param(c->input.query, slice_str(name)), SLICE("true"));
}

uint64_t call_number(struct call *c, const char *name, uint64_t otherwise)
{
    uint64_t n;

    return scan_u64(call_param(c, name), INT64_MAX, &n) == 0 ? n : otherwise;
}

struct slice call_member(const struct call *c, const char *name)
{
    return input_member(&c->input, slice_str(name));
}

void call_ignore(struct call *c, const char *names)
{
    for (struct slice rest = slice_str(names), name; split_next_trimmed(&rest, ' ', &name);) {
        if (input_param(c->input.query, name).n + input_member(&c->input, name).n > 0) {
            input_ignore(&c->input, name);
        }
    }
}

void *call_state_new(struct call *c, const char *type, size_t size)
{
    ASSERT(c->state.deinit == NULL);
    c->state.type = type;
    c->state.data = arena_zalloc(&c->arena, size);
    return c->state.data;
}

void *call_state(const struct call *c, const char *type)
{
    ASSERT(strcmp(c->state.type, type) == 0);
    return c->state.data;
}
