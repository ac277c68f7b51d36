/* Everything has the role that it has in a conversation: a model writes the arguments of a call, a
 * user the rest of the input, and a tool the output. */
#include "node/filters/guardrails_values.h"

#include <stdlib.h>

#include "base/jsonw.h"
#include "node/llm/dialect/attachment.h"
#include "node/llm/dialect/dialog.h"
#include "node/policy/guardrails/finding.h"
#include "node/policy/guardrails/inspect.h"
#include "node/policy/guardrails/uninspectable.h"

/* Some services need a call for each text, so more values than this are sent as one JSON list. */
#define PARTS_MAX 32
/* A long text is cut at white space, which compact JSON lacks. */
#define COMPACT_BYTES_MAX 8192

struct text_file {
    yyjson_mut_val *data, *text;
    struct slice decoded;
    struct attachment_encoding encoding;
};

static size_t values_count(const struct guardrails_subject *s)
{
    return s->values.n / sizeof(yyjson_mut_val *);
}

static yyjson_mut_val *values_at(const struct guardrails_subject *s, size_t i)
{
    return ((yyjson_mut_val **)(void *)s->values.p)[i];
}

static void values_add(struct guardrails_subject *s, yyjson_mut_val *v)
{
    buf_add(&s->values, (const void *)&v, sizeof(yyjson_mut_val *));
}

/* Returns a string, or a number as it was written. */
static struct slice values_text(yyjson_mut_val *v)
{
    return slice_of(v->uni.str, yyjson_mut_get_len(v));
}

void guardrails_values_init(struct guardrails_subject *s, const struct guardrails_values *q,
                            struct slice call_id)
{
    *s = (struct guardrails_subject){.q = *q, .call_id = call_id};
    buf_init(&s->values, GUARD_VALUES_BYTES_MAX);
    buf_init(&s->texts, GUARD_VALUES_BYTES_MAX);
    buf_init(&s->images, GUARD_VALUES_BYTES_MAX);
}

void guardrails_values_deinit(struct guardrails_subject *s)
{
    buf_deinit(&s->values);
    buf_deinit(&s->texts);
    buf_deinit(&s->images);
}

/* --- changes --- */

enum change { CHANGE_NONE, CHANGE_VALUES, CHANGE_SHAPE };

/* The parser has limited the depth. */
static enum change values_compare(yyjson_mut_val *was, yyjson_val *now)
{
    yyjson_mut_obj_iter members = yyjson_mut_obj_iter_with(was);
    yyjson_mut_arr_iter items = yyjson_mut_arr_iter_with(was);
    yyjson_obj_iter new_members = yyjson_obj_iter_with(now);
    yyjson_arr_iter new_items = yyjson_arr_iter_with(now);
    enum change most = CHANGE_NONE, one;
    yyjson_mut_val *v;

    if (yyjson_mut_get_type(was) != yyjson_get_type(now) || members.max != new_members.max ||
        items.max != new_items.max) {
        return CHANGE_SHAPE;
    }
    if (yyjson_is_str(now) || yyjson_is_raw(now)) {
        return slice_eq(values_text(was), field_text(now)) ? CHANGE_NONE : CHANGE_VALUES;
    }
    while ((v = yyjson_mut_obj_iter_next(&members)) != NULL) {
        yyjson_val *key = yyjson_obj_iter_next(&new_members);
        if (!slice_eq(values_text(v), json_slice(key))) {
            return CHANGE_SHAPE;
        }
        one = values_compare(yyjson_mut_obj_iter_get_val(v), yyjson_obj_iter_get_val(key));
        most = one > most ? one : most;
    }
    while ((v = yyjson_mut_arr_iter_next(&items)) != NULL) {
        one = values_compare(v, yyjson_arr_iter_next(&new_items));
        most = one > most ? one : most;
    }
    return yyjson_mut_is_true(was) != yyjson_is_true(now) ? CHANGE_VALUES : most;
}

static void values_set(struct guardrails_subject *s, yyjson_mut_val *v, const yyjson_mut_val *to)
{
    v->tag = to->tag;
    v->uni = to->uni;
    s->changed = *s->q.edited = true;
}

