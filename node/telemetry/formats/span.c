/* One span becomes one row. Attributes listed in attrs.def fill row fields, and the rest go into
 * the metadata under their own names. */
#include "node/telemetry/formats/span.h"

#include <string.h>

#include "base/check.h"
#include "base/json.h"
#include "base/money.h"

#define SPAN_META_BYTES ROW_TEXT_BYTES_MAX
#define SPAN_MESSAGES   64 /* The most messages in a list that is flattened into attributes. */
#define SPAN_HEX_MAX    64 /* Langfuse's own trace ids may be any string. */
#define SPAN_TOKENS_MAX UINT32_MAX

enum span_field {
    SPAN_NONE,
    SPAN_KIND,
    SPAN_MODEL,
    SPAN_PROVIDER,
    SPAN_USAGE,
    SPAN_INPUT_TOKENS,
    SPAN_OUTPUT_TOKENS,
    SPAN_CACHED_TOKENS,
    SPAN_COST_DETAILS,
    SPAN_COST,
    SPAN_INPUT,
    SPAN_OUTPUT,
    SPAN_USER,
    SPAN_SESSION,
    SPAN_TAGS,
    SPAN_PROMPT,
    SPAN_PROMPT_VERSION,
    SPAN_TRACE_NAME,
    SPAN_ENVIRONMENT,
    SPAN_RELEASE,
    SPAN_LEVEL,
    SPAN_WHY,
    SPAN_DATASET,
    SPAN_PROJECT,
    SPAN_FIELD_N_
};
static const struct span_name {
    struct slice attr;
    enum span_field field;
} span_names[] = {
#define X(attr, field) {{attr, sizeof(attr) - 1}, SPAN_##field},
#include "node/telemetry/formats/attrs.def"
#undef X
};

/* The best attribute so far for each field. The earlier entry of attrs.def wins. */
struct span_found {
    const struct span_attr *v[SPAN_FIELD_N_];
    size_t rank[SPAN_FIELD_N_];
};

void spans_begin(struct spans *s, struct buf *rows, const struct row *defaults)
{
    *s = (struct spans){.rows = rows, .defaults = *defaults};
    arena_init(&s->arena, NULL);
    s->span = arena_alloc(&s->arena, sizeof *s->span);
    s->resource = arena_alloc(&s->arena, sizeof *s->resource);
    span_init(s->resource);
    buf_init(&s->meta, SPAN_META_BYTES);
}

void spans_end(struct spans *s)
{
    buf_deinit(&s->meta);
    arena_deinit(&s->arena);
}

static void spans_note(struct spans *s, const char *why)
{
    for (size_t i = 0; i < SPANS_PROBLEMS_MAX; i++) {
        if (s->problems[i].n == 0 || strcmp(s->problems[i].why, why) == 0) {
            s->problems[i].why = why;
            s->problems[i].n++;
            return;
        }
    }
}

void spans_put(struct spans *s, const struct row *r)
{
    if (s->is_cut || row_is_long(r)) {
        s->n_cut++;
        spans_note(s, SPAN_CUT);
    }
    s->is_cut = false;
    row_add(s->rows, r);
    s->n++;
}

void spans_refuse(struct spans *s, const char *why)
{
    s->n_refused++;
    spans_note(s, why);
}

const char *spans_problems(const struct spans *s, struct arena *a)
{
    const char *all = NULL;

    for (size_t i = 0; i < SPANS_PROBLEMS_MAX && s->problems[i].n > 0; i++) {
        const char *one = s->problems[i].why;
        if (s->problems[i].n > 1) {
            one = arena_printf(a, "%s (%zu times)", one, s->problems[i].n);
        }
        all = all == NULL ? one : arena_printf(a, "%s; %s", all, one);
    }
    return all;
}

/* Leaves the large attribute array uninitialized. */
void span_init(struct span *span)
{
    memset(span, 0, offsetof(struct span, attrs));
}

