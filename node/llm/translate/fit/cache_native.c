/* Adds cache marks and a cache key to a request that is not translated. The rest of the request
 * keeps its bytes. */
#include "base/check.h"
#include "base/jsonw.h"
#include "node/llm/dialect/dialog.h"
#include "node/llm/translate/fit/cache.h"

/* In the order of the bits of CACHE_AT_*. */
enum { PLACE_TOOLS, PLACE_SYSTEM, PLACE_PREVIOUS, PLACE_END, PLACE_N_ };

/* SDKs write `null` for a block without a mark. */
static bool native_is_mark(void *arg, struct body value)
{
    (void)arg;
    return body_is_given(value);
}

bool cache_native_has_controls(struct body request)
{
    return body_is_given(body_find_field(request, "cache_control", native_is_mark, NULL));
}

bool cache_native_is_marked(struct body request)
{
    return body_is_given(body_get(request, "prompt_cache_options")) ||
           body_is_given(body_get(request, "caching")) ||
           body_is_given(body_get(request, "providerOptions.gateway.caching")) ||
           cache_native_has_controls(request) ||
           body_is_given(body_find_field(request, "prompt_cache_breakpoint", native_is_mark, NULL));
}

static void native_note_text(void *has_text, struct slice piece)
{
    *(bool *)has_text = *(bool *)has_text || slice_trim(piece).n > 0;
}

/* Providers reject a mark on blank text. */
static bool native_has_text(struct body string)
{
    bool has_text = false;

    body_string_each(string, native_note_text, &has_text);
    return has_text;
}

static bool native_can_carry(enum dialect d, struct body block)
{
    const struct body type = body_get(block, "type");

    if (body_is(type, SLICE("text")) || body_is(type, SLICE("input_text"))) {
        return native_has_text(body_get(block, "text"));
    }
    return d == DIALECT_ANTHROPIC &&
           (body_is(type, SLICE("tool_result")) || body_is(type, SLICE("image")) ||
            body_is(type, SLICE("document")));
}

/* Returns the string @content, or its last block that can carry a mark, or an absent value. */
static struct body native_carrier(enum dialect d, struct body content)
{
    struct body last = {0};
    struct body_iter it;

    if (body_type(content) != BODY_ARRAY) {
        return native_has_text(content) ? content : last;
    }
    for (body_iter_init(&it, content); body_next(&it);) {
        last = native_can_carry(d, it.value) ? it.value : last;
    }
    return last;
}

/* A deferred tool is no part of the cached prefix. */
static struct body native_last_tool(struct body tools)
{
    struct body last = {0};
    struct body_iter it;

    for (body_iter_init(&it, tools); body_next(&it);) {
        if (body_is_given(body_get(it.value, "name")) &&
            body_type(body_get(it.value, "defer_loading")) != BODY_TRUE) {
            last = it.value;
        }
    }
    return last;
}

static void native_find(const struct translate_target *to, struct body request,
                        struct body places[PLACE_N_])
{
    const enum dialect d = to->dialect;
    bool has_reply = false, is_leading = true;
    struct body_iter it;

    places[PLACE_SYSTEM] = body_get(request, "system");
    for (body_iter_init(&it, dialog_messages(d, request)); body_next(&it);) {
        const enum dialog_role role = dialog_role_of(d, it.value);
        is_leading = is_leading && role == DIALOG_SYSTEM;
        if (is_leading) {
            places[PLACE_SYSTEM] = body_get(it.value, "content");
        } else if (role == DIALOG_ASSISTANT) {
            has_reply = true;
        } else if (role != DIALOG_SYSTEM) {
            places[PLACE_PREVIOUS] = has_reply ? places[PLACE_END] : places[PLACE_PREVIOUS];
            places[PLACE_END] = body_get(it.value, "content");
            has_reply = false;
        }
    }
    for (size_t i = PLACE_SYSTEM; i < PLACE_N_; i++) {
        places[i] = native_carrier(d, places[i]);
    }
    if (fit_cache_end_mark(to) != NULL) {
        places[PLACE_END] = (struct body){0};
    }
    if (d == DIALECT_ANTHROPIC && to->profile->cache_tools) {
        places[PLACE_TOOLS] = native_last_tool(body_get(request, "tools"));
    }
}

static const char *native_mark_key(const struct translate_target *to)
{
    return fit_cache_form(to) == CACHE_FORM_BREAKPOINT ? "prompt_cache_breakpoint"
                                                       : "cache_control";
}

