#include "node/policy/prompts/template.h"

#include "base/check.h"
#include "base/mem.h"

struct template
{
    yyjson_val *variables;
    struct buf text; /* The string being rendered. */
    struct jsonw w;
    struct slice missing; /* The first missing variable, or "". */
};

/* Appends a variable, which may be a string, number, boolean or content part with a text. */
static bool template_value(const struct template *t, struct slice name, struct buf *out)
{
    yyjson_val *v = yyjson_obj_getn(t->variables, name.p, name.n);

    if (yyjson_is_obj(v)) {
        v = yyjson_obj_get(v, "text");
    }
    if (yyjson_is_raw(v)) {
        buf_add_slice(out, slice_of(yyjson_get_raw(v), yyjson_get_len(v)));
    } else if (yyjson_is_bool(v)) {
        buf_add_str(out, yyjson_get_bool(v) ? "true" : "false");
    } else if (yyjson_is_str(v)) {
        buf_add_slice(out, json_slice(v));
    } else {
        return false;
    }
    return true;
}

static void template_text(struct template *t, struct slice text)
{
    struct prompt_slot slot;
    size_t at = 0;

    buf_clear(&t->text);
    while (t->missing.n == 0 && prompt_slot(text, at, &slot)) {
        buf_add(&t->text, text.p + at, slot.from - at);
        if (!template_value(t, slot.name, &t->text)) {
            t->missing = slot.name;
        }
        at = slot.to;
    }
    buf_add(&t->text, text.p + at, text.n - at);
    t->w.out->full = t->w.out->full || t->text.full;
    jsonw_slice(&t->w, buf_slice(&t->text));
}

/* The depth limit of specs bounds this recursion. */
static void template_render(struct template *t, yyjson_val *v)
{
    yyjson_val *key, *item;
    size_t i, n;

    if (yyjson_is_str(v)) {
        template_text(t, json_slice(v));
    } else if (yyjson_is_obj(v)) {
        jsonw_obj(&t->w);
        yyjson_obj_foreach(v, i, n, key, item)
        {
            jsonw_key_slice(&t->w, json_slice(key));
            template_render(t, item);
        }
        jsonw_obj_end(&t->w);
    } else if (yyjson_is_arr(v)) {
        jsonw_arr(&t->w);
        yyjson_arr_foreach(v, i, n, item)
        {
            template_render(t, item);
        }
        jsonw_arr_end(&t->w);
    } else if (yyjson_is_raw(v)) {
        jsonw_raw(&t->w, slice_of(yyjson_get_raw(v), yyjson_get_len(v)));
    } else if (yyjson_is_bool(v)) {
        jsonw_bool(&t->w, yyjson_get_bool(v));
    } else {
        jsonw_null(&t->w);
    }
}

static void template_copy(struct jsonw *w, yyjson_val *v)
{
    size_t n = 0;
    char *text = yyjson_val_write(v, YYJSON_WRITE_ALLOW_INVALID_UNICODE, &n);

    jsonw_raw(w, text != NULL ? slice_of(text, n) : SLICE("null"));
    mem_free(text);
}

static void template_params(struct jsonw *w, struct slice params)
{
    yyjson_val *key, *value;
    yyjson_doc *doc = NULL;
    size_t i, n;

    if (params.n == 0 || json_parse_loose_raw(params, &doc) != 0) {
        return;
    }
    yyjson_obj_foreach(yyjson_doc_get_root(doc), i, n, key, value)
    {
        if (!yyjson_equals_str(key, "model") && !yyjson_equals_str(key, "messages")) {
            jsonw_key_slice(w, json_slice(key));
            template_copy(w, value);
        }
    }
    yyjson_doc_free(doc);
}

int template_write(const struct spec_prompt_text *text, yyjson_val *variables, struct buf *out,
                   struct slice *ret_name)
{
    struct template t = {.variables = variables};
    struct slice messages = text->messages.n > 0 ? text->messages : SLICE("[]");
    yyjson_doc *doc = NULL;
    struct prompt_slot at;

