/* The database and its thread.
 *
 * When it goes well: writers push, the thread takes all that wait, writes them as one RocksDB batch
 * with one sync, and mails each completion in order. When it does not: the first failed write is
 * the last:
 * on_fatal ends the process; what was acknowledged is on disk, the rest was never acknowledged. */
#include "storage/db.h"

#include <rocksdb/c.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>

#include "base/check.h"
#include "base/mem.h"
#include "base/metrics.h"
#include "base/plant.h"
#include "base/prompt.h"
#include "base/threads/thread.h"
#include "storage/batch.h"
#include "storage/db_i.h"

#define DB_SYNC_BYTES_MAX (16u << 20) /* Of batches joined into one write. */

static void db_thread(void *arg);

static void db_free(struct db *db)
{
    db_close_files(db);
    (void)pthread_mutex_destroy(&db->mutex);
    (void)pthread_cond_destroy(&db->wake);
    mem_free(db->dir);
    mem_free(db);
}

int db_open(const struct db_cfg *cfg, struct db **ret, struct errmsg *err)
{
    struct db *db = mem_zalloc(sizeof *db);
    int rv;

    db->cfg = *cfg;
    db->dir = mem_strdup(cfg->dir);
    db->last = &db->first;
    (void)pthread_mutex_init(&db->mutex, NULL);
    (void)pthread_cond_init(&db->wake, NULL);
    rv = db_open_files(db, err);
    if (rv != 0) {
        db_free(db);
        return rv;
    }
    db->heartbeat = heartbeat_new(HEARTBEAT_STORAGE, clock_system());
    probe_open(&db->probe, db->dir);
    ASSERT(thread_start(&db->thread, "storage", db_thread, db) == 0);
    *ret = db;
    return 0;
}

void db_close(struct db *db)
{
    (void)pthread_mutex_lock(&db->mutex);
    db->stop = true;
    (void)pthread_cond_signal(&db->wake);
    (void)pthread_mutex_unlock(&db->mutex);
    thread_join(db->thread);
    probe_close(&db->probe);
    heartbeat_free(db->heartbeat);
    db_free(db);
}

void db_note(struct db *db, uint64_t note)
{
    atomic_store(&db->note, note);
}

uint64_t db_progress(const struct db *db)
{
    return atomic_load(&db->probe.progress);
}

void db_probe(struct db *db)
{
    probe_request(&db->probe);
}

const char *db_dir(const struct db *db)
{
    return db->dir;
}

/* --- the thread --- */

void db_step_begin(struct db *db)
{
    probe_step(&db->probe);
    heartbeat_begin(db->heartbeat);
}

void db_step_end(struct db *db)
{
    heartbeat_end(db->heartbeat);
    probe_step(&db->probe); /* What follows may touch the disk too. */
}

static void db_write_deliver(struct letter *l)
{
    struct db_write *w = CONTAINER_OF(l, struct db_write, letter);

    w->cb(w);
}

static void db_run_deliver(struct letter *l)
{
    struct db_run *r = CONTAINER_OF(l, struct db_run, letter);

    r->done(r);
}

static void db_push(struct db *db, struct letter *l)
{
    bool was_empty;

    l->next = NULL;
    (void)pthread_mutex_lock(&db->mutex);
    was_empty = db->first == NULL;
    *db->last = l;
    db->last = &l->next;
    (void)pthread_mutex_unlock(&db->mutex);
    if (was_empty) { /* After: else the thread wakes and waits for the mutex. */
        (void)pthread_cond_signal(&db->wake);
    }
}

void db_write(struct db *db, struct db_write *w)
{
    w->letter.deliver = db_write_deliver;
    db_push(db, &w->letter);
}

void db_run(struct db *db, struct db_run *r)
{
    r->letter.deliver = db_run_deliver;
    db_push(db, &r->letter);
}

void db_die(struct db *db, const char *what, const char *why)
{
    char text[512];

    (void)snprintf(text, sizeof text, "write to %s/%s failed: %s", db->dir, what, why);
    db->cfg.on_fatal(text);
    abort();
}

