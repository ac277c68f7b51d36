/* Nearly all events of a stream are the same bytes around another piece of text. Once skim.c has
 * found that an event holds nothing but text, its shape is kept, and the next events are only
 * compared with it. An event that matches cannot hold usage, an error or a finish reason. Pure. */
#ifndef NODE_LLM_DIALECT_SHAPE_H_
#define NODE_LLM_DIALECT_SHAPE_H_

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/slice.h"

#define SHAPE_BYTES_MAX 448
#define SHAPE_GAPS_MAX  4

/* What may differ between two events of one shape. */
enum shape_filler {
    SHAPE_TEXT,   /* The inside of the string that the model generated. */
    SHAPE_STRING, /* The inside of a string that means nothing to the gateway. */
    SHAPE_DIGITS, /* A number that means nothing to the gateway. */
    SHAPE_SPACES  /* Padding. */
};

/* Where the fillers of an event start, in ascending order. */
struct shape_gaps {
    size_t n; /* If this is over SHAPE_GAPS_MAX, the event has no shape. */
    struct shape_gap {
        uint32_t at;
        enum shape_filler filler;
    } v[SHAPE_GAPS_MAX];
};

struct shape {
    size_t n; /* The length of @bytes; 0 if there is no shape. */
    struct shape_gaps gaps;
    char bytes[SHAPE_BYTES_MAX]; /* The event without its fillers. */
};

static inline void shape_gap_add(struct shape_gaps *g, enum shape_filler filler, size_t at)
{
    if (g->n < SHAPE_GAPS_MAX) {
        g->v[g->n] = (struct shape_gap){(uint32_t)at, filler};
    }
    g->n++;
}

/* Makes @s the shape of @event. If that is too long, @s has no shape afterwards. */
void shape_learn(struct shape *s, struct slice event, const struct shape_gaps *gaps);
/* If @input starts with a whole event of this shape whose text is not empty, returns its length and
 * the text. Otherwise returns 0. An escape sets *@has_escapes, unless that is NULL. */
size_t shape_match(const struct shape *s, struct slice input, struct slice *ret_text,
                   bool *has_escapes);

#endif /* NODE_LLM_DIALECT_SHAPE_H_ */
