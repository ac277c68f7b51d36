#include "node/telemetry/formats/span_content.h"

#include <stdlib.h>

#include "base/body/body.h"
#include "base/check.h"
#include "base/jsonw.h"
#include "node/telemetry/store/row_content.h"

/* Nothing is added to a text beyond this, because row_add() will cut it anyway. */
#define CONTENT_ENOUGH_BYTES (3 * ROW_LONG_TEXT_BYTES_MAX)
#define CONTENT_TRACE_PREFIX "langfuse.trace.metadata."

struct member {     /* Of an object that is being written. */
    uint64_t group; /* Members are written by group, then in the order of the attributes. */
    struct slice key;
    const struct span_attr *attr;
    bool is_weak; /* Another member with its key wins. */
};

/* --- objects without repeated keys --- */

static void members_add(struct spans *s, struct member m)
{
    buf_add(&s->members, &m, sizeof m);
}

static int members_by_key(const void *a, const void *b)
{
    const struct member *x = a, *y = b;
    int by = (x->group > y->group) - (x->group < y->group);

    by = by != 0 ? by : slice_cmp(x->key, y->key);
    by = by != 0 ? by : y->is_weak - x->is_weak;
    return by != 0 ? by : (x->attr > y->attr) - (x->attr < y->attr);
}

static int members_by_place(const void *a, const void *b)
{
    const struct member *x = a, *y = b;

    return x->group != y->group ? (x->group > y->group ? 1 : -1)
                                : (x->attr > y->attr) - (x->attr < y->attr);
}

/* Returns the members that were added, of each key the last, and starts a new list. */
static const struct member *members_take(struct spans *s, size_t *ret_n)
{
    struct member *v = (struct member *)(void *)s->members.p;
    const size_t n = s->members.n / sizeof *v;

    *ret_n = 0;
    buf_clear(&s->members);
    if (n == 0) {
        return v;
    }
    qsort(v, n, sizeof *v, members_by_key);
    for (size_t i = 0; i < n; i++) {
        if (i + 1 == n || v[i].group != v[i + 1].group || !slice_eq(v[i].key, v[i + 1].key)) {
            v[(*ret_n)++] = v[i];
        }
    }
    qsort(v, *ret_n, sizeof *v, members_by_place);
    return v;
}

/* Some SDKs JSON-encode each value inside a string: "\"pro\"". */
static void member_write(struct spans *s, struct jsonw *w, const struct member *m)
{
    const struct slice value = row_cut(m->attr->value, ROW_LONG_TEXT_BYTES_MAX, &s->arena);
    const bool is_cut = value.n < m->attr->value.n;
    const char first = value.n > 0 ? value.p[0] : 0;
    yyjson_doc *doc;

    s->is_cut = s->is_cut || is_cut;
    if (w->out->n > CONTENT_ENOUGH_BYTES || m->key.n > ROW_TEXT_BYTES_MAX) {
        s->is_cut = true;
        return;
    }
    jsonw_key_slice(w, m->key);
    if (m->attr->is_json && !is_cut && first != '{' && first != '[') {
        jsonw_raw(w, value);
    } else if (!m->attr->is_text && body_type(body_of_text(value)) >= BODY_STRING &&
               json_parse_raw_numbers(value, &doc, NULL) == 0) {
        yyjson_doc_free(doc);
        jsonw_raw(w, value);
    } else {
        jsonw_slice(w, value);
    }
}

static void members_write(struct spans *s, struct jsonw *w)
{
    size_t n;
    const struct member *v = members_take(s, &n);

    jsonw_obj(w);
    for (size_t i = 0; i < n; i++) {
        member_write(s, w, &v[i]);
    }
    jsonw_obj_end(w);
}

/* --- metadata --- */

/* Strips the SDK's prefix, leaving the name that the application chose. */
static struct slice content_meta_key(struct slice key)
{
    static const char *const prefixes[] = {CONTENT_TRACE_PREFIX, "langfuse.observation.metadata.",
                                           "traceloop.association.properties.",
                                           "ai.telemetry.metadata."};

    for (size_t i = 0; i < ARRAY_LEN(prefixes); i++) {
        struct slice p = slice_str(prefixes[i]);
        if (slice_starts(key, p) && key.n > p.n) {
            return slice_of(key.p + p.n, key.n - p.n);
        }
    }
    return key;
}

static struct slice content_trace_meta(struct spans *s, const struct span *span)
{
    struct jsonw w;

