/* The implementation for 64-bit Arm with NEON. */
#include "base/body/jsonscan_deep.h"
#include "base/body/jsonvec_i.h"

#if defined(__aarch64__) && defined(__AARCH64EL__)
#include <arm_neon.h>
#include <string.h>
#include <sys/auxv.h>

/* NEON cannot gather one bit per byte, so each byte gets its bit's value and neighbors are
 * added. */
static JSONVEC_INLINE uint64_t neon_mask(uint8x16_t a, uint8x16_t b, uint8x16_t c, uint8x16_t d)
{
    const uint8x16_t bits = {1, 2, 4, 8, 16, 32, 64, 128, 1, 2, 4, 8, 16, 32, 64, 128};
    const uint8x16_t sums = vpaddq_u8(vpaddq_u8(vandq_u8(a, bits), vandq_u8(b, bits)),
                                      vpaddq_u8(vandq_u8(c, bits), vandq_u8(d, bits)));

    return vgetq_lane_u64(vreinterpretq_u64_u8(vpaddq_u8(sums, sums)), 0);
}

static JSONVEC_INLINE uint8x16_t neon_in(uint8x16_t v, uint8_t first, uint8_t last)
{
    return first == last ? vceqq_u8(v, vdupq_n_u8(first))
                         : vcleq_u8(vsubq_u8(v, vdupq_n_u8(first)), vdupq_n_u8(last - first));
}

static JSONVEC_INLINE uint64_t neon_between(uint8x16x4_t v, uint8_t first, uint8_t last)
{
    return neon_mask(neon_in(v.val[0], first, last), neon_in(v.val[1], first, last),
                     neon_in(v.val[2], first, last), neon_in(v.val[3], first, last));
}

/* --- strings --- */

static JSONVEC_INLINE uint8x16_t neon_is_letter(uint8x16_t v)
{
    const uint8x16_t letters = {JSONVEC_LETTERS};

    return vorrq_u8(vceqq_u8(vqtbl1q_u8(letters, vandq_u8(v, vdupq_n_u8(15))), v),
                    neon_in(v, 'b', 'b'));
}

static JSONVEC_INLINE struct jsonvec_bytes neon_bytes(const char *block)
{
    const uint8x16x4_t v = vld1q_u8_x4((const uint8_t *)block);
    const uint64_t quote = neon_between(v, '"', '"');

    return (struct jsonvec_bytes){
        .backslash = neon_between(v, '\\', '\\'),
        .stop = quote | neon_between(v, 0, 0x1f),
        .simple = quote | neon_mask(neon_is_letter(v.val[0]), neon_is_letter(v.val[1]),
                                    neon_is_letter(v.val[2]), neon_is_letter(v.val[3])),
        .wide = neon_between(v, 0x80, 0xff)};
}

static JSONVEC_INLINE struct jsonvec_digits neon_digits(const char *block)
{
    const uint8x16x4_t v = vld1q_u8_x4((const uint8_t *)block);
    const uint8x16_t small = vdupq_n_u8(0x20);
    const uint8x16x4_t lower = {{vorrq_u8(v.val[0], small), vorrq_u8(v.val[1], small),
                                 vorrq_u8(v.val[2], small), vorrq_u8(v.val[3], small)}};
    const uint64_t a_to_f = neon_between(lower, 'a', 'f'), c_to_f = neon_between(lower, 'c', 'f');

    return (struct jsonvec_digits){.u = neon_between(v, 'u', 'u'),
                                   .hex = a_to_f | neon_between(v, '0', '9'),
                                   .d = neon_between(lower, 'd', 'd'),
                                   .high = (a_to_f & ~c_to_f) | neon_between(v, '8', '9'),
                                   .low = c_to_f};
}

