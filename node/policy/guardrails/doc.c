#include "node/policy/guardrails/doc.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/mem.h"
#include "node/policy/guardrails/blocks.h"
#include "node/policy/guardrails/doc_fields.h"
#include "node/policy/guardrails/empty_response.h"

#define DOC_DEPTH_MAX 256
#define DOC_BYTES_MAX (256u << 20)

/* Consecutive Gemini parts, whose texts a client concatenates. */
struct doc_run {
    yyjson_arr_iter parts; /* Starts at the current part. */
    bool visited;
    struct buf before, after; /* The concatenated text, before and after the callback. */
    size_t head, tail;        /* The lengths of the unchanged prefix and suffix. */
    size_t at;                /* The offset of the next part in `before`. */
};
/* What a value's position in the document says about it. */
struct doc_context {
    struct slice key;
    struct doc_text text; /* The template for what the callback receives. */
    struct doc_run *run;  /* Set for a part of a run, and for its text. */
    bool hidden, in_delta;
    bool loose; /* An object here is the client's own data, unless it is a content block. */
    unsigned depth;
};
struct doc_walk {
    struct doc_edit *edit;
    struct slice json;
    const char *copy;
    size_t done; /* Bytes of @json already handled in @out. */
    size_t gap;  /* The next of edit->gaps. */
    struct buf *out, piece;
    bool changed, refused;
};

/* Returns whether a member of a response is not model output: padding, the provider's name, or an
 * echo of the request. */
static bool doc_is_metadata(const struct doc_walk *w, yyjson_val *o, struct slice key,
                            unsigned depth)
{
    static const char *const notes[] = {"obfuscation", "provider"};

    if (depth == 1 && doc_in(key, notes, ARRAY_LEN(notes))) {
        return true;
    }
    return depth <= 2 && !w->edit->echoes &&
           yyjson_equals_str(yyjson_obj_get(o, "object"), "response") &&
           (doc_is_setting(key) || slice_eq(key, SLICE("instructions")) ||
            slice_eq(key, SLICE("text")));
}

/* Replaces [@from, @to) of the document with @text. */
static void doc_put(struct doc_walk *w, size_t from, size_t to, struct slice text)
{
    buf_add(w->out, w->json.p + w->done, from - w->done);
    buf_add_slice(w->out, text);
    w->done = to;
    w->changed = true;
}

static size_t doc_string_end(struct slice s, size_t i)
{
    while (i < s.n && s.p[i] != '"') {
        i += s.p[i] == '\\' ? 2 : 1;
    }
    return i;
}

/* Replaces [@from, @to) with @text encoded as a JSON string. */
static void doc_replace(struct doc_walk *w, size_t from, size_t to, struct slice text)
{
    struct jsonw j;
    struct buf b;

    buf_init(&b, DOC_BYTES_MAX);
    jsonw_init(&j, &b);
    jsonw_slice(&j, text);
    w->refused = w->refused || b.full;
    doc_put(w, from, to, buf_slice(&b));
    buf_deinit(&b);
}

/* --- a text split across parts --- */

static bool doc_is_reasoning(yyjson_val *o)
{
    return yyjson_is_true(yyjson_obj_get(o, "thought"));
}

/* Passes the run's concatenated text to the callback. Returns false if it is blocked. */
static bool doc_run_visit(struct doc_walk *w, struct doc_run *r, struct doc_text t)
{
    yyjson_val *part = yyjson_arr_iter_next(&r->parts), *text;
    bool reasoning = doc_is_reasoning(part);
    size_t shorter;

    buf_clear(&r->before);
    buf_clear(&r->after);
    r->visited = true;
    r->head = r->tail = r->at = 0;
    while (yyjson_is_str(text = yyjson_obj_get(part, "text"))) {
        buf_add_slice(&r->before,
                      doc_is_reasoning(part) == reasoning ? json_slice(text) : SLICE(""));
        part = yyjson_arr_iter_next(&r->parts);
    }
    t.text = buf_slice(&r->before);
    if (r->before.full || !w->edit->on_text(w->edit->arg, &t, &r->after) || r->after.full) {
        return false;
    }
    shorter = r->before.n < r->after.n ? r->before.n : r->after.n;
    while (r->head < shorter && r->before.p[r->head] == r->after.p[r->head]) {
        r->head++;
    }
    for (size_t n = 1;
         r->head + n <= shorter && r->before.p[r->before.n - n] == r->after.p[r->after.n - n];
         n++) {
        /* Do not split a character. */
        r->tail = (r->after.p[r->after.n - n] & 0xc0) != 0x80 ? n : r->tail;
    }
    return true;
}