void span_add_attr(struct span *span, struct slice key, struct slice value, bool is_json)
{
    if (span->n_attrs == SPAN_ATTRS_MAX || key.n == 0) {
        span->n_dropped++;
        return;
    }
    span->attrs[span->n_attrs++] = (struct span_attr){key, value, is_json};
}

static enum span_field span_lookup(struct slice key, size_t *ret_rank)
{
    for (size_t i = 0; i < ARRAY_LEN(span_names); i++) {
        if (slice_eq(span_names[i].attr, key)) {
            *ret_rank = i;
            return span_names[i].field;
        }
    }
    return SPAN_NONE;
}

static bool span_take(struct span_found *f, const struct span_attr *a)
{
    size_t rank = 0;
    enum span_field field = span_lookup(a->key, &rank);

    if (field == SPAN_NONE || a->value.n == 0 || (f->v[field] != NULL && f->rank[field] <= rank)) {
        return field != SPAN_NONE;
    }
    f->v[field] = a;
    f->rank[field] = rank;
    return true;
}

static struct slice span_text(const struct span_found *f, enum span_field field)
{
    return f->v[field] != NULL ? f->v[field]->value : SLICE("");
}

/* --- metadata --- */

/* Strips the SDK's prefix, leaving the name that the application chose. */
static struct slice span_meta_key(struct slice key)
{
    static const char *const prefixes[] = {
        "langfuse.trace.metadata.", "langfuse.observation.metadata.",
        "traceloop.association.properties.", "ai.telemetry.metadata."};

    for (size_t i = 0; i < ARRAY_LEN(prefixes); i++) {
        struct slice p = slice_str(prefixes[i]);
        if (slice_starts(key, p) && key.n > p.n) {
            return slice_of(key.p + p.n, key.n - p.n);
        }
    }
    return key;
}

/* Some SDKs JSON-encode each value inside a string: "\"pro\"". */
static void span_meta_value(struct jsonw *w, const struct span_attr *a)
{
    char first = a->value.n > 0 ? a->value.p[0] : 0;
    yyjson_doc *doc;

    if (a->is_json) {
        jsonw_raw(w, a->value);
    } else if ((first == '"' || first == '{' || first == '[') &&
               json_parse_raw_numbers(a->value, &doc, NULL) == 0) {
        yyjson_doc_free(doc);
        jsonw_raw(w, a->value);
    } else {
        jsonw_slice(w, a->value);
    }
}

/* Adds a whole member, or drops it if it does not fit. */
static void span_meta(struct spans *s, struct jsonw *w, const struct span_attr *a)
{
    size_t at = s->meta.n;
    uint64_t items = w->has_item;

    if (a->value.n > SPAN_META_BYTES / 2) {
        s->is_cut = true;
        return;
    }
    jsonw_key_slice(w, span_meta_key(a->key));
    span_meta_value(w, a);
    if (s->meta.full || s->meta.n > SPAN_META_BYTES - 2) {
        s->is_cut = true;
        s->meta.n = at;
        s->meta.full = false;
        w->has_item = items;
    }
}

/* --- lists of messages: "gen_ai.prompt.0.role", "llm.input_messages.0.message.content" --- */

static bool span_member(const struct span_attr *a, struct slice prefix, unsigned i,
                        struct slice *ret)
{
    struct slice rest = a->key, no;
    uint64_t n;

    if (!slice_starts(rest, prefix)) {
        return false;
    }
    rest = slice_of(rest.p + prefix.n, rest.n - prefix.n);
    if (scan_token(&rest, '.', 3, &no) != 0 || scan_u64(no, SPAN_MESSAGES, &n) != 0 || n != i) {
        return false;
    }
    *ret = slice_starts(rest, SLICE("message.")) ? slice_of(rest.p + 8, rest.n - 8) : rest;
    return true;
}

static struct slice span_messages(struct spans *s, const struct span *span, const char *prefix)
{
    struct slice member, start = slice_str(prefix), found;
    unsigned n = 0;
    struct jsonw w;
    struct buf b;

