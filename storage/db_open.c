/* Opening the database: what is on disk is checked against the mark, then RocksDB opens it.
 *
 * When it goes well: the newest MANIFEST and every write-ahead log are read and leave no gap, the
 * numbers reach what the mark says was acknowledged, and the mark starts anew from them. When it
 * does not: the error names the file, the place and what to do; nothing is opened. A disk that is
 * full is given the ballast's space, once. */
#include <errno.h>
#include <fcntl.h>
#include <rocksdb/c.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/capacity/descriptors.h"
#include "base/capacity/memory_budget.h"
#include "base/check.h"
#include "base/log.h"
#include "base/mem.h"
#include "storage/db_i.h"
#include "storage/footprint.h"
#include "storage/verify.h"

#define MIB                  (1ull << 20)
#define MARK_LOOK_MS         100 /* How often the MANIFEST is looked at. */
#define MARK_PAUSE_FACTOR    10
#define MARK_PAUSE_MS_MAX    20000
#define DB_PREALLOCATE_BYTES (32 * MIB)
#define DB_CACHE_BYTES       (2 * MIB)
#define DB_OPEN_BYTES        MIB /* What opening writes, with something over. */

static const char *const db_cf_names[DB_CF_N_] = {"default", "raft_log", "snapshots", "journal"};

#define DB_CHECKSUM_XXH3 4

/* Only as text are these to be had from the C interface. */
#define DB_OPTIONS_TEXT                                                        \
    "avoid_flush_during_recovery=true;track_and_verify_wals_in_manifest=true;" \
    "verify_sst_unique_id_in_manifest=true;max_bgerror_resume_count=0"

/* --- options; README.md says why --- */

static void db_options_files(rocksdb_options_t *o)
{
    rocksdb_options_set_create_if_missing(o, 1);
    rocksdb_options_set_create_missing_column_families(o, 1);
    rocksdb_options_set_paranoid_checks(o, 1);
    rocksdb_options_set_wal_recovery_mode(o, rocksdb_tolerate_corrupted_tail_records_recovery);
    rocksdb_options_set_max_total_wal_size(o, 32 * MIB);
    rocksdb_options_set_manifest_preallocation_size(o, 64 << 10);
    rocksdb_options_set_max_manifest_file_size(o, 16 * MIB);
    rocksdb_options_set_max_open_files(o, descriptors_for_database());
    rocksdb_options_set_max_background_jobs(o, 2);
    rocksdb_options_set_db_write_buffer_size(o, memory_scaled(96 * MIB));
    rocksdb_options_set_info_log_level(o, 3);
    rocksdb_options_set_keep_log_file_num(o, 2);
    rocksdb_options_set_max_log_file_size(o, 4 * MIB);
    rocksdb_options_set_stats_dump_period_sec(o, 0);
    rocksdb_options_set_stats_persist_period_sec(o, 0);
    rocksdb_options_set_allow_concurrent_memtable_write(o, 0);
    rocksdb_options_set_enable_write_thread_adaptive_yield(o, 0);
}

static void db_options_family(struct db *db, enum db_cf cf, rocksdb_options_t *o)
{
    static const size_t buffers[DB_CF_N_] = {[DB_CF_META] = 4 * MIB,
                                             [DB_CF_LOG] = 8 * MIB,
                                             [DB_CF_SNAPSHOT] = 16 * MIB,
                                             [DB_CF_JOURNAL] = 8 * MIB};
    bool raw = cf == DB_CF_LOG || cf == DB_CF_META;

    rocksdb_options_set_write_buffer_size(o, db->cfg.write_buffer_bytes > 0
                                                 ? db->cfg.write_buffer_bytes
                                                 : memory_scaled(buffers[cf]));
    rocksdb_options_set_compression(o, raw ? rocksdb_no_compression : rocksdb_lz4_compression);
    rocksdb_options_set_target_file_size_base(o, cf == DB_CF_SNAPSHOT ? 16 * MIB : 64 * MIB);
    rocksdb_options_set_level0_file_num_compaction_trigger(o, cf == DB_CF_SNAPSHOT ? 4 : 2);
    rocksdb_options_set_block_based_table_factory(o, db->table);
    if (cf == DB_CF_JOURNAL) {
        /* Written four times a request and read once, at the start: what is appended here is
         * sorted when it leaves memory, which costs an eighth of a sorted insertion. Such a table
         * has one writer at a time, and that is all there is: the storage thread. */
        rocksdb_options_set_memtable_vector_rep(o);
    }
}

