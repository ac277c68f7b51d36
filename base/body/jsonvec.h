/* The inner loops of the JSON scanner, which read 64 bytes at a time. There is one implementation
 * per instruction set, and the best one is chosen at run time.
 * Thread: any. */
#ifndef BASE_BODY_JSONVEC_H_
#define BASE_BODY_JSONVEC_H_

#include <stdbool.h>
#include <stddef.h>

#define JSONVEC_BLOCK_BYTES 64

struct jsonscan;

struct jsonvec_run {
    size_t n;
    bool is_ascii; /* It may be false because of bytes that follow the run in the same string. */
};

struct jsonvec {
    const char *name;
    /* Measures the bytes from @p that are valid contents of a string. It never stops within an
     * escape or a surrogate pair, but may stop before the string ends or an error occurs. */
    struct jsonvec_run (*text)(const char *p, size_t n);
    /* Consumes tokens inside a message from the @n bytes at @p, or none, and advances s->at. @s is
     * between values, at JSONSCAN_DEEP_DEPTH or deeper. */
    void (*deep)(struct jsonscan *s, const char *p, size_t n);
    bool (*is_utf8)(const char *p, size_t n);
};

/* Returns the implementations that this CPU can run, the fastest at 0, and NULL after the last. */
const struct jsonvec *jsonvec_get(size_t i);

#endif /* BASE_BODY_JSONVEC_H_ */
