/* The table has pandas' "table" orientation. Each column's name starts with its position, as in
 * "3_name", so a name may occur twice, and the index comes first. Columns are added as spans bring
 * them, and a line leaves out those that it has no value for. */
#include "node/telemetry/formats/phoenix/frame.h"

#include "base/body/body.h"
#include "base/check.h"
#include "base/mem.h"
#include "base/strmap.h"
#include "node/telemetry/formats/phoenix/attrs.h"
#include "node/telemetry/formats/phoenix/phoenix.h"
#include "node/telemetry/formats/phoenix/where.h"

#define FRAME_NAMES_MAX 256 /* In each of select, explode, concat and rename. */
#define FRAME_NAME_MAX  1024
#define FRAME_BYTES_MAX (1u << 30)

enum { HAS_STRING = 1, HAS_INTEGER = 2, HAS_FRACTION = 4, HAS_OTHER = 8, HAS_TIME = 16 };

struct frame_column {
    struct slice key; /* The position and the name. */
    unsigned has;
    size_t n;    /* The lines with a value. */
    size_t line; /* The last line that has it, counted from 1. */
};

struct frame_list { /* The argument of explode or concat. */
    struct slice path;
    yyjson_val *members; /* Maps column names to paths in the list's entries. May be NULL. */
};

struct frame {
    struct arena arena;
    yyjson_val *select, *rename, *filter;
    struct frame_list explode, concat;
    struct slice index, separator;
    struct frame_column *indexes[2];
    size_t n_indexes, n_lines;
    struct strmap columns;
    struct buf data;
    struct jsonw w;
};

struct frame_span {
    const struct row *row;
    struct attrs attrs;
    struct arena arena;
};

static const char *const frame_usual[] = {"name",
                                          "span_kind",
                                          "parent_id",
                                          "start_time",
                                          "end_time",
                                          "status_code",
                                          "status_message",
                                          "events",
                                          "context.span_id",
                                          "context.trace_id",
                                          "attributes.openinference.span.kind",
                                          "attributes.llm.model_name",
                                          "attributes.llm.provider",
                                          "attributes.input.value",
                                          "attributes.output.value",
                                          "attributes.session.id",
                                          "attributes.user.id",
                                          "attributes.llm.token_count.prompt",
                                          "attributes.llm.token_count.completion",
                                          "attributes.llm.token_count.prompt_details.cache_read"};

/* --- names --- */

static struct slice frame_unalias(struct slice name)
{
    return slice_eq(name, SLICE("span_id"))    ? SLICE("context.span_id")
           : slice_eq(name, SLICE("trace_id")) ? SLICE("context.trace_id")
                                               : name;
}

/* Turns attributes['a']['b'] into a.b. */
static struct slice frame_path(struct slice key, struct arena *a)
{
    const struct slice prefix = SLICE("attributes.");
    char *path = arena_alloc(a, key.n + 1);
    size_t n = 0;

    for (size_t i = 0; i < key.n; i++) {
        if (key.p[i] != ']' && key.p[i] != '\'' && key.p[i] != '"') {
            path[n++] = key.p[i] == '[' ? '.' : key.p[i];
        }
    }
    return slice_starts(slice_of(path, n), prefix) ? slice_of(path + prefix.n, n - prefix.n)
                                                   : slice_of(path, n);
}

static struct slice frame_key(yyjson_val *projection)
{
    return json_slice(yyjson_obj_get(projection, "key"));
}

static struct frame_column *frame_column_new(struct frame *f, struct slice name, size_t position)
{
    struct frame_column *c = arena_zalloc(&f->arena, sizeof *c);

    c->key = slice_str(arena_printf(&f->arena, "%zu_%.*s", position, SLICE_FMT(name)));
    return c;
}

static struct frame_column *frame_column(struct frame *f, struct slice name)
{
    struct frame_column *c;
    yyjson_val *renamed;

    name = frame_unalias(name);
    c = strmap_get(&f->columns, name);
    if (c == NULL) {
        renamed = yyjson_obj_getn(f->rename, name.p, name.n);
        if (renamed == NULL && slice_starts(name, SLICE("context."))) {
            renamed = yyjson_obj_getn(f->rename, name.p + 8, name.n - 8);
        }
        c = frame_column_new(f, renamed != NULL ? json_slice(renamed) : name,
                             f->n_indexes + f->columns.n_live);
        (void)strmap_put(&f->columns, name, c);
    }
    return c;
}