/* A placeholder for a number or a name would not fit the tool's input schema. */
static bool values_replace(struct guardrails_subject *s, yyjson_mut_val *v, yyjson_val *now)
{
    const enum change change = now != NULL ? values_compare(v, now) : CHANGE_SHAPE;

    s->breaks_schema = change == CHANGE_SHAPE && v == s->q.arguments;
    if (now == NULL || s->breaks_schema) {
        return false;
    }
    if (change != CHANGE_NONE) {
        values_set(s, v, yyjson_val_mut_copy(s->q.doc, now));
    }
    return true;
}

static bool values_replace_all(struct guardrails_subject *s, yyjson_val *list)
{
    yyjson_arr_iter items = yyjson_arr_iter_with(list);
    bool ok = items.max == values_count(s);

    for (size_t i = 0; ok && i < values_count(s); i++) {
        ok = values_replace(s, values_at(s, i), yyjson_arr_iter_next(&items));
    }
    return ok;
}

/* --- files --- */

/* The rule is that for the attachments of a model's request. Returns false if it blocks @f. */
static bool values_open_file(struct guardrails_subject *s, struct guard_context *c,
                             const struct guardrails_file *f)
{
    const struct attachment content = {.mime = f->mime, .data = values_text(f->data)};
    const bool is_image = slice_starts(f->mime, SLICE("image/"));
    struct text_file file = {.data = f->data};
    enum attachment_result result;
    struct buf text;

    buf_init(&text, GUARD_VALUES_BYTES_MAX);
    result = attachment_decode(content, &text, &file.encoding);
    if (result == ATTACHMENT_TEXT) {
        file.text = yyjson_mut_strncpy(s->q.doc, text.n > 0 ? text.p : "", text.n);
        file.decoded = values_text(file.text);
        buf_add(&s->texts, &file, sizeof file);
        values_add(s, file.text);
    } else if (result == ATTACHMENT_INVALID) {
        values_add(s, f->data);
    } else if (is_image) {
        buf_add(&s->images, (const void *)&f, sizeof(const struct guardrails_file *));
    }
    buf_deinit(&text);
    return (result == ATTACHMENT_TEXT && !f->is_media && !attachment_is_pdf(content)) ||
           uninspectable_report_data(c, s->q.side, is_image && result == ATTACHMENT_BINARY);
}

void guardrails_values_finish(struct guardrails_subject *s)
{
    const struct text_file *files = (const void *)s->texts.p;
    struct buf data;

    buf_init(&data, 4 * (size_t)GUARD_VALUES_BYTES_MAX);
    for (size_t i = 0; i < s->texts.n / sizeof *files; i++) {
        if (!slice_eq(values_text(files[i].text), files[i].decoded)) {
            buf_clear(&data);
            attachment_encode(values_text(files[i].text), files[i].encoding, &data);
            values_set(s, files[i].data,
                       yyjson_mut_strncpy(s->q.doc, data.n > 0 ? data.p : "", data.n));
        }
    }
    buf_deinit(&data);
}

/* --- local checks, which get the values as tool data --- */

/* If the text is missing, the checks refuse the JSON. */
static void values_write_json(yyjson_mut_val *v, yyjson_write_flag flags,
                              void (*write)(struct jsonw *w, struct slice json), struct jsonw *w)
{
    size_t n = 0;
    char *json = yyjson_mut_val_write(v, flags, &n);

    write(w, slice_of(json != NULL ? json : "", n));
    free(json);
}

static void values_write_list(const struct guardrails_subject *s, yyjson_write_flag flags,
                              struct jsonw *w)
{
    jsonw_arr(w);
    for (size_t i = 0; i < values_count(s); i++) {
        values_write_json(values_at(s, i), flags, jsonw_raw, w);
    }
    jsonw_arr_end(w);
}

/* The call comes last, because a model's message that another follows is in an earlier turn. */
static void values_write_local(const struct guardrails_subject *s, struct buf *out)
{
    struct jsonw w;

    jsonw_init_obj(&w, out);
    jsonw_karr(&w, "messages");
    jsonw_obj(&w);
    jsonw_key(&w, "args");
    values_write_list(s, 0, &w);
    jsonw_obj_end(&w);
    if (s->q.arguments != NULL) {
        jsonw_obj(&w);
        jsonw_kstr(&w, "role", "assistant");
        jsonw_key(&w, "args");
        values_write_json(s->q.arguments, 0, jsonw_raw, &w);
        jsonw_obj_end(&w);
    }
    jsonw_arr_end(&w);
    jsonw_obj_end(&w);
}

