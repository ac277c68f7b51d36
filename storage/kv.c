#include "storage/kv.h"

#include <fcntl.h>
#include <rocksdb/c.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "base/descriptors.h"
#include "base/mem.h"
#include "base/thread.h"

#define MIB          (1ull << 20)
#define KV_KEY_BYTES 256
/* Opening needs almost no space, and the write-ahead log takes only what it holds. */
#define KV_OPTIONS_TEXT \
    "avoid_flush_during_recovery=true;allow_fallocate=false;max_bgerror_resume_count=0"

struct kv {
    rocksdb_t *rocks;
    rocksdb_options_t *options;
    rocksdb_writeoptions_t *write;
    rocksdb_readoptions_t *read;
    rocksdb_writebatch_t *batch;
    pthread_t reclaimer;
    bool has_reclaimer;
    _Atomic bool reclaiming;
    struct buf from, to; /* The range that is being reclaimed. */
};

struct kv_iter {
    rocksdb_iterator_t *rocks;
    rocksdb_readoptions_t *read;
    /* RocksDB keeps a pointer to the bound, and does not step over deletions beyond it. */
    char bound[KV_KEY_BYTES];
    char *why;
};

static int kv_status(char *why, struct errmsg *err)
{
    int rv;

    if (why == NULL) {
        return 0;
    }
    rv = strstr(why, "orruption") != NULL || strstr(why, "No such file") != NULL ? Q_ECORRUPT
                                                                                 : Q_EIO;
    errmsg_set(err, "%s", why);
    rocksdb_free(why);
    return rv;
}

/* --- directories --- */

bool kv_exists(const char *dir)
{
    struct stat st;

    return stat(dir, &st) == 0;
}

void kv_destroy(const char *dir)
{
    rocksdb_options_t *o = rocksdb_options_create();
    char *why = NULL;

    rocksdb_destroy_db(o, dir, &why);
    (void)kv_status(why, NULL);
    rocksdb_options_destroy(o);
}

int kv_move(const char *dir, const char *to, struct errmsg *err)
{
    kv_destroy(to);
    if (rename(dir, to) != 0) {
        errmsg_set(err, "%s cannot be renamed to %s; move or delete both", dir, to);
        return Q_EIO;
    }
    return 0;
}

/* RocksDB syncs the directory's contents, but not the directory's own entry. */
static void kv_make_dir(const char *dir)
{
    char parent[4096];
    int fd;

    if (mkdir(dir, 0700) != 0) {
        return;
    }
    (void)snprintf(parent, sizeof parent, "%s/..", dir);
    fd = open(parent, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd >= 0) {
        (void)fsync(fd);
        (void)close(fd);
    }
}

/* --- opening --- */

static rocksdb_options_t *kv_options(void)
{
    rocksdb_options_t *plain = rocksdb_options_create(), *o = rocksdb_options_create();
    rocksdb_block_based_table_options_t *table = rocksdb_block_based_options_create();
    rocksdb_cache_t *cache = rocksdb_cache_create_lru(32 * MIB);
    char *why = NULL;

    rocksdb_get_options_from_string(plain, KV_OPTIONS_TEXT, o, &why);
    ASSERT(why == NULL);
    rocksdb_options_destroy(plain);
    rocksdb_options_set_create_if_missing(o, 1);
    rocksdb_options_set_wal_recovery_mode(o, rocksdb_point_in_time_recovery);
    rocksdb_options_set_write_buffer_size(o, 16 * MIB);
    rocksdb_options_set_target_file_size_base(o, 16 * MIB);
    rocksdb_options_set_max_open_files(o, descriptors_for_database());
    rocksdb_options_set_max_background_jobs(o, 2);
    rocksdb_options_set_info_log_level(o, 5); /* The caller logs errors. */
    rocksdb_options_set_keep_log_file_num(o, 2);
    rocksdb_options_set_max_log_file_size(o, 4 * MIB);
    rocksdb_options_set_stats_dump_period_sec(o, 0);
    rocksdb_options_set_stats_persist_period_sec(o, 0);
    rocksdb_options_set_compression(o, rocksdb_no_compression); /* Values are encrypted. */
    /* Indexes and filters are in the cache too, so memory does not grow with the data. */
    rocksdb_block_based_options_set_block_cache(table, cache);
    rocksdb_block_based_options_set_cache_index_and_filter_blocks(table, 1);
    rocksdb_block_based_options_set_filter_policy(table,
                                                  rocksdb_filterpolicy_create_bloom_full(10));
    rocksdb_options_set_block_based_table_factory(o, table);
    rocksdb_block_based_options_destroy(table);
    rocksdb_cache_destroy(cache);
    return o;
}

int kv_open(const char *dir, struct kv **ret, struct errmsg *err)
{
    rocksdb_options_t *options = kv_options();
    char *why = NULL;
    rocksdb_t *rocks;
    struct kv *kv;

    kv_make_dir(dir);
    rocks = rocksdb_open(options, dir, &why);
    if (why != NULL) {
        rocksdb_options_destroy(options);
        return kv_status(why, err);
    }
    kv = *ret = mem_zalloc(sizeof *kv);
    kv->rocks = rocks;
    kv->options = options;
    kv->write = rocksdb_writeoptions_create();
    kv->read = rocksdb_readoptions_create();
    kv->batch = rocksdb_writebatch_create();
    buf_init(&kv->from, KV_KEY_BYTES);
    buf_init(&kv->to, KV_KEY_BYTES);
    return 0;
}

