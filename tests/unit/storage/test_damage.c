/* Damage of every kind to every file of a data folder: it is refused with a sentence that names the
 * place, or nothing is lost. Never anything between. */
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/crypto.h"
#include "base/rng.h"
#include "tests/unit/storage/folder.h"

#define DAMAGES 16
#define KINDS   7

static const char *const kinds[KINDS] = {".log",    ".sst",     "MANIFEST", "CURRENT",
                                         "OPTIONS", "IDENTITY", "MARK"};

static struct {
    struct folder f; /* Where it is opened; f.dir is the copy. */
    char then[400];  /* As it was earlier, */
    char now[400];   /* as it is, all of it acknowledged, */
    char crash[400]; /* and as a killed process left it, with the same content. */
    uint64_t digest;
    unsigned refused[KINDS], harmless[KINDS], n_tables;
    const char *from;
} t;

/* --- the content --- */

static void put_rows(struct folder *f, struct rng *rng, unsigned batches)
{
    char value[2048];

    for (unsigned i = 0; i < batches; i++) {
        struct batch *b = batch_new();
        for (int cf = 0; cf < DB_CF_N_; cf++) {
            char key[32];
            size_t n = 200 + rng_below(rng, 1500);
            for (size_t k = 0; k < n; k++) {
                value[k] = (char)rng_below(rng, 256);
            }
            (void)snprintf(key, sizeof key, "%08u", (unsigned)rng_below(rng, 400));
            batch_put(b, (enum db_cf)cf, slice_str(key), slice_of(value, n));
        }
        folder_write(f, b);
    }
}

static void count_log(void *arg, const char *name)
{
    *(unsigned *)arg += strstr(name, ".log") != NULL;
}

static int make(void **state)
{
    unsigned logs = 0, tries = 0;
    struct errmsg err;
    struct rng rng;

    (void)state;
    rng_init_seed(&rng, 42);
    folder_init(&t.f);
    (void)snprintf(t.then, sizeof t.then, "%s.then", t.f.dir);
    (void)snprintf(t.now, sizeof t.now, "%s.now", t.f.dir);
    (void)snprintf(t.crash, sizeof t.crash, "%s.crash", t.f.dir);
    for (unsigned life = 0; life < 3; life++) { /* Files of every column family, from each life. */
        assert_int_equal(folder_open(&t.f, &err), 0);
        put_rows(&t.f, &rng, 150);
        folder_close(&t.f);
        if (life == 1) {
            folder_copy(t.f.dir, t.then);
        }
    }
    assert_int_equal(folder_open(&t.f, &err), 0);
    /* The newest log is mostly room that is not used yet: there must be an older one too, and when
     * RocksDB drops those is its own affair. */
    for (; logs < 2 && tries < 100; tries++) {
        put_rows(&t.f, &rng, 20);
        assert_int_equal(folder_digest(&t.f, &t.digest, &err), 0);
        folder_copy(t.f.dir, t.crash);
        logs = 0;
        folder_each(t.crash, "", "", count_log, &logs);
    }
    assert_true(logs >= 2);
    folder_close(&t.f);
    folder_copy(t.f.dir, t.now);
    return 0;
}

static int clean(void **state)
{
    (void)state;
    folder_remove(t.then);
    folder_remove(t.now);
    folder_remove(t.crash);
    folder_deinit(&t.f);
    return 0;
}

/* --- the damage --- */

static bool flip(int fd, off_t at)
{
    unsigned char c;

    if (pread(fd, &c, 1, at) != 1) {
        return false;
    }
    c ^= 4;
    return pwrite(fd, &c, 1, at) == 1;
}

static bool zero(int fd, off_t at, off_t size)
{
    static const char zeros[4096];
    size_t n = size - at < 4096 ? (size_t)(size - at) : 4096;

    return size > at && pwrite(fd, zeros, n, at) == (ssize_t)n;
}

/* False: not possible with this file. */
static bool damage(const char *name, unsigned how)
{
    char path[1024], old[1024];
    struct stat st, was;
    bool done = false;
    int fd;

    (void)snprintf(path, sizeof path, "%s/%s", t.f.dir, name);
    (void)snprintf(old, sizeof old, "%s/%s", t.then, name);
    fd = open(path, O_RDWR | O_CLOEXEC);
    assert_true(fd >= 0 && fstat(fd, &st) == 0);
    if (how < 6) {
        const off_t at[6] = {
            0, 10, st.st_size / 4, st.st_size / 2, st.st_size * 3 / 4, st.st_size - 1};
        done = st.st_size > 0 && flip(fd, at[how]);
    } else if (how < 10) {
        const off_t at[4] = {0, st.st_size / 2 / 4096 * 4096, st.st_size - 4096, st.st_size - 100};
        done = at[how - 6] >= 0 && zero(fd, at[how - 6], st.st_size);
    } else if (how < 14) {
        const off_t to[4] = {0, st.st_size / 2, st.st_size - 1, st.st_size - 100};
        done = st.st_size > 0 && to[how - 10] >= 0 && ftruncate(fd, to[how - 10]) == 0;
    } else if (how == 14) {
        done = unlink(path) == 0;
    } else if (stat(old, &was) == 0) {
        char cmd[2300];
        (void)snprintf(cmd, sizeof cmd, "cp '%s' '%s'", old, path);
        done = system(cmd) == 0;
    }
    (void)close(fd);
    return done;
}

