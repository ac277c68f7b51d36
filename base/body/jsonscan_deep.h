/* The scanner's loop for the inside of messages and tools. Little is indexed there, and nearly all
 * tokens are brackets and short strings, so the state can stay in registers. It stops before
 * anything else, errors included, and leaves that to the byte machine. Each implementation of
 * jsonvec.h compiles it for its own instruction set. */
#ifndef BASE_BODY_JSONSCAN_DEEP_H_
#define BASE_BODY_JSONSCAN_DEEP_H_

#include "base/body/jsonscan_short.h"
#include "base/body/jsonvec_i.h"

#define DEEP_DEPTH_MAX 63 /* One word has the kinds of all containers down to here. */
/* A token is read only if this many bytes are left. That saves a check for each byte. */
#define DEEP_ROOM_BYTES 4

static_assert(2 * JSONVEC_BLOCK_BYTES < JSONINDEX_TEXT_BYTES_MIN, "short strings are not indexed");

typedef struct jsonvec_bytes (*deep_bytes_fn)(const char *block);

struct deep {
    const char *p, *limit;
    const char *block_end;
    uint64_t stops; /* Its deep_stops() that are not consumed yet. */
    enum scan_state expect;
    uint64_t nest; /* jsonscan.is_array below a leading 1, whose position is the depth. */
    bool type_value;
};

static JSONVEC_INLINE size_t deep_offset(const struct jsonscan *s, const char *p)
{
    return s->piece_at + (size_t)(p - s->piece);
}

static JSONVEC_INLINE bool deep_is_in_item(const struct deep *d)
{
    return d->nest < 2u << JSONSCAN_DEEP_DEPTH;
}

static JSONVEC_INLINE uint64_t deep_floor(unsigned data_depth)
{
    return UINT64_MAX >>
           (63 - (data_depth > JSONSCAN_DEEP_DEPTH ? data_depth : JSONSCAN_DEEP_DEPTH));
}

/* Skips a space, and returns the next byte, or 0 near the end. */
static JSONVEC_INLINE char deep_peek(struct deep *d)
{
    if (d->p >= d->limit) {
        return 0;
    }
    if (__builtin_expect(*d->p == ' ', 0)) {
        d->p++;
    }
    return *d->p;
}

/* Returns a bit for each quote, backslash and control character in a block. */
static JSONVEC_INLINE uint64_t deep_stops(deep_bytes_fn bytes, const char *block)
{
    const struct jsonvec_bytes b = bytes(block);

    return b.stop | b.backslash;
}

/* Moves on to the next block if this one has no stops left. Returns false if that has none. */
static JSONVEC_INLINE bool deep_has_stop(struct deep *d, deep_bytes_fn bytes)
{
    const char *end = d->limit + DEEP_ROOM_BYTES;

    if (__builtin_expect(d->stops != 0, 1)) {
        return true;
    }
    if (__builtin_expect(end - d->block_end >= JSONVEC_BLOCK_BYTES, 1)) {
        d->stops = deep_stops(bytes, d->block_end);
        d->block_end += JSONVEC_BLOCK_BYTES;
    } else if (end > d->block_end) { /* The last block overlaps what has been read. */
        d->stops =
            deep_stops(bytes, end - JSONVEC_BLOCK_BYTES) & ~(UINT64_MAX >> (end - d->block_end));
        d->block_end = end;
    }
    return d->stops != 0;
}

/* No stop lies between strings, so the next two are the quotes of a short string. They are taken
 * from a mask, because a search would have to wait for the end of the previous token. */
static JSONVEC_INLINE bool deep_string(struct deep *d, deep_bytes_fn bytes, struct slice *ret)
{
    const char *end;

    if (!deep_has_stop(d, bytes)) {
        return false;
    }
    d->stops &= d->stops - 1;
    if (!deep_has_stop(d, bytes)) {
        return false;
    }
    end = d->block_end - JSONVEC_BLOCK_BYTES + __builtin_ctzll(d->stops);
    d->stops &= d->stops - 1;
    if (*end != '"') {
        return false;
    }
    *ret = slice_of(d->p + 1, (size_t)(end - d->p - 1));
    d->p = end + 1;
    return true;
}

/* Notes whether the value after @key is users' data. Returns false if that is left to the byte
 * machine, because the start of the value is not at hand. */
static JSONVEC_INLINE bool deep_note_data(struct jsonscan *s, struct deep *d, struct slice key)
{
    const char first = d->p < d->limit && *d->p == ':' ? d->p[1 + (d->p[1] == ' ')] : 0;
    const enum body_data data = first != '"' ? body_data_of(key, false) : BODY_DATA_NONE;

    if (data == BODY_DATA_NONE) {
        return true;
    }
    if (first != '{' || d->nest >> DEEP_DEPTH_MAX != 0) {
        s->data = data;
        return false;
    }
    s->data_depth = 64 - (unsigned)__builtin_clzll(d->nest);
    s->floor = deep_floor(s->data_depth);
    return true;
}

