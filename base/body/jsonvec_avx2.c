/* The implementation for x86-64 with AVX2. Only these functions are compiled for it, so the program
 * still runs on older CPUs. */
#include "base/body/jsonscan_deep.h"
#include "base/body/jsonvec_i.h"

#if defined(__x86_64__)
#include <immintrin.h>
#include <string.h>

#define AVX2        __attribute__((target("avx2,bmi,bmi2")))
#define AVX2_INLINE AVX2 JSONVEC_INLINE

static AVX2_INLINE __m256i avx2_load(const char *p)
{
    return _mm256_loadu_si256((const __m256i *)(const void *)p);
}

static AVX2_INLINE uint64_t avx2_mask(__m256i first, __m256i second)
{
    return (uint32_t)_mm256_movemask_epi8(first) | (uint64_t)(uint32_t)_mm256_movemask_epi8(second)
                                                       << 32;
}

static AVX2_INLINE __m256i avx2_is(__m256i v, char c)
{
    return _mm256_cmpeq_epi8(v, _mm256_set1_epi8(c));
}

static AVX2_INLINE __m256i avx2_between(__m256i v, char first, char last)
{
    const __m256i above = _mm256_sub_epi8(v, _mm256_set1_epi8(first));

    return _mm256_cmpeq_epi8(_mm256_min_epu8(above, _mm256_set1_epi8((char)(last - first))), above);
}

/* --- strings --- */

static AVX2_INLINE __m256i avx2_is_simple(__m256i v)
{
    const __m256i letters = _mm256_setr_epi8(JSONVEC_LETTERS, JSONVEC_LETTERS);

    return _mm256_cmpeq_epi8(_mm256_shuffle_epi8(letters, v), v) | avx2_is(v, 'b') |
           avx2_is(v, '"');
}

static AVX2_INLINE __m256i avx2_is_stop(__m256i v)
{
    return avx2_is(v, '"') | avx2_between(v, 0, 0x1f);
}

static AVX2_INLINE struct jsonvec_bytes avx2_bytes(const char *block)
{
    const __m256i a = avx2_load(block), b = avx2_load(block + 32);

    return (struct jsonvec_bytes){.backslash = avx2_mask(avx2_is(a, '\\'), avx2_is(b, '\\')),
                                  .stop = avx2_mask(avx2_is_stop(a), avx2_is_stop(b)),
                                  .simple = avx2_mask(avx2_is_simple(a), avx2_is_simple(b)),
                                  .wide = avx2_mask(a, b)};
}

static AVX2_INLINE struct jsonvec_digits avx2_digits(const char *block)
{
    const __m256i a = avx2_load(block), b = avx2_load(block + 32);
    const __m256i lower_a = _mm256_or_si256(a, _mm256_set1_epi8(0x20));
    const __m256i lower_b = _mm256_or_si256(b, _mm256_set1_epi8(0x20));
    const uint64_t a_to_f =
        avx2_mask(avx2_between(lower_a, 'a', 'f'), avx2_between(lower_b, 'a', 'f'));
    const uint64_t c_to_f =
        avx2_mask(avx2_between(lower_a, 'c', 'f'), avx2_between(lower_b, 'c', 'f'));

    return (struct jsonvec_digits){
        .u = avx2_mask(avx2_is(a, 'u'), avx2_is(b, 'u')),
        .hex = a_to_f | avx2_mask(avx2_between(a, '0', '9'), avx2_between(b, '0', '9')),
        .d = avx2_mask(avx2_is(lower_a, 'd'), avx2_is(lower_b, 'd')),
        .high =
            (a_to_f & ~c_to_f) | avx2_mask(avx2_between(a, '8', '9'), avx2_between(b, '8', '9')),
        .low = c_to_f};
}

/* Marks quotes that are not escaped, and escapes that are not common. */
static AVX2_INLINE __m256i avx2_is_rare(const char *p)
{
    const __m256i letters = _mm256_setr_epi8(JSONVEC_COMMON_LETTERS, JSONVEC_COMMON_LETTERS);
    const __m256i v = avx2_load(p),
                  is_letter = _mm256_cmpeq_epi8(_mm256_shuffle_epi8(letters, v), v);

    return _mm256_andnot_si256(is_letter, avx2_is(avx2_load(p - 1), '\\')) ^ avx2_is(v, '"');
}