static bool values_read_local(struct guardrails_subject *s, struct slice json)
{
    yyjson_doc *doc = NULL;
    bool ok = json_parse_loose_raw(json, &doc) == 0;
    yyjson_val *messages = yyjson_obj_get(yyjson_doc_get_root(doc), "messages");

    ok = ok && values_replace_all(s, yyjson_obj_get(yyjson_arr_get(messages, 0), "args")) &&
         (s->q.arguments == NULL ||
          values_replace(s, s->q.arguments, yyjson_obj_get(yyjson_arr_get(messages, 1), "args")));
    yyjson_doc_free(doc);
    return ok;
}

bool guardrails_values_inspect(struct guardrails_subject *s, struct guard_context *c)
{
    struct buf in, out;
    bool passed = true;
    char where[64];

    for (size_t i = 0; i < s->q.n; i++) {
        values_add(s, s->q.v[i]);
    }
    for (size_t i = 0; passed && i < s->q.n_files; i++) {
        passed = values_open_file(s, c, &s->q.files[i]);
    }
    if (!passed) {
        return false;
    }
    buf_init(&in, GUARD_VALUES_BYTES_MAX);
    buf_init(&out, GUARD_VALUES_BYTES_MAX);
    values_write_local(s, &in);
    passed = (s->q.side == SPEC_ON_INPUT ? inspect_request(c, buf_slice(&in), &out, where)
                                         : inspect_output_data(c, buf_slice(&in), &out)) == 0 &&
             (out.n == 0 || values_read_local(s, buf_slice(&out)));
    buf_deinit(&in);
    buf_deinit(&out);
    /* The client has never seen the document above. */
    for (struct guard_finding *f = c->findings; f != NULL; f = f->next) {
        f->where = strcmp(f->where, "messages.1") == 0 ? "arguments" : "";
    }
    return passed;
}

/* --- external checks, which get what is not a string as a JSON text --- */

static yyjson_write_flag values_layout(const struct guardrails_subject *s)
{
    return s->q.bytes > COMPACT_BYTES_MAX ? YYJSON_WRITE_PRETTY_TWO_SPACES : 0;
}

static void values_write_joined(const struct guardrails_subject *s, struct jsonw *w)
{
    struct jsonw inner;
    struct buf list;

    buf_init(&list, GUARD_VALUES_BYTES_MAX);
    jsonw_init(&inner, &list);
    values_write_list(s, values_layout(s), &inner);
    jsonw_slice(w, buf_slice(&list));
    w->out->full = w->out->full || list.full;
    buf_deinit(&list);
}

static void values_write_content(const struct guardrails_subject *s, struct arena *a,
                                 struct jsonw *w)
{
    const struct guardrails_file *const *images = (const void *)s->images.p;
    const size_t n = values_count(s);

    jsonw_karr(w, "content");
    for (size_t i = 0; i < (n > PARTS_MAX ? 1 : n); i++) {
        jsonw_obj(w);
        jsonw_kstr(w, "type", "text");
        jsonw_key(w, "text");
        if (n > PARTS_MAX) {
            values_write_joined(s, w);
        } else if (yyjson_mut_is_str(values_at(s, i))) {
            jsonw_slice(w, values_text(values_at(s, i)));
        } else {
            values_write_json(values_at(s, i), values_layout(s), jsonw_slice, w);
        }
        jsonw_obj_end(w);
    }
    for (size_t i = 0; i < s->images.n / sizeof(const struct guardrails_file *); i++) {
        const char *head = arena_printf(a, "data:%.*s;base64,", SLICE_FMT(images[i]->mime));
        dialog_write_image(w,
                           slice_str(arena_join(a, slice_str(head), values_text(images[i]->data))));
    }
    jsonw_arr_end(w);
}