static int db_options(struct db *db, struct errmsg *err)
{
    rocksdb_options_t *plain = rocksdb_options_create();
    char *why = NULL;

    db->options = rocksdb_options_create();
    /* A preallocation that does not fit takes all the free space, which the other stores need. */
    rocksdb_get_options_from_string(plain,
                                    db_free_bytes(db) < DB_PREALLOCATE_BYTES ? DB_OPTIONS_TEXT
                                        ";allow_fallocate=false"
                                                                             : DB_OPTIONS_TEXT,
                                    db->options, &why);
    rocksdb_options_destroy(plain);
    db_options_files(db->options);
    /* It is read in order, at a start. A larger cache would fill with deleted files' indexes. */
    db->cache = rocksdb_cache_create_lru(DB_CACHE_BYTES);
    db->table = rocksdb_block_based_options_create();
    rocksdb_block_based_options_set_block_cache(db->table, db->cache);
    rocksdb_block_based_options_set_cache_index_and_filter_blocks(db->table, 1);
    rocksdb_block_based_options_set_format_version(db->table, 5);
    rocksdb_block_based_options_set_checksum(db->table, DB_CHECKSUM_XXH3);
    for (int i = 0; i < DB_CF_N_; i++) {
        db->cf_options[i] = rocksdb_options_create();
        db_options_family(db, (enum db_cf)i, db->cf_options[i]);
    }
    db->sync = rocksdb_writeoptions_create();
    rocksdb_writeoptions_set_sync(db->sync, 1);
    db->verify = rocksdb_readoptions_create();
    rocksdb_readoptions_set_verify_checksums(db->verify, 1);
    rocksdb_readoptions_set_readahead_size(db->verify, 1 * MIB);
    rocksdb_readoptions_set_fill_cache(db->verify, 0);
    if (why != NULL) {
        errmsg_set(err, "this RocksDB does not know an option that is needed: %s", why);
        rocksdb_free(why);
        return Q_EVERSION;
    }
    return 0;
}

/* --- the ballast --- */

static void db_ballast_path(const struct db *db, char path[4096])
{
    (void)snprintf(path, 4096, "%s/BALLAST", db->dir);
}

void db_ballast(struct db *db)
{
    char path[4096];
    struct stat st;
    int fd;

    db_ballast_path(db, path);
    if (db->cfg.ballast_bytes == 0 ||
        (stat(path, &st) == 0 && (uint64_t)st.st_size >= db->cfg.ballast_bytes) ||
        db_free_bytes(db) < 4 * db->cfg.ballast_bytes) {
        return;
    }
    fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0 || posix_fallocate(fd, 0, (off_t)db->cfg.ballast_bytes) != 0) {
        (void)unlink(path);
    }
    if (fd >= 0) {
        (void)close(fd);
    }
}

static bool db_drop_ballast(const struct db *db)
{
    char path[4096];

    db_ballast_path(db, path);
    return unlink(path) == 0;
}

/* A disk without room must not even be tried: this RocksDB aborts on it. */
static int db_make_room(struct db *db, struct errmsg *err)
{
    if (db_free_bytes(db) < DB_OPEN_BYTES && db_drop_ballast(db)) {
        LOG_WARN("the disk is full: the reserved space was released", LOG_STR("folder", db->dir));
    }
    if (db_free_bytes(db) < DB_OPEN_BYTES) {
        errmsg_set(err, "data directory %s: the disk is full; %llu KiB more are needed to start",
                   db->dir, (unsigned long long)(DB_OPEN_BYTES - db_free_bytes(db)) / 1024 + 1);
        return Q_EIO;
    }
    return 0;
}

/* --- opening --- */

