/* Reads a store block by block, for node/telemetry/scan, and keeps what that derives from each
 * block for as long as the block stays the same. Thread: records. */
#ifndef NODE_TELEMETRY_STORE_WALK_H_
#define NODE_TELEMETRY_STORE_WALK_H_

#include "node/telemetry/store/head.h"
#include "node/telemetry/store/records.h"

struct store_cursor;
struct walk_block {
    uint64_t at, segment;
    uint64_t from, to;             /* Its positions. In no segment, its key stands for them. */
    uint64_t oldest_us, newest_us; /* The range of arrival times. */
    const void *cached;            /* From walk_cache(), or NULL. */
    uint64_t erased_no;            /* The last erasure when the block was found. */
    bool is_stale;                 /* What was cached may have rows that have been erased since. */
};
/* Makes what is cached with a block, as one allocation. */
typedef void *(*walk_maker)(struct slice rows, const struct head *h, size_t *ret_bytes);

/* Returns a key above those of all blocks. */
uint64_t walk_top(const struct store *s);
/* Finds the newest block of rows with a key below @below. Returns false if there is none. */
bool walk_next(struct store *s, uint64_t below, struct walk_block *ret);
bool walk_head(struct store *s, uint64_t at, struct buf *bytes, struct head *ret);
/* Reads the block at @at into the empty @out. Rows that are erased but still there are blank. */
int walk_rows(struct store *s, uint64_t at, struct buf *out);
/* Appends the rows of @segment that are in no block yet. Returns the position of the first. */
uint64_t walk_open(struct store *s, uint64_t segment, struct buf *out);
/* Keeps @data, one allocation of @bytes, with the block @found. Older blocks give theirs up if
 * memory is short. Returns false if @data is still the caller's. */
bool walk_cache(struct store *s, const struct walk_block *found, void *data, size_t bytes);
/* Has the cache of a block made again when an erasure rewrites it, so that no query waits. */
void walk_set_maker(struct store *s, walk_maker make);
uint64_t walk_erased_no(const struct store *s); /* The last erasure that the store applies. */
/* Frees what is kept with @b if memory is short. */
void walk_release(struct store *s, const struct walk_block *b);

/* Notes that the archive has all rows up to @c. */
void walk_set_archived(struct store *s, const struct store_cursor *c);
/* Returns whether rows that the archive lacks could soon be evicted. */
bool walk_archive_is_due(const struct store *s);
/* Returns whether rows of @segment wait to be sent to an archive that works. */
bool walk_is_waiting(const struct store *s, uint64_t segment);
/* Writes 0, the earliest arrival of a row that the archive may lack, and the struct coverage. */
void walk_write_coverage(struct store *s, bool with_backlog, struct buf *out);

/* Delivers @l on the records thread. Thread: any. */
void walk_send(struct records *r, struct letter *l);
/* Returns the store with every row that has arrived, or NULL if it cannot be read. */
struct store *walk_store(struct records *r);
/* Pauses the rewriting after an erasure. It takes at least one step after each pause. */
void walk_take_turn(struct records *r);

#endif /* NODE_TELEMETRY_STORE_WALK_H_ */
