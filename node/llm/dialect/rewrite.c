/* The few bytes that change in a same-dialect request: spliced between slices of the blocks it
 * arrived in. */

#include "base/check.h"
#include "base/jsonw.h"
#include "base/text/split.h"
#include "node/llm/dialect/scan.h"

#define SPLICES_MAX 10

struct splice {
    size_t at, end; /* Bytes [at, end) of the body are replaced. */
    struct buf text;
};
struct splices {
    struct splice v[SPLICES_MAX]; /* In the order of `at`. */
    size_t n;
    struct jsonw writer; /* Of the latest splice. */
    struct jsonw fresh;  /* Of the members that are new. */
};

/* Returns a writer for the new text, which is valid until the next splice. */
static struct jsonw *rewrite_splice(struct splices *s, size_t at, size_t end)
{
    size_t i = s->n++;

    ASSERT(s->n <= SPLICES_MAX);
    /* An insertion goes before a replacement that starts at the same offset. */
    for (; i > 0 && (s->v[i - 1].at > at || (s->v[i - 1].at == at && s->v[i - 1].end > end)); i--) {
        s->v[i] = s->v[i - 1];
    }
    s->v[i].at = at;
    s->v[i].end = end;
    buf_init(&s->v[i].text, 8192);
    jsonw_init(&s->writer, &s->v[i].text);
    return &s->writer;
}

/* The value of a field: replaced where it stands, else a first member of the object. All new
 * members share one splice. */
static struct jsonw *rewrite_value(const struct chat_scan *s, struct splices *out,
                                   enum chat_field f)
{
    const struct jsonscan_value *v = jsonscan_get(s->json, f);

    if (v->kind != JSONSCAN_ABSENT) {
        return rewrite_splice(out, v->at, v->end);
    }
    jsonw_key_slice(&out->fresh, slice_str(chat_fields[f]));
    return &out->fresh;
}

/* A value that is @n already stays as the client wrote it. */
static void rewrite_number(struct splices *out, const struct jsonscan_value *v, int64_t n)
{
    uint64_t old;

    if (jsonscan_u64(v, INT64_MAX, &old) != 0 || old != (uint64_t)n) {
        jsonw_i64(rewrite_splice(out, v->at, v->end), n);
    }
}

/* All members but include_usage as they are, then include_usage. */
static void rewrite_stream_options(const struct chat_scan *s, struct jsonw *w)
{
    const struct jsonscan_value *v = jsonscan_get(s->json, FIELD_STREAM_OPTIONS);
    yyjson_doc *doc = NULL;
    yyjson_val *key, *val;
    size_t i, n;

    jsonw_obj(w);
    if (v->kind == JSONSCAN_OBJECT && v->captured &&
        json_parse(slice_of(v->raw, v->raw_n), &doc, NULL) == 0) {
        yyjson_obj_foreach(yyjson_doc_get_root(doc), i, n, key, val)
        {
            if (!yyjson_equals_str(key, "include_usage")) {
                jsonw_key_slice(w, json_slice(key));
                jsonw_val(w, val);
            }
        }
        yyjson_doc_free(doc);
    }
    jsonw_kbool(w, "include_usage", true);
    jsonw_obj_end(w);
}

/* The bound stands in the field that the client has sent, or else in the provider's. Who sends both
 * is bound by both: servers differ in which one they take. */
static void rewrite_bound(const struct chat_scan *s, const struct chat_change *c,
                          struct splices *out)
{
    bool responses = s->dialect == DIALECT_RESPONSES;
    bool is_old = slice_eq(slice_str(c->max_output_field), SLICE("max_tokens"));
    enum chat_field field = responses ? FIELD_MAX_OUTPUT_TOKENS
                            : is_old  ? FIELD_MAX_TOKENS
                                      : FIELD_MAX_COMPLETION_TOKENS;
    enum chat_field other = is_old ? FIELD_MAX_COMPLETION_TOKENS : FIELD_MAX_TOKENS;
    const struct jsonscan_value *v = jsonscan_get(s->json, field);
    const struct jsonscan_value *w = jsonscan_get(s->json, other);
    bool is_other = s->dialect == DIALECT_OPENAI && w->kind == JSONSCAN_NUMBER;

    if (c->max_output_field_only && v->kind == JSONSCAN_ABSENT && w->kind != JSONSCAN_ABSENT &&
        s->dialect == DIALECT_OPENAI) {
        jsonw_ki64(rewrite_splice(out, w->key_at, w->end), chat_fields[field], c->max_output);
        return;
    }
    if (is_other && !c->max_output_field_only) { /* Otherwise it is dropped. */
        rewrite_number(out, w, c->max_output);
    }
    if (v->kind == JSONSCAN_NUMBER || (is_other && c->max_output_field_only)) {
        rewrite_number(out, v, c->max_output);
    } else if (!is_other) {
        jsonw_i64(rewrite_value(s, out, field), c->max_output);
    }
}

/* --- members that the provider refuses --- */

static bool rewrite_is_dropped(const struct chat_change *c, struct slice limit, struct slice key)
{
    return (limit.n > 0 && slice_eq(key, limit)) ||
           (c->drop_store && slice_eq(key, SLICE("store"))) ||
           (c->drop_stream_options && slice_eq(key, SLICE("stream_options"))) ||
           (c->drop_stream && slice_eq(key, SLICE("stream")));
}

static bool rewrite_has(const struct chat_scan *s, enum chat_field f)
{
    return jsonscan_get(s->json, f)->kind != JSONSCAN_ABSENT;
}