    for (size_t i = 0; i < span->n_attrs; i++) {
        const struct span_attr *a = &span->attrs[i];
        if (slice_starts(a->key, SLICE(CONTENT_TRACE_PREFIX))) {
            members_add(s, (struct member){0, content_meta_key(a->key), a, false});
        }
    }
    if (s->members.n == 0) {
        return SLICE("");
    }
    buf_clear(&s->meta);
    jsonw_init(&w, &s->meta);
    members_write(s, &w);
    return arena_slice(&s->arena, buf_slice(&s->meta));
}

/* Messages come last, so that they are cut first, and so that a store can keep them apart. */
void span_content_meta(struct spans *s, const struct span *span, struct row *r)
{
    const struct member *v;
    uint64_t messages_at = 0;
    struct jsonw w;
    size_t n;

    r->trace_meta = content_trace_meta(s, span);
    for (size_t i = 0; i < span->n_attrs; i++) {
        const struct span_attr *a = &span->attrs[i];
        if (!a->is_taken) {
            const struct slice key = content_meta_key(a->key);
            members_add(s, (struct member){row_content_is_message(key), key, a,
                                           slice_starts(a->key, SLICE(CONTENT_TRACE_PREFIX))});
        }
    }
    v = members_take(s, &n);
    buf_clear(&s->meta);
    jsonw_init(&w, &s->meta);
    jsonw_obj(&w);
    for (size_t i = 0; i < n; i++) {
        messages_at = messages_at == 0 && v[i].group > 0 ? s->meta.n : messages_at;
        member_write(s, &w, &v[i]);
    }
    jsonw_obj_end(&w);
    r->meta = n > 0 ? buf_slice(&s->meta) : SLICE("");
    r->flags |= messages_at << ROW_META_CONTENT_SHIFT;
}

void span_content_mark(struct row *r)
{
    const bool was_marked = r->flags >> ROW_META_CONTENT_SHIFT != 0;
    struct body_iter it;
    uint64_t at = 1;

    r->flags &= UINT32_MAX;
    for (body_iter_init(&it, body_of_text(r->meta)); was_marked && body_next(&it);) {
        if (it.key.n > 0 && row_content_is_message(it.key)) {
            r->flags |= at << ROW_META_CONTENT_SHIFT;
            return;
        }
        at = body_offset(it.value) + body_size(it.value);
    }
}

/* --- lists of messages: "gen_ai.prompt.0.role", "llm.input_messages.0.message.content" --- */

static void content_add_dialog_member(struct spans *s, const struct span_attr *a, size_t prefix)
{
    struct slice rest = slice_of(a->key.p + prefix, a->key.n - prefix), no;
    uint64_t index;

    if (scan_token(&rest, '.', SLICE_U64_BYTES, &no) == 0 &&
        scan_u64(no, UINT32_MAX, &index) == 0) {
        rest = slice_starts(rest, SLICE("message.")) ? slice_of(rest.p + 8, rest.n - 8) : rest;
        members_add(s, (struct member){index, rest, a, false});
    }
}

static struct slice content_keep(struct spans *s, struct buf *list)
{
    const struct slice text = list->n > 2 ? arena_slice(&s->arena, buf_slice(list)) : SLICE("");

    buf_deinit(list);
    return text;
}

struct slice span_content_messages(struct spans *s, const struct span *span, const char *prefix)
{
    const struct slice start = slice_str(prefix);
    const struct member *v;
    struct jsonw w;
    struct buf list;
    size_t n;

    for (size_t i = 0; i < span->n_attrs; i++) {
        if (slice_starts(span->attrs[i].key, start)) {
            content_add_dialog_member(s, &span->attrs[i], start.n);
        }
    }
    v = members_take(s, &n);
    if (n == 0) {
        return SLICE("");
    }
    buf_init(&list, SPAN_JSON_BYTES_MAX);
    jsonw_init(&w, &list);
    jsonw_arr(&w);
    for (size_t i = 0; i < n; i++) {
        if (i == 0 || v[i].group != v[i - 1].group) {
            jsonw_obj(&w);
        }
        member_write(s, &w, &v[i]);
        if (i + 1 == n || v[i].group != v[i + 1].group) {
            jsonw_obj_end(&w);
        }
    }
    jsonw_arr_end(&w);
    return content_keep(s, &list);
}

/* --- events and links --- */

/* Starts the next object of @list. Returns false if the list is long enough. */
static bool content_begin_item(struct spans *s, struct buf *list, struct jsonw *w)
{
    s->is_cut = s->is_cut || list->n > CONTENT_ENOUGH_BYTES || s->part->n_dropped > 0;
    if (list->n > CONTENT_ENOUGH_BYTES) {
        return false;
    }
    if (list->n == 0) {
        jsonw_init(w, list);
        jsonw_arr(w);
    } else {
        jsonw_resume(w, list, true);
    }
    jsonw_obj(w);
    return true;
}

