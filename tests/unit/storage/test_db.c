/* The database and its thread: order, durability, space, and the end after a failed write. */
#include <errno.h>
#include <setjmp.h>
#include <spawn.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/plant.h"
#include "storage/db_i.h"
#include "storage/mark.h"
#include "tests/unit/storage/folder.h"

#define CHILD_SUCCESS 42

/* Runs this program again in a role that main() knows, and expects success. A forked copy would
 * inherit the locks that RocksDB's threads hold at that moment, and could wait for them forever. */
static void run_child(const char *role, struct folder *f)
{
    char *const argv[] = {program_invocation_name, (char *)(uintptr_t)role, f->dir, NULL};
    int status;
    pid_t child;

    assert_int_equal(posix_spawn(&child, "/proc/self/exe", NULL, NULL, argv, environ), 0);
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFEXITED(status));
    assert_int_equal(WEXITSTATUS(status), CHILD_SUCCESS);
}

static void what_was_written_is_there_in_the_next_life(void **state)
{
    struct folder f;
    struct errmsg err;
    struct batch *b = batch_new();
    struct buf v;

    (void)state;
    folder_init(&f);
    assert_int_equal(folder_open(&f, &err), 0);
    batch_put(b, DB_CF_META, SLICE("a"), SLICE("1"));
    batch_put(b, DB_CF_LOG, SLICE("a"), SLICE("2"));
    batch_put(b, DB_CF_LOG, SLICE("b"), SLICE("3"));
    batch_delete(b, DB_CF_META, SLICE("a"));
    folder_write(&f, b);
    folder_close(&f);
    assert_int_equal(folder_open(&f, &err), 0);
    buf_init(&v, 16);
    assert_int_equal(db_get(f.db, DB_CF_META, SLICE("a"), &v, &err), Q_ENOTFOUND);
    assert_int_equal(db_get(f.db, DB_CF_LOG, SLICE("b"), &v, &err), 0);
    assert_true(slice_eq(buf_slice(&v), SLICE("3")));
    buf_deinit(&v);
    folder_deinit(&f);
}

static void flush_run(struct db_run *r, struct db *db)
{
    (void)r;
    db_flush(db);
}

static void flush_done(struct db_run *r)
{
    (void)r;
}

static void count_file(void *arg, const char *name)
{
    (void)name;
    ++*(unsigned *)arg;
}

static void a_flush_loses_nothing(void **state)
{
    struct db_run flush = {.run = flush_run, .done = flush_done};
    struct batch *b = batch_new();
    uint64_t before, after;
    unsigned tables = 0;
    struct errmsg err;
    struct folder f;

    (void)state;
    folder_init(&f);
    assert_int_equal(folder_open(&f, &err), 0);
    for (int cf = 0; cf < DB_CF_N_; cf++) {
        batch_put(b, (enum db_cf)cf, SLICE("a"), SLICE("1"));
    }
    folder_write(&f, b);
    assert_int_equal(folder_digest(&f, &before, &err), 0);
    flush.reply = f.mailbox;
    db_run(f.db, &flush);
    while (tables < DB_CF_N_) { /* RocksDB writes them in the background. */
        folder_write(&f, batch_new());
        tables = 0;
        folder_each(f.dir, "", ".sst", count_file, &tables);
    }
    folder_close(&f);
    assert_int_equal(folder_open(&f, &err), 0);
    assert_int_equal(folder_digest(&f, &after, &err), 0);
    assert_int_equal(after, before);
    folder_deinit(&f);
}

static void shrinking_empties_the_block_cache_and_keeps_its_size(void **state)
{
    rocksdb_flushoptions_t *waiting = rocksdb_flushoptions_create();
    struct batch *b = batch_new();
    size_t capacity;
    struct errmsg err;
    struct folder f;
    char *why = NULL;

    (void)state;
    folder_init(&f);
    assert_int_equal(folder_open(&f, &err), 0);
    batch_put(b, DB_CF_SNAPSHOT, SLICE("a"), SLICE("1"));
    folder_write(&f, b);
    rocksdb_flush_cf(f.db->rocks, waiting, f.db->cf[DB_CF_SNAPSHOT], &why);
    assert_null(why);
    capacity = rocksdb_cache_get_capacity(f.db->cache);
    assert_true(rocksdb_cache_get_usage(f.db->cache) > rocksdb_cache_get_pinned_usage(f.db->cache));
    db_shrink(f.db);
    assert_int_equal(rocksdb_cache_get_usage(f.db->cache),
                     rocksdb_cache_get_pinned_usage(f.db->cache));
    assert_int_equal(rocksdb_cache_get_capacity(f.db->cache), capacity);
    rocksdb_flushoptions_destroy(waiting);
    folder_deinit(&f);
}