/* Returns the output limit that the provider must not get, unless it is renamed; or else "". */
static struct slice rewrite_other_limit(const struct chat_scan *s, const struct chat_change *c)
{
    if (!c->max_output_field_only || c->max_output < 0 || s->dialect != DIALECT_OPENAI ||
        !rewrite_has(s, FIELD_MAX_COMPLETION_TOKENS) || !rewrite_has(s, FIELD_MAX_TOKENS)) {
        return SLICE("");
    }
    return slice_eq(slice_str(c->max_output_field), SLICE("max_tokens"))
               ? SLICE("max_completion_tokens")
               : SLICE("max_tokens");
}

/* A member goes with the comma before it, or with the one after it if no member stays before it. */
static void rewrite_drops(const struct chat_scan *s, const struct chat_change *c,
                          const struct chunkq *body, struct splices *out)
{
    const struct slice limit = rewrite_other_limit(s, c);
    size_t kept_end = 0, leading_at = 0;
    struct body_iter it;

    if (limit.n == 0 && !(c->drop_store && rewrite_has(s, FIELD_STORE)) &&
        !(c->drop_stream_options && rewrite_has(s, FIELD_STREAM_OPTIONS)) &&
        !(c->drop_stream && rewrite_has(s, FIELD_STREAM))) {
        return;
    }
    for (body_iter_init(&it, chat_body(s, body)); body_next(&it);) {
        const bool is_dropped = rewrite_is_dropped(c, limit, it.key);
        const size_t end = body_offset(it.value) + body_size(it.value);
        if (kept_end == 0 && is_dropped) {
            leading_at = leading_at > 0 ? leading_at : body_offset(it.name);
            continue;
        }
        if (is_dropped) {
            (void)rewrite_splice(out, kept_end, end);
        } else if (kept_end == 0 && leading_at > 0) {
            (void)rewrite_splice(out, leading_at, body_offset(it.name));
        }
        kept_end = end;
    }
}

/* --- what is called otherwise elsewhere --- */

static void rewrite_seed(const struct chat_scan *s, const struct chat_change *c,
                         struct splices *out)
{
    const struct jsonscan_value *v = jsonscan_get(s->json, FIELD_SEED);

    if (c->seed_field != NULL && v->kind != JSONSCAN_ABSENT && v->captured) {
        jsonw_kraw(rewrite_splice(out, v->key_at, v->end), c->seed_field,
                   slice_of(v->raw, v->raw_n));
    }
}

static void rewrite_beta(struct slice beta, struct jsonw *w)
{
    jsonw_karr(w, "anthropic_beta");
    while (beta.n > 0) {
        jsonw_slice(w, slice_trim(split_next(&beta, ',')));
    }
    jsonw_arr_end(w);
}

static void rewrite_version(const struct chat_scan *s, const struct chat_change *c,
                            struct splices *out)
{
    const struct jsonscan_value *v = jsonscan_get(s->json, FIELD_MODEL);

    if (c->keep_model || v->kind == JSONSCAN_ABSENT) {
        jsonw_kstr(&out->fresh, "anthropic_version", c->version);
    } else {
        jsonw_kstr(rewrite_splice(out, v->key_at, v->end), "anthropic_version", c->version);
    }
    if (c->beta.n > 0) {
        rewrite_beta(c->beta, &out->fresh);
    }
}

static void rewrite_apply(struct splices *s, const struct chunkq *body, struct chunkq *out)
{
    struct chunkq rest;
    size_t at = 0;

    chunkq_init(&rest);
    chunkq_share(&rest, body);
    for (size_t i = 0; i < s->n; i++) {
        ASSERT(s->v[i].at >= at);
        chunkq_move_n(out, &rest, s->v[i].at - at);
        chunkq_consume(&rest, s->v[i].end - s->v[i].at);
        chunkq_add_copy(out, s->v[i].text.p, s->v[i].text.n);
        at = s->v[i].end;
        buf_deinit(&s->v[i].text);
    }
    chunkq_move(out, &rest);
    chunkq_deinit(&rest);
}

void chat_rewrite(const struct chat_scan *s, const struct chat_change *c, const struct chunkq *body,
                  struct chunkq *out)
{
    struct splices splices;
    struct buf fresh;

    if (s->path != NULL) {
        chunkq_share(out, body);
        scan_path_rewrite(s, c->max_output, out);
        return;
    }
    splices.n = 0;
    buf_init(&fresh, 8192);
    jsonw_init(&splices.fresh, &fresh);
    if (c->version != NULL) {
        rewrite_version(s, c, &splices);
    }
    if (c->model.n > 0 && (c->version == NULL || c->keep_model)) {
        jsonw_slice(rewrite_value(s, &splices, FIELD_MODEL), c->model);
    }
    if (c->include_usage && !s->facts.include_usage) {
        rewrite_stream_options(s, rewrite_value(s, &splices, FIELD_STREAM_OPTIONS));
    }
    if (c->max_output >= 0) {
        rewrite_bound(s, c, &splices);
    }
    if (c->standard_tier) {
        jsonw_str(rewrite_value(s, &splices, FIELD_SERVICE_TIER), "default");
    }
    rewrite_seed(s, c, &splices);
    if (fresh.n > 0) { /* The object is not empty: the comma is right. */
        size_t at = jsonscan_object_at(s->json) + 1;
        buf_add_u8(&fresh, ',');
        jsonw_items(rewrite_splice(&splices, at, at), buf_slice(&fresh));
    }
    buf_deinit(&fresh);
    rewrite_drops(s, c, body, &splices); /* Last: what is fresh stands before the first member. */
    rewrite_apply(&splices, body, out);
}