/* --- the query --- */

static bool frame_is_plain(const struct frame *f)
{
    return yyjson_obj_size(f->select) + f->explode.path.n + f->concat.path.n == 0;
}

static const char *frame_key_fault(struct slice key)
{
    return key.n == 0 || key.n > FRAME_NAME_MAX      ? "expected a key of 1 to 1024 bytes"
           : slice_starts(key, SLICE("cumulative_")) ? "cumulative token counts are not supported"
           : slice_starts(key, SLICE("evals[")) || slice_starts(key, SLICE("annotations["))
               ? "annotations are not columns; read them with get_span_annotations()"
               : NULL;
}

/* Checks an object whose values are strings, or projections. */
static const char *frame_names_fault(yyjson_val *names, bool projections)
{
    const char *fault = NULL;
    yyjson_val *name, *v;
    size_t i, n;

    if (names != NULL && !yyjson_is_null(names) &&
        (!yyjson_is_obj(names) || yyjson_obj_size(names) > FRAME_NAMES_MAX)) {
        return "expected an object of at most 256 names";
    }
    yyjson_obj_foreach(names, i, n, name, v)
    {
        fault = fault != NULL ? fault : frame_key_fault(projections ? frame_key(v) : json_slice(v));
        fault = fault != NULL ? fault : frame_key_fault(json_slice(name));
    }
    return fault;
}

static const char *frame_read_member(struct frame *f, yyjson_val *key, yyjson_val *v)
{
    const bool explodes = yyjson_equals_str(key, "explode");
    const char *fault = frame_key_fault(frame_key(v));

    if (yyjson_equals_str(key, "select")) {
        f->select = v;
        return frame_names_fault(v, true);
    }
    if (yyjson_equals_str(key, "rename")) {
        f->rename = v;
        return frame_names_fault(v, false);
    }
    if (yyjson_equals_str(key, "filter")) {
        f->filter = yyjson_obj_get(v, "condition");
        return yyjson_is_str(f->filter) ? NULL : "expected a condition";
    }
    if (yyjson_equals_str(key, "index")) {
        f->index = frame_unalias(frame_key(v));
        return fault;
    }
    if (!explodes && !yyjson_equals_str(key, "concat")) {
        return "not a part of a span query";
    }
    *(explodes ? &f->explode : &f->concat) =
        (struct frame_list){frame_path(frame_key(v), &f->arena), yyjson_obj_get(v, "kwargs")};
    if (!explodes && yyjson_is_str(yyjson_obj_get(v, "separator"))) {
        f->separator = json_slice(yyjson_obj_get(v, "separator"));
        fault = f->separator.n > FRAME_NAME_MAX ? "the separator exceeds 1024 bytes" : fault;
    }
    return fault != NULL ? fault : frame_names_fault(yyjson_obj_get(v, "kwargs"), false);
}

/* The columns that are known in advance exist even in an empty table. */
static void frame_declare(struct frame *f)
{
    yyjson_val *const named[] = {f->select, f->concat.members, f->explode.members}, *name, *v;
    size_t i, n;

    f->indexes[f->n_indexes++] = frame_column_new(f, f->index, 0);
    if (f->explode.path.n > 0) {
        f->indexes[f->n_indexes++] = frame_column_new(
            f,
            slice_eq(f->explode.path, SLICE("retrieval.documents")) ? SLICE("document_position")
                                                                    : SLICE("position"),
            1);
    }
    for (i = 0; frame_is_plain(f) && i < ARRAY_LEN(frame_usual); i++) {
        const struct slice usual = slice_str(frame_usual[i]);

        frame_column(f, usual)->has = slice_ends(usual, SLICE("_time")) ? HAS_TIME : 0;
    }
    for (size_t k = 0; k < ARRAY_LEN(named); k++) {
        yyjson_obj_foreach(named[k], i, n, name, v)
        {
            if (k > 0 || !slice_eq(frame_unalias(json_slice(name)), f->index)) {
                (void)frame_column(f, json_slice(name));
            }
        }
    }
}