static int db_explain(struct db *db, char *why, struct errmsg *err)
{
    bool locked = strstr(why, "lock ") != NULL;
    bool damaged = strstr(why, "orruption") != NULL || strstr(why, "No such file") != NULL ||
                   strstr(why, "does not exist") != NULL || strstr(why, "CURRENT") != NULL;

    errmsg_set(err,
               locked ? "data directory %s: another process uses it (%s)"
                      : "data directory %s cannot be opened: %s",
               db->dir, why);
    rocksdb_free(why);
    return locked ? Q_EBUSY : damaged ? Q_ECORRUPT : Q_EIO;
}

static char *db_open_rocks(struct db *db)
{
    char *why = NULL;

    db->rocks = rocksdb_open_column_families(db->options, db->dir, DB_CF_N_, db_cf_names,
                                             (const rocksdb_options_t *const *)db->cf_options,
                                             db->cf, &why);
    footprint_add(db->rocks);
    return why;
}

bool db_in_use(const char *dir)
{
    struct flock l = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    char path[4096];
    bool used;
    int fd;

    (void)snprintf(path, sizeof path, "%s/LOCK", dir);
    fd = open(path, O_RDWR | O_CLOEXEC);
    used = fd >= 0 && fcntl(fd, F_GETLK, &l) == 0 && l.l_type != F_UNLCK;
    if (fd >= 0) {
        (void)close(fd); /* Which would release a lock of our own process: it has none yet. */
    }
    return used;
}

/* Compares what is there with what was acknowledged. *@ret_new: nothing is there. */
static int db_check_files(struct db *db, bool *ret_new, struct errmsg *err)
{
    char path[4096];
    struct stat st;
    bool current, marked;
    int rv = mark_read(db->dir, &db->mark, err);

    (void)snprintf(path, sizeof path, "%s/CURRENT", db->dir);
    current = stat(path, &st) == 0;
    marked = rv == 0;
    *ret_new = !current && rv == Q_ENOTFOUND;
    if (rv != 0 && rv != Q_ENOTFOUND) {
        return rv;
    }
    if (marked && !current) {
        errmsg_set(err, "file %s is missing", path);
        return Q_ECORRUPT;
    }
    return current ? verify_files(db->dir, marked ? &db->mark : NULL, err) : 0;
}

/* RocksDB is open: does it hold what was acknowledged? */
static int db_check_open(struct db *db, bool is_new, struct errmsg *err)
{
    uint64_t seq = rocksdb_get_latest_sequence_number(db->rocks);
    struct buf v;
    int rv;

    if (seq < db->mark.seq) {
        errmsg_set(
            err,
            "data directory %s: operations from %llu to %llu were acknowledged and are missing",
            db->dir, (unsigned long long)seq + 1, (unsigned long long)db->mark.seq);
        return Q_ECORRUPT;
    }
    buf_init(&v, 64);
    rv = db_get(db, DB_CF_META, SLICE("marked"), &v, err);
    buf_deinit(&v);
    if (rv == 0 && !is_new && db->mark.count == 0) {
        errmsg_set(err, "file %s/MARK is missing", db->dir);
        return Q_ECORRUPT;
    }
    return rv == Q_ENOTFOUND ? 0 : rv;
}

static void db_mark_oldest_log(struct db *db)
{
    uint64_t keep = 0;

    (void)rocksdb_property_int(db->rocks, "rocksdb.min-log-number-to-keep", &keep);
    db->mark.oldest_log = verify_first_log(db->dir, keep);
}

/* From now on a folder without a mark is a damaged one. */
static int db_begin_mark(struct db *db, struct errmsg *err)
{
    rocksdb_writebatch_t *b = rocksdb_writebatch_create();
    char *why = NULL;
    int rv = mark_open(db->dir, &db->mark, err);

    rocksdb_writebatch_put_cf(b, db->cf[DB_CF_META], "marked", 6, "1", 1);
    if (rv == 0) {
        rocksdb_write(db->rocks, db->sync, b, &why);
    }
    rocksdb_writebatch_destroy(b);
    if (why != NULL) {
        return db_explain(db, why, err);
    }
    if (rv == 0) {
        db->mark.seq = rocksdb_get_latest_sequence_number(db->rocks);
        (void)verify_manifest_now(db->dir, &db->mark.manifest, &db->mark.manifest_bytes);
        db_mark_oldest_log(db);
        mark_write(&db->mark);
        rv = mark_sync(&db->mark);
    }
    return rv;
}

