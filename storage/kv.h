/* An ordered key-value store in a RocksDB database of its own. Writes are staged and then committed
 * atomically; a crash loses at most the commits since the last synced one, newest first. Errors are
 * Q_ECORRUPT for damage and Q_EIO for the rest. After a failed commit, the store can only be
 * closed. Thread: one, the caller's. */
#ifndef STORAGE_KV_H_
#define STORAGE_KV_H_

#include "base/buf.h"
#include "base/err.h"

struct kv;
struct kv_snapshot;
struct kv_iter;

bool kv_exists(const char *dir);
/* Renames the closed store @dir to @to, and replaces a store that is there. */
[[nodiscard]] int kv_move(const char *dir, const char *to, struct errmsg *err);
void kv_destroy(const char *dir); /* Deletes a closed store, if there is one. */

int kv_open(const char *dir, struct kv **ret, struct errmsg *err); /* Creates it if necessary. */
/* Opens a damaged store, to read what is left of it. */
int kv_open_damaged(const char *dir, struct kv **ret, struct errmsg *err);
void kv_close(struct kv *kv); /* Free all snapshots and iterators first. NULL is fine. */

/* Staged writes are invisible until kv_commit(). Ranges include @from and exclude @to. */
void kv_put(struct kv *kv, struct slice key, struct slice value);
void kv_delete(struct kv *kv, struct slice key);
void kv_delete_range(struct kv *kv, struct slice from, struct slice to);
int kv_commit(struct kv *kv, bool sync, struct errmsg *err);

/* Starts to free the disk space of what was deleted in a range, in the background. What a snapshot
 * can still read stays. Wait until kv_is_reclaiming() is false before the next call. */
void kv_reclaim(struct kv *kv, struct slice from, struct slice to);
bool kv_is_reclaiming(struct kv *kv);

struct kv_snapshot *kv_snapshot_new(struct kv *kv);
void kv_snapshot_free(struct kv *kv, struct kv_snapshot *s);

/* In the reading functions, @at is NULL for the latest state. */
/* Appends the value to @out, or returns Q_ENOTFOUND. */
[[nodiscard]] int kv_get(struct kv *kv, const struct kv_snapshot *at, struct slice key,
                         struct buf *out, struct errmsg *err);
struct kv_iter *kv_iter_new(struct kv *kv, const struct kv_snapshot *at);
/* Moves to the first key with @prefix that is not below @from. Returns false if there is none. */
bool kv_iter_seek(struct kv_iter *it, struct slice prefix, struct slice from);
bool kv_iter_next(struct kv_iter *it); /* Stays within the prefix. */
struct slice kv_iter_key(const struct kv_iter *it);
struct slice kv_iter_value(const struct kv_iter *it);
/* Frees it. Returns the first error, which made a move return false. */
int kv_iter_end(struct kv_iter *it, struct errmsg *err);

#endif /* STORAGE_KV_H_ */
