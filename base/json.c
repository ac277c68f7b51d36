#include "base/json.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/limits.h"
#include "base/mem.h"

/* A longer text is refused for its depth before memory is spent on its tree. */
#define JSON_READ_FIRST_BYTES  (256u << 10)
#define JSON_WRAPPED_DEPTH_MAX (JSON_DEPTH_MAX + 16)

/* --- depth, before anything recurses; the reader of yyjson does not --- */

/* Behind the string that begins before @i; most bytes are in one. */
static size_t json_string_end(struct slice text, size_t i)
{
    size_t from = i;

    while (i < text.n) {
        const char *quote = memchr(text.p + i, '"', text.n - i);
        size_t at = quote != NULL ? (size_t)(quote - text.p) : text.n, escapes = 0;
        while (at - escapes > from && text.p[at - escapes - 1] == '\\') {
            escapes++;
        }
        if (escapes % 2 == 0) {
            return at;
        }
        i = at + 1;
        from = i;
    }
    return text.n;
}

bool json_depth_ok(struct slice text, unsigned max)
{
    unsigned depth = 0;

    for (size_t i = 0; i < text.n; i++) {
        char c = text.p[i];
        if (c == '"') {
            i = json_string_end(text, i + 1);
        } else if (c == '{' || c == '[') {
            if (++depth > max) {
                return false;
            }
        } else if ((c == '}' || c == ']') && depth > 0) {
            depth--;
        }
    }
    return true;
}

/* Whether the values at @v nest no more than @max deep. A document is one array in the
 * order of the text, so this is much faster than reading the text again. */
static bool json_tree_depth_ok(yyjson_val *v, unsigned max)
{
    yyjson_val *ends[JSON_WRAPPED_DEPTH_MAX];
    unsigned depth = 0;

    for (yyjson_val *end = unsafe_yyjson_get_next(v), *next; v < end; v = next) {
        next = unsafe_yyjson_get_next(v);
        while (depth > 0 && ends[depth - 1] <= v) {
            depth--;
        }
        /* Each level takes a value, so a small container can be skipped. */
        if (unsafe_yyjson_is_ctn(v) && (size_t)(next - v) > max - depth) {
            if (depth == max) {
                return false;
            }
            ends[depth++] = next;
            next = v + 1;
        }
    }
    return true;
}

/* --- duplicate keys --- */

#define JSON_FEW_KEYS 8

static int json_key_order(const void *a, const void *b)
{
    yyjson_val *const *ka = a, *const *kb = b;

    return slice_cmp(json_slice(*ka), json_slice(*kb));
}

/* Few keys are compared in pairs: no memory, no sorting. */
static const yyjson_val *json_duplicate_of_few(yyjson_val *obj)
{
    struct slice seen[JSON_FEW_KEYS];
    yyjson_val *key, *value;
    size_t i, n;

    yyjson_obj_foreach(obj, i, n, key, value)
    {
        seen[i] = json_slice(key);
        for (size_t k = 0; k < i; k++) {
            if (slice_eq(seen[k], seen[i])) {
                return key;
            }
        }
    }
    return NULL;
}

/* Keys that differ in their length or middle byte, as most do, need no comparison. */
static inline bool json_may_have_duplicate(yyjson_val *obj)
{
    yyjson_val *key = unsafe_yyjson_get_first(obj);
    uint64_t seen = 0;

    for (size_t n = unsafe_yyjson_get_len(obj); n > 0; n--) {
        /* An empty key has its final 0. */
        const size_t len = unsafe_yyjson_get_len(key);
        const size_t hash = len * 5 + (uint8_t)unsafe_yyjson_get_str(key)[len / 2];
        if ((seen >> hash % 64 & 1) != 0) {
            return true;
        }
        seen |= 1ull << hash % 64;
        key = unsafe_yyjson_get_next(key + 1);
    }
    return false;
}

static const yyjson_val *json_duplicate_in(yyjson_val *obj)
{
    size_t n = yyjson_obj_size(obj), i = 0;
    const yyjson_val *found = NULL;
    yyjson_obj_iter it;
    yyjson_val **keys, *key;

    if (n <= JSON_FEW_KEYS) {
        return json_duplicate_of_few(obj);
    }
    keys = mem_alloc(n * sizeof(yyjson_val *));
    yyjson_obj_iter_init(obj, &it);
    while ((key = yyjson_obj_iter_next(&it)) != NULL) {
        keys[i++] = key;
    }
    qsort(keys, n, sizeof keys[0], json_key_order);
    for (i = 1; i < n && found == NULL; i++) {
        if (json_key_order(&keys[i - 1], &keys[i]) == 0) {
            found = keys[i];
        }
    }
    mem_free(keys);
    return found;
}

static const yyjson_val *json_duplicate(yyjson_val *v)
{
    const yyjson_val *found = NULL;

    for (yyjson_val *end = unsafe_yyjson_get_next(v); v < end && found == NULL; v++) {
        found = unsafe_yyjson_is_obj(v) && json_may_have_duplicate(v) ? json_duplicate_in(v) : NULL;
    }
    return found;
}

static void json_place(struct slice text, size_t at, unsigned *ret_line, unsigned *ret_column)
{
    *ret_line = 1;
    *ret_column = 1;
    for (size_t i = 0; i < at && i < text.n; i++) {
        if (text.p[i] == '\n') {
            (*ret_line)++;
            *ret_column = 1;
        } else {
            (*ret_column)++;
        }
    }
}

