/* A pass adds the key to the text in words of 32 bits, multiplies each pair of adjacent words, and
 * sums the products in 64 bits. */
#include "base/keys/nh.h"

#include <endian.h>
#include <string.h>

static uint32_t nh_word(const char *p)
{
    uint32_t v;

    memcpy(&v, p, sizeof v);
    return le32toh(v);
}

static uint64_t nh_portable_pass(const char *key, const char *p, size_t n)
{
    uint64_t sum = 0;

    for (size_t i = 0; i < n; i += 8) {
        const uint32_t first = nh_word(p + i) + nh_word(key + i);
        const uint32_t second = nh_word(p + i + 4) + nh_word(key + i + 4);
        sum += (uint64_t)first * second;
    }
    return sum;
}

static void nh_portable(const char *key, const char *p, size_t n, uint64_t sums[NH_PASSES])
{
    for (size_t pass = 0; pass < NH_PASSES; pass++) {
        sums[pass] = nh_portable_pass(key + pass * NH_UNIT_BYTES, p, n);
    }
}

#if defined(__x86_64__)
#include <immintrin.h>

#define NH_AVX2 __attribute__((target("avx2")))

/* With link-time optimization, GCC 12 unrolls only loops with a constant count. */
#define NH_RUN_UNITS 8
/* A long text is rarely in the cache, and the CPU does not prefetch beyond the end of a page. */
#define NH_AHEAD_BYTES 2048

static inline NH_AVX2 __m256i nh_avx2_add(__m256i sum, __m256i text, __m256i key)
{
    const __m256i words = _mm256_add_epi32(text, key);

    return _mm256_add_epi64(sum, _mm256_mul_epu32(words, _mm256_shuffle_epi32(words, 0xf5)));
}

/* Returns the sum of @a and that of @b. */
static inline NH_AVX2 __m128i nh_avx2_totals(__m256i a, __m256i b)
{
    const __m256i v = _mm256_add_epi64(_mm256_unpacklo_epi64(a, b), _mm256_unpackhi_epi64(a, b));

    return _mm_add_epi64(_mm256_castsi256_si128(v), _mm256_extracti128_si256(v, 1));
}

/* Adds @n units to the sums of the first @passes. Both are constants. */
static inline __attribute__((always_inline)) NH_AVX2 void nh_avx2_run(__m256i *sums, size_t passes,
                                                                      const char *key,
                                                                      const char *p, size_t n)
{
    const __m256i_u *keys = (const void *)key, *units = (const void *)p;

#pragma GCC unroll 32
    for (size_t i = 0; i < n * passes; i++) {
        const size_t unit = i / passes, pass = i % passes;
        if (passes == NH_PASSES && pass == 0 && unit % 2 == 1) {
            __builtin_prefetch((const void *)((uintptr_t)(units + unit) + NH_AHEAD_BYTES));
        }
        sums[pass] = nh_avx2_add(sums[pass], units[unit], keys[unit + pass]);
        __asm__("" : "+x"(sums[pass])); /* Reordered additions would need too many registers. */
    }
}

static inline __attribute__((always_inline)) NH_AVX2 void nh_avx2_all(__m256i *sums, size_t passes,
                                                                      const char *key,
                                                                      const char *p, size_t n)
{
    const size_t run = (size_t)NH_RUN_UNITS * NH_UNIT_BYTES, in_runs = n - n % run;

    for (size_t at = 0; at < in_runs; at += run) {
        nh_avx2_run(sums, passes, key + at, p + at, NH_RUN_UNITS);
    }
    for (size_t at = in_runs; at < n; at += NH_UNIT_BYTES) {
        nh_avx2_run(sums, passes, key + at, p + at, 1);
    }
}

static NH_AVX2 void nh_avx2(const char *key, const char *p, size_t n, uint64_t sums[NH_PASSES])
{
    __m256i v[NH_PASSES] = {{0}, {0}, {0}, {0}};

    nh_avx2_all(v, NH_PASSES, key, p, n);
    _mm_storeu_si128((void *)sums, nh_avx2_totals(v[0], v[1]));
    _mm_storeu_si128((void *)(sums + 2), nh_avx2_totals(v[2], v[3]));
}

static nh_fn nh_vectorized(void)
{
    return __builtin_cpu_supports("avx2") ? nh_avx2 : NULL;
}

static NH_AVX2 uint64_t nh_avx2_pass(const char *key, const char *p, size_t n)
{
    const size_t run = (size_t)NH_PASSES * NH_RUN_UNITS * NH_UNIT_BYTES, in_runs = n - n % run;
    __m256i sum = _mm256_setzero_si256();

    for (size_t at = 0; at < in_runs; at += run) { /* One pass leaves room for longer runs. */
        nh_avx2_run(&sum, 1, key + at, p + at, run / NH_UNIT_BYTES);
    }
    nh_avx2_all(&sum, 1, key + in_runs, p + in_runs, n - in_runs);
    return (uint64_t)_mm_cvtsi128_si64(nh_avx2_totals(sum, sum));
}

