/* Strings of the scanner: skipped in runs; a key, or a value that is asked for, is unescaped. */
#include <stdio.h>
#include <string.h>
#if defined(__SSE2__)
#include <emmintrin.h>
#endif

#include "base/http/jsonscan_i.h"

static void scan_text_byte(struct jsonscan *s, char c)
{
    if (s->text_n < sizeof s->text) {
        s->text[s->text_n++] = c;
    } else {
        s->text_long = true;
    }
}

static void scan_text_rune(struct jsonscan *s, uint32_t r)
{
    if (r < 0x80) {
        scan_text_byte(s, (char)r);
    } else if (r < 0x800) {
        scan_text_byte(s, (char)(0xc0 | r >> 6));
        scan_text_byte(s, (char)(0x80 | (r & 63)));
    } else if (r < 0x10000) {
        scan_text_byte(s, (char)(0xe0 | r >> 12));
        scan_text_byte(s, (char)(0x80 | (r >> 6 & 63)));
        scan_text_byte(s, (char)(0x80 | (r & 63)));
    } else {
        scan_text_byte(s, (char)(0xf0 | r >> 18));
        scan_text_byte(s, (char)(0x80 | (r >> 12 & 63)));
        scan_text_byte(s, (char)(0x80 | (r >> 6 & 63)));
        scan_text_byte(s, (char)(0x80 | (r & 63)));
    }
}

void jsonscan_string_begin(struct jsonscan *s, bool is_key)
{
    s->is_key = is_key;
    /* Keys of the top level always; others only while somebody asks. */
    s->keep_text =
        is_key ? s->depth == 1 || s->deep_keys.n > 0 || s->deep_types.n > 0 : s->type_value;
    s->text_n = 0;
    s->text_long = false;
    s->string_at = s->at;
    s->surrogate = 0;
    s->expect = SCAN_STRING;
}

static bool scan_may_be(const struct jsonscan *s, const struct jsonscan_words *w)
{
    return !s->text_long && (w->lengths >> (s->text_n & 63) & 1) != 0;
}

static bool scan_is(const struct jsonscan *s, const struct jsonscan_words *w, size_t i)
{
    return s->text_n == w->length[i] && memcmp(s->text, w->v[i], s->text_n) == 0;
}

static void scan_count(const struct jsonscan *s, const struct jsonscan_words *w, unsigned *counts)
{
    for (size_t i = 0; scan_may_be(s, w) && i < w->n; i++) {
        counts[i] += scan_is(s, w, i);
    }
}

static int scan_top_key(struct jsonscan *s)
{
    for (size_t i = 0; scan_may_be(s, &s->fields) && i < s->fields.n; i++) {
        struct jsonscan_value *v = &s->values[i];
        if (!scan_is(s, &s->fields, i)) {
            continue;
        }
        if (v->kind != JSONSCAN_ABSENT) {
            s->expect = SCAN_BAD;
            (void)snprintf(s->error, sizeof s->error, "the field `%s` is given twice",
                           s->fields.v[i]);
            return Q_EPROTO;
        }
        v->key_at = s->string_at;
        s->value = v;
    }
    return 0;
}

static int scan_string_end(struct jsonscan *s)
{
    if (!s->is_key) {
        if (s->type_value) {
            scan_count(s, &s->deep_types, s->types);
        }
        s->type_value = false;
        jsonscan_value_done(s, s->at + 1);
        return 0;
    }
    s->expect = SCAN_COLON;
    scan_count(s, &s->deep_keys, s->deep);
    s->type_value =
        s->deep_types.n > 0 && !s->text_long && s->text_n == 4 && memcmp(s->text, "type", 4) == 0;
    return s->depth == 1 ? scan_top_key(s) : 0;
}

size_t jsonscan_plain_run(const char *p, size_t n)
{
    size_t i = 0;

#if defined(__SSE2__)
    for (; i + 16 <= n; i += 16) {
        __m128i v = _mm_loadu_si128((const __m128i *)(const void *)(p + i));
        __m128i quote = _mm_cmpeq_epi8(v, _mm_set1_epi8('"'));
        __m128i back = _mm_cmpeq_epi8(v, _mm_set1_epi8('\\'));
        __m128i ctl = _mm_cmpeq_epi8(_mm_max_epu8(v, _mm_set1_epi8(0x1f)), _mm_set1_epi8(0x1f));
        int mask = _mm_movemask_epi8(_mm_or_si128(_mm_or_si128(quote, back), ctl));
        if (mask != 0) {
            return i + (size_t)__builtin_ctz((unsigned)mask);
        }
    }
#endif
    while (i < n && p[i] != '"' && p[i] != '\\' && (unsigned char)p[i] >= 0x20) {
        i++;
    }
    return i;
}