static JSONVEC_INLINE bool neon_is_common(const char *block, bool only_ascii)
{
    const uint8x16_t letters = {JSONVEC_COMMON_LETTERS};
    const uint8x16x4_t v = vld1q_u8_x4((const uint8_t *)block);
    const uint8x16x4_t before = vld1q_u8_x4((const uint8_t *)block - 1);
    uint8x16_t rare = vdupq_n_u8(0);

#pragma GCC unroll 4
    for (size_t i = 0; i < 4; i++) {
        const uint8x16_t is_letter =
            vceqq_u8(vqtbl1q_u8(letters, vandq_u8(v.val[i], vdupq_n_u8(15))), v.val[i]);
        const uint8x16_t needs_quote = vbicq_u8(neon_in(before.val[i], '\\', '\\'), is_letter);
        rare |= (needs_quote ^ neon_in(v.val[i], '"', '"')) |
                (only_ascii ? vcltq_s8(vreinterpretq_s8_u8(v.val[i]), vdupq_n_s8(' '))
                            : neon_in(v.val[i], 0, 0x1f));
    }
    return vmaxvq_u8(rare) == 0;
}

static void neon_deep(struct jsonscan *s, const char *p, size_t n)
{
    deep_scan(s, p, n, neon_bytes);
}

static struct jsonvec_run neon_text(const char *p, size_t n)
{
    return jsonvec_text(p, n, neon_bytes, neon_digits, neon_is_common);
}

/* --- UTF-8 --- */

static JSONVEC_INLINE uint8x16_t neon_errors_of(unsigned row, uint8x16_t halves)
{
    return vqtbl1q_u8(vld1q_u8(jsonvec_utf8_errors[row]), vandq_u8(halves, vdupq_n_u8(15)));
}

/* Returns nonzero bytes where @v, which follows @before, is invalid. */
static JSONVEC_INLINE uint8x16_t neon_utf8_errors(uint8x16_t before, uint8x16_t v)
{
    const uint8x16_t first = vextq_u8(before, v, 15);
    const uint8x16_t errors =
        vandq_u8(vandq_u8(neon_errors_of(0, vshrq_n_u8(first, 4)), neon_errors_of(1, first)),
                 neon_errors_of(2, vshrq_n_u8(v, 4)));
    const uint8x16_t within = vorrq_u8(vcgeq_u8(vextq_u8(before, v, 14), vdupq_n_u8(0xe0)),
                                       vcgeq_u8(vextq_u8(before, v, 13), vdupq_n_u8(0xf0)));

    return veorq_u8(errors, vandq_u8(within, vdupq_n_u8(JSONVEC_TWO_TAILS)));
}

static bool neon_is_utf8(const char *p, size_t n)
{
    uint8x16_t errors = vdupq_n_u8(0), before = errors;
    char last[JSONVEC_BLOCK_BYTES] = {0}; /* Its zeros expose a truncated character. */
    const size_t whole = n - n % sizeof last;

    memcpy(last, p + whole, n - whole);
    for (size_t i = 0; i <= whole; i += sizeof last) {
        const uint8x16x4_t v = vld1q_u8_x4((const uint8_t *)(i < whole ? p + i : last));
        const uint8x16_t all = vorrq_u8(vorrq_u8(v.val[0], v.val[1]), vorrq_u8(v.val[2], v.val[3]));
        if (vmaxvq_u8(vorrq_u8(before, all)) >= 0x80) {
            errors = vorrq_u8(errors, neon_utf8_errors(before, v.val[0]));
            errors = vorrq_u8(errors, neon_utf8_errors(v.val[0], v.val[1]));
            errors = vorrq_u8(errors, neon_utf8_errors(v.val[1], v.val[2]));
            errors = vorrq_u8(errors, neon_utf8_errors(v.val[2], v.val[3]));
        }
        before = v.val[3];
    }
    return vmaxvq_u8(errors) == 0;
}

const struct jsonvec *jsonvec_neon(void)
{
    static const struct jsonvec neon = {"NEON", neon_text, neon_deep, neon_is_utf8};

    return (getauxval(AT_HWCAP) & HWCAP_ASIMD) != 0 ? &neon : NULL;
}

#else

const struct jsonvec *jsonvec_neon(void)
{
    return NULL;
}

#endif
