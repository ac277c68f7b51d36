/* Blocks of bytes in the order of time, for what is written once, read from the new end and dropped
 * from the old one. A RocksDB of its own beside the cluster's: it is synced only where the caller
 * asks, may be lost, and never ends the process.
 *
 * What comes is added to a tail; when that is long enough, one block takes its place. A block has a
 * head, which is small and says whether the block need be read.
 * Thread: one, the caller's. */
#ifndef STORAGE_SHELF_H_
#define STORAGE_SHELF_H_

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/slice.h"

struct shelf;
/* Everything in it is sealed with @key. Creates the folder. Returns Q_ECORRUPT if it is damaged.
 * RocksDB's files and logs are sized by @unit: beside the live data, they take at most
 * SHELF_SPARE_UNITS of it. */
#define SHELF_SPARE_UNITS 24
#define SHELF_ROOM_BYTES  (16ull << 20) /* For RocksDB's own files, and for deleting. */
int shelf_open(const char *dir, const uint8_t key[32], uint64_t unit, struct shelf **ret,
               struct errmsg *err);
void shelf_close(struct shelf *s);
/* Ask before writing: after a write that has failed, a shelf can only be closed. */
bool shelf_has_room(const char *dir, uint64_t bytes);

/* --- damage --- */

/* Returns what is damaged, or NULL. The operation that finds it fails with Q_EIO, so that nobody
 * takes the data for absent. */
const struct errmsg *shelf_damage(const struct shelf *s);
/* Checks about @bytes more of the files. Returns false at the end; the next call starts again. */
bool shelf_scrub(struct shelf *s, uint64_t bytes);
/* Moves the closed shelf to DIR.damaged, or to DIR/damaged if DIR is a volume. An earlier damaged
 * one is deleted. */
int shelf_move_aside(const char *dir, struct errmsg *err);
bool shelf_has_aside(const char *dir);
void shelf_drop_aside(const char *dir);
/* Opens what was moved aside. Walks from old to new skip what cannot be read, and reads of such
 * values return Q_ECORRUPT. */
[[nodiscard]] int shelf_open_aside(const char *dir, const uint8_t key[32], uint64_t unit,
                                   struct shelf **ret, struct errmsg *err);

/* --- writing and reading --- */

/* @no grows by one from call to call; the first of a new tail is any. */
int shelf_add(struct shelf *s, uint64_t no, struct slice bytes, bool sync, struct errmsg *err);
/* Everything that was added is on the disk. */
[[nodiscard]] int shelf_sync(struct shelf *s, struct errmsg *err);
/* As a block is stored: 5 to 8 times smaller. */
void shelf_pack(struct shelf *s, struct slice plain, struct buf *out);
[[nodiscard]] int shelf_unpack(struct shelf *s, struct slice packed, struct buf *out);

/* The next three functions collect changes, and shelf_commit() writes all of them or none. Reads do
 * not see them until then. */
void shelf_drop_tail(struct shelf *s, uint64_t last_no); /* Up to and including @last_no. */
/* Writes or replaces the packed @block at @at, which orders the blocks. @head "": removes it. */
void shelf_put(struct shelf *s, uint64_t at, struct slice head, struct slice block);
/* Writes a small value beside the blocks; "" removes it. @id is below 2^63. Versions up to feature
 * level 6 would mistake a note for a part of the tail. */
void shelf_note(struct shelf *s, uint64_t id, struct slice bytes);
int shelf_commit(struct shelf *s, struct errmsg *err);

/* False ends it. @bytes "": it cannot be opened with this key. */
typedef bool (*shelf_each)(void *arg, uint64_t at, struct slice bytes);
int shelf_tail(struct shelf *s, shelf_each each, void *arg, struct errmsg *err); /* Old to new. */
int shelf_heads(struct shelf *s, uint64_t below, shelf_each each, void *arg,
                struct errmsg *err); /* New to old. */
int shelf_heads_old(struct shelf *s, uint64_t from, shelf_each each, void *arg, struct errmsg *err);
int shelf_notes(struct shelf *s, shelf_each each, void *arg, struct errmsg *err);
/* These append to @out. Q_ENOTFOUND: there is none. */
int shelf_read_note(struct shelf *s, uint64_t id, struct buf *out, struct errmsg *err);
int shelf_head(struct shelf *s, uint64_t at, struct buf *out, struct errmsg *err);
int shelf_packed(struct shelf *s, uint64_t at, struct buf *out, struct errmsg *err);
[[nodiscard]] int shelf_block(struct shelf *s, uint64_t at, struct buf *out,
                              struct errmsg *err); /* Unpacked. */
/* Frees the disk space of the blocks from @from to @to that were removed or replaced. */
void shelf_reclaim(struct shelf *s, uint64_t from, uint64_t to);

/* Values of any size beside the blocks, each kind with its own ids below 2^60. Versions up to
 * feature level 6 ignore them. */
enum shelf_extra { SHELF_PACKS, SHELF_PACK_HEADS, SHELF_REFERENCES };
/* A change for shelf_commit(). "" removes the value. */
void shelf_put_extra(struct shelf *s, enum shelf_extra kind, uint64_t id, struct slice bytes);
int shelf_extra(struct shelf *s, enum shelf_extra kind, uint64_t id, struct buf *out);
int shelf_extras(struct shelf *s, enum shelf_extra kind, shelf_each each, void *arg,
                 struct errmsg *err);
void shelf_reclaim_extras(struct shelf *s, enum shelf_extra kind, uint64_t from, uint64_t to);

#endif /* STORAGE_SHELF_H_ */
