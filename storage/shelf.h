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
/* Everything in it is sealed with @key. Creates the folder. What cannot be opened because it is
 * damaged is put aside (DIR.damaged), once, and a new one begun: *ret_lost. */
int shelf_open(const char *dir, const uint8_t key[32], struct shelf **ret, bool *ret_lost,
               struct errmsg *err);
void shelf_close(struct shelf *s);
/* Ask before writing: after a write that has failed, a shelf can only be closed. */
bool shelf_has_room(const char *dir, uint64_t bytes);

/* @no grows by one from call to call; the first of a new tail is any. */
int shelf_add(struct shelf *s, uint64_t no, struct slice bytes, bool sync, struct errmsg *err);
/* Everything that was added is on the disk. */
int shelf_sync(struct shelf *s, struct errmsg *err);
/* As a block is stored: 5 to 8 times smaller. */
void shelf_pack(struct shelf *s, struct slice plain, struct buf *out);
/* @block, which is packed, in place of the tail up to and with @last_no. @at orders the blocks: it
 * is above that of every other. */
int shelf_seal(struct shelf *s, uint64_t last_no, uint64_t at, struct slice head,
               struct slice block, struct errmsg *err);
/* Writes or replaces the block at @at and leaves the tail alone. @head "": removes it. */
int shelf_put(struct shelf *s, uint64_t at, struct slice head, struct slice block,
              struct errmsg *err);

/* False ends it. @bytes "": it cannot be opened with this key. */
typedef bool (*shelf_each)(void *arg, uint64_t at, struct slice bytes);
int shelf_tail(struct shelf *s, shelf_each each, void *arg, struct errmsg *err); /* Old to new. */
int shelf_heads(struct shelf *s, uint64_t below, shelf_each each, void *arg,
                struct errmsg *err); /* New to old. */
int shelf_heads_old(struct shelf *s, uint64_t from, shelf_each each, void *arg, struct errmsg *err);
/* Unpacked. Q_ENOTFOUND: it has been dropped. */
int shelf_block(struct shelf *s, uint64_t at, struct buf *out, struct errmsg *err);
/* Blocks below @at go. */
int shelf_drop(struct shelf *s, uint64_t at, struct errmsg *err);

#endif /* STORAGE_SHELF_H_ */
