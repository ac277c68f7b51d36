/* The implementation for x86-64 with AVX-512, whose comparisons yield bit masks directly. Only
 * these functions are compiled for it, so the program still runs on older CPUs. */
#include "base/body/jsonscan_deep.h"
#include "base/body/jsonvec_i.h"

#if defined(__x86_64__)
#include <immintrin.h>

#define AVX512        __attribute__((target("avx512bw,bmi,bmi2")))
#define AVX512_INLINE AVX512 JSONVEC_INLINE

static AVX512_INLINE uint64_t avx512_is(__m512i v, char c)
{
    return _mm512_cmpeq_epi8_mask(v, _mm512_set1_epi8(c));
}

static AVX512_INLINE uint64_t avx512_between(__m512i v, char first, char last)
{
    return _mm512_cmple_epu8_mask(_mm512_sub_epi8(v, _mm512_set1_epi8(first)),
                                  _mm512_set1_epi8((char)(last - first)));
}

static AVX512_INLINE struct jsonvec_bytes avx512_bytes(const char *block)
{
    const __m512i letters = _mm512_broadcast_i32x4(_mm_setr_epi8(JSONVEC_LETTERS));
    const __m512i v = _mm512_loadu_si512(block);
    const uint64_t quote = avx512_is(v, '"');

    return (struct jsonvec_bytes){.backslash = avx512_is(v, '\\'),
                                  .stop = quote | avx512_between(v, 0, 0x1f),
                                  .simple =
                                      quote | avx512_is(v, 'b') |
                                      _mm512_cmpeq_epi8_mask(_mm512_shuffle_epi8(letters, v), v),
                                  .wide = _mm512_movepi8_mask(v)};
}

static AVX512_INLINE struct jsonvec_digits avx512_digits(const char *block)
{
    const __m512i v = _mm512_loadu_si512(block);
    const __m512i lower = _mm512_or_si512(v, _mm512_set1_epi8(0x20));
    const uint64_t a_to_f = avx512_between(lower, 'a', 'f');
    const uint64_t c_to_f = avx512_between(lower, 'c', 'f');

    return (struct jsonvec_digits){.u = avx512_is(v, 'u'),
                                   .hex = a_to_f | avx512_between(v, '0', '9'),
                                   .d = avx512_is(lower, 'd'),
                                   .high = (a_to_f & ~c_to_f) | avx512_between(v, '8', '9'),
                                   .low = c_to_f};
}

static AVX512_INLINE bool avx512_is_common(const char *block, bool only_ascii)
{
    const __m512i letters = _mm512_broadcast_i32x4(_mm_setr_epi8(JSONVEC_COMMON_LETTERS));
    const __m512i v = _mm512_loadu_si512(block);
    const __mmask64 escaped = avx512_is(_mm512_loadu_si512(block - 1), '\\');
    const __mmask64 needs_quote =
        _mm512_mask_cmpneq_epi8_mask(escaped, _mm512_shuffle_epi8(letters, v), v);
    const __mmask64 refused =
        only_ascii ? _mm512_cmplt_epi8_mask(v, _mm512_set1_epi8(' ')) : avx512_between(v, 0, 0x1f);

    return _kortestz_mask64_u8(_kxor_mask64(needs_quote, avx512_is(v, '"')), refused) != 0;
}

static AVX512 void avx512_deep(struct jsonscan *s, const char *p, size_t n)
{
    deep_scan(s, p, n, avx512_bytes);
}

static AVX512 struct jsonvec_run avx512_text(const char *p, size_t n)
{
    return jsonvec_text(p, n, avx512_bytes, avx512_digits, avx512_is_common);
}

static AVX512_INLINE bool avx512_are_ascii(const char *four_blocks)
{
    const __m512i_u *v = (const void *)four_blocks;

    return _mm512_movepi8_mask(v[0] | v[1] | v[2] | v[3]) == 0;
}

/* Most texts are ASCII. From the first block that is not, AVX2 takes over. */
static AVX512 bool avx512_is_utf8(const char *p, size_t n)
{
    size_t i = 0;

    while (n - i >= 4 * JSONVEC_BLOCK_BYTES && avx512_are_ascii(p + i)) {
        i += 4 * JSONVEC_BLOCK_BYTES;
    }
    while (n - i >= JSONVEC_BLOCK_BYTES && _mm512_movepi8_mask(_mm512_loadu_si512(p + i)) == 0) {
        i += JSONVEC_BLOCK_BYTES;
    }
    if (n - i < JSONVEC_BLOCK_BYTES && _mm512_movepi8_mask(_mm512_maskz_loadu_epi8(
                                           _bzhi_u64(~0ull, (unsigned)(n - i)), p + i)) == 0) {
        return true;
    }
    return jsonvec_avx2()->is_utf8(p + i, n - i);
}

/* CPUs that are older than VBMI2 lower their clock for vectors of this width. */
const struct jsonvec *jsonvec_avx512(void)
{
    static const struct jsonvec avx512 = {"AVX-512", avx512_text, avx512_deep, avx512_is_utf8};
    const bool supported = jsonvec_avx2() != NULL && __builtin_cpu_supports("avx512bw") &&
                           __builtin_cpu_supports("avx512vbmi2");

    return supported ? &avx512 : NULL;
}

#else

const struct jsonvec *jsonvec_avx512(void)
{
    return NULL;
}

#endif
