/* The scanner's loop for the inside of messages and tools. Nothing is indexed there, and nearly all
 * tokens are brackets and short strings, so the state can stay in registers. It stops before
 * anything else, errors included, and leaves that to the byte machine. */
#include "base/http/jsonscan_short.h"

#define DEEP_DEPTH_MAX 63 /* One word has the kinds of all containers down to here. */
#define DEEP_INLINE    inline __attribute__((always_inline))

struct deep {
    const char *p, *end;
    enum scan_state expect;
    unsigned depth;
    uint64_t is_array;
    bool type_value;
};

/* Skips spaces, and returns the next byte, or 0 at the end. */
static DEEP_INLINE char deep_peek(struct deep *d)
{
    for (; d->p < d->end; d->p++) {
        if (__builtin_expect(*d->p != ' ', 1)) {
            return *d->p;
        }
    }
    return 0;
}

static DEEP_INLINE bool deep_string(struct deep *d, struct slice *ret)
{
    if (!scan_short_string(d->p + 1, (size_t)(d->end - d->p) - 1, ret)) {
        return false;
    }
    d->p += ret->n + 2;
    return true;
}

/* Each of the following consumes what it is named after, or returns false. */

static DEEP_INLINE bool deep_key(struct jsonscan *s, struct deep *d)
{
    struct slice key;

    if (deep_peek(d) != '"' || !deep_string(d, &key)) {
        return false;
    }
    d->type_value = scan_note_key(s, key, d->depth, s->piece_at + (size_t)(d->p - s->piece));
    d->expect = SCAN_COLON;
    if (deep_peek(d) != ':') {
        return false;
    }
    d->p++;
    d->expect = SCAN_VALUE;
    return true;
}

/* A string, or the start of a container. */
static DEEP_INLINE bool deep_value(struct jsonscan *s, struct deep *d)
{
    const char c = deep_peek(d);
    struct slice text;

    if (c == '"' && deep_string(d, &text)) {
        if (d->type_value) {
            scan_count(&s->deep_types, text, s->types);
        }
        d->expect = SCAN_AFTER;
    } else if ((c == '{' || c == '[') && d->depth < DEEP_DEPTH_MAX) {
        d->p++;
        d->depth++;
        d->is_array = (d->is_array & ~(1ull << d->depth)) | (uint64_t)(c == '[') << d->depth;
        d->expect = c == '[' ? SCAN_VALUE_FIRST : SCAN_KEY_FIRST;
    } else {
        return false;
    }
    d->type_value = false;
    return true;
}

/* The ends of containers, and a comma. The end of an indexed element is left. */
static DEEP_INLINE bool deep_after(struct deep *d)
{
    for (;; d->p++, d->depth--) {
        const bool in_array = (d->is_array >> d->depth & 1) != 0;
        const char c = deep_peek(d);
        if (c == ',') {
            d->p++;
            d->expect = in_array ? SCAN_VALUE : SCAN_KEY;
            return true;
        }
        if (c != (in_array ? ']' : '}') || d->depth == JSONSCAN_DEEP_DEPTH) {
            return false;
        }
    }
}

void jsonscan_deep_some(struct jsonscan *s, const char *p, size_t n)
{
    struct deep d = {p, p + n, s->expect, s->depth, s->is_array[0], s->type_value};

    while (d.depth <= DEEP_DEPTH_MAX && d.expect != SCAN_COLON) {
        if ((d.expect == SCAN_AFTER && !deep_after(&d)) ||
            ((d.expect == SCAN_KEY || d.expect == SCAN_KEY_FIRST) && !deep_key(s, &d)) ||
            !deep_value(s, &d)) {
            break;
        }
    }
    s->at += (size_t)(d.p - p);
    s->expect = d.expect;
    s->depth = d.depth;
    s->is_array[0] = d.is_array;
    s->type_value = d.type_value;
}
