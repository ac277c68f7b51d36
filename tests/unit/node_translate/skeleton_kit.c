#include "tests/unit/node_translate/skeleton_kit.h"

#include "base/check.h"
#include "base/json.h"
#include "base/mem.h"
#include "node/llm/dialect/body_edit.h"
#include "node/llm/dialect/outline.h"
#include "node/llm/dialect/prompt.h"
#include "node/llm/dialect/skeleton.h"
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
    return of_settings ? strip_cached_search(body, ret)
                       : translate_strip(d, body, true, ret) || strip_sign_calls(d, body, ret);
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

/* Deinitializes @gaps. */
static void kit_check_edit(enum dialect d, bool of_settings, struct slice body,
                           struct slice skeleton, struct jsongaps *gaps)
{
    struct buf expected, outline, got;
    const bool changed = kit_edit(d, of_settings, body, &expected);
    struct chunkq restored;

    ASSERT(kit_edit(d, of_settings, skeleton, &got) == changed);
    buf_deinit(&got);
    jsongaps_outline(gaps, &outline);
    ASSERT(kit_edit(d, of_settings, buf_slice(&outline), &got) == changed);
    chunkq_init(&restored);
    jsongaps_restore(gaps, buf_slice(changed ? &got : &outline), &restored);
    kit_check_equal(changed ? buf_slice(&expected) : body, &restored);
    chunkq_deinit(&restored);
    buf_deinit(&expected);
    buf_deinit(&outline);
    buf_deinit(&got);
    jsongaps_deinit(gaps);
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
static void kit_check_rescan(enum dialect d, const struct body_edit *e, const struct chunkq *body)
{
    struct chat_scan *a = chat_scan_new(d), *b = chat_scan_new(d);
    const struct chat_facts *f = NULL, *g = NULL;
    const struct jsonindex *x, *y;

    body_edit_scan(e, body, a);
    (void)chat_scan_feed_all(b, body);
    ASSERT(chat_scan_end(a, &f) == chat_scan_end(b, &g));
    ASSERT(f == NULL || (f->refers == g->refers && f->thoughts == g->thoughts &&
                         chat_prompt_bound(f) == chat_prompt_bound(g)));
    x = chat_scan_index(a, body);
    y = chat_scan_index(b, body);
    ASSERT(x != NULL && y != NULL);
    ASSERT(slice_eq(buf_slice(&x->items), buf_slice(&y->items)));
    kit_check_texts(x, y);
    chat_scan_free(a);
    chat_scan_free(b);
}

/* Moves all bytes of @body and, where the outline shows them, changes its roles. */
static void kit_check_body_edit(enum dialect d, const struct chat_scan *s, const struct chunkq *q,
                                struct slice body, bool of_settings)
{
    char *expected = mem_dup(body.p, body.n), *got = mem_alloc(body.n);
    struct chunkq edited;
    struct body_edit e;

    if (of_settings) {
        skeleton_gap_messages(&e.gaps, s, q);
    } else {
        skeleton_gap_tails(&e.gaps, s, q, true);
    }
    (void)body_edit_init_gaps(&e, s);
    if (d == DIALECT_OPENAI && !of_settings) {
        ASSERT(roles_plain(s, &e.gaps, e.outline.p) ==
               roles_plain(s, &(struct jsongaps){.body = q}, expected));
    }
    buf_printf(&e.out, "   %.*s", SLICE_FMT(buf_slice(&e.outline)));
    body_edit_finish(&e, &edited);
    ASSERT(edited.n_bytes == body.n + 3);
    ASSERT(memcmp(got, expected, chunkq_peek(&edited, 3, got, body.n)) == 0);
    kit_check_rescan(d, &e, &edited);
    chunkq_deinit(&edited);
    body_edit_deinit(&e);
    mem_free(expected);
    mem_free(got);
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
    struct jsongaps gaps;
    struct chunkq q;

    chunkq_init(&q);
    for (size_t at = 0; at < body.n; at += chunk_bytes) {
        chunkq_add_copy(&q, body.p + at, chunk_bytes < body.n - at ? chunk_bytes : body.n - at);
    }
    (void)chat_scan_feed_all(scan, &q);
    (void)chat_scan_end(scan, &facts); /* Any valid JSON gets an index. */
    if (chat_scan_index(scan, &q) != NULL && json_parse_raw_numbers(body, &whole, NULL) == 0) {
        skeleton = skeleton_of(scan, &q);
        kit_check_structure(whole, skeleton);
        skeleton_gap_messages(&gaps, scan, &q);
        kit_check_edit(d, true, body, skeleton, &gaps);
        splice_init_texts(&gaps, d, &q, chat_scan_index(scan, &q));
        kit_check_edit(d, false, body, skeleton, &gaps);
        kit_check_body_edit(d, scan, &q, body, true);
        kit_check_body_edit(d, scan, &q, body, false);
        ASSERT(facts == NULL ||
               prompt_bound_of_media(scan, &q, MEDIA_IMAGES_UNKNOWN) == kit_bound(d, whole, facts));
        skeleton_release(scan);
    }
    yyjson_doc_free(whole);
    chunkq_deinit(&q);
    chat_scan_free(scan);
    return skeleton.n;
}
