/* JSON trees by yyjson, for small bodies, the admin API and resources. The one home of yyjson.h.
 * Pass-through traffic is scanned (base/body/jsonscan.h), never parsed into a tree. */
#ifndef BASE_JSON_H_
#define BASE_JSON_H_

#include <yyjson.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/slice.h"

/* Callers iterate over members that may be absent. yyjson's own macro then computes NULL + 1, which
 * is undefined behaviour. */
#undef yyjson_obj_foreach
#define yyjson_obj_foreach(obj, i, n, key, val)                \
    for ((i) = 0, (n) = yyjson_obj_size(obj),                  \
        (key) = (n) > 0 ? unsafe_yyjson_get_first(obj) : NULL; \
         (val) = (i) < (n) ? (key) + 1 : NULL, (i) < (n);      \
         (i)++, (key) = unsafe_yyjson_get_next(val))

/* Parses strict JSON; refuses depth over JSON_DEPTH_MAX and duplicate keys in any object.
 * Gives a document to free with yyjson_doc_free(). Q_EPROTO with line and column in @err. */
int json_parse(struct slice text, yyjson_doc **ret, struct errmsg *err);
/* For SCOPED(). */
static inline void json_doc_release(yyjson_doc **doc)
{
    yyjson_doc_free(*doc);
}
/* Whether @text, which need not be valid, nests no more than @max levels deep. */
bool json_depth_ok(struct slice text, unsigned max);
/* Each escape of half a surrogate pair becomes \ufffd: JavaScript writes them when it has cut a
 * text within an emoji. */
void json_mend_surrogates(char *text, size_t n);
/* For a part of what others wrote for others: also takes bytes that are no UTF-8, NaN, Infinity,
 * and keys given twice (yyjson_obj_get() finds the first). Half a surrogate pair is mended. */
int json_parse_loose(struct slice text, yyjson_doc **ret);
/* The same for text that is passed on: numbers stay raw text, and nothing is mended. */
int json_parse_loose_raw(struct slice text, yyjson_doc **ret);
/* The same in place: @text, with JSON_ROOM bytes behind it, is changed, and what the document has
 * of strings and numbers begins where it stood. */
#define JSON_ROOM YYJSON_PADDING_SIZE
[[nodiscard]] int json_parse_in_place(char *text, size_t n, yyjson_doc **ret);
struct slice json_slice(const yyjson_val *str); /* Of a string value; empty otherwise. */
/* The exact text of a number as a slice needs the raw flag: parses with numbers kept as raw text,
 * so that
 * decimal amounts stay exact. Numbers are then yyjson_is_raw(). */
int json_parse_raw_numbers(struct slice text, yyjson_doc **ret, struct errmsg *err);
/* The same in place, for @text whose depth the scanner has checked. It needs JSON_ROOM bytes below
 * its cap, and must outlive the document. It is changed even if this returns false. */
bool json_parse_scanned(struct buf *text, yyjson_doc **ret);
/* Like json_parse_raw_numbers(), for a response of the admin API, which wraps recorded content of
 * the greatest depth in a few more levels. */
int json_parse_wrapped(struct slice text, yyjson_doc **ret, struct errmsg *err);

/* Writer: appends compact JSON to a buffer. Commas are its business. */
struct jsonw {
    struct buf *out;
    uint64_t has_item; /* Bit per depth: a comma is due. */
    unsigned depth;    /* At most 63. */
};
void jsonw_init(struct jsonw *w, struct buf *out);
void jsonw_obj(struct jsonw *w); /* '{' */
void jsonw_obj_end(struct jsonw *w);
void jsonw_arr(struct jsonw *w);
void jsonw_arr_end(struct jsonw *w);
void jsonw_key_slice(struct jsonw *w, struct slice key);
void jsonw_slice(struct jsonw *w, struct slice v); /* Escaped; invalid UTF-8 becomes U+FFFD. */
void jsonw_i64(struct jsonw *w, int64_t v);
void jsonw_u64(struct jsonw *w, uint64_t v);
void jsonw_bool(struct jsonw *w, bool v);
void jsonw_null(struct jsonw *w);
void jsonw_raw(struct jsonw *w, struct slice json); /* A value that is JSON already. */
void jsonw_ki64(struct jsonw *w, const char *key, int64_t v);
void jsonw_ku64(struct jsonw *w, const char *key, uint64_t v);
void jsonw_kbool(struct jsonw *w, const char *key, bool v);

/* Internal: the first @n bytes of @word need no escapes. It is passed in two registers. */
struct jsonw_word {
    uint64_t halves[2];
};
void jsonw_word_key(struct jsonw *w, struct jsonw_word word, size_t n);
void jsonw_word_value(struct jsonw *w, struct jsonw_word word, size_t n);

/* These are inline, so that the compiler measures literals and checks them for escapes. */
#define JSONW_INLINE inline __attribute__((always_inline))
static JSONW_INLINE bool jsonw_is_word(const char *text)
{
    const size_t n =
        strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.");

    return __builtin_constant_p(n) && n == strlen(text) && n <= sizeof(struct jsonw_word);
}
/* This becomes two constants. With memcpy(), GCC would build them on the stack at each call. */
static JSONW_INLINE struct jsonw_word jsonw_word_of(const char *text)
{
    const size_t n = strlen(text);
    uint64_t halves[2] = {0, 0};

#pragma GCC unroll 16
    for (size_t i = 0; i < n; i++) {
        halves[i / 8] |= (uint64_t)(unsigned char)text[i] << i % 8 * 8;
    }
    return (struct jsonw_word){{htole64(halves[0]), htole64(halves[1])}};
}
static JSONW_INLINE void jsonw_key(struct jsonw *w, const char *key)
{
    if (jsonw_is_word(key)) {
        jsonw_word_key(w, jsonw_word_of(key), strlen(key));
    } else {
        jsonw_key_slice(w, slice_str(key));
    }
}
static JSONW_INLINE void jsonw_str(struct jsonw *w, const char *v)
{
    if (jsonw_is_word(v)) {
        jsonw_word_value(w, jsonw_word_of(v), strlen(v));
    } else {
        jsonw_slice(w, slice_str(v));
    }
}
static JSONW_INLINE void jsonw_kstr(struct jsonw *w, const char *key, const char *v)
{
    jsonw_key(w, key);
    jsonw_str(w, v);
}
static JSONW_INLINE void jsonw_kslice(struct jsonw *w, const char *key, struct slice v)
{
    jsonw_key(w, key);
    jsonw_slice(w, v);
}

/* Writes the members of @json, an object or an array of objects, into the open object. Keys that
 * are in @taken are skipped and written keys are added to it, so the earlier object wins. Returns
 * false if @json has another form. */
struct strmap;
bool jsonw_merge(struct jsonw *w, struct slice json, struct strmap *taken);

#endif /* BASE_JSON_H_ */