void kv_close(struct kv *kv)
{
    if (kv == NULL) {
        return;
    }
    if (kv->has_reclaimer) {
        rocksdb_disable_manual_compaction(kv->rocks);
        thread_join(kv->reclaimer);
    }
    rocksdb_close(kv->rocks);
    rocksdb_options_destroy(kv->options);
    rocksdb_writeoptions_destroy(kv->write);
    rocksdb_readoptions_destroy(kv->read);
    rocksdb_writebatch_destroy(kv->batch);
    buf_deinit(&kv->from);
    buf_deinit(&kv->to);
    mem_free(kv);
}

/* --- writing --- */

void kv_put(struct kv *kv, struct slice key, struct slice value)
{
    rocksdb_writebatch_put(kv->batch, key.p, key.n, value.p, value.n);
}

void kv_delete(struct kv *kv, struct slice key)
{
    rocksdb_writebatch_delete(kv->batch, key.p, key.n);
}

void kv_delete_range(struct kv *kv, struct slice from, struct slice to)
{
    rocksdb_writebatch_delete_range(kv->batch, from.p, from.n, to.p, to.n);
}

int kv_commit(struct kv *kv, bool sync, struct errmsg *err)
{
    char *why = NULL;

    rocksdb_writeoptions_set_sync(kv->write, sync);
    rocksdb_write(kv->rocks, kv->write, kv->batch, &why);
    rocksdb_writebatch_clear(kv->batch);
    return kv_status(why, err);
}

static void kv_reclaim_thread(void *arg)
{
    struct kv *kv = arg;
    rocksdb_compactoptions_t *o = rocksdb_compactoptions_create();

    rocksdb_compactoptions_set_exclusive_manual_compaction(o, 0);
    /* A file that is only moved to the last level would keep its deleted values. */
    rocksdb_compactoptions_set_bottommost_level_compaction(o, 3 /* kForceOptimized */);
    rocksdb_compact_range_opt(kv->rocks, o, kv->from.p, kv->from.n, kv->to.p, kv->to.n);
    rocksdb_compactoptions_destroy(o);
    atomic_store(&kv->reclaiming, false);
}

void kv_reclaim(struct kv *kv, struct slice from, struct slice to)
{
    if (kv->has_reclaimer) {
        thread_join(kv->reclaimer);
    }
    buf_clear(&kv->from);
    buf_clear(&kv->to);
    buf_add_slice(&kv->from, from);
    buf_add_slice(&kv->to, to);
    atomic_store(&kv->reclaiming, true);
    kv->has_reclaimer = true;
    ASSERT(thread_start(&kv->reclaimer, "reclaim", kv_reclaim_thread, kv) == 0);
}

bool kv_is_reclaiming(struct kv *kv)
{
    return atomic_load(&kv->reclaiming);
}

/* --- reading --- */

struct kv_snapshot *kv_snapshot_new(struct kv *kv)
{
    return (struct kv_snapshot *)(uintptr_t)rocksdb_create_snapshot(kv->rocks);
}

void kv_snapshot_free(struct kv *kv, struct kv_snapshot *s)
{
    rocksdb_release_snapshot(kv->rocks, (const rocksdb_snapshot_t *)s);
}

int kv_get(struct kv *kv, const struct kv_snapshot *at, struct slice key, struct buf *out,
           struct errmsg *err)
{
    char *why = NULL, *p;
    size_t n = 0;

    rocksdb_readoptions_set_snapshot(kv->read, (const rocksdb_snapshot_t *)at);
    p = rocksdb_get(kv->rocks, kv->read, key.p, key.n, &n, &why);
    if (p == NULL) {
        return why != NULL ? kv_status(why, err) : Q_ENOTFOUND;
    }
    buf_add(out, p, n);
    rocksdb_free(p);
    return 0;
}

struct kv_iter *kv_iter_new(struct kv *kv, const struct kv_snapshot *at)
{
    struct kv_iter *it = mem_zalloc(sizeof *it);

    it->read = rocksdb_readoptions_create();
    rocksdb_readoptions_set_snapshot(it->read, (const rocksdb_snapshot_t *)at);
    rocksdb_readoptions_set_iterate_upper_bound(it->read, it->bound, sizeof it->bound);
    it->rocks = rocksdb_create_iterator(kv->rocks, it->read);
    return it;
}

static bool kv_iter_is_valid(struct kv_iter *it)
{
    if (rocksdb_iter_valid(it->rocks) != 0) {
        return true;
    }
    if (it->why == NULL) {
        rocksdb_iter_get_error(it->rocks, &it->why);
    }
    return false;
}

bool kv_iter_seek(struct kv_iter *it, struct slice prefix, struct slice from)
{
    ASSERT(prefix.n < sizeof it->bound);
    memset(it->bound, 0xff, sizeof it->bound);
    memcpy(it->bound, prefix.p, prefix.n);
    rocksdb_iter_seek(it->rocks, from.p, from.n);
    return kv_iter_is_valid(it);
}

bool kv_iter_next(struct kv_iter *it)
{
    rocksdb_iter_next(it->rocks);
    return kv_iter_is_valid(it);
}

struct slice kv_iter_key(const struct kv_iter *it)
{
    struct slice s;

    s.p = rocksdb_iter_key(it->rocks, &s.n);
    return s;
}

struct slice kv_iter_value(const struct kv_iter *it)
{
    struct slice s;

    s.p = rocksdb_iter_value(it->rocks, &s.n);
    return s;
}

int kv_iter_end(struct kv_iter *it, struct errmsg *err)
{
    int rv = kv_status(it->why, err);

    rocksdb_iter_destroy(it->rocks);
    rocksdb_readoptions_destroy(it->read);
    mem_free(it);
    return rv;
}