static void values_write_call(const struct guardrails_subject *s, struct jsonw *w)
{
    jsonw_obj(w);
    jsonw_kstr(w, "role", "assistant");
    jsonw_karr(w, "tool_calls");
    jsonw_obj(w);
    jsonw_kslice(w, "id", s->call_id);
    jsonw_kstr(w, "type", "function");
    jsonw_kobj(w, "function");
    jsonw_kslice(w, "name", s->q.tool);
    jsonw_key(w, "arguments");
    if (s->q.arguments != NULL) {
        values_write_json(s->q.arguments, values_layout(s), jsonw_slice, w);
    } else {
        jsonw_str(w, "{}");
    }
    jsonw_obj_end(w);
    jsonw_obj_end(w);
    jsonw_arr_end(w);
    jsonw_obj_end(w);
}

struct slice guardrails_values_write(const struct guardrails_subject *s, struct arena *a)
{
    struct slice text;
    struct buf out;
    struct jsonw w;

    buf_init(&out, GUARD_VALUES_BYTES_MAX);
    jsonw_init_obj(&w, &out);
    if (s->q.side == SPEC_ON_OUTPUT) {
        jsonw_kstr(&w, "role", "tool");
        values_write_content(s, a, &w);
    } else {
        jsonw_karr(&w, "messages");
        if (s->values.n + s->images.n > 0) {
            jsonw_obj(&w);
            jsonw_kstr(&w, "role", "user");
            values_write_content(s, a, &w);
            jsonw_obj_end(&w);
        }
        if (s->q.tool.n > 0) {
            values_write_call(s, &w);
        }
        jsonw_arr_end(&w);
    }
    jsonw_obj_end(&w);
    text = arena_slice(a, out.full ? SLICE("") : buf_slice(&out));
    buf_deinit(&out);
    return text;
}

/* Replaces @v, or all values if it is NULL, with the JSON that the string @text holds. */
static bool values_read_json(struct guardrails_subject *s, yyjson_mut_val *v, yyjson_val *text)
{
    yyjson_doc *doc = NULL;
    const bool ok = json_parse_raw_numbers(json_slice(text), &doc, NULL) == 0 &&
                    (v != NULL ? values_replace(s, v, yyjson_doc_get_root(doc))
                               : values_replace_all(s, yyjson_doc_get_root(doc)));

    yyjson_doc_free(doc);
    return ok;
}

static bool values_read_content(struct guardrails_subject *s, yyjson_val *message)
{
    yyjson_arr_iter parts = yyjson_arr_iter_with(yyjson_obj_get(message, "content"));
    bool ok = true;

    if (values_count(s) > PARTS_MAX) {
        return values_read_json(s, NULL, yyjson_obj_get(yyjson_arr_iter_next(&parts), "text"));
    }
    for (size_t i = 0; ok && i < values_count(s); i++) {
        yyjson_val *text = yyjson_obj_get(yyjson_arr_iter_next(&parts), "text");
        yyjson_mut_val *v = values_at(s, i);
        ok = yyjson_mut_is_str(v) ? values_replace(s, v, text) : values_read_json(s, v, text);
    }
    return ok;
}

static bool values_read_call(struct guardrails_subject *s, yyjson_val *message)
{
    yyjson_val *call = yyjson_arr_get_first(yyjson_obj_get(message, "tool_calls"));
    yyjson_val *arguments = yyjson_obj_get(yyjson_obj_get(call, "function"), "arguments");

    if (s->q.arguments != NULL) {
        return values_read_json(s, s->q.arguments, arguments);
    }
    s->breaks_schema = !yyjson_equals_str(arguments, "{}");
    return !s->breaks_schema;
}

bool guardrails_values_read(struct guardrails_subject *s, struct slice json)
{
    yyjson_doc *doc = NULL;
    bool ok = json_parse_loose(json, &doc) == 0;
    yyjson_val *root = yyjson_doc_get_root(doc), *messages = yyjson_obj_get(root, "messages");

    ok = ok &&
         values_read_content(s,
                             s->q.side == SPEC_ON_INPUT ? yyjson_arr_get_first(messages) : root) &&
         (s->q.tool.n == 0 || values_read_call(s, yyjson_arr_get_last(messages)));
    yyjson_doc_free(doc);
    return ok;
}
