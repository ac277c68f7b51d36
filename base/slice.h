/* Text from outside: a pointer and a length, borrowed, never terminated. And the scan_... functions
 * that
 * cut it; each takes a maximum where the size is the peer's. */
#ifndef BASE_SLICE_H_
#define BASE_SLICE_H_

#include <endian.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "base/lang.h"

struct slice {
    const char *p COUNTED_BY(n);
    size_t n;
};

#define SLICE(literal) ((struct slice){(literal), sizeof(literal) - 1})
/* The same for a static table. */
#define SLICE_INIT(literal) {(literal), sizeof(literal) - 1}
/* For printf's "%.*s". */
#define SLICE_FMT(s) (int)(s).n, (s).p

static inline struct slice slice_of(const char *p, size_t n)
{
    return (struct slice){p, n};
}
static inline struct slice slice_str(const char *zero_terminated)
{
    return (struct slice){zero_terminated, strlen(zero_terminated)};
}
/* These two leave the bounds of @s, which the sanitizers allow nowhere else. The caller knows that
 * the text continues with @before and @after bytes, or with a NUL and another string. */
static inline struct slice slice_widen(struct slice s, size_t before, size_t after)
{
    const char *p = s.p;

    return slice_of(p - before, before + s.n + after);
}
static inline struct slice slice_next_str(struct slice s)
{
    const struct slice ended = slice_widen(s, 0, 1);

    return slice_str(ended.p + ended.n);
}
static inline bool slice_eq(struct slice a, struct slice b)
{
    return a.n == b.n && (a.n == 0 || memcmp(a.p, b.p, a.n) == 0);
}
static inline bool slice_starts(struct slice s, struct slice prefix)
{
    return s.n >= prefix.n && (prefix.n == 0 || memcmp(s.p, prefix.p, prefix.n) == 0);
}
static inline bool slice_ends(struct slice s, struct slice suffix)
{
    return s.n >= suffix.n &&
           (suffix.n == 0 || memcmp(s.p + s.n - suffix.n, suffix.p, suffix.n) == 0);
}
/* It is unrolled, so that a constant list turns into comparisons with constants. */
static inline __attribute__((always_inline)) bool slice_is_among(struct slice s,
                                                                 const struct slice *list, size_t n)
{
#pragma GCC unroll 32
    for (size_t i = 0; i < n; i++) {
        if (slice_eq(list[i], s)) {
            return true;
        }
    }
    return false;
}

/* Sixteen bytes that are tested at once. The compiler uses SSE2 or NEON for them. */
#define SLICE_VECTOR_BYTES 16
typedef signed char slice_vector __attribute__((vector_size(SLICE_VECTOR_BYTES)));

static inline slice_vector slice_vector_at(const char *p)
{
    slice_vector v;

    memcpy(&v, p, sizeof v);
    return v;
}
/* Returns all bytes of @s, which has 1 to 16, in any order and with repetitions. */
static inline slice_vector slice_vector_of(struct slice s)
{
    typedef uint64_t halves __attribute__((vector_size(SLICE_VECTOR_BYTES)));
    const unsigned char *p = (const unsigned char *)s.p;
    uint64_t first, last;
    uint32_t head, tail;

    if (s.n >= sizeof first) {
        memcpy(&first, p, sizeof first);
        memcpy(&last, p + s.n - sizeof last, sizeof last);
        return (slice_vector)(halves){first, last};
    }
    if (s.n >= sizeof head) {
        memcpy(&head, p, sizeof head);
        memcpy(&tail, p + s.n - sizeof tail, sizeof tail);
    } else {
        head = tail = p[0] * 0x101u | (uint32_t)p[s.n / 2] << 16 | (uint32_t)p[s.n - 1] << 24;
    }
    first = (uint64_t)head << 32 | tail;
    return (slice_vector)(halves){first, first};
}
static inline bool slice_vector_any(slice_vector v)
{
    uint64_t halves[2];

    memcpy(halves, &v, sizeof halves);
    return (halves[0] | halves[1]) != 0;
}

