#include "node/llm/dialect/escapes.h"

#define ESCAPES_UNICODE_BYTES 6

/* A surrogate is half of a character of four bytes. */
static size_t escapes_utf8_bytes(uint16_t code)
{
    if (code < 0x80) {
        return 1;
    }
    if (code < 0x800 || (code >= 0xd800 && code < 0xe000)) {
        return 2;
    }
    return 3;
}

/* Reads a byte after the backslash. A malformed digit counts as some other digit. */
static void escapes_step(struct escapes *e, unsigned char c)
{
    const unsigned digit = (c & 0xfu) + (c > '9' ? 9u : 0u);

    e->code = (uint16_t)(e->code * 16u + digit % 16);
    e->seen++;
    if (e->seen == 2 && c != 'u') {
        e->extra++;
        e->seen = 0;
    } else if (e->seen == ESCAPES_UNICODE_BYTES) {
        e->extra += ESCAPES_UNICODE_BYTES - escapes_utf8_bytes(e->code);
        e->seen = 0;
    }
}

void escapes_feed(struct escapes *e, struct slice piece)
{
    for (size_t i = 0; i < piece.n; i++) {
        if (e->seen > 0) {
            escapes_step(e, (unsigned char)piece.p[i]);
        } else {
            i += slice_find(slice_of(piece.p + i, piece.n - i), '\\');
            e->seen = i < piece.n;
        }
    }
}
