/* Reads ranges of a body that lies in chunks, without joining them. Moving forward costs only the
 * distance, and a copy of a cursor remembers a position. It takes no references, so any thread may
 * use it while the queue stays unchanged. */
#ifndef BASE_CHUNK_CURSOR_H_
#define BASE_CHUNK_CURSOR_H_

#include "base/buf.h"
#include "base/chunkq.h"

struct chunk_cursor {
    const struct chunk *first, *chunk;
    size_t at; /* The offset of `chunk`. */
};

static inline struct chunk_cursor chunk_cursor_of(const struct chunkq *q)
{
    return (struct chunk_cursor){q->first, q->first, 0};
}

/* Returns as much of the beginning of [@at, @end) as is contiguous; it lies in c->chunk. The range
 * must not be empty or exceed the queue. */
struct slice chunk_cursor_piece(struct chunk_cursor *c, size_t at, size_t end);
/* Returns [@at, @end), which is copied to @space unless it is contiguous. The cursor moves only to
 * @at. */
struct slice chunk_cursor_view(struct chunk_cursor *c, size_t at, size_t end, char *space);
/* Appends [@at, @end) to @out. */
void chunk_cursor_copy(struct chunk_cursor *c, size_t at, size_t end, struct buf *out);

#endif /* BASE_CHUNK_CURSOR_H_ */
