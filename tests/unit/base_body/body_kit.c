#include "tests/unit/base_body/body_kit.h"

#include "base/body/bulk.h"
#include "base/body/jsonscan.h"
#include "base/check.h"
#include "base/json.h"
#include "base/limits.h"
#include "base/mem.h"

static const char *const kit_patterns[] = {"id", "text", "a/b", "tool*", "*_id", "*ol_c*"};

static enum body_type kit_type(yyjson_val *v)
{
    switch (yyjson_get_type(v)) {
    case YYJSON_TYPE_NULL:
        return BODY_NULL;
    case YYJSON_TYPE_BOOL:
        return yyjson_is_true(v) ? BODY_TRUE : BODY_FALSE;
    case YYJSON_TYPE_STR:
        return BODY_STRING;
    case YYJSON_TYPE_OBJ:
        return BODY_OBJECT;
    case YYJSON_TYPE_ARR:
        return BODY_ARRAY;
    default:
        return BODY_NUMBER;
    }
}

static yyjson_doc *kit_parse(struct slice text)
{
    return yyjson_read(text.n > 0 ? text.p : "", text.n, YYJSON_READ_NUMBER_AS_RAW);
}

/* yyjson_equals() ignores the order of members, and cannot compare duplicates. */
static void kit_check_json(struct slice json, yyjson_val *expected)
{
    yyjson_doc *doc = kit_parse(json);
    char *a = yyjson_write(doc, 0, NULL), *b = yyjson_val_write(expected, 0, NULL);

    ASSERT(a != NULL && strcmp(a, b) == 0);
    mem_free(a);
    mem_free(b);
    yyjson_doc_free(doc);
}

static void kit_check_string(struct body v, struct slice text, struct arena *a)
{
    char space[16];

    ASSERT(slice_eq(body_string(v, a), text) && body_is(v, text));
    ASSERT(
        slice_eq(body_string_in(v, space, sizeof space), text.n < sizeof space ? text : SLICE("")));
    ASSERT(body_starts(v, slice_of(text.p, text.n / 2)));
    ASSERT(text.n == 0 || !body_is(v, slice_of(text.p, text.n - 1)));
    ASSERT(!body_starts(v, slice_of(text.p, text.n + 1))); /* yyjson adds a final 0. */
}

static void kit_check_value(struct body v, yyjson_val *expected, struct arena *a)
{
    yyjson_obj_iter members = yyjson_obj_iter_with(expected);
    struct body_iter it;
    uint64_t got, number;

    ASSERT(body_type(v) == kit_type(expected));
    kit_check_json(body_text(v, BODY_WHOLE, a), expected);
    ASSERT(body_count(v) == (yyjson_is_ctn(expected) ? yyjson_get_len(expected) : 0));
    if (yyjson_is_str(expected)) {
        kit_check_string(v, json_slice(expected), a);
    } else if (yyjson_is_raw(expected)) {
        const struct slice raw = slice_of(yyjson_get_raw(expected), yyjson_get_len(expected));
        const bool is_whole = scan_u64(raw, UINT64_MAX, &number) == 0;
        ASSERT(body_u64(v, UINT64_MAX, &got) == is_whole && (!is_whole || got == number));
    }
    for (body_iter_init(&it, v); body_next(&it);) {
        yyjson_val *key = yyjson_obj_iter_next(&members);
        const struct slice name = json_slice(key);
        ASSERT(slice_eq(it.key, name.n < BODY_KEY_BYTES ? name : SLICE("")));
        if (key != NULL) {
            kit_check_string(it.name, name, a);
            ASSERT((body_offset(body_member(v, name)) == body_offset(it.value)) ==
                   (yyjson_obj_getn(expected, name.p, name.n) == key + 1));
        }
        kit_check_value(it.value, key != NULL ? key + 1 : yyjson_arr_get(expected, it.no), a);
    }
}

/* --- searches --- */

struct kit_search {
    const char *pattern;
    yyjson_val *found[4096];
    size_t n, next;
    bool has_string;
    struct arena *arena;
};

static void kit_collect(struct kit_search *s, yyjson_val *v)
{
    const struct slice text = json_slice(v);
    yyjson_val *key, *val;
    size_t i, n;

    s->has_string |= slice_glob(slice_str(s->pattern), slice_of(text.p, text.n)) && text.n <= 32;
    yyjson_arr_foreach(v, i, n, val)
    {
        kit_collect(s, val);
    }
    yyjson_obj_foreach(v, i, n, key, val)
    {
        if (yyjson_get_len(key) < BODY_KEY_BYTES && s->n < ARRAY_LEN(s->found) &&
            slice_glob(slice_str(s->pattern), json_slice(key))) {
            s->found[s->n++] = val;
        }
        kit_collect(s, val);
    }
}