/* Maps an offset in the old text to the new one. A change goes to the part where it starts. */
static size_t doc_run_map_offset(const struct doc_run *r, size_t at)
{
    size_t left = r->before.n - at;

    return at <= r->head && left > 0 ? at : r->after.n - (left < r->tail ? left : r->tail);
}

/* Writes the replacement for @t to w->piece. Returns false if it is blocked. */
static bool doc_visit(struct doc_walk *w, struct doc_run *r, const struct doc_text *t)
{
    size_t from, to;

    buf_clear(&w->piece);
    if (r == NULL) {
        return w->edit->on_text(w->edit->arg, t, &w->piece);
    }
    if (!r->visited && !doc_run_visit(w, r, *t)) {
        return false;
    }
    from = r->at > 0 ? doc_run_map_offset(r, r->at) : 0;
    r->at += t->text.n;
    to = r->at > 0 ? doc_run_map_offset(r, r->at) : 0;
    if (to > from) {
        buf_add(&w->piece, r->after.p + from, to - from);
    }
    return true;
}

/* --- values --- */

static void doc_text(struct doc_walk *w, yyjson_val *v, const struct doc_context *p)
{
    struct doc_text t = p->text;

    t.text = doc_raw(v);
    t.at = (size_t)(t.text.p - w->copy);
    if (p->hidden) {
        doc_put(w, t.at, doc_string_end(w->json, t.at), SLICE(""));
        return;
    }
    if (!t.data && !t.part && p->run == NULL &&
        (doc_is_name(p->key) || doc_is_file(p->key, t.text))) {
        return;
    }
    if (!doc_visit(w, p->run, &t)) {
        w->refused = true;
    } else if (!slice_eq(buf_slice(&w->piece), t.text)) {
        bool number = yyjson_is_raw(v);
        doc_replace(w, number ? t.at : t.at - 1,
                    number ? t.at + t.text.n : doc_string_end(w->json, t.at) + 1,
                    buf_slice(&w->piece));
    }
}

static void doc_number(struct doc_walk *w, yyjson_val *v, const struct doc_context *p)
{
    struct slice raw = slice_of(yyjson_get_raw(v), yyjson_get_len(v));
    size_t at = (size_t)(raw.p - w->copy);
    char space[SLICE_U64_BYTES];
    uint64_t n;

    if (p->hidden) {
        doc_put(w, at, at + raw.n, SLICE("0"));
    } else if (p->text.data && w->edit->members) {
        doc_text(w, v, p);
    } else if (w->edit->number != 0 && slice_eq(p->key, SLICE("sequence_number")) &&
               scan_u64(raw, INT64_MAX, &n) == 0) {
        doc_put(w, at, at + raw.n, slice_u64(n + (uint64_t)w->edit->number, space));
    }
}

/* --- assigning fragments to texts --- */

static uint64_t doc_mix(uint64_t text_id, struct slice s)
{
    return slice_hash(s, text_id);
}

struct slice doc_raw(yyjson_val *v)
{
    return yyjson_is_raw(v) ? slice_of(yyjson_get_raw(v), yyjson_get_len(v)) : json_slice(v);
}

/* Some providers send an empty finish reason in every event. */
static bool doc_ends(yyjson_val *o)
{
    struct slice google = json_slice(yyjson_obj_get(o, "finishReason"));

    return json_slice(yyjson_obj_get(o, "finish_reason")).n > 0 ||
           (google.n > 0 && !slice_eq(google, SLICE("FINISH_REASON_UNSPECIFIED")));
}