int frame_new(yyjson_val *query, struct frame **ret, struct errmsg *err)
{
    struct frame *f = mem_zalloc(sizeof *f);
    const char *fault = yyjson_is_obj(query) ? NULL : "expected an object";
    yyjson_val *key, *v, *at = NULL;
    size_t i, n;

    arena_init(&f->arena, NULL);
    strmap_init(&f->columns);
    buf_init(&f->data, FRAME_BYTES_MAX);
    jsonw_init(&f->w, &f->data);
    jsonw_arr(&f->w);
    f->index = SLICE("context.span_id");
    f->separator = SLICE("\n\n");
    yyjson_obj_foreach(query, i, n, key, v)
    {
        if (fault == NULL && !yyjson_is_null(v)) {
            fault = frame_read_member(f, key, v);
            at = key;
        }
    }
    if (fault != NULL) {
        errmsg_set(err, "%s: %s", at != NULL ? yyjson_get_str(at) : "query", fault);
        frame_free(f);
        return Q_EINVAL;
    }
    frame_declare(f);
    *ret = f;
    return 0;
}

void frame_free(struct frame *f)
{
    if (f != NULL) {
        buf_deinit(&f->data);
        strmap_deinit(&f->columns);
        arena_deinit(&f->arena);
        mem_free(f);
    }
}

/* Spans without the list give no line, so they must not count towards the limit. A list inside
 * another value cannot be told from its key, so only OpenInference's lists are filtered by. */
static void frame_require(struct jsonw *w, struct slice path)
{
    if (slice_starts(path, SLICE("retrieval.")) || slice_starts(path, SLICE("reranker.")) ||
        slice_starts(path, SLICE("embedding."))) {
        where_text(w, "metadata_key", "starts_with", path);
    }
}

int frame_filters(const struct frame *f, struct jsonw *w, struct errmsg *err)
{
    const struct slice condition = slice_trim(json_slice(f->filter));

    frame_require(w, f->explode.path.n > 0 ? f->explode.path : f->concat.path);
    if (condition.n > 0 && where_condition(w, condition, err) != 0) {
        errmsg_wrap(err, "filter");
        return Q_EINVAL;
    }
    return 0;
}

/* --- values --- */

static struct slice frame_written(struct frame_span *s, uint64_t time_us, bool events)
{
    struct slice json;
    struct jsonw w;
    struct buf b;

    buf_init(&b, FRAME_BYTES_MAX);
    jsonw_init(&w, &b);
    if (events) {
        phoenix_write_events(&w, s->row);
    } else {
        row_json_time(&w, "", time_us);
    }
    json = arena_slice(&s->arena, buf_slice(&b));
    buf_deinit(&b);
    return events ? json : slice_of(json.p + 3, json.n - 3); /* Without the empty key. */
}

static struct slice frame_value(struct frame_span *s, struct slice key, unsigned *has)
{
    const struct row *r = s->row;
    const struct {
        const char *name;
        struct slice text;
    } texts[] = {{"name", phoenix_name(r)},
                 {"span_kind", slice_str(phoenix_kind(r))},
                 {"status_code", slice_str(phoenix_status(r))},
                 {"status_message", r->why},
                 {"parent_id", r->parent},
                 {"context.span_id", r->id},
                 {"context.trace_id", phoenix_trace(r)}};

    key = frame_unalias(key);
    if (slice_eq(key, SLICE("parent_id")) && r->parent.n == 0) {
        return SLICE("null");
    }
    for (size_t i = 0; i < ARRAY_LEN(texts); i++) {
        if (slice_eq(key, slice_str(texts[i].name))) {
            return attrs_quote(texts[i].text, &s->arena);
        }
    }
    if (slice_eq(key, SLICE("start_time")) || slice_eq(key, SLICE("end_time"))) {
        *has |= HAS_TIME;
        return frame_written(s, r->at_us + (key.p[0] == 'e' ? r->total_us : 0), false);
    }
    if (slice_eq(key, SLICE("latency_ms"))) {
        return slice_str(arena_printf(&s->arena, "%llu.%03u",
                                      (unsigned long long)r->total_us / 1000,
                                      (unsigned)(r->total_us % 1000)));
    }
    if (slice_eq(key, SLICE("events"))) {
        return frame_written(s, 0, true);
    }
    return attrs_json(slice_eq(key, SLICE("attributes"))
                          ? s->attrs
                          : attrs_at(s->attrs, frame_path(key, &s->arena), &s->arena),
                      ATTRS_NESTED, &s->arena);
}

