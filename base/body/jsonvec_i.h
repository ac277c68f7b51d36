/* What the implementations of jsonvec.h share. Each one classifies a block of 64 bytes into bit
 * masks, and the arithmetic here checks the escapes without a branch per escape.
 *
 * The methods are those of Langdale and Lemire, "Parsing Gigabytes of JSON per Second" (2019), and
 * of Keiser and Lemire, "Validating UTF-8 In Less Than One Instruction Per Byte" (2021). */
#ifndef BASE_BODY_JSONVEC_I_H_
#define BASE_BODY_JSONVEC_I_H_

#include <stdint.h>

#include "base/body/jsonvec.h"

#ifdef __SANITIZE_THREAD__
/* In that build GCC 14 resolves the function pointers below too late to inline them. */
#define JSONVEC_INLINE inline
#else
#define JSONVEC_INLINE inline __attribute__((always_inline))
#endif

/* These return NULL on other CPUs. */
const struct jsonvec *jsonvec_avx512(void);
const struct jsonvec *jsonvec_avx2(void);
const struct jsonvec *jsonvec_neon(void);

/* --- strings --- */

/* Bit i describes byte i of a block. */
struct jsonvec_bytes {
    uint64_t backslash;
    uint64_t stop;   /* A quote or a control character. */
    uint64_t simple; /* What follows the backslash in an escape of two bytes. */
    uint64_t wide;   /* A byte that is not ASCII. */
};

/* These are computed only for blocks with a \u escape. */
struct jsonvec_digits {
    uint64_t u, hex, d;
    uint64_t high, low; /* The second digit of a high surrogate (8 to b), and of a low one. */
};

/* Where the \u escapes of a block have their u, a first digit d, and a high surrogate's digit. */
struct jsonvec_unicode {
    uint64_t u, d, high;
};

/* Indexed by the low half of a byte, it gives back that byte for / \ f n r t. */
#define JSONVEC_LETTERS 1, 0, 'r', 0, 't', 0, 'f', 0, 0, 0, 0, 0, '\\', 0, 'n', '/'
/* The same without the backslash. */
#define JSONVEC_COMMON_LETTERS 1, 0, 'r', 0, 't', 0, 'f', 0, 0, 0, 0, 0, 0, 0, 'n', '/'

/* Shifts @mask to later bytes, and shifts in the end of the previous block's mask. */
static JSONVEC_INLINE uint64_t jsonvec_later(uint64_t mask, uint64_t previous, unsigned by)
{
    return mask << by | previous >> (64 - by);
}

/* Returns the bytes that break a \u escape or a surrogate pair. @others are the escaped bytes that
 * must be a u, and @starts the backslashes that begin an escape. */
static JSONVEC_INLINE uint64_t jsonvec_check_unicode(struct jsonvec_digits b, uint64_t others,
                                                     uint64_t starts, struct jsonvec_unicode was,
                                                     struct jsonvec_unicode *now)
{
    uint64_t digits, errors, second;

    now->u = others & b.u;
    digits = jsonvec_later(now->u, was.u, 1) | jsonvec_later(now->u, was.u, 2) |
             jsonvec_later(now->u, was.u, 3) | jsonvec_later(now->u, was.u, 4);
    now->d = jsonvec_later(now->u, was.u, 1) & b.d;
    errors = (others & ~b.u) | (digits & ~b.hex);
    if (__builtin_expect((now->d | was.d | was.high) == 0, 1)) { /* There is no surrogate. */
        return errors;
    }
    second = jsonvec_later(now->d, was.d, 1);
    now->high = second & b.high;
    return errors | (jsonvec_later(now->high, was.high, 3) & ~starts) |
           (jsonvec_later(now->high, was.high, 4) & ~now->u) |
           (jsonvec_later(now->high, was.high, 6) ^ (second & b.low));
}

/* Tells whether the string goes on and has only the escapes \" and those of the common letters,
 * and with @only_ascii, no other bytes than ASCII. It takes every backslash, from the byte before
 * the block on, for the start of an escape, so it needs no arithmetic on masks. */