/* Records the fields of @o that apply to everything inside it. */
static void doc_object(const struct doc_walk *w, yyjson_val *o, struct doc_context *p)
{
    static const char *const id_fields[] = {"index", "output_index", "content_index",
                                            "summary_index", "item_id"};
    struct doc_text *t = &p->text;
    struct slice type = json_slice(yyjson_obj_get(o, "type"));
    yyjson_val *index = yyjson_obj_get(o, "index");

    for (size_t i = 0; i < ARRAY_LEN(id_fields); i++) {
        t->text_id = doc_mix(t->text_id, doc_raw(yyjson_obj_get(o, id_fields[i])));
    }
    if (w->edit->empty != NULL) {
        empty_response_observe(w->edit->empty, o);
    }
    if (type.n > 0) {
        (void)slice_copy_str(type, t->type, sizeof t->type);
    }
    if (t->place.role == SPEC_ROLE_USER && turns_is_result(o)) {
        t->place.role = SPEC_ROLE_TOOL;
    }
    if (w->edit->kind != DOC_EVENT) {
        t->reasoning = t->reasoning || doc_is_reasoning(o);
        return;
    }
    if (slice_eq(p->key, SLICE("tool_calls")) || slice_eq(p->key, SLICE("reasoning_details"))) {
        (void)slice_copy_str(doc_raw(index), t->tool, sizeof t->tool);
    } else if (index != NULL) {
        (void)slice_copy_str(doc_raw(index), t->index, sizeof t->index);
    }
    if (doc_is_reasoning(o)) {
        t->reasoning = true;
        t->text_id++;
    }
    if (doc_ends(o)) {
        t->ends = true;
        if (w->edit->on_end != NULL) {
            w->edit->on_end(w->edit->arg, t->index);
        }
    }
}

static bool doc_opens(struct slice key)
{
    return slice_eq(key, SLICE("content_block"));
}

/* Returns whether @key holds a fragment of a streamed text. */
static bool doc_is_part(const struct doc_context *p, struct slice key)
{
    static const char *const parts[] = {"content", "text",      "reasoning_content", "reasoning",
                                        "refusal", "arguments", "thinking",          "partial_json",
                                        "input",   "summary",   "transcript"};

    return slice_eq(key, SLICE("delta")) || (p->in_delta && doc_in(key, parts, ARRAY_LEN(parts))) ||
           (doc_opens(p->key) &&
            (slice_eq(key, SLICE("text")) || slice_eq(key, SLICE("thinking")))) ||
           (slice_eq(key, SLICE("text")) &&
            (slice_eq(p->key, SLICE("parts")) || slice_eq(p->key, SLICE("choices"))));
}

/* Returns @key as a static string, because it must outlive the event. */
static const char *doc_parent_name(struct slice key)
{
    static const char *const parents[] = {
        "delta", "choices",           "function", "custom",  "function_call",
        "audio", "reasoning_details", "content",  "thinking"};

    for (size_t i = 0; i < ARRAY_LEN(parents); i++) {
        if (slice_eq(key, slice_str(parents[i]))) {
            return parents[i];
        }
    }
    return "";
}

/* --- traversal --- */

static void doc_value(struct doc_walk *w, yyjson_val *v, struct doc_context *p);

/* Returns whether @value is tool or user data, whose member names have no special meaning. */
static bool doc_is_data(const struct doc_context *p, struct slice type, struct slice key,
                        yyjson_val *value)
{
    return slice_eq(key, SLICE("args")) ||
           (slice_eq(key, SLICE("arguments")) && yyjson_is_obj(value)) ||
           (slice_eq(key, SLICE("input")) && type.n > 0 && yyjson_is_obj(value)) ||
           (slice_eq(key, SLICE("response")) && (slice_eq(p->key, SLICE("functionResponse")) ||
                                                 slice_eq(p->key, SLICE("function_response")))) ||
           (slice_eq(p->key, SLICE("variables")) && yyjson_is_str(value));
}

static void doc_data_member(struct doc_walk *w, yyjson_val *key, yyjson_val *value,
                            const struct doc_context *p)
{
    struct doc_context child = *p;

    child.key = json_slice(key);
    child.text.key[0] = 0;
    child.text.name = SLICE("");
    if (w->edit->members && !w->refused) {
        doc_text(w, key, &child);
    }
    child.text.name = child.key;
    (void)slice_copy_str(child.key, child.text.key, sizeof child.text.key);
    doc_value(w, value, &child);
}