/* The first value that a line gives a column stays. */
static void frame_put(struct frame *f, struct frame_column *c, struct slice json)
{
    const enum body_type type = body_type(body_of_text(json));
    int64_t integer;

    if (c->line == f->n_lines) {
        return;
    }
    c->line = f->n_lines;
    jsonw_key_slice(&f->w, c->key);
    jsonw_raw(&f->w, json);
    if (type == BODY_NULL) {
        return;
    }
    c->n++;
    if (type == BODY_NUMBER) {
        c->has |= scan_i64(json, -INT64_MAX, INT64_MAX, &integer) == 0 ? HAS_INTEGER : HAS_FRACTION;
    } else {
        c->has |= type == BODY_STRING ? HAS_STRING : HAS_OTHER;
    }
}

static void frame_put_key(struct frame *f, struct frame_span *s, struct frame_column *c,
                          struct slice key)
{
    frame_put(f, c, frame_value(s, key, &c->has));
}

/* --- lines --- */

static void frame_join(const struct frame *f, yyjson_val *v, struct arena *a, size_t *n,
                       struct buf *out)
{
    if (v != NULL && !yyjson_is_null(v)) {
        buf_add_slice(out, (*n)++ > 0 ? f->separator : SLICE(""));
        buf_add_slice(out, yyjson_is_str(v) ? json_slice(v) : attrs_text(v, a));
    }
}

/* Joins the entries of @list, or what they have at @path. */
static struct slice frame_concat(struct frame *f, struct frame_span *s, struct attrs list,
                                 struct slice path)
{
    struct slice name, json;
    struct attrs entry;
    yyjson_val *one;
    yyjson_doc *doc;
    size_t i, n, joined = 0;
    struct buf out;

    buf_init(&out, FRAME_BYTES_MAX / 8);
    if (path.n == 0 && json_parse_loose_raw(attrs_json(list, ATTRS_NESTED, &s->arena), &doc) == 0) {
        yyjson_arr_foreach(yyjson_doc_get_root(doc), i, n, one)
        {
            frame_join(f, one, &s->arena, &joined, &out);
        }
        yyjson_doc_free(doc);
    }
    while (path.n > 0 && attrs_next(&list, ATTRS_NESTED, &name, &entry)) {
        json = attrs_json(attrs_at(entry, path, &s->arena), ATTRS_NESTED, &s->arena);
        if (json_parse_loose_raw(json, &doc) == 0) {
            frame_join(f, yyjson_doc_get_root(doc), &s->arena, &joined, &out);
            yyjson_doc_free(doc);
        }
    }
    json = joined > 0 ? attrs_quote(buf_slice(&out), &s->arena) : SLICE("null");
    buf_deinit(&out);
    return json;
}

static void frame_line_begin(struct frame *f, struct frame_span *s, struct attrs joined)
{
    yyjson_val *name, *v;
    size_t i, n;

    f->n_lines++;
    jsonw_obj(&f->w);
    frame_put_key(f, s, f->indexes[0], f->index);
    yyjson_obj_foreach(f->select, i, n, name, v)
    {
        if (!slice_eq(frame_unalias(json_slice(name)), f->index)) {
            frame_put_key(f, s, frame_column(f, json_slice(name)), frame_key(v));
        }
    }
    yyjson_obj_foreach(f->concat.members, i, n, name, v)
    {
        frame_put(f, frame_column(f, json_slice(name)), frame_concat(f, s, joined, json_slice(v)));
    }
    if (f->concat.path.n > 0 && yyjson_obj_size(f->concat.members) == 0) {
        frame_put(f, frame_column(f, f->concat.path), frame_concat(f, s, joined, SLICE("")));
    }
}

static void frame_put_members(struct frame *f, struct frame_span *s, struct attrs all,
                              struct slice prefix)
{
    struct attrs member;
    struct slice name;

    while (attrs_next(&all, ATTRS_CONVENTIONS, &name, &member)) {
        frame_put(f, frame_column(f, slice_str(arena_join(&s->arena, prefix, name))),
                  attrs_json(member, ATTRS_CONVENTIONS, &s->arena));
    }
}

