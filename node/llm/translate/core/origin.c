#include "node/llm/translate/core/origin.h"

#include "base/check.h"
#include "node/llm/translate/core/verbatim.h"

bool origin_needs(const struct conv *c, const char *name)
{
    static const struct slice history[] = {SLICE_INIT("messages"), SLICE_INIT("input"),
                                           SLICE_INIT("contents")};
    static const struct slice unfitted[] = {SLICE_INIT("functions"), SLICE_INIT("function_call"),
                                            SLICE_INIT("safetySettings")};
    const struct translate_target *to = c->origin->to;
    const struct slice member = slice_str(name);

    if (slice_is_among(member, history, ARRAY_LEN(history))) {
        return !c->origin->skips_history;
    }
    if (slice_eq(member, SLICE("tools"))) {
        return to->repairs != FIT_SETTINGS;
    }
    /* In other APIs, these two are extensions that the provider defines. */
    if (slice_eq(member, SLICE("thinking"))) {
        return to->dialect == DIALECT_ANTHROPIC;
    }
    if (slice_eq(member, SLICE("reasoning"))) {
        return to->dialect == DIALECT_RESPONSES;
    }
    return !slice_is_among(member, unfitted, ARRAY_LEN(unfitted));
}

void origin_forget_error(struct conv *c)
{
    c->error.text[0] = 0;
    c->param = NULL;
    c->unsupported = false;
}

struct slice origin_text(const struct conv *c, const yyjson_val *v)
{
    struct origin *o = c->origin;

    if (v == NULL) {
        return SLICE("");
    }
    if (o->spans == NULL) {
        o->spans = verbatim_spans(c->arena, o->text, (yyjson_val *)(uintptr_t)c->request);
    }
    ASSERT((size_t)(v - c->request) < c->n_marks);
    return o->spans[v - c->request];
}

/* --- parts --- */

void origin_set(struct conv *c, struct conv_part *p, yyjson_val *v)
{
    if (p->origin == NULL) {
        p->origin = arena_zalloc(c->arena, sizeof *p->origin);
    }
    p->origin->value = v;
}

/* The rules take it for a text that is not blank. */
void origin_carry_part(struct conv *c, struct conv_part *p, yyjson_val *v)
{
    yyjson_val *mark = yyjson_obj_get(v, "cache_control");

    *p = (struct conv_part){.kind = CONV_TEXT,
                            .text = SLICE("?"),
                            .carried = true,
                            .cache_breakpoint = yyjson_is_obj(mark),
                            .cache_long = yyjson_equals_str(yyjson_obj_get(mark, "ttl"), "1h")};
    origin_set(c, p, v);
}

void origin_link_part(struct conv *c, struct conv_part ***last, struct conv_part **at,
                      yyjson_val *v, int rv)
{
    struct conv_part *p = *at;

    if (rv != 0 || p == NULL || p->next != NULL) {
        origin_forget_error(c);
        p = *at = arena_alloc(c->arena, sizeof *p);
        *last = &p->next;
        origin_carry_part(c, p, v);
    } else if (p->origin == NULL || p->origin->value != NULL) { /* It is not made up. */
        origin_set(c, p, v);
    }
}

/* --- messages --- */

static void origin_carry_as(struct conv *c, yyjson_val *v, enum conv_role role)
{
    struct conv_part *p = conv_add(c, conv_add_turn(c, role, 0), CONV_TEXT);

    origin_carry_part(c, p, v);
    p->origin->message = v;
}

void origin_carry_message(struct conv *c, yyjson_val *v, bool is_result)
{
    enum conv_role role = CONV_SYSTEM;

    if (is_result) {
        role = CONV_USER;
    } else if (c->turns != NULL) {
        role = CONTAINER_OF(c->last, struct conv_turn, next)->role;
    }
    origin_carry_as(c, v, role);
}

/* Whether @p is all of its message, and not an element of its content. */
static bool origin_is_whole(enum dialect d, const struct conv_part *p)
{
    return (d == DIALECT_RESPONSES && p->origin == NULL) ||
           (d == DIALECT_OPENAI && p->kind == CONV_RESULT);
}

void origin_link_message(struct conv *c, struct conv_turn **at, yyjson_val *v, int rv)
{
    struct conv_turn *t = *at;

    if (rv != 0 || (t != NULL && t->parts == NULL && !origin_repairs(c, FIT_HISTORY))) {
        origin_forget_error(c);
        *at = NULL;
        c->last = at;
        origin_carry_as(c, v, t != NULL ? t->role : CONV_USER);
        return;
    }
    if (t == NULL) {
        return; /* It has been applied to the list of tools. */
    }
    if (t->parts == NULL && t->role == CONV_SYSTEM && yyjson_obj_size(v) > 2) {
        /* It has only settings, which no other role can have. */
        if (c->origin->to->profile->late_system) {
            origin_carry_part(c, conv_add(c, t, CONV_TEXT), NULL);
        } else {
            conv_ignore(c, "messages.role");
        }
    }
    for (struct conv_part *p = t->parts; p != NULL; p = p->next) {
        if (origin_is_whole(c->origin->to->dialect, p)) {
            origin_set(c, p, v);
        } else if (p->origin == NULL || (p->kind != CONV_TEXT && yyjson_is_str(p->origin->value))) {
            origin_set(c, p, NULL);
        }
        p->origin->message = v;
    }
}

/* --- tools --- */

static void origin_set_tool(struct conv *c, struct conv_tool *t, yyjson_val *v)
{
    const struct origin_tool origin = {v, *t};

    t->origin = arena_dup(c->arena, &origin, sizeof origin);
}

void origin_carry_tool(struct conv *c, yyjson_val *v)
{
    struct conv_tool *t = conv_add_tool(c, json_slice(yyjson_obj_get(v, "name")));
    yyjson_val *mark = yyjson_obj_get(v, "cache_control");

    t->carried = true;
    t->cache_breakpoint = yyjson_is_obj(mark);
    t->cache_long = yyjson_equals_str(yyjson_obj_get(mark, "ttl"), "1h");
    origin_set_tool(c, t, v);
}

void origin_link_tool(struct conv *c, struct conv_tool **at, yyjson_val *v, int rv)
{
    struct conv_tool *t = *at;

    if (rv != 0 || t == NULL) {
        origin_forget_error(c);
        *at = NULL;
        c->last_tool = at;
        origin_carry_tool(c, v);
        return;
    }
    if (t->custom && !origin_repairs(c, FIT_TOOL_TYPES)) {
        t->carried = true;
        t->custom = false;
    }
    origin_set_tool(c, t, v);
}

/* --- the end of reading --- */

static void origin_record_parts(struct conv_part *p, enum conv_role role)
{
    for (; p != NULL; p = p->next) {
        if (p->origin != NULL) {
            p->origin->read = *p;
            p->origin->role = role;
        }
        origin_record_parts(p->parts, role);
    }
}

void origin_end_reading(struct conv *c)
{
    for (const struct conv_turn *t = c->turns; t != NULL; t = t->next) {
        origin_record_parts(t->parts, t->role);
    }
}
