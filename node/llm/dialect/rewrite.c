/* The few bytes that change in a same-dialect request: spliced between slices of the blocks it
 * arrived in. */
#include <stdlib.h>

#include "base/check.h"
#include "base/json.h"
#include "node/llm/dialect/scan.h"

#define SPLICES_MAX 10

struct splice {
    size_t at, end; /* Bytes [at, end) of the body are replaced. */
    struct buf text;
};
struct splices {
    struct splice v[SPLICES_MAX]; /* In the order of `at`. */
    size_t n;
};

static struct buf *rewrite_splice(struct splices *s, size_t at, size_t end)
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
    return &s->v[i].text;
}

static void rewrite_key(struct buf *out, enum chat_field f)
{
    buf_add_u8(out, '"');
    buf_add_str(out, chat_fields[f]);
    buf_add_str(out, "\":");
}

/* The value of a field: replaced where it stands, else a first member of the object. All new
 * members share one splice. */
static struct buf *rewrite_value(const struct chat_scan *s, struct splices *out, enum chat_field f,
                                 struct buf *fresh, bool *ret_is_new)
{
    const struct jsonscan_value *v = jsonscan_get(s->json, f);

    *ret_is_new = v->kind == JSONSCAN_ABSENT;
    if (!*ret_is_new) {
        return rewrite_splice(out, v->at, v->end);
    }
    rewrite_key(fresh, f);
    return fresh;
}

/* A value that is @n already stays as the client wrote it. */
static void rewrite_number(struct splices *out, const struct jsonscan_value *v, int64_t n)
{
    uint64_t old;

    if (jsonscan_u64(v, INT64_MAX, &old) != 0 || old != (uint64_t)n) {
        buf_add_decimal(rewrite_splice(out, v->at, v->end), (uint64_t)n);
    }
}

/* All members but include_usage as they are, then include_usage. */
static void rewrite_stream_options(const struct chat_scan *s, struct buf *out)
{
    const struct jsonscan_value *v = jsonscan_get(s->json, FIELD_STREAM_OPTIONS);
    yyjson_doc *doc = NULL;
    yyjson_val *key, *val;
    size_t i, n;

    buf_add_str(out, "{");
    if (v->kind == JSONSCAN_OBJECT && v->captured &&
        json_parse(slice_of(v->raw, v->raw_n), &doc, NULL) == 0) {
        yyjson_obj_foreach(yyjson_doc_get_root(doc), i, n, key, val)
        {
            size_t len;
            char *text = yyjson_val_write(val, 0, &len);
            struct jsonw w;
            if (!yyjson_equals_str(key, "include_usage") && text != NULL) {
                jsonw_init(&w, out);
                jsonw_slice(&w, json_slice(key));
                buf_add_str(out, ":");
                buf_add(out, text, len);
                buf_add_str(out, ",");
            }
            free(text);
        }
        yyjson_doc_free(doc);
    }
    buf_add_str(out, "\"include_usage\":true}");
}

/* The bound stands in the field that the client has sent, or else in the provider's. Who sends both
 * is bound by both: servers differ in which one they take. */
static void rewrite_bound(const struct chat_scan *s, const struct chat_change *c,
                          struct splices *out, struct buf *fresh)
{
    bool responses = s->dialect == DIALECT_RESPONSES;
    bool is_old = slice_eq(slice_str(c->max_output_field), SLICE("max_tokens"));
    enum chat_field field = responses ? FIELD_MAX_OUTPUT_TOKENS
                            : is_old  ? FIELD_MAX_TOKENS
                                      : FIELD_MAX_COMPLETION_TOKENS;
    enum chat_field other = is_old ? FIELD_MAX_COMPLETION_TOKENS : FIELD_MAX_TOKENS;
    const struct jsonscan_value *v = jsonscan_get(s->json, field);
    const struct jsonscan_value *w = jsonscan_get(s->json, other);
    bool is_new, is_other = s->dialect == DIALECT_OPENAI && w->kind == JSONSCAN_NUMBER;

    if (is_other && c->max_output_field_only && v->kind == JSONSCAN_ABSENT) {
        struct buf *member = rewrite_splice(out, w->key_at, w->end);
        rewrite_key(member, field);
        buf_add_decimal(member, (uint64_t)c->max_output);
        return;
    }
    if (is_other) {
        rewrite_number(out, w, c->max_output);
    }
    if (v->kind == JSONSCAN_NUMBER || (is_other && c->max_output_field_only)) {
        rewrite_number(out, v, c->max_output);
    } else if (!is_other) {
        buf_add_decimal(rewrite_value(s, out, field, fresh, &is_new), (uint64_t)c->max_output);
        if (is_new) {
            buf_add_str(fresh, ",");
        }
    }
}