static AVX2_INLINE bool avx2_is_common(const char *block, bool only_ascii)
{
    const __m256i a = avx2_load(block), b = avx2_load(block + 32);
    /* As signed numbers, bytes that are not ASCII are less than control characters. */
    const __m256i refused = only_ascii
                                ? _mm256_cmpgt_epi8(_mm256_set1_epi8(' '), _mm256_min_epi8(a, b))
                                : avx2_between(_mm256_min_epu8(a, b), 0, 0x1f);

    return _mm256_movemask_epi8(avx2_is_rare(block) | avx2_is_rare(block + 32) | refused) == 0;
}

static AVX2 void avx2_deep(struct jsonscan *s, const char *p, size_t n)
{
    deep_scan(s, p, n, avx2_bytes);
}

static AVX2 struct jsonvec_run avx2_text(const char *p, size_t n)
{
    return jsonvec_text(p, n, avx2_bytes, avx2_digits, avx2_is_common);
}

/* --- UTF-8 --- */

static AVX2_INLINE __m256i avx2_errors_of(unsigned row, __m256i halves)
{
    const __m128i table = _mm_loadu_si128((const __m128i *)(const void *)jsonvec_utf8_errors[row]);

    return _mm256_shuffle_epi8(_mm256_broadcastsi128_si256(table),
                               _mm256_and_si256(halves, _mm256_set1_epi8(15)));
}

/* Returns nonzero bytes where @v, which follows @before, is invalid. */
static AVX2_INLINE __m256i avx2_utf8_errors(__m256i before, __m256i v)
{
    const __m256i middle = _mm256_permute2x128_si256(before, v, 0x21);
    const __m256i first = _mm256_alignr_epi8(v, middle, 15);
    const __m256i errors = _mm256_and_si256(
        _mm256_and_si256(avx2_errors_of(0, _mm256_srli_epi16(first, 4)), avx2_errors_of(1, first)),
        avx2_errors_of(2, _mm256_srli_epi16(v, 4)));
    const __m256i within = _mm256_or_si256(
        _mm256_subs_epu8(_mm256_alignr_epi8(v, middle, 14), _mm256_set1_epi8(0xe0 - 0x80)),
        _mm256_subs_epu8(_mm256_alignr_epi8(v, middle, 13), _mm256_set1_epi8(0xf0 - 0x80)));

    return _mm256_xor_si256(errors,
                            _mm256_and_si256(within, _mm256_set1_epi8((char)JSONVEC_TWO_TAILS)));
}

static AVX2_INLINE bool avx2_validate_utf8(const char *p, size_t n)
{
    __m256i errors = _mm256_setzero_si256(), before = errors;
    char last[JSONVEC_BLOCK_BYTES] = {0}; /* Its zeros expose a truncated character. */
    const size_t whole = n - n % sizeof last;

    memcpy(last, p + whole, n - whole);
    for (size_t i = 0; i <= whole; i += sizeof last) {
        const char *block = i < whole ? p + i : last;
        const __m256i a = avx2_load(block), b = avx2_load(block + 32);
        if (_mm256_movemask_epi8(_mm256_or_si256(before, _mm256_or_si256(a, b))) != 0) {
            errors = _mm256_or_si256(errors, avx2_utf8_errors(before, a));
            errors = _mm256_or_si256(errors, avx2_utf8_errors(a, b));
        }
        before = b;
    }
    return _mm256_testz_si256(errors, errors) != 0;
}

static AVX2_INLINE bool avx2_are_ascii(const char *two_blocks)
{
    const __m256i_u *v = (const void *)two_blocks;

    return _mm256_movemask_epi8(v[0] | v[1] | v[2] | v[3]) == 0;
}

/* Most texts are ASCII, which is quicker to recognize. */
static AVX2 bool avx2_is_utf8(const char *p, size_t n)
{
    const size_t step = 2 * JSONVEC_BLOCK_BYTES;
    size_t i = 0;

    while (n - i > step && avx2_are_ascii(p + i)) {
        i += step;
    }
    return (i > 0 && n - i <= step && avx2_are_ascii(p + n - step)) ||
           avx2_validate_utf8(p + i, n - i);
}

const struct jsonvec *jsonvec_avx2(void)
{
    static const struct jsonvec avx2 = {"AVX2", avx2_text, avx2_deep, avx2_is_utf8};
    const bool supported = __builtin_cpu_supports("avx2") && __builtin_cpu_supports("bmi") &&
                           __builtin_cpu_supports("bmi2");

    return supported ? &avx2 : NULL;
}

#else

const struct jsonvec *jsonvec_avx2(void)
{
    return NULL;
}

#endif