typedef bool (*jsonvec_common_fn)(const char *block, bool only_ascii);

/* Returns the first block from @next on that is not common, or that begins after @last. */
static JSONVEC_INLINE const char *jsonvec_skip_common(const char *next, const char *last,
                                                      jsonvec_common_fn is_common, bool only_ascii)
{
    while (next <= last && is_common(next, only_ascii)) {
        next += JSONVEC_BLOCK_BYTES;
    }
    return next;
}

/* Implements jsonvec.text. The three functions are inlined into each caller. */
static JSONVEC_INLINE struct jsonvec_run jsonvec_text(
    const char *p, size_t n, struct jsonvec_bytes (*bytes)(const char *block),
    struct jsonvec_digits (*digits)(const char *block), jsonvec_common_fn is_common)
{
    const uint64_t odd = 0xaaaaaaaaaaaaaaaaull;
    struct jsonvec_unicode was = {0, 0, 0};
    uint64_t starts_before = 0, unfinished = 0, wide = 0;
    size_t i = 0;

    for (; n - i >= JSONVEC_BLOCK_BYTES; i += JSONVEC_BLOCK_BYTES) {
        const struct jsonvec_bytes b = bytes(p + i);
        /* The subtraction borrows through each run of backslashes, which marks every second one,
         * and the byte after a run of odd length. */
        const uint64_t carry = starts_before >> 63, runs = b.backslash & ~carry;
        const uint64_t marks = ((runs << 1 | odd) - runs) ^ odd;
        const uint64_t escaped = marks ^ (b.backslash | carry), starts = marks & b.backslash;
        const uint64_t end = b.stop & ~escaped, others = escaped & ~b.simple;

        /* Other blocks leave @was as it is, because it matters only while it is unfinished. */
        if (__builtin_expect((end | others | unfinished) != 0, 0)) {
            const uint64_t inside = end ^ (end - 1);
            struct jsonvec_unicode now = {0, 0, 0};
            if (((others & inside) | unfinished) != 0 &&
                (jsonvec_check_unicode(digits(p + i), others, starts, was, &now) & inside) != 0) {
                break;
            }
            if (end != 0) {
                return (struct jsonvec_run){i + (size_t)__builtin_ctzll(end),
                                            (wide | (b.wide & inside)) == 0};
            }
            was = now;
            unfinished = now.u >> 60 | now.high >> 58;
        } else if ((b.backslash ^ starts) >> 63 == 0) {
            const char *next = p + i + JSONVEC_BLOCK_BYTES, *last = p + n - JSONVEC_BLOCK_BYTES;
            wide |= b.wide;
            next = wide == 0 ? jsonvec_skip_common(next, last, is_common, true)
                             : jsonvec_skip_common(next, last, is_common, false);
            i = (size_t)(next - p) - JSONVEC_BLOCK_BYTES;
            starts_before = (uint64_t)(p[i + JSONVEC_BLOCK_BYTES - 1] == '\\') << 63;
            continue;
        }
        starts_before = starts;
        wide |= b.wide;
    }
    if (starts_before >> 63 != 0 || unfinished != 0) {
        /* Go back to the start of the unfinished escape, or of its surrogate pair. */
        i -= 1 + (size_t)__builtin_clzll(starts_before & ~(was.high << 3));
    }
    return (struct jsonvec_run){i, wide == 0};
}

/* --- UTF-8 --- */

/* Each bit stands for one kind of error in two adjacent bytes. The rows are indexed by the high
 * half of the first byte, by its low half, and by the high half of the second byte. A bit that all
 * three have is an error, except that JSONVEC_TWO_TAILS is required within a longer character. */
extern const uint8_t jsonvec_utf8_errors[3][16];
#define JSONVEC_TWO_TAILS 0x80

#endif /* BASE_BODY_JSONVEC_I_H_ */