/* Whether @test leaves every byte of @s zero. It may see some bytes twice. */
static inline __attribute__((always_inline)) bool slice_has_none(struct slice s,
                                                                 slice_vector (*test)(slice_vector))
{
    slice_vector found;

    if (s.n <= SLICE_VECTOR_BYTES) {
        return s.n == 0 || !slice_vector_any(test(slice_vector_of(s)));
    }
    found = test(slice_vector_at(s.p + s.n - SLICE_VECTOR_BYTES));
    for (size_t i = 0; i + SLICE_VECTOR_BYTES < s.n; i += SLICE_VECTOR_BYTES) {
        found |= test(slice_vector_at(s.p + i));
    }
    return !slice_vector_any(found);
}
/* Returns the index of the first byte for which the comparison @v holds, or SLICE_VECTOR_BYTES. */
static inline size_t slice_vector_first(slice_vector v)
{
#if defined(__SSE2__)
    typedef char chars __attribute__((vector_size(SLICE_VECTOR_BYTES)));
    const unsigned bits = (unsigned)__builtin_ia32_pmovmskb128((chars)v);

    return (size_t)__builtin_ctz(bits | 1u << SLICE_VECTOR_BYTES);
#else
    uint64_t halves[2];

    memcpy(halves, &v, sizeof halves);
    return halves[0] != 0   ? (size_t)__builtin_ctzll(le64toh(halves[0])) / 8
           : halves[1] != 0 ? (size_t)__builtin_ctzll(le64toh(halves[1])) / 8 + 8
                            : SLICE_VECTOR_BYTES;
#endif
}

/* Copies the first and the last @n bytes of @s, which may overlap. */
static inline __attribute__((always_inline)) void slice_put_ends(char *to, struct slice s, size_t n)
{
    memcpy(to, s.p, n);
    memcpy(to + s.n - n, s.p + s.n - n, n);
}

/* Copies @s to @to, and returns the end of the copy. It is faster than memcpy() for few bytes. */
static inline char *slice_put(char *to, struct slice s)
{
    if (s.n > 32) {
        memcpy(to, s.p, s.n);
    } else if (s.n >= 16) {
        slice_put_ends(to, s, 16);
    } else if (s.n >= 8) {
        slice_put_ends(to, s, 8);
    } else if (s.n >= 4) {
        slice_put_ends(to, s, 4);
    } else if (s.n > 0) {
        slice_put_ends(to, s, 1);
        to[s.n / 2] = s.p[s.n / 2];
    }
    return to + s.n;
}

/* ASCII case-insensitive. */
bool slice_ieq(struct slice a, struct slice b);
/* memcmp order, shorter first. */
int slice_cmp(struct slice a, struct slice b);
/* Without leading and trailing spaces, tabs, CR, LF. */
struct slice slice_trim(struct slice s);
/* Index of @c, or s.n. */
size_t slice_find(struct slice s, char c);
/* Index of the first @needle, or s.n. */
size_t slice_search(struct slice s, struct slice needle);
/* Copies into @out with a final 0; false (and out[0]=0) when it does not fit or holds a 0. */
bool slice_copy_str(struct slice s, char *out, size_t cap);
uint64_t slice_hash(struct slice s, uint64_t seed);

/* Cuts up to @delim (not included, removed from @s). Q_EPROTO when there is no @delim in the first
 * @max+1
 * bytes. */
[[nodiscard]] int scan_token(struct slice *s, char delim, size_t max, struct slice *ret_token);
/* Cuts the next of words that are separated by spaces; empty: none are left. */
struct slice scan_word(struct slice *rest);
/* @v in decimal digits: the end of @out, not terminated. */
#define SLICE_U64_BYTES 20
struct slice slice_u64(uint64_t v, char out[SLICE_U64_BYTES]);
/* Writes the same digits from @to on, and returns their end. */
char *slice_put_u64(char *to, uint64_t v);
/* A whole slice as a decimal number without sign; Q_EPROTO when empty, above @max or not digits. */
[[nodiscard]] int scan_u64(struct slice s, uint64_t max, uint64_t *ret);
[[nodiscard]] int scan_i64(struct slice s, int64_t min, int64_t max, int64_t *ret);
/* "90d", "10m", "250ms", "3s", "2h" -> milliseconds. Q_EINVAL otherwise. */
int scan_duration_ms(struct slice s, uint64_t *ret_ms);
/* "32MiB", "64KiB", "1000" -> bytes. Q_EINVAL otherwise. */
int scan_bytes(struct slice s, uint64_t *ret_bytes);
/* Glob with '*' (any run) and '?' only. */
bool slice_glob(struct slice pattern, struct slice s);

#endif /* BASE_SLICE_H_ */
