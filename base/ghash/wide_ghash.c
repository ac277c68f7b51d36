/* With its bytes reversed, GHASH is POLYVAL, which needs no reversal of bits (RFC 8452, appendix
 * A). Only these functions are compiled for AVX-512, so the program still runs on older CPUs. */
#include "base/ghash/wide_ghash.h"

#include <stdlib.h>
#include <string.h>

#if defined(__x86_64__)
#include <immintrin.h>

#define WIDE        __attribute__((target("avx512bw,avx512vl,bmi2,pclmul,vpclmulqdq")))
#define BATCH_BYTES (16 * WIDE_GHASH_BATCH_BLOCKS)
#define POLYNOMIAL  _mm_set_epi64x((long long)0xc200000000000000, 1)
#define REVERSAL    _mm_set_epi8(0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15)
#define XOR_3       0x96 /* The truth table of a ^ b ^ c. */

static WIDE __m128i wide_ghash_load(const uint8_t block[16])
{
    return _mm_loadu_si128((const void *)block);
}

static WIDE __m128i wide_ghash_lanes(__m512i v)
{
    __m256i half = _mm256_xor_si256(_mm512_castsi512_si256(v), _mm512_extracti64x4_epi64(v, 1));

    return _mm_xor_si128(_mm256_castsi256_si128(half), _mm256_extracti128_si256(half, 1));
}

/* One step of a Montgomery reduction, which shifts @low into @high by 64 bits. */
static WIDE __m128i wide_ghash_fold(__m128i low, __m128i high)
{
    return _mm_ternarylogic_epi64(high, _mm_shuffle_epi32(low, 0x4e),
                                  _mm_clmulepi64_si128(low, POLYNOMIAL, 0x10), XOR_3);
}

static WIDE __m128i wide_ghash_multiply(__m128i a, __m128i b)
{
    __m128i middle =
        _mm_xor_si128(_mm_clmulepi64_si128(a, b, 0x01), _mm_clmulepi64_si128(a, b, 0x10));

    return wide_ghash_fold(wide_ghash_fold(_mm_clmulepi64_si128(a, b, 0x00), middle),
                           _mm_clmulepi64_si128(a, b, 0x11));
}

/* Adds 1 to BATCH_BYTES bytes to @sum. The last block is padded with zeros. */
static inline WIDE __m128i wide_ghash_batch(const struct wide_ghash *g, __m128i sum, const void *p,
                                            size_t n)
{
    const uint8_t *powers = (const uint8_t *)g->powers + BATCH_BYTES - (n + 15) / 16 * 16;
    const __m512i reversal = _mm512_broadcast_i32x4(REVERSAL);
    __m512i low = _mm512_setzero_si512(), middle = low, high = low;
    __m512i carry = _mm512_zextsi128_si512(sum);

    for (size_t at = 0; at < n; at += 64) {
        const char *from = (const char *)p + at;
        const __m512i bytes =
            n - at >= 64 ? _mm512_loadu_si512(from)
                         : _mm512_maskz_loadu_epi8(_bzhi_u64(UINT64_MAX, (unsigned)(n - at)), from);
        const __m512i x = _mm512_xor_si512(_mm512_shuffle_epi8(bytes, reversal), carry);
        const __m512i h = _mm512_loadu_si512(powers + at);
        low = _mm512_xor_si512(low, _mm512_clmulepi64_epi128(x, h, 0x00));
        high = _mm512_xor_si512(high, _mm512_clmulepi64_epi128(x, h, 0x11));
        middle = _mm512_ternarylogic_epi64(middle, _mm512_clmulepi64_epi128(x, h, 0x01),
                                           _mm512_clmulepi64_epi128(x, h, 0x10), XOR_3);
        carry = _mm512_setzero_si512();
    }
    return wide_ghash_fold(wide_ghash_fold(wide_ghash_lanes(low), wide_ghash_lanes(middle)),
                           wide_ghash_lanes(high));
}

static WIDE void wide_ghash_set_key(struct wide_ghash *g, const uint8_t key[16])
{
    const __m128i reversed = _mm_shuffle_epi8(wide_ghash_load(key), REVERSAL);
    const __m128i overflow = _mm_srai_epi32(_mm_shuffle_epi32(reversed, 0xff), 31);
    const __m128i times_x = _mm_ternarylogic_epi64(_mm_slli_epi64(reversed, 1),
                                                   _mm_slli_si128(_mm_srli_epi64(reversed, 63), 8),
                                                   _mm_and_si128(overflow, POLYNOMIAL), XOR_3);
    __m128i power = times_x;

    for (size_t i = WIDE_GHASH_BATCH_BLOCKS; i-- > 0; power = wide_ghash_multiply(power, times_x)) {
        _mm_storeu_si128((void *)g->powers[i], power);
    }
}

bool wide_ghash_init(struct wide_ghash *g, const uint8_t key[16])
{
    if (!__builtin_cpu_supports("avx512bw") || !__builtin_cpu_supports("avx512vl") ||
        !__builtin_cpu_supports("bmi2") || !__builtin_cpu_supports("vpclmulqdq")) {
        return false;
    }
    memset(g, 0, sizeof *g);
    wide_ghash_set_key(g, key);
    return true;
}

WIDE void wide_ghash_add(struct wide_ghash *g, const char *p, size_t n)
{
    const size_t n_pending = g->n_bytes % 16;
    __m128i sum = wide_ghash_load(g->sum);
    size_t at = 0;

    g->n_bytes += n;
    if (n_pending > 0 && n > 0) {
        at = n < 16 - n_pending ? n : 16 - n_pending;
        memcpy(g->pending + n_pending, p, at);
        sum = n_pending + at == 16 ? wide_ghash_batch(g, sum, g->pending, 16) : sum;
    }
    for (; n - at >= BATCH_BYTES; at += BATCH_BYTES) {
        sum = wide_ghash_batch(g, sum, p + at, BATCH_BYTES);
    }
    if (n - at >= 16) {
        sum = wide_ghash_batch(g, sum, p + at, (n - at) / 16 * 16);
        at = n - (n - at) % 16;
    }
    if (at < n) {
        memcpy(g->pending, p + at, n - at);
    }
    _mm_storeu_si128((void *)g->sum, sum);
}

WIDE void wide_ghash_end(struct wide_ghash *g, uint8_t out[16])
{
    const uint64_t lengths[2] = {__builtin_bswap64(8 * g->n_bytes), 0};
    __m128i sum = wide_ghash_load(g->sum);

    if (g->n_bytes % 16 > 0) {
        sum = wide_ghash_batch(g, sum, g->pending, g->n_bytes % 16);
    }
    sum = wide_ghash_batch(g, sum, lengths, sizeof lengths);
    _mm_storeu_si128((void *)out, _mm_shuffle_epi8(sum, REVERSAL));
    memset(g->sum, 0, sizeof g->sum);
    g->n_bytes = 0;
}

#else

bool wide_ghash_init(struct wide_ghash *g, const uint8_t key[16])
{
    (void)g;
    (void)key;
    return false;
}

void wide_ghash_add(struct wide_ghash *g, const char *p, size_t n)
{
    (void)g;
    (void)p;
    (void)n;
    abort();
}

void wide_ghash_end(struct wide_ghash *g, uint8_t out[16])
{
    (void)g;
    (void)out;
    abort();
}

#endif
