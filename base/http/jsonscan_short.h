/* Short strings without escapes, which most keys and names are. They need none of the scanner's
 * state. */
#ifndef BASE_HTTP_JSONSCAN_SHORT_H_
#define BASE_HTTP_JSONSCAN_SHORT_H_

#if defined(__SSE2__)
#include <emmintrin.h>
#endif

#include "base/http/jsonscan_i.h"

#define SCAN_SHORT_BYTES 64

#if defined(__SSE2__)
/* Bit i is set if byte i of the 16 at @p is a quote, a backslash or a control character. */
static inline uint64_t scan_stops_16(const char *p)
{
    __m128i v = _mm_loadu_si128((const __m128i *)(const void *)p);
    __m128i quote = _mm_cmpeq_epi8(v, _mm_set1_epi8('"'));
    __m128i back = _mm_cmpeq_epi8(v, _mm_set1_epi8('\\'));
    __m128i ctl = _mm_cmpeq_epi8(_mm_max_epu8(v, _mm_set1_epi8(0x1f)), _mm_set1_epi8(0x1f));

    return (unsigned)_mm_movemask_epi8(_mm_or_si128(_mm_or_si128(quote, back), ctl));
}
#endif

static inline size_t scan_plain_run(const char *p, size_t n)
{
    size_t i = 0;

#if defined(__SSE2__)
    for (; i + 16 <= n; i += 16) {
        uint64_t stops = scan_stops_16(p + i);
        if (stops != 0) {
            return i + (size_t)__builtin_ctzll(stops);
        }
    }
#endif
    while (i < n && p[i] != '"' && p[i] != '\\' && (unsigned char)p[i] >= 0x20) {
        i++;
    }
    return i;
}

/* The @n bytes at @p follow an opening quote. Returns false if the string is not a short one. */
static inline bool scan_short_string(const char *p, size_t n, struct slice *ret)
{
    const size_t most = n < SCAN_SHORT_BYTES ? n : SCAN_SHORT_BYTES;

    *ret = slice_of(p, scan_plain_run(p, most));
    return ret->n < most && p[ret->n] == '"';
}

/* Returns the position of @text among the words, or w->n. */
static inline size_t scan_find(const struct jsonscan_words *w, struct slice text)
{
    const uint8_t bit = jsonscan_word_bit(text);
    size_t i = (w->filter[bit / 64] >> (bit % 64) & 1) != 0 ? 0 : w->n;

    while (i < w->n && !slice_eq(text, slice_of(w->v[i], w->length[i]))) {
        i++;
    }
    return i;
}

static inline void scan_count(const struct jsonscan_words *w, struct slice text, unsigned *counts)
{
    size_t i = scan_find(w, text);

    if (i < w->n) {
        counts[i]++;
    }
}

/* Counts a key that ends before the offset @end. Returns whether its value is a watched type. */
static inline bool scan_note_key(struct jsonscan *s, struct slice key, unsigned depth, size_t end)
{
    const bool is_type = slice_eq(key, SLICE("type")) && s->deep_types.n > 0;

    scan_count(&s->deep_keys, key, s->deep);
    if (is_type && depth == 3) {
        s->item.type_at = s->item.type_at == 0 ? (uint32_t)end : UINT32_MAX;
    }
    return is_type;
}

#endif /* BASE_HTTP_JSONSCAN_SHORT_H_ */
