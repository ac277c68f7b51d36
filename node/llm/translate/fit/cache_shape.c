/* Measures the beginning of a request, in any client's dialect. */
#include "base/body/bulk.h"
#include "node/llm/translate/fit/cache.h"

#define SHAPE_MESSAGES_MAX 64
#define SHAPE_START_BYTES  512
#define SHAPE_DEPTH_MAX    4

enum shape_role { SHAPE_SYSTEM, SHAPE_CLIENT, SHAPE_MODEL };

static enum shape_role shape_role_of(enum dialect d, struct body message)
{
    char space[32];
    const struct slice role = body_string_in(body_get(message, "role"), space, sizeof space);

    if (slice_eq(role, SLICE("system")) || slice_eq(role, SLICE("developer"))) {
        return SHAPE_SYSTEM;
    }
    if (role.n == 0 && d == DIALECT_RESPONSES) { /* A call, its output, or reasoning. */
        const struct slice type = body_string_in(body_get(message, "type"), space, sizeof space);
        return slice_ends(type, SLICE("_output")) ? SHAPE_CLIENT : SHAPE_MODEL;
    }
    return slice_eq(role, SLICE("assistant")) || slice_eq(role, SLICE("model")) ? SHAPE_MODEL
                                                                                : SHAPE_CLIENT;
}

static size_t shape_size(struct body v)
{
    return body_is_given(v) ? body_size(v) : 0;
}

static void shape_read_messages(enum dialect d, struct body list, struct cache_shape *s)
{
    enum shape_role previous = SHAPE_SYSTEM;
    struct body_iter it;

    for (body_iter_init(&it, list);
         s->turn != CACHE_TURN_LATER && body_next(&it) && it.no < SHAPE_MESSAGES_MAX;) {
        const enum shape_role role = shape_role_of(d, it.value);
        if (role == SHAPE_SYSTEM && !body_is_given(s->first)) {
            s->system = s->system_bytes > 0 ? s->system : it.value;
            s->system_bytes += body_size(it.value);
            continue;
        }
        s->first = body_is_given(s->first) ? s->first : it.value;
        if (role == SHAPE_MODEL && previous != SHAPE_MODEL) {
            s->turn = s->turn == CACHE_TURN_FIRST ? CACHE_TURN_SECOND : CACHE_TURN_LATER;
        } else if (s->turn == CACHE_TURN_FIRST) {
            s->opening_bytes += body_size(it.value);
        }
        previous = role;
    }
}

void cache_shape_read(enum dialect d, struct body request, struct cache_shape *ret)
{
    const char *list = "messages";
    struct body messages;

    *ret = (struct cache_shape){.tools = body_get(request, "tools")};
    if (d == DIALECT_GEMINI) {
        list = "contents";
        ret->system = body_get(request, "systemInstruction");
        if (!body_is_given(ret->system)) {
            ret->system = body_get(request, "system_instruction");
        }
    } else if (d == DIALECT_RESPONSES) {
        list = "input";
        ret->system = body_get(request, "instructions");
    } else if (d == DIALECT_ANTHROPIC) {
        ret->system = body_get(request, "system");
    }
    ret->tools_bytes = body_is_given(body_get(ret->tools, "0")) ? body_size(ret->tools) : 0;
    ret->system_bytes = shape_size(ret->system);
    messages = body_get(request, list);
    if (body_type(messages) == BODY_STRING) {
        ret->first = messages;
        ret->opening_bytes = body_size(messages);
    }
    shape_read_messages(d, messages, ret);
}

/* Returns the first text of a message or of its content. Claude Code's billing line is no part of
 * the prompt. */
static struct body shape_first_text(struct body v, unsigned depth)
{
    const enum body_type type = body_type(v);
    struct body_iter it;

    if (type == BODY_STRING) {
        return body_starts(v, SLICE("x-anthropic-billing-header:")) ? (struct body){0} : v;
    }
    for (body_iter_init(&it, v); depth < SHAPE_DEPTH_MAX && body_next(&it);) {
        if (type == BODY_ARRAY || slice_eq(it.key, SLICE("text")) ||
            slice_eq(it.key, SLICE("content")) || slice_eq(it.key, SLICE("parts"))) {
            const struct body text = shape_first_text(it.value, depth + 1);
            if (body_is_given(text)) {
                return text;
            }
        }
    }
    return (struct body){0};
}

static bool shape_add_piece(void *arg, struct slice piece)
{
    struct buf *out = arg;
    const size_t room = out->n < SHAPE_START_BYTES ? SHAPE_START_BYTES - out->n : 0;

    buf_add_slice(out, slice_of(piece.p, piece.n < room ? piece.n : room));
    return piece.n < room;
}

void cache_shape_add_start(const struct cache_shape *s, struct buf *out)
{
    if (s->tools_bytes > 0) {
        body_add_json(body_head(s->tools, SHAPE_START_BYTES), out);
    } else {
        body_string_while(shape_first_text(s->system_bytes > 0 ? s->system : s->first, 0),
                          shape_add_piece, out);
    }
}