    buf_init(&t.text, out->cap);
    jsonw_init(&t.w, out);
    jsonw_obj(&t.w);
    jsonw_kslice(&t.w, "model", text->model);
    template_params(&t.w, text->params);
    jsonw_key(&t.w, "messages");
    if (json_parse_loose_raw(messages, &doc) == 0) {
        template_render(&t, yyjson_doc_get_root(doc));
    } else {
        jsonw_raw(&t.w, SLICE("[]"));
    }
    jsonw_obj_end(&t.w);
    if (t.missing.n > 0) {
        /* The name points into `doc`, which is freed below, so find it in the spec. */
        size_t from = 0;
        while (prompt_slot(text->messages, from, &at) && !slice_eq(at.name, t.missing)) {
            from = at.to;
        }
        *ret_name = at.name;
    }
    yyjson_doc_free(doc);
    buf_deinit(&t.text);
    return t.missing.n > 0 ? Q_EINVAL : out->full ? Q_ETOOBIG : 0;
}

/* --- merging with the client's request --- */

/* Recognizes members that are already written or are addressed to the gateway. */
static bool template_is_consumed(yyjson_val *key)
{
    static const char *const names[] = {"model",  "variables",        "prompt",        "prompt_id",
                                        "preset", "prompt_variables", "prompt_version"};

    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        if (yyjson_equals_str(key, names[i])) {
            return true;
        }
    }
    return false;
}

/* Recognizes members that translation to the Responses API added. */
static bool template_is_extra(yyjson_val *key, const char *list)
{
    return list[0] == 'i' && (yyjson_equals_str(key, "store") || yyjson_equals_str(key, "include"));
}

static void template_messages(struct jsonw *w, yyjson_val *list)
{
    yyjson_val *item;
    size_t i, n;

    if (yyjson_is_str(list)) { /* The Responses API accepts a string as one user message. */
        jsonw_obj(w);
        jsonw_kstr(w, "role", "user");
        jsonw_key(w, "content");
        template_copy(w, list);
        jsonw_obj_end(w);
    }
    yyjson_arr_foreach(list, i, n, item)
    {
        template_copy(w, item);
    }
}

bool template_join(struct slice base, struct slice model, yyjson_val *request, const char *list,
                   struct buf *out)
{
    yyjson_val *root, *key, *value;
    yyjson_doc *doc = NULL;
    struct jsonw w;
    size_t i, n;

    if (json_parse_loose_raw(base, &doc) != 0 || !yyjson_is_obj(yyjson_doc_get_root(doc))) {
        yyjson_doc_free(doc);
        return false;
    }
    root = yyjson_doc_get_root(doc);
    jsonw_init(&w, out);
    jsonw_obj(&w);
    if (model.n > 0) {
        jsonw_kslice(&w, "model", model);
    }
    yyjson_obj_foreach(root, i, n, key, value)
    {
        struct slice name = json_slice(key);
        if (!yyjson_equals_str(key, list) && !template_is_extra(key, list) &&
            !yyjson_equals_str(key, "model") && yyjson_obj_getn(request, name.p, name.n) == NULL) {
            jsonw_key_slice(&w, name);
            template_copy(&w, value);
        }
    }
    yyjson_obj_foreach(request, i, n, key, value)
    {
        if (!template_is_consumed(key) && !yyjson_equals_str(key, list)) {
            jsonw_key_slice(&w, json_slice(key));
            template_copy(&w, value);
        }
    }
    jsonw_key(&w, list);
    jsonw_arr(&w);
    template_messages(&w, yyjson_obj_get(root, list));
    template_messages(&w, yyjson_obj_get(request, list));
    jsonw_arr_end(&w);
    jsonw_obj_end(&w);
    yyjson_doc_free(doc);
    return true;
}
