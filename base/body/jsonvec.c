/* The portable implementation, and the choice between all of them. */
#include "base/body/jsonvec.h"

#include <string.h>

#include "base/body/jsonscan_deep.h"
#include "base/body/jsonvec_i.h"

#define JSONVEC_ONES 0x0101010101010101ull
#define JSONVEC_HIGH 0x8080808080808080ull

/* --- strings --- */

static uint64_t jsonvec_word(const char *p)
{
    uint64_t v;

    memcpy(&v, p, sizeof v);
    return v;
}

/* Whether none of eight bytes is a control character, a quote or a backslash. */
static bool jsonvec_is_plain(uint64_t v)
{
    const uint64_t control = v - JSONVEC_ONES * 0x20;
    const uint64_t quote = (v ^ JSONVEC_ONES * '"') - JSONVEC_ONES;
    const uint64_t backslash = (v ^ JSONVEC_ONES * '\\') - JSONVEC_ONES;

    return ((control | quote | backslash) & ~v & JSONVEC_HIGH) == 0;
}

static bool jsonvec_is_short_escape(char c)
{
    return c == 'n' || c == '"' || c == 't' || c == '\\' || c == 'r' || c == '/' || c == 'b' ||
           c == 'f';
}

/* It stops at \u escapes, which the scanner then reads byte by byte. */
static struct jsonvec_run jsonvec_portable_text(const char *p, size_t n)
{
    uint64_t bits = 0;
    size_t i = 0;

    for (;; i += 2) {
        while (n - i >= 8 && jsonvec_is_plain(jsonvec_word(p + i))) {
            bits |= jsonvec_word(p + i);
            i += 8;
        }
        while (i < n && p[i] != '"' && p[i] != '\\' && (unsigned char)p[i] >= 0x20) {
            bits |= (unsigned char)p[i++];
        }
        if (n - i < 2 || p[i] != '\\' || !jsonvec_is_short_escape(p[i + 1])) {
            return (struct jsonvec_run){i, (bits & JSONVEC_HIGH) == 0};
        }
    }
}

/* Only deep_scan() calls it, which needs only stops and backslashes. */
static JSONVEC_INLINE struct jsonvec_bytes jsonvec_portable_bytes(const char *block)
{
    struct jsonvec_bytes b = {0, 0, 0, 0};

    for (unsigned i = 0; i < JSONVEC_BLOCK_BYTES; i++) {
        const char c = block[i];
        b.stop |= (uint64_t)((c == '"') | ((unsigned char)c < 0x20)) << i;
        b.backslash |= (uint64_t)(c == '\\') << i;
    }
    return b;
}

static void jsonvec_portable_deep(struct jsonscan *s, const char *p, size_t n)
{
    deep_scan(s, p, n, jsonvec_portable_bytes);
}

/* --- UTF-8 --- */

enum {
    SHORT = 1,      /* A lead byte without a continuation. */
    LONG = 2,       /* A continuation after ASCII. */
    OVER_3 = 4,     /* An overlong form of three bytes. */
    LARGE = 8,      /* Above U+10FFFF, with a second byte from 0x90. */
    SURROGATE = 16, /* U+D800 to U+DFFF. */
    OVER_2 = 32,    /* An overlong form of two bytes. */
    EDGE_4 = 64,    /* Four bytes that are overlong or too large, with a second byte below 0x90. */
    TAILS = JSONVEC_TWO_TAILS,
    ANY = SHORT | LONG | TAILS,
    HUGE = ANY | LARGE | EDGE_4,
    TAIL = LONG | OVER_2 | TAILS
};

const uint8_t jsonvec_utf8_errors[3][16] = {
    {LONG, LONG, LONG, LONG, LONG, LONG, LONG, LONG, TAILS, TAILS, TAILS, TAILS, SHORT | OVER_2,
     SHORT, SHORT | OVER_3 | SURROGATE, SHORT | LARGE | EDGE_4},
    {ANY | OVER_3 | OVER_2 | EDGE_4, ANY | OVER_2, ANY, ANY, ANY | LARGE, HUGE, HUGE, HUGE, HUGE,
     HUGE, HUGE, HUGE, HUGE, HUGE | SURROGATE, HUGE, HUGE},
    {SHORT, SHORT, SHORT, SHORT, SHORT, SHORT, SHORT, SHORT, TAIL | OVER_3 | EDGE_4,
     TAIL | OVER_3 | LARGE, TAIL | SURROGATE | LARGE, TAIL | SURROGATE | LARGE, SHORT, SHORT, SHORT,
     SHORT}};

static bool jsonvec_portable_is_utf8(const char *p, size_t n)
{
    uint32_t seen = 0; /* The previous bytes, the latest in the lowest bits. */

    /* A zero after the end exposes a truncated character. */
    for (size_t i = 0; i <= n; i++) {
        unsigned byte, errors;
        bool within;
        while ((seen & 0x80) == 0 && n - i >= 8 && (jsonvec_word(p + i) & JSONVEC_HIGH) == 0) {
            i += 8;
            seen = 0;
        }
        byte = i < n ? (unsigned char)p[i] : 0;
        errors = jsonvec_utf8_errors[0][seen >> 4 & 15] & jsonvec_utf8_errors[1][seen & 15] &
                 jsonvec_utf8_errors[2][byte >> 4];
        within = (seen >> 8 & 0xff) >= 0xe0 || (seen >> 16 & 0xff) >= 0xf0;
        if (errors != (within ? JSONVEC_TWO_TAILS : 0)) {
            return false;
        }
        seen = seen << 8 | byte;
    }
    return true;
}

/* --- the choice --- */

const struct jsonvec *jsonvec_get(size_t i)
{
    static const struct jsonvec portable = {"portable", jsonvec_portable_text,
                                            jsonvec_portable_deep, jsonvec_portable_is_utf8};
    const struct jsonvec *const all[] = {jsonvec_avx512(), jsonvec_avx2(), jsonvec_neon(),
                                         &portable};

    for (size_t k = 0; k < sizeof all / sizeof all[0]; k++) {
        if (all[k] != NULL && i-- == 0) {
            return all[k];
        }
    }
    return NULL;
}