static void doc_member(struct doc_walk *w, yyjson_val *o, struct slice key, yyjson_val *value,
                       const struct doc_context *p)
{
    struct doc_context child = *p;
    struct slice type = json_slice(yyjson_obj_get(o, "type"));

    if (w->edit->kind == DOC_REQUEST ? p->depth == 1 && doc_is_setting(key)
                                     : doc_is_metadata(w, o, key, p->depth)) {
        return;
    }
    if (p->depth == 1 && w->edit->places) {
        child.text.place = turns_of_member(key);
    }
    if (p->text.after.n > 0 && !slice_eq(key, SLICE("text")) && !blocks_is_list(key)) {
        child.text.after.n = 0;
    }
    child.text.data = doc_is_data(p, type, key, value);
    child.loose = w->edit->kind == DOC_REQUEST && doc_holds_loose_data(o, key);
    /* Skip image and audio bytes, but not a plain-text document. */
    if (slice_eq(key, SLICE("data")) && !child.text.data && !slice_eq(type, SLICE("text"))) {
        return;
    }
    if (slice_eq(key, SLICE("logprobs")) && w->edit->kind != DOC_REQUEST) {
        if (!w->edit->hide_logprobs) {
            return;
        }
        child.hidden = true;
    }
    child.text.part = w->edit->kind == DOC_EVENT && yyjson_is_str(value) && doc_is_part(p, key);
    child.text.parent = child.text.part ? doc_parent_name(p->key) : "";
    child.in_delta = p->in_delta || slice_eq(key, SLICE("delta"));
    /* Anthropic's deltas continue the text that their block started with. */
    child.text.text_id = doc_mix(p->text.text_id, doc_opens(key) ? SLICE("delta") : key);
    child.run = p->run != NULL && value == yyjson_obj_get(o, "text") ? p->run : NULL;
    (void)slice_copy_str(key, child.text.key, sizeof child.text.key);
    child.key = key;
    doc_value(w, value, &child);
}

/* Reasoning and content form separate runs. A part without text ends both. */
static void doc_parts(struct doc_walk *w, yyjson_val *v, const struct doc_context *p)
{
    struct doc_run runs[2] = {{.visited = false}};
    yyjson_arr_iter next = yyjson_arr_iter_with(v), here = next;

    for (size_t i = 0; i < ARRAY_LEN(runs); i++) {
        buf_init(&runs[i].before, DOC_BYTES_MAX);
        buf_init(&runs[i].after, DOC_BYTES_MAX);
    }
    for (yyjson_val *part; (part = yyjson_arr_iter_next(&next)) != NULL; here = next) {
        struct doc_context child = *p;
        if (yyjson_is_str(yyjson_obj_get(part, "text"))) {
            child.run = &runs[doc_is_reasoning(part)];
            child.run->parts = here;
        } else {
            runs[0].visited = runs[1].visited = false;
        }
        doc_value(w, part, &child);
    }
    for (size_t i = 0; i < ARRAY_LEN(runs); i++) {
        buf_deinit(&runs[i].before);
        buf_deinit(&runs[i].after);
    }
}

static void doc_where(struct doc_walk *w, struct slice key, size_t index)
{
    if (!w->refused) {
        char digits[SLICE_U64_BYTES];
        char *to;
        key.n = key.n < 32 ? key.n : 32;
        to = slice_put(w->edit->where, slice_of(key.p, slice_find(key, 0)));
        *slice_put(slice_put(to, SLICE(".")), slice_u64(index, digits)) = 0;
    }
}

/* Returns how many elements of its list the number @v stands for. */
static size_t doc_count_elements(struct doc_walk *w, yyjson_val *v)
{
    const size_t at = (size_t)(yyjson_get_raw(v) - w->copy);
    const struct doc_edit *e = w->edit;

    while (w->gap < e->n_gaps && e->gaps[w->gap].at < at) {
        w->gap++;
    }
    return w->gap < e->n_gaps && e->gaps[w->gap].at == at ? e->gaps[w->gap].n : 1;
}

static void doc_array(struct doc_walk *w, yyjson_val *v, const struct doc_context *p)
{
    bool is_list = p->depth == 2 && w->edit->places && turns_is_list(p->key);
    bool seams = w->edit->seams && !p->text.data &&
                 (yyjson_arr_size(v) > 1 || p->text.after.n > 0) && blocks_is_list(p->key);
    size_t last = is_list ? turns_last(v) : 0;
    yyjson_arr_iter rest = yyjson_arr_iter_with(v);
    char space[BLOCKS_AFTER_BYTES];
    yyjson_val *value;

    for (size_t i = 0, no = 0; (value = yyjson_arr_iter_next(&rest)) != NULL; i++) {
        struct doc_context child = *p;
        if (p->depth == 2 && yyjson_is_raw(value)) { /* A number there is never checked. */
            no += doc_count_elements(w, value);
        } else if (p->depth == 2) {
            doc_where(w, p->key, no++);
        }
        if (is_list) {
            child.text.place = turns_of_message(value, i, last);
        }
        if (seams) {
            child.text.after = blocks_after(value, rest, p->text.after, space);
        }
        doc_value(w, value, &child);
    }
}

