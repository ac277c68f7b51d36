#include "base/body/plain.h"

#include "base/body/jsonscan_short.h"

#define PLAIN_ESCAPE_BYTES 6

/* Returns the length of the needless escape that @text starts with, or 0. */
static size_t plain_decode(struct slice text, char *ret)
{
    uint32_t high, low;

    if (slice_starts(text, SLICE("\\/"))) {
        *ret = '/';
        return 2;
    }
    if (text.n < PLAIN_ESCAPE_BYTES || !slice_starts(text, SLICE("\\u00"))) {
        return 0;
    }
    high = scan_hex_digit(text.p[4]);
    low = scan_hex_digit(text.p[5]);
    if (high < 2 || high > 7 || low > 15) {
        return 0;
    }
    *ret = (char)(high << 4 | low);
    return *ret != '"' && *ret != '\\' ? PLAIN_ESCAPE_BYTES : 0;
}

struct slice body_plain_ascii(struct slice text, char *space, size_t cap)
{
    bool is_escaped = false;
    size_t n = 0;

    for (size_t at = 0; at < text.n && n < cap; n++) {
        const bool may_escape = text.p[at] == '\\' && !is_escaped;
        const size_t used =
            may_escape ? plain_decode(slice_of(text.p + at, text.n - at), &space[n]) : 0;
        is_escaped = may_escape && used == 0;
        if (used == 0) {
            space[n] = text.p[at++];
        }
        at += used;
    }
    return slice_of(space, n);
}
