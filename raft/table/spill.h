/* Values of the state that are kept in a file, because memory would not do.
 *
 * The file is only an extension of memory: it is never synced, and each start makes it anew from
 * the snapshot and the log. So no crash can leave it in a state that matters. Each value is sealed
 * with a key of its own, which exists only in memory. That detects damage, and makes a value
 * unreadable as soon as it is freed.
 *
 * A value that cannot be written stays in memory, as all do without spill_open(). One that cannot
 * be read back ends the process. Thread: any that may block on a disk. */
#ifndef RAFT_TABLE_SPILL_H_
#define RAFT_TABLE_SPILL_H_

#include "base/buf.h"
#include "base/crypto.h"

#define SPILL_FILE       "SPILL"
#define SPILL_SLOT_BYTES (64u << 10)
#define SPILL_BYTES_MAX  (SPILL_SLOT_BYTES - SEAL_OVERHEAD_BYTES)

/* Call it while no value exists, and with @dir locked. @on_fatal must not return. */
void spill_open(const char *dir, void (*on_fatal)(const char *why));

struct spill;
struct spill *spill_new(struct slice value);
void spill_free(struct spill *s); /* Does not touch the disk. NULL is fine. */
/* Appends the value to @out, which must have room for SPILL_SLOT_BYTES. */
void spill_read(const struct spill *s, struct buf *out);

#endif /* RAFT_TABLE_SPILL_H_ */