static void content_end_item(struct spans *s, struct jsonw *w)
{
    for (size_t i = 0; i < s->part->n_attrs; i++) {
        members_add(s, (struct member){0, s->part->attrs[i].key, &s->part->attrs[i], false});
    }
    jsonw_key(w, "attributes");
    members_write(s, w);
    jsonw_obj_end(w);
}

void spans_add_event(struct spans *s, struct slice name, uint64_t time_ns)
{
    struct jsonw w;

    if (content_begin_item(s, &s->events, &w)) {
        jsonw_kslice(&w, "name", row_cut(name, ROW_TEXT_BYTES_MAX, &s->arena));
        jsonw_ku64(&w, "time_us", time_ns / 1000);
        content_end_item(s, &w);
    }
}

void spans_add_link(struct spans *s, struct slice trace, struct slice id)
{
    struct jsonw w;

    if (span_is_id(trace) && span_is_id(id) && content_begin_item(s, &s->links, &w)) {
        jsonw_kslice(&w, "trace", trace);
        jsonw_kslice(&w, "span", id);
        content_end_item(s, &w);
    }
}

/* Writes an event such as "gen_ai.user.message" as a message of the @role. */
static void content_add_message(struct spans *s, struct jsonw *w, struct slice role,
                                yyjson_val *attributes)
{
    yyjson_val *key, *v;
    size_t i, n;

    jsonw_obj(w);
    if (yyjson_obj_get(attributes, "role") == NULL) {
        jsonw_kslice(w, "role", role);
    }
    yyjson_obj_foreach(attributes, i, n, key, v)
    {
        if (!yyjson_equals_str(key, "gen_ai.system") && !yyjson_equals_str(key, "event.name")) {
            jsonw_key_slice(w, json_slice(key));
            jsonw_raw(w, span_json(s, v));
        }
    }
    jsonw_obj_end(w);
}

static void content_take(struct spans *s, yyjson_val *attributes, const char *key, struct slice *to)
{
    if (to->n == 0) {
        *to = arena_slice(&s->arena, span_value(s, yyjson_obj_get(attributes, key)));
    }
}

/* The GenAI conventions have had three forms: one event with all messages, an event for each, and
 * events for the prompt and the completion. */
static void content_read_events(struct spans *s, yyjson_val *events, struct row *r)
{
    struct buf lists[2];
    struct jsonw w[2];
    yyjson_val *one;
    size_t i, n;

    for (i = 0; i < ARRAY_LEN(lists); i++) {
        buf_init(&lists[i], SPAN_JSON_BYTES_MAX);
        jsonw_init(&w[i], &lists[i]);
        jsonw_arr(&w[i]);
    }
    yyjson_arr_foreach(events, i, n, one)
    {
        const struct slice name = json_slice(yyjson_obj_get(one, "name"));
        yyjson_val *attributes = yyjson_obj_get(one, "attributes");
        if (slice_eq(name, SLICE("gen_ai.choice"))) {
            content_add_message(s, &w[1], SLICE("assistant"), attributes);
        } else if (slice_glob(SLICE("gen_ai.*.message"), name)) {
            content_add_message(s, &w[0], slice_of(name.p + 7, name.n - 15), attributes);
        }
        content_take(s, attributes, "gen_ai.input.messages", &r->input);
        content_take(s, attributes, "gen_ai.prompt", &r->input);
        content_take(s, attributes, "gen_ai.output.messages", &r->output);
        content_take(s, attributes, "gen_ai.completion", &r->output);
    }
    for (i = 0; i < ARRAY_LEN(lists); i++) {
        struct slice *to = i == 0 ? &r->input : &r->output, messages;
        jsonw_arr_end(&w[i]);
        messages = content_keep(s, &lists[i]);
        *to = to->n > 0 ? *to : messages;
    }
}

static struct slice content_end_list(struct buf *list)
{
    struct jsonw w;

    if (list->n == 0) {
        return SLICE("");
    }
    jsonw_resume(&w, list, true);
    jsonw_arr_end(&w);
    return buf_slice(list);
}

void span_content_events(struct spans *s, struct row *r)
{
    yyjson_doc *doc;

    r->events = content_end_list(&s->events);
    r->links = content_end_list(&s->links);
    if ((r->input.n == 0 || r->output.n == 0) &&
        body_may_have(body_of_text(r->events), "*gen_ai.*") &&
        json_parse_loose_raw(r->events, &doc) == 0) {
        content_read_events(s, yyjson_doc_get_root(doc), r);
        yyjson_doc_free(doc);
    }
}