static int scan_escape(struct jsonscan *s, char c)
{
    static const char from[] = "\"\\/bfnrt", to[] = "\"\\/\b\f\n\r\t";
    const char *at = c == 0 ? NULL : strchr(from, c);

    if (c == 'u') {
        s->hex_left = 4;
        s->hex = 0;
        s->expect = SCAN_HEX;
        return 0;
    }
    if (at == NULL) {
        return jsonscan_fail(s, "an escape");
    }
    scan_text_byte(s, to[at - from]);
    s->expect = SCAN_STRING;
    return 0;
}

static int scan_hex(struct jsonscan *s, char c)
{
    uint32_t d = c >= '0' && c <= '9'   ? (uint32_t)(c - '0')
                 : c >= 'a' && c <= 'f' ? (uint32_t)(c - 'a' + 10)
                 : c >= 'A' && c <= 'F' ? (uint32_t)(c - 'A' + 10)
                                        : 16;

    if (d == 16) {
        return jsonscan_fail(s, "four hexadecimal digits");
    }
    s->hex = s->hex << 4 | d;
    if (--s->hex_left > 0) {
        return 0;
    }
    s->expect = SCAN_STRING;
    if (s->hex >= 0xdc00 && s->hex <= 0xdfff) {
        if (s->surrogate == 0) {
            return jsonscan_fail(s, "a surrogate pair");
        }
        scan_text_rune(s, 0x10000 + ((s->surrogate - 0xd800) << 10) + (s->hex - 0xdc00));
        s->surrogate = 0;
    } else if (s->surrogate != 0) {
        return jsonscan_fail(s, "a surrogate pair");
    } else if (s->hex >= 0xd800 && s->hex <= 0xdbff) {
        s->surrogate = s->hex;
    } else {
        scan_text_rune(s, s->hex);
    }
    return 0;
}

/* Consumes a run and what ends it. */
static int64_t scan_run(struct jsonscan *s, const char *p, size_t n)
{
    size_t run = jsonscan_plain_run(p, n);
    int rv = 0;

    if (run > 0 && s->surrogate != 0) {
        return jsonscan_fail(s, "a surrogate pair");
    }
    for (size_t i = 0; s->keep_text && i < run && !s->text_long; i++) {
        scan_text_byte(s, p[i]);
    }
    s->at += run;
    if (run == n) {
        return (int64_t)run;
    }
    if (p[run] == '\\') {
        s->expect = SCAN_ESCAPE;
    } else if (p[run] != '"') {
        return jsonscan_fail(s, "no control character in a string");
    } else if (s->surrogate != 0) {
        return jsonscan_fail(s, "a surrogate pair");
    } else {
        rv = scan_string_end(s);
    }
    s->at++;
    return rv != 0 ? rv : (int64_t)run + 1;
}

int64_t jsonscan_string_some(struct jsonscan *s, const char *p, size_t n)
{
    int rv;

    if (s->expect == SCAN_STRING) {
        return scan_run(s, p, n);
    }
    if (s->expect == SCAN_HEX) {
        rv = scan_hex(s, p[0]);
    } else if (s->surrogate != 0 && p[0] != 'u') {
        rv = jsonscan_fail(s, "a surrogate pair");
    } else {
        rv = scan_escape(s, p[0]);
    }
    if (rv != 0) {
        return rv;
    }
    s->at++;
    return 1;
}

int jsonscan_string(const struct jsonscan_value *v, char *out, size_t cap, size_t *ret_n)
{
    struct jsonscan reader;
    size_t n = v->end - v->at;

    if (v->kind != JSONSCAN_STRING || !v->captured || n < 2) {
        return Q_EPROTO;
    }
    if (memchr(v->raw, '\\', n) == NULL) {
        if (n - 2 >= cap) {
            return Q_EPROTO;
        }
        memcpy(out, v->raw + 1, n - 2);
        out[n - 2] = 0;
        *ret_n = n - 2;
        return 0;
    }
    /* Escapes are rare: the scanner's own machine takes them, up to its key size. */
    memset(&reader, 0, sizeof reader);
    reader.depth = 1;
    jsonscan_string_begin(&reader, false);
    reader.keep_text = true;
    for (size_t i = 1; i + 1 < n;) {
        int64_t took = jsonscan_string_some(&reader, v->raw + i, n - 1 - i);
        if (took < 0) {
            return Q_EPROTO;
        }
        i += (size_t)took;
    }
    if (reader.text_long || reader.text_n >= cap || reader.expect != SCAN_STRING) {
        return Q_EPROTO;
    }
    memcpy(out, reader.text, reader.text_n);
    out[reader.text_n] = 0;
    *ret_n = reader.text_n;
    return 0;
}