    buf_init(&b, 4 * ROW_TEXT_BYTES_MAX);
    jsonw_init(&w, &b);
    jsonw_arr(&w);
    for (bool any = true; any && n < SPAN_MESSAGES; n += any) {
        any = false;
        for (size_t i = 0; i < span->n_attrs; i++) {
            if (!span_member(&span->attrs[i], start, n, &member)) {
                continue;
            }
            if (!any) {
                jsonw_obj(&w);
            }
            any = true;
            jsonw_key_slice(&w, member);
            span_meta_value(&w, &span->attrs[i]);
        }
        if (any) {
            jsonw_obj_end(&w);
        }
    }
    jsonw_arr_end(&w);
    found = n > 0 && !b.full ? arena_slice(&s->arena, buf_slice(&b)) : SLICE("");
    buf_deinit(&b);
    return found;
}

/* --- tokens and cost --- */

static uint64_t span_count(struct slice text)
{
    i128 v;

    return amount_parse_number(text, 0, &v) == 0 && v >= 0 && v <= SPAN_TOKENS_MAX ? (uint64_t)v
                                                                                   : 0;
}

struct slice span_number(yyjson_val *v)
{
    return yyjson_is_raw(v) ? slice_of(yyjson_get_raw(v), yyjson_get_len(v)) : SLICE("");
}

bool span_is_json(struct slice text, yyjson_type type)
{
    yyjson_doc *doc;
    bool is;

    if (text.n == 0 || json_parse_raw_numbers(text, &doc, NULL) != 0) {
        return false;
    }
    is = yyjson_get_type(yyjson_doc_get_root(doc)) == type;
    yyjson_doc_free(doc);
    return is;
}

void span_write_tags(struct jsonw *w, struct slice tags)
{
    if (span_is_json(tags, YYJSON_TYPE_ARR)) {
        jsonw_raw(w, tags);
        return;
    }
    jsonw_arr(w);
    if (tags.n > 0) {
        jsonw_slice(w, tags);
    }
    jsonw_arr_end(w);
}

static uint64_t span_member_count(yyjson_val *obj, const char *a, const char *b)
{
    yyjson_val *v = yyjson_obj_get(obj, a);

    return span_count(span_number(v != NULL ? v : yyjson_obj_get(obj, b)));
}

/* Langfuse sends either the provider's usage, whose input includes cached tokens, or mutually
 * exclusive buckets. */
void span_usage(struct slice json, struct row *r)
{
    yyjson_val *root, *details, *key, *v;
    yyjson_doc *doc;
    size_t i, n;

    if (json_parse_raw_numbers(json, &doc, NULL) != 0) {
        return;
    }
    root = yyjson_doc_get_root(doc);
    if (yyjson_obj_get(root, "prompt_tokens") != NULL ||
        yyjson_obj_get(root, "input_tokens") != NULL) {
        details = yyjson_obj_get(root, "prompt_tokens_details");
        details = details != NULL ? details : yyjson_obj_get(root, "input_tokens_details");
        r->input_tokens = span_member_count(root, "prompt_tokens", "input_tokens");
        r->output_tokens = span_member_count(root, "completion_tokens", "output_tokens");
        r->cached_tokens = span_member_count(details, "cached_tokens", "cache_read");
    } else {
        yyjson_obj_foreach(root, i, n, key, v)
        {
            struct slice name = json_slice(key);
            uint64_t tokens = span_count(span_number(v));
            bool cached = slice_search(name, SLICE("cache")) < name.n;
            r->input_tokens += cached || slice_starts(name, SLICE("input")) ? tokens : 0;
            r->output_tokens += slice_starts(name, SLICE("output")) ? tokens : 0;
            r->cached_tokens += cached ? tokens : 0;
        }
        /* Older SDKs also count cached tokens in `input`, which their total reveals. */
        if (r->cached_tokens > 0 && r->input_tokens - r->cached_tokens + r->output_tokens ==
                                        span_member_count(root, "total", "total_tokens")) {
            r->input_tokens -= r->cached_tokens;
        }
    }
    yyjson_doc_free(doc);
}