static void frame_explode(struct frame *f, struct frame_span *s, struct attrs joined,
                          size_t bytes_max)
{
    struct attrs list = attrs_at(s->attrs, f->explode.path, &s->arena), entry;
    const bool is_list = attrs_is_list(list);
    struct slice position;
    yyjson_val *name, *v;
    uint64_t number;
    size_t i, n;

    while (is_list && f->data.n <= bytes_max &&
           attrs_next(&list, ATTRS_NESTED, &position, &entry)) {
        frame_line_begin(f, s, joined);
        ASSERT(scan_u64(position, UINT32_MAX, &number) == 0);
        frame_put(f, f->indexes[1], slice_str(arena_u64(&s->arena, number)));
        yyjson_obj_foreach(f->explode.members, i, n, name, v)
        {
            frame_put(
                f, frame_column(f, json_slice(name)),
                attrs_json(attrs_at(entry, json_slice(v), &s->arena), ATTRS_NESTED, &s->arena));
        }
        if (n == 0) {
            frame_put_members(f, s, entry, SLICE(""));
        }
        jsonw_obj_end(&f->w);
    }
}

bool frame_add(struct frame *f, const struct row *span, size_t bytes_max)
{
    struct frame_span s = {.row = span};
    struct attrs joined = {.n = 0};

    arena_init(&s.arena, NULL);
    s.attrs = attrs_of_span(span, false, &s.arena);
    if (f->concat.path.n > 0) {
        joined = attrs_at(s.attrs, f->concat.path, &s.arena);
    }
    if (f->explode.path.n > 0) {
        frame_explode(f, &s, joined, bytes_max);
    } else if (f->concat.path.n == 0 || attrs_json(joined, ATTRS_NESTED, &s.arena).p[0] == '[') {
        frame_line_begin(f, &s, joined);
        for (size_t i = 0; frame_is_plain(f) && i < ARRAY_LEN(frame_usual); i++) {
            frame_put_key(f, &s, frame_column(f, slice_str(frame_usual[i])),
                          slice_str(frame_usual[i]));
        }
        if (frame_is_plain(f)) {
            frame_put_members(f, &s, s.attrs, SLICE("attributes."));
        }
        jsonw_obj_end(&f->w);
    }
    arena_deinit(&s.arena);
    return f->data.n <= bytes_max && !f->data.full;
}

/* pandas has no integers with gaps. */
static void frame_write_field(const struct frame *f, const struct frame_column *c, struct jsonw *w)
{
    const bool numeric = c->has != 0 && (c->has & ~(unsigned)(HAS_INTEGER | HAS_FRACTION)) == 0;

    jsonw_obj(w);
    jsonw_kslice(w, "name", c->key);
    jsonw_kstr(w, "type",
               (c->has & HAS_TIME) != 0                      ? "datetime"
               : c->has == HAS_INTEGER && c->n == f->n_lines ? "integer"
               : numeric                                     ? "number"
               : c->has == HAS_STRING                        ? "string"
                                                             : "any");
    if ((c->has & HAS_TIME) != 0) {
        jsonw_kstr(w, "tz", "UTC");
    }
    jsonw_obj_end(w);
}

void frame_write(struct frame *f, struct buf *out)
{
    const struct strmap_entry *e;
    struct jsonw w;

    jsonw_arr_end(&f->w);
    jsonw_init(&w, out);
    jsonw_obj(&w);
    jsonw_key(&w, "schema");
    jsonw_obj(&w);
    jsonw_key(&w, "fields");
    jsonw_arr(&w);
    for (size_t i = 0; i < f->n_indexes; i++) {
        frame_write_field(f, f->indexes[i], &w);
    }
    for (size_t i = 0; (e = strmap_next(&f->columns, &i)) != NULL;) {
        frame_write_field(f, e->value, &w);
    }
    jsonw_arr_end(&w);
    jsonw_key(&w, "primaryKey");
    jsonw_arr(&w);
    for (size_t i = 0; i < f->n_indexes; i++) {
        jsonw_slice(&w, f->indexes[i]->key);
    }
    jsonw_arr_end(&w);
    jsonw_kstr(&w, "pandas_version", "1.4.0");
    jsonw_obj_end(&w);
    jsonw_key(&w, "data");
    jsonw_raw(&w, buf_slice(&f->data));
    jsonw_obj_end(&w);
}
