/* The JSON writer. */
#include <endian.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/json.h"
#include "base/strmap.h"

void jsonw_init(struct jsonw *w, struct buf *out)
{
    *w = (struct jsonw){.out = out};
}

/* A comma before all but the first item of a level. */
static void jsonw_item(struct jsonw *w)
{
    uint64_t bit = 1ull << w->depth;

    if ((w->has_item & bit) != 0) {
        buf_add_u8(w->out, ',');
    }
    w->has_item |= bit;
}

static void jsonw_open(struct jsonw *w, char c)
{
    jsonw_item(w);
    buf_add_u8(w->out, (uint8_t)c);
    w->depth++;
    ASSERT(w->depth < 64);
    w->has_item &= ~(1ull << w->depth);
}

static void jsonw_close(struct jsonw *w, char c)
{
    ASSERT(w->depth > 0);
    w->depth--;
    buf_add_u8(w->out, (uint8_t)c);
}

void jsonw_obj(struct jsonw *w)
{
    jsonw_open(w, '{');
}

void jsonw_obj_end(struct jsonw *w)
{
    jsonw_close(w, '}');
}

void jsonw_arr(struct jsonw *w)
{
    jsonw_open(w, '[');
}

void jsonw_arr_end(struct jsonw *w)
{
    jsonw_close(w, ']');
}

/* Bytes of the UTF-8 sequence at @p; 0 when it is not valid. */
static size_t jsonw_utf8(const unsigned char *p, size_t n)
{
    static const uint32_t least[] = {0, 0, 0x80, 0x800, 0x10000};
    size_t len = p[0] < 0x80 ? 1 : p[0] >= 0xf0 ? 4 : p[0] >= 0xe0 ? 3 : 2;
    uint32_t v;

    if (len == 1) {
        return 1;
    }
    if (p[0] < 0xc2 || p[0] > 0xf4 || len > n) {
        return 0;
    }
    v = p[0] & (0xffu >> (len + 1));
    for (size_t i = 1; i < len; i++) {
        if ((p[i] & 0xc0) != 0x80) {
            return 0;
        }
        v = v << 6 | (p[i] & 0x3fu);
    }
    return v < least[len] || v > 0x10ffff || (v >= 0xd800 && v <= 0xdfff) ? 0 : len;
}

static void jsonw_escape(struct buf *out, unsigned char c)
{
    static const char letters['\\' + 1] = {
        ['"'] = '"', ['\\'] = '\\', ['\n'] = 'n', ['\r'] = 'r', ['\t'] = 't'};

    if (letters[c] != 0) {
        buf_add_u8(out, '\\');
        buf_add_u8(out, (uint8_t)letters[c]);
    } else {
        buf_printf(out, "\\u%04x", c);
    }
}

/* Marks control characters, quotes, backslashes and bytes beyond ASCII. */
static inline slice_vector jsonw_stops(slice_vector v)
{
    return (v < ' ') | (v == '"') | (v == '\\');
}

/* Counts the bytes before the first of those. */
static inline size_t jsonw_plain(const unsigned char *p, size_t n)
{
    size_t i = 0;

    for (; n >= SLICE_VECTOR_BYTES && i < n; i += SLICE_VECTOR_BYTES) {
        slice_vector stops;
        uint64_t halves[2];
        i = i < n - SLICE_VECTOR_BYTES ? i : n - SLICE_VECTOR_BYTES; /* The last ones overlap. */
        stops = jsonw_stops(slice_vector_at((const char *)p + i));
        memcpy(halves, &stops, sizeof halves);
        if (slice_vector_any(stops)) {
            return i + (halves[0] == 0 ? 8 : 0) +
                   (size_t)__builtin_ctzll(le64toh(halves[halves[0] == 0])) / 8;
        }
    }
    while (i < n && p[i] >= 0x20 && p[i] < 0x80 && p[i] != '"' && p[i] != '\\') {
        i++;
    }
    return i;
}

__attribute__((noinline)) static void jsonw_text(struct buf *out, struct slice s)
{
    const unsigned char *p = (const unsigned char *)(s.n > 0 ? s.p : "");
    size_t from = 0, i = 0;

    buf_add_u8(out, '"');
    while (i < s.n) {
        size_t len;
        i += jsonw_plain(p + i, s.n - i);
        if (i == s.n) {
            break;
        }
        len = jsonw_utf8(p + i, s.n - i);
        if (len > 1) {
            i += len;
            continue;
        }
        buf_add(out, p + from, i - from);
        if (len == 0) {
            buf_add_str(out, "\xef\xbf\xbd");
        } else {
            jsonw_escape(out, p[i]);
        }
        from = ++i;
    }
    buf_add(out, p + from, i - from);
    buf_add_u8(out, '"');
}