/* Each of the following consumes what it is named after, or returns false. */

static JSONVEC_INLINE bool deep_key(struct jsonscan *s, struct deep *d, deep_bytes_fn bytes)
{
    struct slice key;

    if (deep_peek(d) != '"' || !deep_string(d, bytes, &key)) {
        return false;
    }
    d->expect = SCAN_COLON;
    d->type_value = false;
    if (s->data_depth != 0) {
        /* Nothing in there is counted. */
    } else if (scan_is_type(s, key)) {
        d->type_value = true;
        if (__builtin_expect(deep_is_in_item(d), 0)) {
            scan_note_item_type(s, deep_offset(s, d->p));
        }
    } else if (__builtin_expect(scan_note_key(s, key), 0) && !deep_note_data(s, d, key)) {
        return false;
    }
    if (d->p >= d->limit || *d->p != ':') {
        return false;
    }
    d->p++;
    d->expect = SCAN_VALUE;
    return true;
}

/* A string, or the start of a container. */
static JSONVEC_INLINE bool deep_value(struct jsonscan *s, struct deep *d, deep_bytes_fn bytes)
{
    const char c = deep_peek(d);
    struct slice text;

    if (c == '"' && deep_string(d, bytes, &text)) {
        if (d->type_value && !scan_passes_type(s, text)) {
            jsonscan_note_type(s, text, 63 - (unsigned)__builtin_clzll(d->nest));
        }
        d->expect = SCAN_AFTER;
    } else if ((c == '{' || c == '[') && d->nest >> DEEP_DEPTH_MAX == 0) {
        d->p++;
        d->nest = d->nest << 1 | (c == '[');
        d->expect = c == '[' ? SCAN_VALUE_FIRST : SCAN_KEY_FIRST;
    } else {
        return false;
    }
    d->type_value = false;
    return true;
}

/* The end of an object in a top-level array, and the start of the next one. */
static JSONVEC_INLINE bool deep_next_item(struct jsonscan *s, struct deep *d)
{
    const char *next = d->p + 2 + (d->p[2] == ' ');

    if ((d->nest & 3) != 2 || d->p[1] != ',' || *next != '{') {
        return false;
    }
    jsonscan_next_item(s, deep_offset(s, d->p + 1), deep_offset(s, next));
    d->p = next + 1;
    d->expect = SCAN_KEY_FIRST;
    return true;
}

/* The ends of containers, and a comma. */
static JSONVEC_INLINE bool deep_after(struct jsonscan *s, struct deep *d)
{
    for (; d->p < d->limit; d->p++, d->nest >>= 1) {
        const bool in_array = (d->nest & 1) != 0;
        if (*d->p == ',') {
            d->p++;
            d->expect = in_array ? SCAN_VALUE : SCAN_KEY;
            return true;
        }
        if (*d->p != (in_array ? ']' : '}')) {
            break;
        }
        if (d->nest > s->floor) {
            continue;
        }
        if (deep_is_in_item(d)) {
            return deep_next_item(s, d);
        }
        s->data_depth = 0;
        s->floor = deep_floor(0);
    }
    return false;
}

/* Implements jsonvec.deep. */
static JSONVEC_INLINE void deep_scan(struct jsonscan *s, const char *p, size_t n,
                                     deep_bytes_fn bytes)
{
    struct deep d = {p, p, p, 0, s->expect, (uint64_t)s->is_array, s->type_value};

    if (n <= DEEP_ROOM_BYTES || (size_t)(p - s->piece) + n < JSONVEC_BLOCK_BYTES ||
        s->depth > DEEP_DEPTH_MAX || d.expect == SCAN_COLON || s->data != BODY_DATA_NONE) {
        return;
    }
    s->floor = deep_floor(s->data_depth);
    d.nest |= 1ull << s->depth;
    d.limit = p + n - DEEP_ROOM_BYTES;
    while ((d.expect != SCAN_AFTER || deep_after(s, &d)) &&
           ((d.expect != SCAN_KEY && d.expect != SCAN_KEY_FIRST) || deep_key(s, &d, bytes)) &&
           deep_value(s, &d, bytes)) {
    }
    s->at += (size_t)(d.p - p);
    s->expect = d.expect;
    s->depth = 63 - (unsigned)__builtin_clzll(d.nest);
    s->is_array = d.nest ^ 1ull << s->depth;
    s->type_value = d.type_value;
}

#endif /* BASE_BODY_JSONSCAN_DEEP_H_ */