static bool kit_on_found(void *search, struct body value)
{
    struct kit_search *s = search;

    ASSERT(s->next < s->n);
    kit_check_json(body_text(value, BODY_WHOLE, s->arena), s->found[s->next++]);
    return s->next == ARRAY_LEN(s->found);
}

static void kit_check_searches(struct body v, yyjson_val *root, struct arena *a)
{
    for (size_t i = 0; i < ARRAY_LEN(kit_patterns); i++) {
        struct kit_search *s = arena_zalloc(a, sizeof *s);
        s->pattern = kit_patterns[i];
        s->arena = a;
        kit_collect(s, root);
        (void)body_find(v, s->pattern, kit_on_found, s);
        ASSERT(s->next == s->n);
        ASSERT(body_may_have(v, s->pattern) || (s->n == 0 && !s->has_string));
    }
}

/* --- edits --- */

/* Replaces the first member by itself, which must give the body back. */
static void kit_check_edit(struct body v, enum body_scope scope, struct slice text, struct arena *a)
{
    struct chunkq edited;
    struct body_edit e;
    struct body_iter it;

    body_iter_init(&it, body_of_text(body_edit_begin(&e, v, scope)));
    if (body_next(&it)) {
        body_edit_replace(&e, it.value, body_text(it.value, BODY_WHOLE, a));
        body_edit_finish(&e, &edited);
        ASSERT(slice_eq(body_text(body_of_chunks(&edited), BODY_WHOLE, a), text));
        chunkq_deinit(&edited);
    }
    body_edit_deinit(&e);
}

static void kit_check_parts(struct body v, struct arena *a)
{
    struct body_parts parts;
    struct body_iter it;
    struct buf joined;

    buf_init(&joined, SIZE_MAX / 2);
    for (body_iter_init(&it, v); body_next(&it); buf_clear(&joined)) {
        body_parts_init(&parts, it.value);
        for (size_t i = 0; i < parts.n; i++) {
            body_parts_add_before(&parts, i, &joined);
            body_add_json(body_part(&parts, i), &joined);
        }
        body_parts_add_before(&parts, parts.n, &joined);
        ASSERT(slice_eq(buf_slice(&joined), body_text(it.value, BODY_WHOLE, a)));
    }
    buf_deinit(&joined);
}

static void kit_touch(struct body v, unsigned depth, struct arena *a)
{
    struct body_iter it;
    uint64_t number;

    (void)body_u64(v, UINT64_MAX, &number);
    ASSERT(body_string(v, a).n <= body_text(v, BODY_WHOLE, a).n);
    for (body_iter_init(&it, v); depth < JSON_DEPTH_MAX && body_next(&it);) {
        kit_touch(it.value, depth + 1, a);
    }
}

static void kit_check_form(struct body v, struct slice text, yyjson_val *root)
{
    struct arena a;

    arena_init(&a, NULL);
    if (root != NULL) {
        kit_check_value(v, root, &a);
        kit_check_searches(v, root, &a);
        kit_check_parts(v, &a);
    }
    for (size_t i = 0; i < ARRAY_LEN(kit_patterns); i++) {
        kit_touch(body_find(v, kit_patterns[i], NULL, NULL), 0, &a);
    }
    kit_touch(v, 0, &a);
    for (int scope = BODY_WHOLE; scope <= BODY_SETTINGS; scope++) {
        kit_check_edit(v, (enum body_scope)scope, text, &a);
    }
    arena_deinit(&a);
}

bool body_kit_check(struct slice text, size_t chunk_bytes)
{
    static const char *const fields[] = {"messages"};
    struct jsonscan *scan = jsonscan_new(fields, 1, NULL, 0, NULL, 0);
    yyjson_doc *doc = kit_parse(text), *shallow = NULL;
    const bool is_valid = doc != NULL && json_parse_loose_raw(text, &shallow) == 0;
    yyjson_val *root = is_valid ? yyjson_doc_get_root(doc) : NULL;
    struct chunkq q;

    chunkq_init(&q);
    for (size_t at = 0; at < text.n; at += chunk_bytes) {
        chunkq_add_copy(&q, text.p + at, chunk_bytes < text.n - at ? chunk_bytes : text.n - at);
    }
    kit_check_form(body_of_text(text), text, root);
    kit_check_form(body_of_chunks(&q), text, root);
    if (jsonscan_feed(scan, text.p, text.n) == 0 && jsonscan_end(scan) == 0) {
        kit_check_form(jsonscan_body(scan, &q, jsonscan_get(scan, 0), NULL), text, root);
    }
    chunkq_deinit(&q);
    jsonscan_free(scan);
    yyjson_doc_free(doc);
    yyjson_doc_free(shallow);
    return is_valid;
}
