/* A set of positions in a segment. Does no I/O. */
#ifndef NODE_TELEMETRY_SCAN_MARKS_H_
#define NODE_TELEMETRY_SCAN_MARKS_H_

#include "base/buf.h"

#define MARKS_POSITION_MAX (1ull << 31)

struct marks { /* All zero is an empty set. */
    uint64_t *words;
    size_t n_words;
};

void marks_set(struct marks *m, uint64_t from, uint64_t n, bool is_marked);
/* Writes the lengths of the gaps and the runs in turn, as LEB128. */
void marks_write(const struct marks *m, struct buf *out);
/* Adds the positions below @end. Returns false if @written is malformed. */
bool marks_read(struct marks *m, struct slice written, uint64_t end);
void marks_clear(struct marks *m); /* Frees its memory. */

static inline bool marks_has(const struct marks *m, uint64_t position)
{
    return position / 64 < m->n_words && (m->words[position / 64] >> position % 64 & 1) != 0;
}

#endif /* NODE_TELEMETRY_SCAN_MARKS_H_ */
