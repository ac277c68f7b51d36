/* The scanner's loop for the inside of messages and tools. Little is indexed there, and nearly all
 * tokens are brackets and short strings, so the state can stay in registers. It stops before
 * anything else, errors included, and leaves that to the byte machine. */
#include "base/http/jsonscan_short.h"

#define DEEP_DEPTH_MAX 63 /* One word has the kinds of all containers down to here. */
/* A token is read only if this many bytes are left: a space, the first step of a string, and what
 * may follow it. That saves a check for each byte. */
#define DEEP_ROOM_BYTES (SCAN_STEP_BYTES + 4)
#define DEEP_INLINE     inline __attribute__((always_inline))

struct deep {
    const char *p, *limit;
    enum scan_state expect;
    unsigned depth;
    uint64_t is_array;
    bool type_value;
};

static DEEP_INLINE size_t deep_offset(const struct jsonscan *s, const char *p)
{
    return s->piece_at + (size_t)(p - s->piece);
}

/* Skips a space, and returns the next byte, or 0 near the end. */
static DEEP_INLINE char deep_peek(struct deep *d)
{
    if (d->p >= d->limit) {
        return 0;
    }
    if (__builtin_expect(*d->p == ' ', 0)) {
        d->p++;
    }
    return *d->p;
}

static DEEP_INLINE bool deep_string(struct deep *d, struct slice *ret)
{
    const char *text = d->p + 1;
    size_t n = scan_step(text);

    if (__builtin_expect(n == SCAN_STEP_BYTES, 0)) {
        const size_t left = (size_t)(d->limit - d->p);
        n += scan_plain_run(text + n, left < SCAN_SHORT_BYTES ? left : SCAN_SHORT_BYTES);
    }
    if (text[n] != '"') {
        return false;
    }
    *ret = slice_of(text, n);
    d->p = text + n + 1;
    return true;
}

/* Each of the following consumes what it is named after, or returns false. */

static DEEP_INLINE bool deep_key(struct jsonscan *s, struct deep *d)
{
    struct slice key;

    if (deep_peek(d) != '"' || !deep_string(d, &key)) {
        return false;
    }
    d->type_value = scan_note_key(s, key, d->depth, deep_offset(s, d->p));
    d->expect = SCAN_COLON;
    if (d->p >= d->limit || *d->p != ':') {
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
        d->is_array = d->is_array << 1 | (c == '[');
        d->expect = c == '[' ? SCAN_VALUE_FIRST : SCAN_KEY_FIRST;
    } else {
        return false;
    }
    d->type_value = false;
    return true;
}

/* The end of an object in a top-level array, and the start of the next one. */
static DEEP_INLINE bool deep_next_item(struct jsonscan *s, struct deep *d)
{
    const char *next = d->p + 2 + (d->p[2] == ' ');

    if ((d->is_array & 3) != 2 || d->p[1] != ',' || *next != '{') {
        return false;
    }
    jsonscan_next_item(s, deep_offset(s, d->p + 1), deep_offset(s, next));
    d->p = next + 1;
    d->expect = SCAN_KEY_FIRST;
    return true;
}

/* The ends of containers, and a comma. */
static DEEP_INLINE bool deep_after(struct jsonscan *s, struct deep *d)
{
    for (; d->p < d->limit; d->p++, d->depth--, d->is_array >>= 1) {
        const bool in_array = (d->is_array & 1) != 0;
        if (*d->p == ',') {
            d->p++;
            d->expect = in_array ? SCAN_VALUE : SCAN_KEY;
            return true;
        }
        if (*d->p != (in_array ? ']' : '}')) {
            break;
        }
        if (d->depth == JSONSCAN_DEEP_DEPTH) {
            return deep_next_item(s, d);
        }
    }
    return false;
}

__attribute__((noinline)) void jsonscan_deep_some(struct jsonscan *s, const char *p, size_t n)
{
    struct deep d = {p, p, s->expect, s->depth, (uint64_t)s->is_array, s->type_value};

    if (n <= DEEP_ROOM_BYTES || d.depth > DEEP_DEPTH_MAX || d.expect == SCAN_COLON) {
        return;
    }
    d.limit = p + n - DEEP_ROOM_BYTES;
    while ((d.expect != SCAN_AFTER || deep_after(s, &d)) &&
           ((d.expect != SCAN_KEY && d.expect != SCAN_KEY_FIRST) || deep_key(s, &d)) &&
           deep_value(s, &d)) {
    }
    s->at += (size_t)(d.p - p);
    s->expect = d.expect;
    s->depth = d.depth;
    s->is_array = d.is_array;
    s->type_value = d.type_value;
}