/* Writes @text in place of the signature at @at, which is or will be at @out_at in the output. */
static void doc_void_signature(struct doc_walk *w, size_t at, size_t out_at, struct slice text)
{
    size_t n = doc_string_end(w->json, at) - at, tail;

    if (at >= w->done) {
        doc_put(w, at, at + n, text);
    } else if (!w->out->full && buf_reserve(w->out, text.n) != NULL) {
        tail = w->out->n - out_at - n;
        memmove(w->out->p + out_at + text.n, w->out->p + out_at + n, tail);
        memcpy(w->out->p + out_at, text.p, text.n);
        w->out->n = out_at + text.n + tail;
    }
}

static void doc_members(struct doc_walk *w, yyjson_val *o, struct doc_context *p)
{
    struct slice void_text;
    yyjson_val *signature = blocks_signature(o, &void_text), *key, *value;
    size_t i, n, done = w->done, at = 0, out_at = 0;
    bool altered;

    /* A message is remembered as clean by its own bytes, so the request around it has no say. */
    if (w->edit->kind != DOC_REQUEST || p->depth > 1) {
        doc_object(w, o, p);
    }
    if (signature != NULL) {
        at = (size_t)(yyjson_get_str(signature) - w->copy);
        p->text.is_signed = p->text.ends = true;
    }
    yyjson_obj_foreach(o, i, n, key, value)
    {
        if (value == signature) {
            out_at = w->out->n + at - w->done;
        } else {
            doc_member(w, o, json_slice(key), value, p);
        }
    }
    if (signature == NULL || w->refused) {
        return;
    }
    altered = w->edit->on_signature != NULL && w->edit->on_signature(w->edit->arg);
    if (altered || w->done != done) {
        doc_void_signature(w, at, out_at, void_text);
    }
}

static void doc_value(struct doc_walk *w, yyjson_val *v, struct doc_context *p)
{
    yyjson_val *key, *value;
    size_t i, n;

    if (++p->depth > DOC_DEPTH_MAX) {
        w->refused = true;
    }
    if (w->refused) {
        return;
    }
    if (p->depth == 2 && !yyjson_is_arr(v)) {
        (void)slice_copy_str(p->key, w->edit->where, sizeof w->edit->where);
    }
    p->text.data = p->text.data || (p->loose && yyjson_is_obj(v) && !doc_is_block(v));
    if (yyjson_is_str(v)) {
        doc_text(w, v, p);
    } else if (yyjson_is_raw(v)) {
        doc_number(w, v, p);
    } else if (yyjson_is_obj(v) && p->text.data) {
        yyjson_obj_foreach(v, i, n, key, value)
        {
            doc_data_member(w, key, value, p);
        }
    } else if (yyjson_is_obj(v)) {
        doc_members(w, v, p);
    } else if (yyjson_arr_size(v) > 1 && slice_eq(p->key, SLICE("parts")) && !p->text.data &&
               w->edit->kind != DOC_REQUEST) {
        doc_parts(w, v, p);
    } else if (yyjson_is_arr(v)) {
        doc_array(w, v, p);
    }
}

enum doc_result doc_edit(struct doc_edit *e, struct slice json, struct buf *out)
{
    struct doc_walk w = {.edit = e, .json = json, .out = out};
    struct doc_context top = {.depth = 0};
    char *copy = mem_alloc(json.n + JSON_ROOM);
    size_t before = out->n;
    yyjson_doc *doc;

    memcpy(copy, json.p, json.n);
    if (json_parse_in_place(copy, json.n, &doc) != 0) {
        mem_free(copy);
        return DOC_INVALID;
    }
    w.copy = copy;
    buf_init(&w.piece, DOC_BYTES_MAX);
    doc_value(&w, yyjson_doc_get_root(doc), &top);
    if (w.changed && !w.refused) {
        buf_add(out, json.p + w.done, json.n - w.done);
    }
    yyjson_doc_free(doc);
    mem_free(copy);
    buf_deinit(&w.piece);
    if (w.refused || out->full) {
        out->n = before;
        return DOC_BLOCKED;
    }
    return w.changed ? DOC_CHANGED : DOC_UNCHANGED;
}
