#include "tests/unit/node_translate/skeleton_kit.h"

#include "base/body/body_i.h"
#include "base/check.h"
#include "base/json.h"
#include "base/mem.h"
#include "node/llm/dialect/prompt.h"
#include "node/llm/dialect/rescan.h"
#include "node/llm/translate/core/splice.h"
#include "node/llm/translate/strip.h"
#include "node/llm/translate/translate.h"

#define KIT_BYTES_MAX (64u << 20)

static yyjson_doc *kit_parse(struct slice text)
{
    yyjson_doc *doc = NULL;

    ASSERT(json_parse_raw_numbers(text, &doc, NULL) == 0);
    return doc;
}

/* A document is one array of values, so both can be walked in step. */
static void kit_check_structure(yyjson_doc *whole, struct slice skeleton)
{
    static const struct slice kept[] = {SLICE_INIT("id"), SLICE_INIT("call_id"),
                                        SLICE_INIT("type")};
    yyjson_doc *doc = kit_parse(skeleton);
    yyjson_val *a = yyjson_doc_get_root(whole), *b = yyjson_doc_get_root(doc);

    ASSERT(yyjson_doc_get_val_count(doc) == yyjson_doc_get_val_count(whole));
    for (size_t i = 1; i < yyjson_doc_get_val_count(doc); i++) {
        ASSERT(yyjson_get_type(a + i) == yyjson_get_type(b + i));
        ASSERT(slice_starts(json_slice(a + i), json_slice(b + i)));
        if (yyjson_get_len(a + i) != yyjson_get_len(b + i)) {
            ASSERT(json_slice(b + i).n >= 32);
            ASSERT(!slice_is_among(json_slice(a + i - 1), kept, ARRAY_LEN(kept)));
        }
    }
    yyjson_doc_free(doc);
}

static bool kit_edit(enum dialect d, bool of_settings, struct slice body, struct buf *ret)
{
    buf_init(ret, KIT_BYTES_MAX);
    return of_settings ? strip_cached_search(body, ret) : translate_strip(d, body, true, ret);
}

static void kit_check_equal(struct slice expected, const struct chunkq *got)
{
    char *flat = mem_alloc(got->n_bytes);
    yyjson_doc *a = kit_parse(expected);
    yyjson_doc *b = kit_parse(slice_of(flat, chunkq_peek(got, 0, flat, got->n_bytes)));

    ASSERT(yyjson_equals(yyjson_doc_get_root(a), yyjson_doc_get_root(b)));
    yyjson_doc_free(a);
    yyjson_doc_free(b);
    mem_free(flat);
}

/* Deinitializes @e. */
static void kit_check_edit(enum dialect d, bool of_settings, struct slice body,
                           struct slice skeleton, struct body_edit *e)
{
    struct buf expected, got;
    const bool changed = kit_edit(d, of_settings, body, &expected);
    struct chunkq restored;

    ASSERT(kit_edit(d, of_settings, skeleton, &got) == changed);
    ASSERT(of_settings || !translate_strip(d, body, true, &got) ||
           strip_may_apply(d, body_of_text(skeleton)));
    buf_deinit(&got);
    ASSERT(kit_edit(d, of_settings, e->text, &got) == changed);
    chunkq_init(&restored);
    body_edit_restore(e, changed ? buf_slice(&got) : e->text, &restored);
    kit_check_equal(changed ? buf_slice(&expected) : body, &restored);
    chunkq_deinit(&restored);
    buf_deinit(&expected);
    buf_deinit(&got);
    body_edit_deinit(e);
}

/* The scan of @skipped does not know whether the texts that it has skipped are ASCII. */
static void kit_check_texts(const struct jsonindex *skipped, const struct jsonindex *full)
{
    size_t n, n_full;
    const struct jsonindex_text *a = jsonindex_texts(skipped, &n),
                                *b = jsonindex_texts(full, &n_full);

    ASSERT(n == n_full);
    for (size_t i = 0; i < n; i++) {
        ASSERT(a[i].at == b[i].at && a[i].end == b[i].end && a[i].depth == b[i].depth);
        ASSERT(!a[i].is_ascii || b[i].is_ascii);
    }
}