static void native_write_mark(const struct translate_target *to, struct jsonw *w)
{
    jsonw_obj(w);
    if (fit_cache_form(to) == CACHE_FORM_BREAKPOINT) {
        jsonw_kstr(w, "mode", "explicit");
    } else {
        jsonw_kstr(w, "type", "ephemeral");
    }
    if (to->cache.hour) {
        jsonw_kstr(w, "ttl", "1h");
    }
    jsonw_obj_end(w);
}

/* Copies @object to @out, and lets @w add members to it. */
static void native_reopen(struct slice text, struct body object, struct buf *out, struct jsonw *w)
{
    const struct slice json = slice_trim(slice_of(text.p + body_offset(object), body_size(object)));

    buf_add_slice(out, slice_of(json.p, json.n - 1));
    jsonw_resume(w, out, body_count(object) > 0);
}

/* A string becomes a list of one block, which providers treat alike. */
static void native_mark_one(struct body_edit *e, const struct translate_target *to, struct body v)
{
    const struct body null_mark = body_get(v, native_mark_key(to));
    struct jsonw w;
    struct buf out;

    buf_init(&out, SIZE_MAX / 2);
    if (body_type(null_mark) != BODY_ABSENT) {
        v = null_mark;
        jsonw_init(&w, &out);
        native_write_mark(to, &w);
    } else if (body_type(v) == BODY_STRING) {
        jsonw_init(&w, &out);
        jsonw_arr(&w);
        jsonw_obj(&w);
        jsonw_kstr(&w, "type", to->dialect == DIALECT_RESPONSES ? "input_text" : "text");
        jsonw_kraw(&w, "text", slice_of(e->text.p + body_offset(v), body_size(v)));
        jsonw_key(&w, native_mark_key(to));
        native_write_mark(to, &w);
        jsonw_obj_end(&w);
        jsonw_arr_end(&w);
    } else {
        native_reopen(e->text, v, &out, &w);
        jsonw_key(&w, native_mark_key(to));
        native_write_mark(to, &w);
        jsonw_obj_end(&w);
    }
    body_edit_replace(e, v, buf_slice(&out));
    buf_deinit(&out);
}

bool cache_native_mark(struct body_edit *e, const struct translate_target *to)
{
    struct body places[PLACE_N_] = {0};
    unsigned marks = 0;

    native_find(to, body_of_text(e->text), places);
    for (unsigned i = 0; i < PLACE_N_; i++) {
        marks |= body_is_given(places[i]) ? 1u << i : 0;
    }
    marks = cache_limit_marks(to->profile, marks & to->cache.marks);
    /* Edits must be made in the order of the text, which the client has chosen. */
    for (unsigned left = marks; left != 0;) {
        unsigned first = PLACE_N_;
        for (unsigned i = 0; i < PLACE_N_; i++) {
            if ((left & 1u << i) &&
                (first == PLACE_N_ || body_offset(places[i]) < body_offset(places[first]))) {
                first = i;
            }
        }
        native_mark_one(e, to, places[first]);
        left &= ~(1u << first);
    }
    return marks != 0;
}

static bool native_convert_block(struct body_edit *e, struct body block)
{
    struct body_iter it;

    if (!body_is(body_get(block, "type"), SLICE("input_text")) ||
        body_type(body_get(block, "prompt_cache_breakpoint")) != BODY_ABSENT) {
        return false;
    }
    for (body_iter_init(&it, block); body_next(&it);) {
        if (slice_eq(it.key, SLICE("cache_control")) && body_is_given(it.value)) {
            body_edit_replace(e, it.name, SLICE("\"prompt_cache_breakpoint\""));
            body_edit_replace(e, it.value, SLICE("{\"mode\":\"explicit\"}"));
            return true;
        }
    }
    return false;
}

bool cache_native_convert(struct body_edit *e)
{
    struct body_iter item, block;
    bool changed = false;

    for (body_iter_init(&item, body_get(body_of_text(e->text), "input")); body_next(&item);) {
        for (body_iter_init(&block, body_get(item.value, "content")); body_next(&block);) {
            changed = native_convert_block(e, block.value) || changed;
        }
    }
    return changed;
}

void cache_native_add_members(struct body_edit *e, const char *key,
                              const struct cache_end_mark *end)
{
    struct jsonw w;

    native_reopen(e->text, body_of_text(e->text), &e->out, &w);
    if (key != NULL) {
        jsonw_kstr(&w, "prompt_cache_key", key);
    }
    if (end != NULL && end->word != NULL) {
        jsonw_kstr(&w, end->key, end->word);
    } else if (end != NULL) {
        jsonw_kraw(&w, end->key, SLICE("{\"type\":\"ephemeral\"}"));
    }
    jsonw_obj_end(&w);
}
