/* Counts by how many bytes a JSON string is longer than the UTF-8 text that it stands for. Some
 * servers escape all but ASCII, which must not change an estimate of their output. Pure. */
#ifndef NODE_LLM_DIALECT_ESCAPES_H_
#define NODE_LLM_DIALECT_ESCAPES_H_

#include <stdint.h>

#include "base/slice.h"

/* It starts as zero for each string. */
struct escapes {
    size_t extra;  /* It never exceeds the bytes that were fed. */
    unsigned seen; /* The bytes of an unfinished escape. */
    uint16_t code;
};

/* Reads the next @piece of the inside of the string. */
void escapes_feed(struct escapes *e, struct slice piece);

#endif /* NODE_LLM_DIALECT_ESCAPES_H_ */
