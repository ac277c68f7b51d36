/* RocksDB ends here: the synced database `consensus` (raft log, meta, snapshots, journal) and the
 * storage thread that writes it by group commit.
 *
 * db_write(): any thread hands over a batch; the storage thread joins all that wait into one
 * RocksDB write with one fsync, then mails each
 * writer its completion, in the order of submission. A failed write or sync is fatal:
 * db_cfg.on_fatal is called on the storage thread (it must not return), nothing is ever retried.
 * Reads (db_get, db_iter_...) block: at start-up on any thread, later only on the storage thread by
 * db_run(). */
#ifndef STORAGE_DB_H_
#define STORAGE_DB_H_

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/net/mailbox.h"
#include "base/slice.h"

enum db_cf { DB_CF_META, DB_CF_LOG, DB_CF_SNAPSHOT, DB_CF_JOURNAL, DB_CF_N_ };

struct db;
struct db_cfg {
    const char *dir; /* Created when missing; locked: a second process gets Q_EBUSY. */
    void (*on_fatal)(const char *why); /* Must not return. */
    size_t ballast_bytes;      /* Kept in a file, given up when a full disk cannot be opened. */
    size_t write_buffer_bytes; /* 0: as chosen for each column family. */
};
/* Q_EIO / Q_ECORRUPT with file, place and reason; nothing is opened then. Starts the storage
 * thread. */
int db_open(const struct db_cfg *cfg, struct db **ret, struct errmsg *err);
/* Does another process use the folder? Not to be asked about one that this process has open. */
bool db_in_use(const char *dir);
/* Completes what was submitted, joins the thread, closes. Mailboxes of writers must still be open.
 */
void db_close(struct db *db);

struct batch;
struct batch *batch_new(void);
void batch_free(struct batch *b); /* NULL is fine. */
void batch_put(struct batch *b, enum db_cf cf, struct slice key, struct slice value);
void batch_delete(struct batch *b, enum db_cf cf, struct slice key);
void batch_delete_range(struct batch *b, enum db_cf cf, struct slice from,
                        struct slice to); /* [from, to) */
size_t batch_count(const struct batch *b);

struct db_write {
    struct letter letter;           /* Internal. */
    struct batch *batch;            /* Taken; freed by storage. */
    struct mailbox *reply;          /* Where the completion goes. */
    void (*cb)(struct db_write *w); /* Durable. On @reply's loop. @w is the caller's again. */
    struct db_write *next;          /* Internal. */
};
void db_write(struct db *db, struct db_write *w); /* Thread: any. */

/* Runs @run on the storage thread (may read and write nothing but by db_get/db_iter), then mails
 * @done. In order with db_write(). */
struct db_run {
    struct letter letter;
    void (*run)(struct db_run *r, struct db *db);
    void (*done)(struct db_run *r); /* On @reply's loop. */
    struct mailbox *reply;
    struct db_run *next;
};
void db_run(struct db *db, struct db_run *r);

/* Q_ENOTFOUND when absent. Appends the value to @out. */
[[nodiscard]] int db_get(struct db *db, enum db_cf cf, struct slice key, struct buf *out,
                         struct errmsg *err);
/* Ascending from @from while the callback returns true. Checksums are verified; Q_ECORRUPT names
 * the place. */
int db_scan(struct db *db, enum db_cf cf, struct slice from,
            bool (*each)(void *arg, struct slice key, struct slice value), void *arg,
            struct errmsg *err);
/* Starts to move the write buffers to disk, which frees them. Thread: storage, by db_run(). */
void db_flush(struct db *db);
/* Empties the block cache, and starts to rewrite the log's and the journal's files without what has
 * been deleted. Thread: storage, by db_run(). */
void db_shrink(struct db *db);
/* Of the file system that holds the data. Thread: any. */
uint64_t db_free_bytes(struct db *db);
/* Makes the ballast again when there is room for it. Thread: any. */
void db_ballast(struct db *db);

/* 0 while the storage thread has no work. Otherwise a number that changes whenever the disk makes
 * progress. Never blocks. Thread: any. */
uint64_t db_progress(const struct db *db);
/* Tests the disk beside a long write, so that db_progress() changes if the disk is only slow.
 * Never blocks. Thread: raft. */
void db_probe(struct db *db);
const char *db_dir(const struct db *db);

/* A number that can be read when nothing else can: it is part of the mark. Thread: any. */
void db_note(struct db *db, uint64_t note);

#endif /* STORAGE_DB_H_ */