uint64_t nh_first_sum(const char *key, const char *p, size_t n)
{
    return __builtin_cpu_supports("avx2") ? nh_avx2_pass(key, p, n) : nh_portable_pass(key, p, n);
}

#elif defined(__aarch64__) && __BYTE_ORDER == __LITTLE_ENDIAN
#include <arm_neon.h>

/* Returns the first words of a unit's pairs, and their second words. */
static inline uint32x4x2_t nh_neon_load(const char *p)
{
    return vuzpq_u32(vreinterpretq_u32_u8(vld1q_u8((const uint8_t *)p)),
                     vreinterpretq_u32_u8(vld1q_u8((const uint8_t *)p + 16)));
}

static inline uint64x2_t nh_neon_add(uint64x2_t sum, uint32x4x2_t text, uint32x4x2_t key)
{
    const uint32x4_t first = vaddq_u32(text.val[0], key.val[0]);
    const uint32x4_t second = vaddq_u32(text.val[1], key.val[1]);

    return vmlal_high_u32(vmlal_u32(sum, vget_low_u32(first), vget_low_u32(second)), first, second);
}

static void nh_neon(const char *key, const char *p, size_t n, uint64_t sums[NH_PASSES])
{
    uint64x2_t a = vdupq_n_u64(0), b = a, c = a, d = a;
    uint32x4x2_t key_a = nh_neon_load(key), key_b = nh_neon_load(key + NH_UNIT_BYTES);
    uint32x4x2_t key_c = nh_neon_load(key + 2 * NH_UNIT_BYTES);

    for (size_t i = 0; i < n; i += NH_UNIT_BYTES) {
        const uint32x4x2_t text = nh_neon_load(p + i);
        const uint32x4x2_t key_d = nh_neon_load(key + i + 3 * NH_UNIT_BYTES);
        a = nh_neon_add(a, text, key_a);
        b = nh_neon_add(b, text, key_b);
        c = nh_neon_add(c, text, key_c);
        d = nh_neon_add(d, text, key_d);
        key_a = key_b;
        key_b = key_c;
        key_c = key_d;
    }
    vst1q_u64(sums, vpaddq_u64(a, b));
    vst1q_u64(sums + 2, vpaddq_u64(c, d));
}

static nh_fn nh_vectorized(void)
{
    return nh_neon;
}

uint64_t nh_first_sum(const char *key, const char *p, size_t n)
{
    uint64x2_t sum = vdupq_n_u64(0);

    for (size_t i = 0; i < n; i += NH_UNIT_BYTES) {
        sum = nh_neon_add(sum, nh_neon_load(p + i), nh_neon_load(key + i));
    }
    return vaddvq_u64(sum);
}

#else

uint64_t nh_first_sum(const char *key, const char *p, size_t n)
{
    return nh_portable_pass(key, p, n);
}

static nh_fn nh_vectorized(void)
{
    return NULL;
}

#endif

nh_fn nh_get(size_t i)
{
    const nh_fn all[] = {nh_vectorized(), nh_portable};

    i += all[0] == NULL;
    return i < sizeof all / sizeof *all ? all[i] : NULL;
}

/* --- a block in pieces --- */

static void nh_block_sum(struct nh_block *b, const char *p, size_t n)
{
    uint64_t sums[NH_PASSES];

    b->fn(b->key + b->n - b->n % NH_UNIT_BYTES, p, n, sums);
    for (size_t i = 0; i < NH_PASSES; i++) {
        b->sums[i] += sums[i];
    }
}

size_t nh_block_add(struct nh_block *b, const char *p, size_t n)
{
    const size_t held = b->n % NH_UNIT_BYTES;

    n = n < NH_BLOCK_BYTES - b->n ? n : NH_BLOCK_BYTES - b->n;
    if (held == 0 && n >= NH_UNIT_BYTES) {
        n -= n % NH_UNIT_BYTES;
        nh_block_sum(b, p, n);
    } else {
        n = n < NH_UNIT_BYTES - held ? n : NH_UNIT_BYTES - held;
        memcpy(b->pending + held, p, n);
        if (held + n == NH_UNIT_BYTES) {
            nh_block_sum(b, b->pending, NH_UNIT_BYTES);
        }
    }
    b->n += n;
    return n;
}

void nh_block_end(struct nh_block *b, uint64_t sums[NH_PASSES])
{
    const size_t held = b->n % NH_UNIT_BYTES;

    if (held > 0) {
        memset(b->pending + held, 0, NH_UNIT_BYTES - held);
        nh_block_sum(b, b->pending, NH_UNIT_BYTES);
    }
    memcpy(sums, b->sums, sizeof b->sums);
    memset(b->sums, 0, sizeof b->sums);
    b->n = 0;
}