/* --- members that the provider refuses --- */

static bool rewrite_is_dropped(const struct chat_change *c, struct slice key)
{
    return (c->drop_store && slice_eq(key, SLICE("store"))) ||
           (c->drop_stream_options && slice_eq(key, SLICE("stream_options"))) ||
           (c->drop_stream && slice_eq(key, SLICE("stream")));
}

static bool rewrite_has(const struct chat_scan *s, enum chat_field f)
{
    return jsonscan_get(s->json, f)->kind != JSONSCAN_ABSENT;
}

/* A member goes with the comma before it, or with the one after it if no member stays before it. */
static void rewrite_drops(const struct chat_scan *s, const struct chat_change *c,
                          const struct chunkq *body, struct splices *out)
{
    size_t kept_end = 0, leading_at = 0;
    struct body_iter it;

    if (!(c->drop_store && rewrite_has(s, FIELD_STORE)) &&
        !(c->drop_stream_options && rewrite_has(s, FIELD_STREAM_OPTIONS)) &&
        !(c->drop_stream && rewrite_has(s, FIELD_STREAM))) {
        return;
    }
    for (body_iter_init(&it, chat_body(s, body)); body_next(&it);) {
        const bool is_dropped = rewrite_is_dropped(c, it.key);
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
        buf_printf(rewrite_splice(out, v->key_at, v->end), "\"%s\":%.*s", c->seed_field,
                   (int)v->raw_n, v->raw);
    }
}

/* "a,b" -> "anthropic_beta":["a","b"], */
static void rewrite_beta(struct slice beta, struct buf *fresh)
{
    struct jsonw w;

    buf_add_str(fresh, "\"anthropic_beta\":");
    jsonw_init(&w, fresh);
    jsonw_arr(&w);
    while (beta.n > 0) {
        size_t end = slice_find(beta, ',');
        jsonw_slice(&w, slice_trim(slice_of(beta.p, end)));
        end += end < beta.n;
        beta = slice_of(beta.p + end, beta.n - end);
    }
    jsonw_arr_end(&w);
    buf_add_str(fresh, ",");
}

static void rewrite_version(const struct chat_scan *s, const struct chat_change *c,
                            struct splices *out, struct buf *fresh)
{
    const struct jsonscan_value *v = jsonscan_get(s->json, FIELD_MODEL);

    if (c->keep_model || v->kind == JSONSCAN_ABSENT) {
        buf_printf(fresh, "\"anthropic_version\":\"%s\",", c->version);
    } else {
        buf_printf(rewrite_splice(out, v->key_at, v->end), "\"anthropic_version\":\"%s\"",
                   c->version);
    }
    if (c->beta.n > 0) {
        rewrite_beta(c->beta, fresh);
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
    struct jsonw w;
    bool is_new;

    if (s->path != NULL) {
        chunkq_share(out, body);
        scan_path_rewrite(s, c->max_output, out);
        return;
    }
    splices.n = 0;
    buf_init(&fresh, 8192);
    if (c->version != NULL) {
        rewrite_version(s, c, &splices, &fresh);
    }
    if (c->model.n > 0 && (c->version == NULL || c->keep_model)) {
        jsonw_init(&w, rewrite_value(s, &splices, FIELD_MODEL, &fresh, &is_new));
        jsonw_slice(&w, c->model);
        if (is_new) {
            buf_add_str(&fresh, ",");
        }
    }
    if (c->include_usage && !s->facts.include_usage) {
        rewrite_stream_options(s,
                               rewrite_value(s, &splices, FIELD_STREAM_OPTIONS, &fresh, &is_new));
        if (is_new) {
            buf_add_str(&fresh, ",");
        }
    }
    if (c->max_output >= 0) {
        rewrite_bound(s, c, &splices, &fresh);
    }
    if (c->standard_tier) {
        buf_add_str(rewrite_value(s, &splices, FIELD_SERVICE_TIER, &fresh, &is_new), "\"default\"");
        if (is_new) {
            buf_add_str(&fresh, ",");
        }
    }
    rewrite_seed(s, c, &splices);
    if (fresh.n > 0) { /* The object is not empty: the comma is right. */
        size_t at = jsonscan_object_at(s->json) + 1;
        buf_add_slice(rewrite_splice(&splices, at, at), buf_slice(&fresh));
    }
    buf_deinit(&fresh);
    rewrite_drops(s, c, body, &splices); /* Last: what is fresh stands before the first member. */
    rewrite_apply(&splices, body, out);
}