/* A scan that skips the texts of an edited body must find what a full scan finds. */
static void kit_check_rescan(enum dialect d, const struct chat_scan *before,
                             const struct body_edit *e, const struct chunkq *body)
{
    struct chat_scan *a = chat_scan_new(d), *b = chat_scan_new(d);
    const struct chat_facts *f = NULL, *g = NULL;
    const struct jsonindex *x, *y;

    if (before != NULL) {
        chat_scan_feed_edit(a, before, e, body);
    } else {
        body_edit_feed(e, body, chat_scan_feed_piece, a);
    }
    (void)chat_scan_feed_all(b, body);
    ASSERT(chat_scan_end(a, &f) == chat_scan_end(b, &g));
    ASSERT(f == NULL || (f->refers == g->refers && f->thoughts == g->thoughts &&
                         chat_prompt_bound(f) == chat_prompt_bound(g)));
    x = chat_body(a, body).index_;
    y = chat_body(b, body).index_;
    ASSERT(x != NULL && y != NULL);
    ASSERT(slice_eq(buf_slice(&x->items), buf_slice(&y->items)));
    kit_check_texts(x, y);
    chat_scan_free(a);
    chat_scan_free(b);
}

/* Changes the roles where the edit shows them, and otherwise moves all bytes. */
static void kit_check_body_edit(enum dialect d, const struct chat_scan *scan, struct body scanned,
                                struct slice body, enum body_scope scope)
{
    struct chunkq edited, expected;
    struct body_edit e, whole;
    struct arena a;

    arena_init(&a, NULL);
    (void)body_edit_begin(&e, scanned, scope);
    (void)body_edit_begin(&whole, body_of_text(body), BODY_WHOLE);
    if (scope == BODY_STRUCTURE && roles_plain(&e)) {
        ASSERT(roles_plain(&whole));
    } else {
        ASSERT(scope != BODY_STRUCTURE || !roles_plain(&whole));
        buf_printf(&e.out, "   %.*s", SLICE_FMT(e.text));
        buf_printf(&whole.out, "   %.*s", SLICE_FMT(body));
    }
    body_edit_finish(&e, &edited);
    body_edit_finish(&whole, &expected);
    ASSERT(slice_eq(body_text(body_of_chunks(&edited), BODY_WHOLE, &a),
                    body_text(body_of_chunks(&expected), BODY_WHOLE, &a)));
    kit_check_rescan(d, NULL, &e, &edited);
    kit_check_rescan(d, scan, &e, &edited);
    chunkq_deinit(&edited);
    chunkq_deinit(&expected);
    body_edit_deinit(&e);
    body_edit_deinit(&whole);
    arena_deinit(&a);
}

static int64_t kit_bound(enum dialect d, yyjson_doc *whole, const struct chat_facts *facts)
{
    struct prompt p = {.dialect = d, .images = MEDIA_IMAGES_UNKNOWN, .unbounded = facts->state};
    yyjson_val *key, *val;
    size_t i, n;

    yyjson_obj_foreach(yyjson_doc_get_root(whole), i, n, key, val)
    {
        prompt_measure(&p, json_slice(key), val);
    }
    return prompt_bound(&p, chat_prompt_bound(facts));
}

size_t skeleton_kit_check(enum dialect d, struct slice body, size_t chunk_bytes)
{
    struct chat_scan *scan = chat_scan_new(d);
    const struct chat_facts *facts = NULL;
    struct slice skeleton = SLICE("");
    yyjson_doc *whole = NULL;
    struct body_edit e;
    struct body scanned;
    struct chunkq q;

    chunkq_init(&q);
    for (size_t at = 0; at < body.n; at += chunk_bytes) {
        chunkq_add_copy(&q, body.p + at, chunk_bytes < body.n - at ? chunk_bytes : body.n - at);
    }
    (void)chat_scan_feed_all(scan, &q);
    (void)chat_scan_end(scan, &facts); /* Any valid JSON gets an index. */
    scanned = chat_body(scan, &q);
    if (body_is_scanned(scanned) && json_parse_raw_numbers(body, &whole, NULL) == 0) {
        skeleton = body_text(scanned, BODY_STRUCTURE, NULL);
        kit_check_structure(whole, skeleton);
        (void)body_edit_begin(&e, scanned, BODY_SETTINGS);
        kit_check_edit(d, true, body, skeleton, &e);
        (void)strip_begin_search_edit(&e, scanned);
        kit_check_edit(d, true, body, skeleton, &e);
        splice_init_texts(&e, d, scanned);
        (void)body_edit_write(&e);
        kit_check_edit(d, false, body, skeleton, &e);
        kit_check_body_edit(d, scan, scanned, body, BODY_SETTINGS);
        kit_check_body_edit(d, scan, scanned, body, BODY_STRUCTURE);
        ASSERT(facts == NULL ||
               prompt_bound_of_media(scan, &q, MEDIA_IMAGES_UNKNOWN) == kit_bound(d, whole, facts));
        chat_scan_trim(scan);
    }
    yyjson_doc_free(whole);
    chunkq_deinit(&q);
    chat_scan_free(scan);
    return skeleton.n;
}