static void db_replay(struct db *db, const struct batch *b, rocksdb_writebatch_t *to)
{
    struct batch_op op;

    for (size_t at = 0; batch_next(b, &at, &op);) {
        rocksdb_column_family_handle_t *cf = db->cf[op.cf];
        switch (op.kind) {
        case BATCH_PUT:
            rocksdb_writebatch_put_cf(to, cf, op.key.p, op.key.n, op.value.p, op.value.n);
            break;
        case BATCH_DELETE:
            rocksdb_writebatch_delete_cf(to, cf, op.key.p, op.key.n);
            break;
        case BATCH_DELETE_RANGE:
            rocksdb_writebatch_delete_range_cf(to, cf, op.key.p, op.key.n, op.value.p, op.value.n);
            break;
        }
    }
}

/* Whole files of what a range deletes go at once, without a compaction. The deletion is durable
 * already; only the log and snapshots, whose old keys nobody asks for again: with a file goes what
 * it hides in older ones. RocksDB means ends inclusively, so that the end is a key just before. */
static void db_drop_files(struct db *db, const struct batch *b)
{
    struct batch_op op;
    char end[32];

    for (size_t at = 0; batch_next(b, &at, &op);) {
        size_t n = op.value.n;
        char *why = NULL;
        if (op.kind != BATCH_DELETE_RANGE || (op.cf != DB_CF_LOG && op.cf != DB_CF_SNAPSHOT) ||
            n == 0 || n > 16 || op.value.p[0] == (char)0xff || op.value.p[n - 1] == 0) {
            continue;
        }
        memcpy(end, op.value.p, n);
        end[n - 1]--;
        memset(end + n, 0xff, 12);
        rocksdb_delete_file_in_range_cf(db->rocks, db->cf[op.cf], op.key.p, op.key.n, end, n + 12,
                                        &why);
        rocksdb_free(why); /* They go by compaction then. */
    }
}

/* Joins the writes at the head of the list into one; gives the first that did not fit or is no
 * write. */
static struct letter *db_write_group(struct db *db, struct letter *first)
{
    rocksdb_writebatch_t *joined = rocksdb_writebatch_create();
    struct letter *l = first, *end;
    size_t bytes = 0;
    char *why = NULL;

    while (l != NULL && l->deliver == db_write_deliver && bytes < DB_SYNC_BYTES_MAX) {
        struct db_write *w = CONTAINER_OF(l, struct db_write, letter);
        db_replay(db, w->batch, joined);
        bytes += batch_bytes(w->batch);
        metric_add(METRIC_storage_ops_total, (int64_t)batch_count(w->batch));
        l = l->next;
    }
    end = l;
    if (rocksdb_writebatch_count(joined) > 0) {
        size_t n;
        (void)rocksdb_writebatch_data(joined, &n);
        db_step_begin(db);
        ahead_of_write(&db->ahead, db->dir, n, clock_mono_ms(clock_system()));
        rocksdb_write(db->rocks, db->sync, joined, &why);
        db_step_end(db);
        metric_inc(METRIC_storage_syncs_total);
    }
    rocksdb_writebatch_destroy(joined);
    if (why != NULL || PLANTED(disk_fails)) { /* What the disk has is unknown: never retried. */
        db_die(db, "its logs", why != NULL ? why : "planted");
    }
    db_mark(db, false);
    for (l = first; l != end;) {
        struct db_write *w = CONTAINER_OF(l, struct db_write, letter);
        l = l->next; /* The mailbox uses the same link. */
        db_drop_files(db, w->batch);
        batch_free(w->batch);
        w->batch = NULL;
        mailbox_send(w->reply, &w->letter);
    }
    return end;
}

void db_flush(struct db *db)
{
    rocksdb_flushoptions_t *options = rocksdb_flushoptions_create();

    rocksdb_flushoptions_set_wait(options, 0);
    for (int i = 0; i < DB_CF_N_; i++) {
        uint64_t n_flushing = 0;
        char *why = NULL;

        /* RocksDB would wait for a flush that is under way, and all commits with it. */
        (void)rocksdb_property_int_cf(db->rocks, db->cf[i], "rocksdb.num-immutable-mem-table",
                                      &n_flushing);
        if (n_flushing == 0) {
            rocksdb_flush_cf(db->rocks, options, db->cf[i], &why);
        }
        rocksdb_free(why); /* If the disk has failed, the next write fails too. */
    }
    rocksdb_flushoptions_destroy(options);
}