/* Returns NULL if @text is invalid or too deep. */
static yyjson_doc *json_read(struct slice text, yyjson_read_flag flags, unsigned depth_max,
                             yyjson_read_err *why)
{
    yyjson_doc *doc = NULL;

    if (text.n <= JSON_READ_FIRST_BYTES || json_depth_ok(text, depth_max)) {
        doc = yyjson_read_opts((char *)(uintptr_t)text.p, text.n, flags, NULL, why);
    }
    if (doc != NULL && !json_tree_depth_ok(yyjson_doc_get_root(doc), depth_max)) {
        yyjson_doc_free(doc);
        return NULL;
    }
    return doc;
}

static int json_parse_flags(struct slice text, yyjson_read_flag flags, unsigned depth_max,
                            yyjson_doc **ret, struct errmsg *err)
{
    const yyjson_val *twice;
    yyjson_read_err why = {0};
    yyjson_doc *doc = json_read(text, flags, depth_max, &why);

    if (doc == NULL && !json_depth_ok(text, depth_max)) {
        errmsg_set(err, "nested deeper than %u levels", depth_max);
        return Q_EPROTO;
    }
    if (doc == NULL) {
        unsigned line, column;
        json_place(text, why.pos, &line, &column);
        errmsg_set(err, "line %u, column %u: %s", line, column, why.msg);
        return Q_EPROTO;
    }
    twice = json_duplicate(yyjson_doc_get_root(doc));
    if (twice != NULL) {
        struct slice key = json_slice(twice);
        errmsg_set(err, "the key \"%.*s\" is given twice", key.n < 100 ? (int)key.n : 100, key.p);
        yyjson_doc_free(doc);
        return Q_EPROTO;
    }
    *ret = doc;
    return 0;
}

int json_parse(struct slice text, yyjson_doc **ret, struct errmsg *err)
{
    return json_parse_flags(text, YYJSON_READ_NOFLAG, JSON_DEPTH_MAX, ret, err);
}

int json_parse_raw_numbers(struct slice text, yyjson_doc **ret, struct errmsg *err)
{
    return json_parse_flags(text, YYJSON_READ_NUMBER_AS_RAW, JSON_DEPTH_MAX, ret, err);
}

int json_parse_wrapped(struct slice text, yyjson_doc **ret, struct errmsg *err)
{
    return json_parse_flags(text, YYJSON_READ_NUMBER_AS_RAW, JSON_WRAPPED_DEPTH_MAX, ret, err);
}

bool json_parse_scanned(struct buf *text, yyjson_doc **ret)
{
    char *room = buf_reserve(text, JSON_ROOM);
    yyjson_doc *doc;

    ASSERT(room != NULL);
    memset(room, 0, JSON_ROOM);
    doc = yyjson_read_opts(text->p, text->n, YYJSON_READ_INSITU | YYJSON_READ_NUMBER_AS_RAW, NULL,
                           NULL);
    if (doc != NULL && json_duplicate(yyjson_doc_get_root(doc)) != NULL) {
        yyjson_doc_free(doc);
        doc = NULL;
    }
    *ret = doc;
    return doc != NULL;
}

/* --- what others accept --- */

static int json_parse_any(struct slice text, yyjson_read_flag flags, yyjson_doc **ret)
{
    static const yyjson_read_flag loose =
        YYJSON_READ_ALLOW_INVALID_UNICODE | YYJSON_READ_ALLOW_INF_AND_NAN;
    yyjson_doc *doc = json_read(text, loose | flags, JSON_DEPTH_MAX, NULL);

    if (doc == NULL) {
        return Q_EPROTO;
    }
    *ret = doc;
    return 0;
}

/* Whether \ud and one of the digits @third stand at @at. */
static bool json_is_surrogate(const char *text, size_t n, size_t at, const char *third)
{
    return at + 6 <= n && text[at] == '\\' && text[at + 1] == 'u' && (text[at + 2] | 0x20) == 'd' &&
           strchr(third, text[at + 3] | 0x20) != NULL;
}

void json_mend_surrogates(char *text, size_t n)
{
    for (size_t at = 0; at < n; at += 2) {
        at += slice_find(slice_of(text + at, n - at), '\\');
        if (json_is_surrogate(text, n, at, "89ab") && json_is_surrogate(text, n, at + 6, "cdef")) {
            at += 6;
        } else if (json_is_surrogate(text, n, at, "89abcdef")) {
            memset(text + at + 2, 'f', 3);
            text[at + 5] = 'd';
        }
    }
}

int json_parse_loose(struct slice text, yyjson_doc **ret)
{
    int rv = json_parse_any(text, YYJSON_READ_NOFLAG, ret);
    char *mended;

    if (rv != 0 && slice_search(text, SLICE("\\u")) < text.n) {
        mended = mem_dup(text.p, text.n);
        json_mend_surrogates(mended, text.n);
        rv = json_parse_any(slice_of(mended, text.n), YYJSON_READ_NOFLAG, ret);
        mem_free(mended);
    }
    return rv;
}

int json_parse_loose_raw(struct slice text, yyjson_doc **ret)
{
    return json_parse_any(text, YYJSON_READ_NUMBER_AS_RAW, ret);
}

int json_parse_in_place(char *text, size_t n, yyjson_doc **ret)
{
    static const yyjson_read_flag flags = YYJSON_READ_INSITU | YYJSON_READ_NUMBER_AS_RAW |
                                          YYJSON_READ_ALLOW_INVALID_UNICODE |
                                          YYJSON_READ_ALLOW_INF_AND_NAN;

    memset(text + n, 0, JSON_ROOM);
    *ret = json_read(slice_of(text, n), flags, JSON_DEPTH_MAX, NULL);
    return *ret != NULL ? 0 : Q_EPROTO;
}

struct slice json_slice(const yyjson_val *str)
{
    yyjson_val *v = (yyjson_val *)(uintptr_t)str;

    return yyjson_is_str(v) ? slice_of(yyjson_get_str(v), yyjson_get_len(v)) : SLICE("");
}
