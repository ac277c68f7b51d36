/* A map from 64-bit hashes to numbers above zero. Does no I/O. */
#ifndef NODE_TELEMETRY_MODEL_KEYMAP_H_
#define NODE_TELEMETRY_MODEL_KEYMAP_H_

#include <stddef.h>
#include <stdint.h>

struct keymap_slot {
    uint64_t key, value;
};
struct keymap { /* All zero is an empty map. */
    struct keymap_slot *slots;
    size_t n, mask;
};

void keymap_put(struct keymap *m, uint64_t key, uint64_t value);
uint64_t keymap_get(const struct keymap *m, uint64_t key); /* Returns 0 if it has no @key. */
void keymap_clear(struct keymap *m);                       /* Frees its memory. */

#endif /* NODE_TELEMETRY_MODEL_KEYMAP_H_ */