static struct folder child_folder;

static int child_opens_a_busy_folder(void)
{
    struct errmsg err = {{0}};

    return folder_open(&child_folder, &err) == Q_EBUSY &&
                   strstr(err.text, "another process") != NULL
               ? CHILD_SUCCESS
               : 1;
}

static void two_processes_do_not_share_a_folder(void **state)
{
    struct folder f;
    struct errmsg err = {{0}};

    (void)state;
    folder_init(&f);
    assert_int_equal(folder_open(&f, &err), 0);
    run_child("busy", &f);
    folder_deinit(&f);
}

static void the_note_is_in_the_mark(void **state)
{
    struct folder f;
    struct errmsg err;
    struct mark m;

    (void)state;
    folder_init(&f);
    assert_int_equal(folder_open(&f, &err), 0);
    db_note(f.db, 3);
    folder_close(&f);
    assert_int_equal(mark_read(f.dir, &m, &err), 0);
    assert_int_equal(m.note, 3);
    assert_int_equal(folder_open(&f, &err), 0);
    folder_deinit(&f);
}

/* --- blocks --- */

static void add_bytes(void *arg, const char *name)
{
    struct folder *f = arg;
    char path[600];
    struct stat st;

    (void)snprintf(path, sizeof path, "%s/%s", f->dir, name);
    f->open_writes += stat(path, &st) == 0 ? (size_t)st.st_size : 0;
}

static void add_records(void *arg, const char *name)
{
    struct folder *f = arg;
    char path[600];

    (void)snprintf(path, sizeof path, "%s/%s", f->dir, name);
    f->open_writes += folder_records_end(path);
}

static off_t wal_bytes(struct folder *f)
{
    struct folder sum = *f;

    sum.open_writes = 0;
    folder_each(f->dir, "", ".log", add_records, &sum);
    return (off_t)sum.open_writes;
}

static void put_one(struct folder *f, size_t n)
{
    static char value[40000];
    struct batch *b = batch_new();

    memset(value, 'v', sizeof value);
    batch_put(b, DB_CF_META, SLICE("k"), slice_of(value, n));
    folder_write(f, b);
}

/* RocksDB's log is made of blocks; a record may begin with any number of bytes left in one, even
 * with just a head's seven and nothing else. */
static void a_record_may_begin_anywhere_in_a_block(void **state)
{
    const off_t block = 32768;
    struct errmsg err = {{0}};
    uint64_t before, after;
    struct folder f;
    off_t head;

    (void)state;
    folder_init(&f);
    f.write_buffer_bytes = 64 << 20;
    assert_int_equal(folder_open(&f, &err), 0);
    put_one(&f, 1000);
    head = wal_bytes(&f);
    put_one(&f, 1000);
    head = wal_bytes(&f) - head - 1000;
    for (off_t left = 0; left < 40; left++) {
        off_t at = wal_bytes(&f) % block;
        /* So that the last one's length is written in as many bytes as that of the first. */
        while (block - at > 12000 || block - at < left + head + 200) {
            put_one(&f, 1000);
            at = wal_bytes(&f) % block;
        }
        put_one(&f, (size_t)(block - at - left - head));
        assert_int_equal(wal_bytes(&f) % block, (block - left) % block);
        put_one(&f, 100);
    }
    assert_int_equal(folder_digest(&f, &before, &err), 0);
    folder_close(&f);
    assert_int_equal(folder_open(&f, &err), 0);
    assert_int_equal(folder_digest(&f, &after, &err), 0);
    assert_int_equal(before, after);
    folder_deinit(&f);
}

/* --- space --- */