void db_shrink(struct db *db)
{
    static const enum db_cf families[] = {DB_CF_LOG, DB_CF_JOURNAL};
    const size_t capacity = rocksdb_cache_get_capacity(db->cache);

    /* The indexes of deleted files stay in the cache until they are evicted. */
    rocksdb_cache_set_capacity(db->cache, 0);
    rocksdb_cache_set_capacity(db->cache, capacity);
    for (size_t i = 0; i < ARRAY_LEN(families); i++) {
        char *why = NULL;
        rocksdb_suggest_compact_range_cf(db->rocks, db->cf[families[i]], NULL, 0, NULL, 0, &why);
        rocksdb_free(why);
    }
}

static void db_thread(void *arg)
{
    struct db *db = arg;

    prompt_thread();
    for (;;) {
        struct letter *l;
        (void)pthread_mutex_lock(&db->mutex);
        while (db->first == NULL && !db->stop) {
            probe_idle(&db->probe);
            (void)pthread_cond_wait(&db->wake, &db->mutex);
        }
        l = db->first;
        db->first = NULL;
        db->last = &db->first;
        (void)pthread_mutex_unlock(&db->mutex);
        probe_step(&db->probe);
        if (l == NULL) {
            db_mark(db, true);
            return; /* Stopped, and nothing is left. */
        }
        while (l != NULL) {
            if (l->deliver == db_write_deliver) {
                l = db_write_group(db, l);
            } else {
                struct db_run *r = CONTAINER_OF(l, struct db_run, letter);
                l = l->next;
                db_step_begin(db);
                r->run(r, db);
                db_step_end(db);
                mailbox_send(r->reply, &r->letter);
            }
        }
    }
}

/* --- reading --- */

static int db_read_failed(struct db *db, char *why, struct errmsg *err)
{
    bool damaged = strstr(why, "orruption") != NULL;

    errmsg_set(err, "%s: %s", db->dir, why);
    rocksdb_free(why);
    return damaged ? Q_ECORRUPT : Q_EIO;
}

int db_get(struct db *db, enum db_cf cf, struct slice key, struct buf *out, struct errmsg *err)
{
    char *why = NULL;
    size_t n = 0;
    char *value = rocksdb_get_cf(db->rocks, db->verify, db->cf[cf], key.p, key.n, &n, &why);

    if (why != NULL) {
        return db_read_failed(db, why, err);
    }
    if (value == NULL) {
        return Q_ENOTFOUND;
    }
    buf_add(out, value, n);
    rocksdb_free(value);
    return out->full ? Q_ETOOBIG : 0;
}

int db_scan(struct db *db, enum db_cf cf, struct slice from,
            bool (*each)(void *arg, struct slice key, struct slice value), void *arg,
            struct errmsg *err)
{
    rocksdb_iterator_t *it = rocksdb_create_iterator_cf(db->rocks, db->verify, db->cf[cf]);
    char *why = NULL;
    bool more = true;

    for (rocksdb_iter_seek(it, from.n > 0 ? from.p : "", from.n);
         more && rocksdb_iter_valid(it) != 0; rocksdb_iter_next(it)) {
        struct slice key, value;
        key.p = rocksdb_iter_key(it, &key.n);
        value.p = rocksdb_iter_value(it, &value.n);
        more = each(arg, key, value);
    }
    rocksdb_iter_get_error(it, &why);
    rocksdb_iter_destroy(it);
    return why != NULL ? db_read_failed(db, why, err) : 0;
}

uint64_t db_free_bytes(struct db *db)
{
    struct statvfs v;

    return statvfs(db->dir, &v) == 0 ? (uint64_t)v.f_bavail * v.f_frsize : 0;
}
