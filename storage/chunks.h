/* Stores long texts on a shelf, so that what they have in common takes space once. A text is split
 * into chunks of about 3 KiB at boundaries that depend on its content, so an insertion changes only
 * the chunks around it. The chunks that are new with a text are compressed together, as a pack.
 *
 * A chunk exists while a reference to it is held. Holds are not stored: after chunks_open(), the
 * owner holds its references again and then calls chunks_collect(). Changes are written by the
 * owner's next shelf_commit(). Thread: the shelf's. */
#ifndef STORAGE_CHUNKS_H_
#define STORAGE_CHUNKS_H_

#include "storage/shelf.h"

struct chunks;
/* @now_ms keeps the numbers of new chunks apart from those of damaged ones. */
int chunks_open(struct shelf *s, const uint8_t key[32], uint64_t now_ms, struct chunks **ret,
                struct errmsg *err);
void chunks_close(struct chunks *c); /* NULL is fine. */

/* Stores @text, and appends a reference to it, which is held once. Texts share chunks only within
 * their @scope. */
void chunks_put(struct chunks *c, struct slice scope, struct slice text, struct buf *ref);
/* Appends the text. Returns false if a part of it cannot be read. */
bool chunks_get(struct chunks *c, struct slice ref, struct buf *out);
struct slice chunks_first(struct slice refs); /* Returns the first of several references. */
/* The disk space that chunks_put() took for the texts. */
uint64_t chunks_added_bytes(struct slice refs);

/* @refs is any number of references, one after another. */
void chunks_hold(struct chunks *c, struct slice refs);
void chunks_release(struct chunks *c, struct slice refs);
/* Removes the chunks that nothing holds. All earlier changes must have been committed. */
void chunks_collect(struct chunks *c);
uint64_t chunks_bytes(const struct chunks *c);
uint64_t chunks_waste_bytes(const struct chunks *c); /* Of removed packs that are still on disk. */
/* If more than @bytes of removed packs still take disk space, frees some of it by rewriting about
 * as much. Returns whether it did. */
bool chunks_reclaim(struct chunks *c, uint64_t bytes);

#endif /* STORAGE_CHUNKS_H_ */