static size_t table_bytes(struct folder *f)
{
    struct folder sum = *f;

    sum.open_writes = 0;
    folder_each(f->dir, "", ".sst", add_bytes, &sum);
    return sum.open_writes;
}

static void put_log(struct folder *f, unsigned from, unsigned to)
{
    static char value[4096];

    for (unsigned i = from; i < to;) {
        struct batch *b = batch_new();
        for (unsigned k = 0; k < 16 && i < to; k++, i++) {
            char key[8] = {0, 0, 0, 0, (char)(i >> 24), (char)(i >> 16), (char)(i >> 8), (char)i};
            memset(value, (int)i, sizeof value);
            batch_put(b, DB_CF_LOG, slice_of(key, 8), slice_of(value, sizeof value));
        }
        folder_write(f, b);
    }
}

static bool count_row(void *arg, struct slice key, struct slice value)
{
    (void)key;
    (void)value;
    ++*(unsigned *)arg;
    return true;
}

/* 40 MiB of log go through; what was deleted does not stay. */
static void deleted_ranges_give_their_space_back(void **state)
{
    struct folder f;
    struct errmsg err;
    unsigned rows = 0;

    (void)state;
    folder_init(&f);
    assert_int_equal(folder_open(&f, &err), 0);
    for (unsigned i = 0; i < 10; i++) {
        unsigned keep = i * 1024;
        char from[8] = {0}, to[8] = {0, 0, 0, 0, 0, 0, (char)(keep >> 8), (char)keep};
        struct batch *b = batch_new();
        put_log(&f, i * 1024, i * 1024 + 1024);
        batch_delete_range(b, DB_CF_LOG, slice_of(from, 8), slice_of(to, 8));
        folder_write(&f, b);
    }
    assert_int_equal(db_scan(f.db, DB_CF_LOG, SLICE(""), count_row, &rows, &err), 0);
    assert_int_equal(rows, 1024);
    assert_true(table_bytes(&f) < 20u << 20);
    folder_deinit(&f);
}

/* --- the end --- */

static void say_and_end(const char *why)
{
    _exit(strstr(why, child_folder.dir) != NULL ? CHILD_SUCCESS : 4);
}

static void never(struct db_write *w)
{
    (void)w;
    _exit(1); /* Acknowledged all the same. */
}

static int child_writes_to_a_failing_disk(void)
{
    const struct db_cfg cfg = {.dir = child_folder.dir, .on_fatal = say_and_end};
    struct loop *loop = loop_new(clock_system());
    struct mailbox *mailbox = mailbox_new(loop);
    struct db_write w[2];
    struct errmsg err;
    struct db *db;

    if (db_open(&cfg, &db, &err) != 0) {
        return 2;
    }
    plant_set("disk_fails");
    for (unsigned i = 0; i < 2; i++) {
        w[i] = (struct db_write){.batch = batch_new(), .reply = mailbox, .cb = never};
        batch_put(w[i].batch, DB_CF_META, SLICE("a"), SLICE("1"));
        db_write(db, &w[i]);
    }
    loop_run(loop);
    return 3;
}

/* A write that fails is the last: nobody hears that it is durable, nothing is tried again. */
static void a_failed_write_ends_the_process(void **state)
{
    struct folder f;

    (void)state;
    folder_init(&f);
    run_child("failing", &f);
    folder_deinit(&f);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_was_written_is_there_in_the_next_life),
        cmocka_unit_test(a_flush_loses_nothing),
        cmocka_unit_test(shrinking_empties_the_block_cache_and_keeps_its_size),
        cmocka_unit_test(two_processes_do_not_share_a_folder),
        cmocka_unit_test(the_note_is_in_the_mark),
        cmocka_unit_test(a_record_may_begin_anywhere_in_a_block),
        cmocka_unit_test(deleted_ranges_give_their_space_back),
        cmocka_unit_test(a_failed_write_ends_the_process),
    };

    if (argc == 3) {
        (void)snprintf(child_folder.dir, sizeof child_folder.dir, "%s", argv[2]);
        _exit(strcmp(argv[1], "busy") == 0 ? child_opens_a_busy_folder()
                                           : child_writes_to_a_failing_disk());
    }
    return cmocka_run_group_tests(tests, NULL, NULL);
}