int db_open_files(struct db *db, struct errmsg *err)
{
    bool is_new = false;
    char *why;
    int rv;

    db->mark.fd = -1;
    db->ahead = (struct ahead){.notify = -1, .log = -1};
    if (mkdir(db->dir, 0700) != 0 && errno != EEXIST) {
        errmsg_set(err, "data directory %s: %s", db->dir, strerror(errno));
        return err_from_errno(errno);
    }
    rv = db_options(db, err);
    if (rv == 0 && db_in_use(db->dir)) {
        errmsg_set(err, "data directory %s: another process uses it", db->dir);
        rv = Q_EBUSY;
    }
    rv = rv != 0 ? rv : db_check_files(db, &is_new, err);
    if (rv != 0) {
        return rv;
    }
    rv = db_make_room(db, err);
    if (rv != 0) {
        return rv;
    }
    why = db_open_rocks(db);
    if (why != NULL) {
        return db_explain(db, why, err);
    }
    rv = db_check_open(db, is_new, err);
    rv = rv != 0 ? rv : db_begin_mark(db, err);
    if (rv == 0) {
        atomic_init(&db->note, db->mark.note);
        db_ballast(db);
        ahead_open(&db->ahead, db->dir);
    }
    return rv;
}

void db_close_files(struct db *db)
{
    ahead_close(&db->ahead);
    if (db->rocks != NULL) {
        footprint_remove(db->rocks);
        for (int i = 0; i < DB_CF_N_; i++) {
            rocksdb_column_family_handle_destroy(db->cf[i]);
        }
        rocksdb_close(db->rocks);
    }
    mark_close(&db->mark);
    if (db->table != NULL) {
        rocksdb_block_based_options_destroy(db->table);
        rocksdb_cache_destroy(db->cache);
        for (int i = 0; i < DB_CF_N_; i++) {
            rocksdb_options_destroy(db->cf_options[i]);
        }
        rocksdb_options_destroy(db->options);
        rocksdb_writeoptions_destroy(db->sync);
        rocksdb_readoptions_destroy(db->verify);
    }
}

/* --- the mark, while it runs --- */

/* The MANIFEST's length counts once nobody is adding to it: what was added is synced by then. */
static void db_mark_manifest(struct db *db)
{
    uint64_t number, bytes, flushes = 1, compactions = 1;

    if (!verify_manifest_now(db->dir, &number, &bytes) ||
        (number == db->mark.manifest && bytes == db->mark.manifest_bytes)) {
        return;
    }
    if (rocksdb_property_int(db->rocks, "rocksdb.num-running-flushes", &flushes) != 0 ||
        rocksdb_property_int(db->rocks, "rocksdb.num-running-compactions", &compactions) != 0 ||
        flushes + compactions > 0 || !verify_manifest_now(db->dir, &number, &bytes)) {
        return; /* Next time. */
    }
    db->mark.manifest = number;
    db->mark.manifest_bytes = bytes;
    db_mark_oldest_log(db);
}

void db_mark(struct db *db, bool is_last)
{
    uint64_t now = clock_mono_ms(clock_system());
    int rv = 0;

    if (is_last || now - db->mark_looked_ms >= MARK_LOOK_MS) {
        db->mark_looked_ms = now;
        db_mark_manifest(db);
    }
    db->mark.seq = rocksdb_get_latest_sequence_number(db->rocks);
    db->mark.note = atomic_load(&db->note);
    mark_write(&db->mark);
    if (is_last || now >= db->mark_due_ms) {
        uint64_t pause_ms;
        db_step_begin(db);
        rv = mark_sync(&db->mark);
        db_step_end(db);
        /* On a slow disk it would otherwise double the time of every commit. */
        pause_ms = (clock_mono_ms(clock_system()) - now) * MARK_PAUSE_FACTOR;
        pause_ms = pause_ms < MARK_PAUSE_MS_MAX ? pause_ms : MARK_PAUSE_MS_MAX;
        db->mark_due_ms = now + (pause_ms > MARK_SYNC_MS ? pause_ms : MARK_SYNC_MS);
    }
    if (rv != 0) {
        db_die(db, "MARK", err_str(rv));
    }
}