static uint64_t span_usd(struct slice text)
{
    i128 pusd;

    return amount_parse_number(text, 12, &pusd) == 0 && pusd > 0 && pusd < INT64_MAX
               ? (uint64_t)pusd
               : 0;
}

/* Parses {"input": 0.001, "output": 0.002, "total": 0.003}, or sums the parts if there is no
 * total. */
uint64_t span_cost(struct slice json)
{
    yyjson_val *total, *key, *v;
    yyjson_doc *doc;
    uint64_t sum = 0;
    size_t i, n;

    if (json_parse_raw_numbers(json, &doc, NULL) != 0) {
        return 0;
    }
    total = yyjson_obj_get(yyjson_doc_get_root(doc), "total");
    yyjson_obj_foreach(yyjson_doc_get_root(doc), i, n, key, v)
    {
        sum += total == NULL || v == total ? span_usd(span_number(v)) : 0;
    }
    yyjson_doc_free(doc);
    return sum;
}

static void span_set_usage(const struct span_found *f, struct row *r)
{
    if (f->v[SPAN_USAGE] != NULL) {
        span_usage(span_text(f, SPAN_USAGE), r);
    } else {
        r->input_tokens = span_count(span_text(f, SPAN_INPUT_TOKENS));
        r->output_tokens = span_count(span_text(f, SPAN_OUTPUT_TOKENS));
        r->cached_tokens = span_count(span_text(f, SPAN_CACHED_TOKENS));
    }
    r->cost_pusd = f->v[SPAN_COST_DETAILS] != NULL ? span_cost(span_text(f, SPAN_COST_DETAILS))
                                                   : span_usd(span_text(f, SPAN_COST));
}

/* --- the row --- */

static uint64_t span_kind(const struct span_found *f)
{
    static const struct {
        const char *name;
        enum row_kind kind;
    } kinds[] = {{"llm", ROW_GENERATION},
                 {"chat", ROW_GENERATION},
                 {"completion", ROW_GENERATION},
                 {"text_completion", ROW_GENERATION},
                 {"generate_content", ROW_GENERATION},
                 {"embeddings", ROW_EMBEDDING},
                 {"execute_tool", ROW_TOOL},
                 {"invoke_agent", ROW_AGENT},
                 {"create_agent", ROW_AGENT},
                 {"reranker", ROW_RETRIEVER},
                 {"ai.toolCall", ROW_TOOL}};
    struct slice name = span_text(f, SPAN_KIND);
    enum row_kind kind;

    for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
        if (slice_ieq(name, slice_str(kinds[i].name))) {
            return kinds[i].kind;
        }
    }
    if (slice_starts(name, SLICE("ai."))) {
        /* Names such as "ai.streamText.doStream" are single model calls. */
        return slice_ends(name, SLICE(".doEmbed"))         ? ROW_EMBEDDING
               : slice_search(name, SLICE(".do")) < name.n ? ROW_GENERATION
                                                           : ROW_SPAN;
    }
    if (name.n > 0) {
        /* Any key may send spans, so none may pose as a gateway request or a dataset item. */
        return row_kind_parse(name, &kind) && kind != ROW_REQUEST && kind < ROW_TRACE ? kind
                                                                                      : ROW_SPAN;
    }
    return f->v[SPAN_MODEL] != NULL ? ROW_GENERATION : ROW_SPAN;
}

static void span_set_error(const struct span_found *f, const struct span *span, struct row *r)
{
    struct slice level = span_text(f, SPAN_LEVEL);

    if (span->failed || slice_eq(level, SLICE("ERROR"))) {
        r->code = SLICE("error");
    } else if (slice_eq(level, SLICE("WARNING"))) {
        r->code = SLICE("warning");
    }
    r->why = f->v[SPAN_WHY] != NULL ? span_text(f, SPAN_WHY) : span->message;
}