static unsigned kind_of(const char *name)
{
    unsigned k = 0;

    while (k < KINDS && strstr(name, kinds[k]) == NULL) {
        k++;
    }
    return k;
}

static void damage_each(void *arg, const char *name)
{
    bool is_table = strstr(name, ".sst") != NULL;

    if (kind_of(name) == KINDS) {
        return; /* RocksDB's own log, its lock: nothing is read from them. */
    }
    if (is_table && (arg == NULL || t.n_tables++ % 3 != 0)) {
        return; /* Every third one; they are the same after a kill. */
    }
    for (unsigned how = 0; how < DAMAGES; how++) {
        struct errmsg err = {{0}};
        uint64_t digest = 0;
        int rv;
        folder_copy(t.from, t.f.dir);
        if (!damage(name, how)) {
            continue;
        }
        rv = folder_open(&t.f, &err);
        if (rv == 0) {
            rv = folder_digest(&t.f, &digest, &err);
            folder_close(&t.f);
        }
        if (rv != 0) {
            t.refused[kind_of(name)]++;
            assert_non_null(strstr(err.text, t.f.dir)); /* With a file, nearly always this one. */
        } else if (digest == t.digest) {
            t.harmless[kind_of(name)]++;
        } else {
            fail_msg("%s, damage %u: SILENT LOSS", name, how);
        }
    }
}

static void table(const char *what)
{
    print_message("%s: file, refused, nothing lost\n", what);
    for (unsigned k = 0; k < KINDS; k++) {
        print_message("  %-9s %4u %4u\n", kinds[k], t.refused[k], t.harmless[k]);
        t.refused[k] = t.harmless[k] = 0;
    }
}

static void damage_after_a_clean_stop_is_never_silent(void **state)
{
    (void)state;
    t.from = t.now;
    folder_each(t.now, "", "", damage_each, &t);
    assert_true(t.refused[0] > 10 && t.refused[1] > 10 && t.refused[2] > 5);
    table("stopped");
}

static void damage_after_a_kill_is_never_silent(void **state)
{
    (void)state;
    t.from = t.crash;
    folder_each(t.crash, "", "", damage_each, NULL);
    assert_true(t.refused[0] > 10 && t.refused[2] > 5);
    table("killed");
}

/* What was never acknowledged may be torn: that is no damage. */
static void a_torn_end_beyond_what_was_acknowledged_is_no_damage(void **state)
{
    struct errmsg err = {{0}};
    uint64_t digest;
    char cmd[1024];

    (void)state;
    folder_copy(t.crash, t.f.dir);
    (void)snprintf(cmd, sizeof cmd, "cd '%s' && printf 'abcdefghijkl' >> $(ls *.log | tail -1)",
                   t.f.dir);
    assert_int_equal(system(cmd), 0);
    assert_int_equal(folder_open(&t.f, &err), 0);
    assert_int_equal(folder_digest(&t.f, &digest, &err), 0);
    assert_int_equal(digest, t.digest);
    folder_close(&t.f);
    assert_int_equal(folder_open(&t.f, &err), 0); /* And the next life reads past it. */
    assert_int_equal(folder_digest(&t.f, &digest, &err), 0);
    assert_int_equal(digest, t.digest);
    folder_close(&t.f);
}

/* --- logs of several processes --- */

static void remove_log(void *arg, const char *name)
{
    struct errmsg err = {{0}};
    char path[1024];

    ++*(unsigned *)arg;
    folder_copy(t.from, t.f.dir);
    (void)snprintf(path, sizeof path, "%s/%s", t.f.dir, name);
    assert_int_equal(unlink(path), 0);
    assert_int_equal(folder_open(&t.f, &err), Q_ECORRUPT);
    assert_non_null(strstr(err.text, t.f.dir));
}

