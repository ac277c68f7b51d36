#include "base/slice.h"

#if defined(__SSE2__)
#include <immintrin.h>
#endif

#include <assert.h>
#include <endian.h>
#include <stdckdint.h>

#include "base/err.h"

#define SLICE_SHORT_NEEDLE_BYTES 32 /* This bounds the comparisons for each byte of a text. */
#define SLICE_FEW_PLACES         16 /* Trying so many is quicker than memmem(). */
#define SLICE_LONG_TEXT_BYTES    1024

static char slice_lower(char c)
{
    return c >= 'A' && c <= 'Z' ? (char)(c - 'A' + 'a') : c;
}

bool slice_ieq(struct slice a, struct slice b)
{
    if (a.n != b.n) {
        return false;
    }
    for (size_t i = 0; i < a.n; i++) {
        if (a.p[i] != b.p[i] && slice_lower(a.p[i]) != slice_lower(b.p[i])) {
            return false;
        }
    }
    return true;
}

int slice_cmp(struct slice a, struct slice b)
{
    size_t n = a.n < b.n ? a.n : b.n;
    int c = n == 0 ? 0 : memcmp(a.p, b.p, n);

    return c != 0 ? c : (a.n > b.n) - (a.n < b.n);
}

static bool slice_is_space(char c)
{
    return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

struct slice slice_trim(struct slice s)
{
    while (s.n > 0 && slice_is_space(s.p[0])) {
        s.p++;
        s.n--;
    }
    while (s.n > 0 && slice_is_space(s.p[s.n - 1])) {
        s.n--;
    }
    return s;
}

size_t slice_find(struct slice s, char c)
{
    const char *at = s.n == 0 ? NULL : memchr(s.p, c, s.n);

    return at == NULL ? s.n : (size_t)(at - s.p);
}

#if defined(__SSE2__)
static inline unsigned slice_both_at(const char *p, signed char head, size_t last, signed char tail)
{
    const slice_vector both = (slice_vector_at(p) == head) & (slice_vector_at(p + last) == tail);

    return (unsigned)_mm_movemask_epi8((__m128i)both);
}

/* Compares only where the first and the last byte match. memmem() builds a table first, which takes
 * longer than most searches. @s has room for a vector after the needle's last byte. */
static size_t slice_search_short(struct slice s, struct slice needle)
{
    const size_t last = needle.n - 1, final = s.n - last - SLICE_VECTOR_BYTES;
    const signed char head = (signed char)needle.p[0], tail = (signed char)needle.p[last];

    for (size_t at = 0;; at += SLICE_VECTOR_BYTES) {
        unsigned m = 0;
        while (at < final && (m = slice_both_at(s.p + at, head, last, tail)) == 0) {
            at += SLICE_VECTOR_BYTES;
        }
        if (at >= final) { /* The last vector may overlap the one before it. */
            at = final;
            m = slice_both_at(s.p + at, head, last, tail);
        }
        for (; m != 0; m &= m - 1) {
            const size_t start = at + (size_t)__builtin_ctz(m);
            if (s.p[start + 1] == needle.p[1] && memcmp(s.p + start, needle.p, last) == 0) {
                return start;
            }
        }
        if (at == final) {
            return s.n;
        }
    }
}

/* The same with AVX2, for a long text. JSON repeats itself, so two bytes would often match. */
__attribute__((target("avx2"))) static size_t slice_search_long(struct slice s, struct slice needle)
{
    const size_t middle = needle.n / 2, last = needle.n - 1;
    const __m256i head = _mm256_set1_epi8(needle.p[0]), tail = _mm256_set1_epi8(needle.p[last]);
    const __m256i inner = _mm256_set1_epi8(needle.p[middle]);
    const char *p = s.p, *end = s.p + s.n - last - sizeof head - SLICE_VECTOR_BYTES;

    for (; p <= end; p += sizeof head) {
        unsigned m = (unsigned)_mm256_movemask_epi8(
            _mm256_cmpeq_epi8(head, _mm256_loadu_si256((const void *)p)) &
            _mm256_cmpeq_epi8(inner, _mm256_loadu_si256((const void *)(p + middle))) &
            _mm256_cmpeq_epi8(tail, _mm256_loadu_si256((const void *)(p + last))));
        for (; __builtin_expect(m != 0, 0); m &= m - 1) {
            if (memcmp(p + __builtin_ctz(m), needle.p, last) == 0) {
                return (size_t)(p - s.p) + (size_t)__builtin_ctz(m);
            }
        }
    }
    return (size_t)(p - s.p) + slice_search_short(slice_of(p, s.n - (size_t)(p - s.p)), needle);
}
#endif

size_t slice_search(struct slice s, struct slice needle)
{
    const char *at;

    if (s.n == 0 || needle.n > s.n) {
        return s.n;
    }
    if (needle.n > 1 && s.n - needle.n < SLICE_FEW_PLACES) {
        for (size_t i = 0; i <= s.n - needle.n; i++) {
            if (s.p[i] == needle.p[0] && memcmp(s.p + i, needle.p, needle.n) == 0) {
                return i;
            }
        }
        return s.n;
    }
#if defined(__SSE2__)
    static_assert(SLICE_FEW_PLACES >= SLICE_VECTOR_BYTES, "the text has room for a vector");
    if (needle.n > 1 && needle.n <= SLICE_SHORT_NEEDLE_BYTES) {
        return s.n >= SLICE_LONG_TEXT_BYTES && __builtin_cpu_supports("avx2")
                   ? slice_search_long(s, needle)
                   : slice_search_short(s, needle);
    }
#endif
    at = memmem(s.p, s.n, needle.p, needle.n);
    return at == NULL ? s.n : (size_t)(at - s.p);
}

bool slice_copy_str(struct slice s, char *out, size_t cap)
{
    if (s.n >= cap || slice_find(s, 0) < s.n) {
        if (cap > 0) {
            out[0] = 0;
        }
        return false;
    }
    *slice_put(out, s) = 0;
    return true;
}

static uint64_t slice_mix(uint64_t a, uint64_t b)
{
    unsigned __int128 m = (unsigned __int128)a * b;

    return (uint64_t)m ^ (uint64_t)(m >> 64);
}

/* The last @n < 8 of the bytes of @s at the low addresses of a word. */
static uint64_t slice_rest(struct slice s, size_t n)
{
    uint64_t w = 0;

    if (s.n >= sizeof w) { /* Most are: one load, from before the rest. */
        memcpy(&w, s.p + s.n - sizeof w, sizeof w);
        return n == 0 ? 0 : htole64(le64toh(w) >> (64 - 8 * n));
    }
    if (n >= sizeof(uint32_t)) { /* The two halves may overlap. */
        uint32_t low, high;
        memcpy(&low, s.p, sizeof low);
        memcpy(&high, s.p + n - sizeof high, sizeof high);
        return htole64(le32toh(low) | (uint64_t)le32toh(high) << 8 * (n - sizeof high));
    }
    for (size_t i = 0; i < n; i++) {
        w |= (uint64_t)(uint8_t)s.p[i] << 8 * i;
    }
    return htole64(w);
}

uint64_t slice_hash(struct slice s, uint64_t seed)
{
    const uint64_t k0 = 0x9e3779b97f4a7c15u, k1 = 0xd6e8feb86659fd93u;
    uint64_t h = seed ^ k0 ^ s.n;
    size_t n = s.n;

    for (const char *p = s.p; n >= 8; n -= 8, p += 8) {
        uint64_t w;
        memcpy(&w, p, 8);
        h = slice_mix(h ^ w, k1);
    }
    h = slice_mix(h ^ slice_rest(s, n), k0 ^ n);
    return slice_mix(h, k1 ^ seed);
}

/* Writes the digits of @v so that they end at @end, and returns where they start. */
static inline char *slice_digits_before(char *end, uint64_t v)
{
    static const char pairs[] = "00010203040506070809101112131415161718192021222324"
                                "25262728293031323334353637383940414243444546474849"
                                "50515253545556575859606162636465666768697071727374"
                                "75767778798081828384858687888990919293949596979899";

    for (; v >= 100; v /= 100) {
        end -= 2;
        memcpy(end, pairs + v % 100 * 2, 2);
    }
    if (v >= 10) {
        return memcpy(end - 2, pairs + v * 2, 2);
    }
    *--end = (char)('0' + v);
    return end;
}

struct slice slice_u64(uint64_t v, char out[SLICE_U64_BYTES])
{
    const char *first = slice_digits_before(out + SLICE_U64_BYTES, v);

    return slice_of(first, (size_t)(out + SLICE_U64_BYTES - first));
}

char *slice_put_u64(char *to, uint64_t v)
{
    to++;
    for (uint64_t rest = v / 10, power = 1; power <= rest; power *= 10) {
        to++;
    }
    (void)slice_digits_before(to, v);
    return to;
}

int scan_token(struct slice *s, char delim, size_t max, struct slice *ret_token)
{
    size_t window = s->n < max + 1 ? s->n : max + 1;
    size_t at = slice_find(slice_of(s->p, window), delim);

    if (at == window) {
        return Q_EPROTO;
    }
    *ret_token = slice_of(s->p, at);
    *s = slice_of(s->p + at + 1, s->n - at - 1);
    return 0;
}

int scan_u64(struct slice s, uint64_t max, uint64_t *ret)
{
    uint64_t v = 0;

    if (s.n == 0) {
        return Q_EPROTO;
    }
    for (size_t i = 0; i < s.n; i++) {
        uint64_t d = (uint64_t)(unsigned char)s.p[i] - '0';
        if (d > 9 || ckd_mul(&v, v, 10) || ckd_add(&v, v, d)) {
            return Q_EPROTO;
        }
    }
    if (v > max) {
        return Q_EPROTO;
    }
    *ret = v;
    return 0;
}

int scan_i64(struct slice s, int64_t min, int64_t max, int64_t *ret)
{
    bool minus = s.n > 0 && s.p[0] == '-';
    uint64_t v;
    int64_t signed_v;

    if (minus) {
        s = slice_of(s.p + 1, s.n - 1);
    }
    if (scan_u64(s, minus ? (uint64_t)INT64_MAX + 1 : INT64_MAX, &v) != 0) {
        return Q_EPROTO;
    }
    signed_v = minus ? (int64_t)(0 - v) : (int64_t)v;
    if (signed_v < min || signed_v > max) {
        return Q_EPROTO;
    }
    *ret = signed_v;
    return 0;
}

struct scan_unit {
    const char *name;
    uint64_t factor;
};

static int scan_with_unit(struct slice s, const struct scan_unit *units, uint64_t *ret)
{
    size_t digits = 0;
    uint64_t v;

    while (digits < s.n && s.p[digits] >= '0' && s.p[digits] <= '9') {
        digits++;
    }
    if (scan_u64(slice_of(s.p, digits), UINT64_MAX, &v) != 0) {
        return Q_EINVAL;
    }
    for (const struct scan_unit *u = units; u->name != NULL; u++) {
        if (slice_eq(slice_of(s.p + digits, s.n - digits), slice_str(u->name))) {
            if (v > (uint64_t)INT64_MAX / u->factor) {
                return Q_EINVAL;
            }
            *ret = v * u->factor;
            return 0;
        }
    }
    return Q_EINVAL;
}

int scan_duration_ms(struct slice s, uint64_t *ret_ms)
{
    static const struct scan_unit units[] = {{"ms", 1},      {"s", 1000},     {"m", 60000},
                                             {"h", 3600000}, {"d", 86400000}, {"w", 604800000},
                                             {NULL, 0}};

    return scan_with_unit(s, units, ret_ms);
}

int scan_bytes(struct slice s, uint64_t *ret_bytes)
{
    static const struct scan_unit units[] = {
        {"", 1}, {"B", 1}, {"KiB", 1u << 10}, {"MiB", 1u << 20}, {"GiB", 1u << 30}, {NULL, 0}};

    return scan_with_unit(s, units, ret_bytes);
}

bool slice_glob(struct slice pattern, struct slice s)
{
    size_t p = 0, i = 0, star = pattern.n, mark = 0;

    while (i < s.n) {
        if (p < pattern.n && pattern.p[p] == '*') {
            star = p++;
            mark = i;
        } else if (p < pattern.n && (pattern.p[p] == '?' || pattern.p[p] == s.p[i])) {
            p++;
            i++;
        } else if (star < pattern.n) { /* The last star takes one more. */
            p = star + 1;
            i = ++mark;
        } else {
            return false;
        }
    }
    while (p < pattern.n && pattern.p[p] == '*') {
        p++;
    }
    return p == pattern.n;
}

struct slice scan_word(struct slice *rest)
{
    size_t n = slice_find(*rest, ' ');
    struct slice word = slice_of(rest->p, n);

    n = n < rest->n ? n + 1 : n;
    if (n > 0) { /* An empty slice may have no pointer to advance. */
        *rest = slice_of(rest->p + n, rest->n - n);
    }
    return word;
}