static void span_texts(struct spans *s, const struct span_found *f, const struct span *span,
                       struct row *r)
{
    struct slice tags = span_text(f, SPAN_TAGS);

    r->model = span_text(f, SPAN_MODEL);
    r->provider = span_text(f, SPAN_PROVIDER);
    r->user = span_text(f, SPAN_USER);
    r->session = span_text(f, SPAN_SESSION);
    r->prompt = span_text(f, SPAN_PROMPT);
    r->prompt_version = span_count(span_text(f, SPAN_PROMPT_VERSION));
    r->trace_name = span_text(f, SPAN_TRACE_NAME);
    r->environment = span_text(f, SPAN_ENVIRONMENT);
    r->release = span_text(f, SPAN_RELEASE);
    r->dataset = span_text(f, SPAN_DATASET);
    r->project = span_text(f, SPAN_PROJECT);
    r->tags = tags.n > 0 && tags.n <= ROW_TEXT_BYTES_MAX && tags.p[0] == '[' ? tags : SLICE("");
    r->input = span_text(f, SPAN_INPUT);
    r->output = span_text(f, SPAN_OUTPUT);
    if (r->input.n == 0) {
        r->input = span_messages(s, span, "gen_ai.prompt.");
        r->input = r->input.n > 0 ? r->input : span_messages(s, span, "llm.input_messages.");
    }
    if (r->output.n == 0) {
        r->output = span_messages(s, span, "gen_ai.completion.");
        r->output = r->output.n > 0 ? r->output : span_messages(s, span, "llm.output_messages.");
    }
}

bool span_is_id(struct slice id)
{
    bool zero = true;

    for (size_t i = 0; i < id.n; i++) {
        zero = zero && id.p[i] == '0';
    }
    return !zero && id.n <= SPAN_HEX_MAX;
}

void spans_add(struct spans *s, const struct span *span)
{
    struct span_found f = {.v = {NULL}};
    struct row r = s->defaults;
    struct jsonw w;

    if (!span_is_id(span->trace) || !span_is_id(span->id)) {
        spans_refuse(s, "a span has no trace id or no span id");
        return;
    }
    buf_clear(&s->meta);
    jsonw_init(&w, &s->meta);
    jsonw_obj(&w);
    for (size_t i = 0; i < span->n_attrs; i++) {
        if (!span_take(&f, &span->attrs[i])) {
            span_meta(s, &w, &span->attrs[i]);
        }
    }
    for (size_t i = 0; i < s->resource->n_attrs; i++) { /* The resource supplies defaults. */
        size_t rank;
        enum span_field field = span_lookup(s->resource->attrs[i].key, &rank);
        if (field != SPAN_NONE && f.v[field] == NULL) {
            (void)span_take(&f, &s->resource->attrs[i]);
        }
    }
    jsonw_obj_end(&w);
    r.id = span->id;
    r.trace = span->trace;
    r.parent = span->parent;
    r.name = span->name;
    r.source = s->scope;
    r.at_us = span->begin_ns / 1000;
    r.total_us = span->end_ns > span->begin_ns ? (span->end_ns - span->begin_ns) / 1000 : 0;
    r.kind = span_kind(&f);
    span_texts(s, &f, span, &r);
    span_set_error(&f, span, &r);
    if (r.kind != ROW_EVENT &&
        (r.kind != ROW_SPAN || !slice_starts(span_text(&f, SPAN_KIND), SLICE("ai.")))) {
        span_set_usage(&f, &r); /* Events and wrapper spans only repeat the usage of other spans. */
    }
    r.meta = s->meta.n > 2 ? buf_slice(&s->meta) : SLICE("");
    if (span->n_dropped > 0 || span_text(&f, SPAN_TAGS).n > ROW_TEXT_BYTES_MAX) {
        s->is_cut = true;
        r.flags |= ROW_CUT;
    }
    spans_put(s, &r);
}