/* Writes a string and @after. Most are short and plain, and need only one check for room. */
static inline __attribute__((always_inline)) void jsonw_string(struct jsonw *w, struct slice s,
                                                               struct slice after)
{
    struct buf *out = w->out;
    char *to;

    if (s.n == 0 || s.n > SLICE_VECTOR_BYTES || out->alloc - out->n < SLICE_VECTOR_BYTES + 4 ||
        slice_vector_any(jsonw_stops(slice_vector_of(s)))) {
        jsonw_item(w);
        jsonw_text(out, s);
        buf_add_slice(out, after);
        return;
    }
    to = out->p + out->n;
    *to = ',';
    to += w->has_item >> w->depth & 1;
    w->has_item |= 1ull << w->depth;
    to = slice_put(slice_put(slice_put(to, SLICE("\"")), s), SLICE("\""));
    out->n = (size_t)(slice_put(to, after) - out->p);
}

void jsonw_key_slice(struct jsonw *w, struct slice key)
{
    jsonw_string(w, key, SLICE(":"));
    w->has_item &= ~(1ull << w->depth); /* The value is not another item. */
}

void jsonw_key(struct jsonw *w, const char *key)
{
    jsonw_key_slice(w, slice_str(key));
}

void jsonw_slice(struct jsonw *w, struct slice v)
{
    jsonw_string(w, v, SLICE(""));
}

void jsonw_str(struct jsonw *w, const char *v)
{
    jsonw_slice(w, slice_str(v));
}

static void jsonw_digits(struct jsonw *w, uint64_t v)
{
    char text[SLICE_U64_BYTES];

    buf_add_slice(w->out, slice_u64(v, text));
}

void jsonw_i64(struct jsonw *w, int64_t v)
{
    jsonw_item(w);
    if (v < 0) {
        buf_add_u8(w->out, '-');
    }
    jsonw_digits(w, v < 0 ? 0 - (uint64_t)v : (uint64_t)v);
}

void jsonw_u64(struct jsonw *w, uint64_t v)
{
    jsonw_item(w);
    jsonw_digits(w, v);
}

void jsonw_bool(struct jsonw *w, bool v)
{
    jsonw_item(w);
    buf_add_str(w->out, v ? "true" : "false");
}

void jsonw_null(struct jsonw *w)
{
    jsonw_item(w);
    buf_add_str(w->out, "null");
}

void jsonw_raw(struct jsonw *w, struct slice json)
{
    jsonw_item(w);
    buf_add_slice(w->out, json);
}

void jsonw_kstr(struct jsonw *w, const char *key, const char *v)
{
    jsonw_key(w, key);
    jsonw_str(w, v);
}

void jsonw_kslice(struct jsonw *w, const char *key, struct slice v)
{
    jsonw_key(w, key);
    jsonw_slice(w, v);
}

void jsonw_ki64(struct jsonw *w, const char *key, int64_t v)
{
    jsonw_key(w, key);
    jsonw_i64(w, v);
}

void jsonw_ku64(struct jsonw *w, const char *key, uint64_t v)
{
    jsonw_key(w, key);
    jsonw_u64(w, v);
}

void jsonw_kbool(struct jsonw *w, const char *key, bool v)
{
    jsonw_key(w, key);
    jsonw_bool(w, v);
}

static bool jsonw_merge_object(struct jsonw *w, yyjson_val *obj, struct strmap *taken)
{
    yyjson_val *key, *value;
    size_t i, n, bytes;

    yyjson_obj_foreach(obj, i, n, key, value)
    {
        if (strmap_put(taken, json_slice(key), w) == NULL) {
            char *text = yyjson_val_write(value, 0, &bytes);
            ASSERT(text != NULL);
            jsonw_key_slice(w, json_slice(key));
            jsonw_raw(w, slice_of(text, bytes));
            free(text);
        }
    }
    return yyjson_is_obj(obj);
}

bool jsonw_merge(struct jsonw *w, struct slice json, struct strmap *taken)
{
    yyjson_val *root, *item;
    yyjson_doc *doc;
    size_t i, n;
    bool ok;

    if (json_parse_raw_numbers(json, &doc, NULL) != 0) {
        return false;
    }
    root = yyjson_doc_get_root(doc);
    ok = yyjson_is_arr(root) || jsonw_merge_object(w, root, taken);
    yyjson_arr_foreach(root, i, n, item)
    {
        ok = ok && jsonw_merge_object(w, item, taken);
    }
    yyjson_doc_free(doc);
    return ok;
}
