/* Inside the database: db_open.c opens it and its options, db.c is the thread that writes. */
#ifndef STORAGE_DB_I_H_
#define STORAGE_DB_I_H_

#include <pthread.h>
#include <rocksdb/c.h>
#include <stdatomic.h>

#include "base/clock.h"
#include "base/threads/heartbeat.h"
#include "storage/ahead.h"
#include "storage/db.h"
#include "storage/mark.h"
#include "storage/probe.h"

struct db {
    struct db_cfg cfg;
    char *dir;
    rocksdb_t *rocks;
    rocksdb_options_t *options;
    rocksdb_options_t *cf_options[DB_CF_N_];
    rocksdb_block_based_table_options_t *table;
    rocksdb_cache_t *cache;
    rocksdb_column_family_handle_t *cf[DB_CF_N_];
    rocksdb_writeoptions_t *sync;
    rocksdb_readoptions_t *verify;
    struct ahead ahead;
    struct mark mark; /* Thread: storage, once that runs. */
    uint64_t mark_due_ms, mark_looked_ms;
    struct heartbeat *heartbeat;
    struct probe probe;
    _Atomic uint64_t note;
    pthread_t thread;
    pthread_mutex_t mutex;
    pthread_cond_t wake;
    struct letter *first, **last; /* Waiting work, in order. */
    bool stop;
};

/* Opens RocksDB in db->dir and the mark beside it. */
[[nodiscard]] int db_open_files(struct db *db, struct errmsg *err);
void db_close_files(struct db *db);
/* Everything that was written is durable: the mark learns of it. Ends the process when it cannot.
 */
void db_mark(struct db *db, bool is_last);
/* Surround each sync or read of the storage thread. */
void db_step_begin(struct db *db);
void db_step_end(struct db *db);
void db_die(struct db *db, const char *what, const char *why) __attribute__((noreturn));

#endif /* STORAGE_DB_I_H_ */