/* Nothing is flushed, so each process leaves a log that is still needed. */
static void no_missing_log_goes_unnoticed(void **state)
{
    struct errmsg err = {{0}};
    unsigned logs = 0;
    struct folder f;
    struct rng rng;

    (void)state;
    rng_init_seed(&rng, 7);
    folder_init(&f);
    for (unsigned life = 0; life < 3; life++) {
        assert_int_equal(folder_open(&f, &err), 0);
        put_rows(&f, &rng, 2);
        folder_close(&f);
    }
    t.from = f.dir;
    folder_each(f.dir, "", ".log", remove_log, &logs);
    assert_int_equal(logs, 3);
    folder_deinit(&f);
}

/* With idle column families, RocksDB deletes logs that the MANIFEST still lists for them. */
static void logs_that_rocksdb_deletes_are_not_missed(void **state)
{
    static const char value[16384];
    struct errmsg err = {{0}};
    struct folder f;

    (void)state;
    folder_init(&f);
    for (unsigned life = 0; life < 12; life++) {
        if (folder_open(&f, &err) != 0) {
            fail_msg("process %u: %s", life, err.text);
        }
        for (unsigned i = 0; i < life % 3 * 15; i++) {
            struct batch *b = batch_new();
            batch_put(b, DB_CF_META, slice_of((const char *)&i, sizeof i),
                      slice_of(value, sizeof value));
            folder_write(&f, b);
        }
        folder_close(&f);
    }
    folder_deinit(&f);
}

/* --- a record that a power cut tore, where zeros were --- */

static void newest_log(void *arg, const char *name)
{
    char *newest = arg;

    if (strcmp(name, newest) > 0) {
        (void)snprintf(newest, 64, "%s", name);
    }
}

/* Of a record of the write-ahead log, at @at. */
static void put_fragment(int fd, off_t at, uint8_t type, size_t n, bool whole)
{
    static uint8_t bytes[7 + 32768];
    uint32_t crc;

    memset(bytes, 'x', sizeof bytes);
    bytes[4] = (uint8_t)n;
    bytes[5] = (uint8_t)(n >> 8);
    bytes[6] = type;
    crc = crypto_crc32c(0, bytes + 6, n + 1);
    crc = (crc >> 15 | crc << 17) + 0xa282ead8u;
    for (unsigned i = 0; i < 4; i++) {
        bytes[i] = (uint8_t)(crc >> (8 * i));
    }
    assert_int_equal(pwrite(fd, bytes, 7 + (whole ? n : n / 2), at), 7 + (whole ? n : n / 2));
}

static void torn(void (*put)(int fd, off_t end), int expect)
{
    char newest[64] = "", path[600];
    struct errmsg err = {{0}};
    uint64_t digest;
    int fd;

    folder_copy(t.crash, t.f.dir);
    folder_each(t.f.dir, "", ".log", newest_log, newest);
    (void)snprintf(path, sizeof path, "%s/%s", t.f.dir, newest);
    fd = open(path, O_RDWR | O_CLOEXEC);
    assert_true(fd >= 0);
    put(fd, (off_t)folder_records_end(path));
    (void)close(fd);
    for (unsigned life = 0; life < 2; life++) {
        assert_int_equal(folder_open(&t.f, &err), expect);
        if (expect == 0) {
            assert_int_equal(folder_digest(&t.f, &digest, &err), 0);
            assert_int_equal(digest, t.digest);
            folder_close(&t.f);
        }
    }
}

#define BLOCK 32768

static void put_half(int fd, off_t end)
{
    put_fragment(fd, end, 1, 400, false);
}

static void put_parts(int fd, off_t end)
{
    off_t next = (end / BLOCK + 1) * BLOCK;

    put_fragment(fd, next, 3, BLOCK - 7, true);
    put_fragment(fd, next + BLOCK, 4, 300, true);
}

static void put_another(int fd, off_t end)
{
    off_t next = (end / BLOCK + 1) * BLOCK;

    put_fragment(fd, next, 4, 300, true);
    put_fragment(fd, next + 307, 1, 300, true);
}

static void a_record_torn_among_zeros_is_no_damage(void **state)
{
    (void)state;
    torn(put_half, 0);  /* Its head and the first of its pages. */
    torn(put_parts, 0); /* Its later pages only. */
}

static void a_record_behind_a_torn_one_is_damage(void **state)
{
    (void)state;
    torn(put_another, Q_ECORRUPT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(damage_after_a_clean_stop_is_never_silent),
        cmocka_unit_test(damage_after_a_kill_is_never_silent),
        cmocka_unit_test(a_torn_end_beyond_what_was_acknowledged_is_no_damage),
        cmocka_unit_test(no_missing_log_goes_unnoticed),
        cmocka_unit_test(logs_that_rocksdb_deletes_are_not_missed),
        cmocka_unit_test(a_record_torn_among_zeros_is_no_damage),
        cmocka_unit_test(a_record_behind_a_torn_one_is_damage),
    };

    return cmocka_run_group_tests(tests, make, clean);
}
