/* The disk cache returns entries intact or not at all, stays within its size, and is encrypted. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>
#include <dirent.h>
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/mem.h"
#include "base/rng.h"
#include "node/policy/cache/disk_cache.h"
#include "tests/unit/scratch.h"

struct fixture {
    char dir[SCRATCH_DIR_BYTES];
    struct disk_cache *disk;
    uint64_t bytes_max;
    unsigned pause_ms;
    _Atomic uint64_t room_bytes;
    _Atomic unsigned open; /* Writes in flight. */
};
struct test_job {
    struct disk_cache_job job;
    struct fixture *fixture;
    _Atomic int outcome; /* 1 for a hit, -1 for a miss. */
};

static int64_t soon(void)
{
    return clock_wall_ms(clock_system()) + 600000;
}

static void fixture_start(struct fixture *d)
{
    struct disk_cache_cfg cfg = {.dir = d->dir,
                                 .key = {1, 2},
                                 .bytes_max = d->bytes_max,
                                 .pause_ms = d->pause_ms,
                                 .room_bytes = &d->room_bytes};

    d->disk = disk_cache_start(&cfg);
}

static void fixture_init(struct fixture *d, uint64_t bytes_max)
{
    *d = (struct fixture){.bytes_max = bytes_max, .room_bytes = UINT64_MAX};
    assert_true(scratch_create(d->dir));
    fixture_start(d);
}

/* Calls @each for every file. */
static void fixture_files(const struct fixture *d, void (*each)(const char *name, void *arg),
                          void *arg)
{
    DIR *dir = opendir(d->dir);
    struct dirent *e;
    char name[SCRATCH_PATH_BYTES];

    while (dir != NULL && (e = readdir(dir)) != NULL) {
        if (e->d_name[0] != '.') {
            (void)snprintf(name, sizeof name, "%s/%s", d->dir, e->d_name);
            each(name, arg);
        }
    }
    (void)closedir(dir);
}

static void file_remove(const char *name, void *arg)
{
    (void)arg;
    (void)unlink(name);
}

static void fixture_deinit(struct fixture *d)
{
    disk_cache_stop(d->disk);
    fixture_files(d, file_remove, NULL);
    (void)rmdir(d->dir);
}

static void on_written(struct disk_cache_job *j, bool ok)
{
    struct test_job *a = CONTAINER_OF(j, struct test_job, job);

    (void)ok;
    atomic_fetch_sub(&a->fixture->open, 1);
    buf_deinit(&j->text);
    mem_free(a);
}

static void on_read(struct disk_cache_job *j, bool ok)
{
    atomic_store(&CONTAINER_OF(j, struct test_job, job)->outcome, ok ? 1 : -1);
}

static void name_key(uint32_t no, uint8_t key[CACHE_KEY_BYTES])
{
    struct rng rng;

    rng_init_seed(&rng, no);
    for (size_t i = 0; i < CACHE_KEY_BYTES; i++) {
        key[i] = (uint8_t)rng_below(&rng, 256);
    }
}

/* Makes a unique text. Those with even numbers do not compress. */
static void make_text(uint32_t no, size_t n, struct buf *out)
{
    struct rng rng;

    rng_init_seed(&rng, no);
    buf_printf(out, "answer %u: ", no);
    while (out->n < n) {
        buf_add_u64le(out, no % 2 == 0 ? rng_u64(&rng) : no);
    }
}

static void put(struct fixture *d, uint32_t no, size_t n, int64_t until_ms)
{
    struct test_job *a;
    bool taken = false;

    while (!taken) { /* Retry while the write queue is full. */
        a = mem_zalloc(sizeof *a);
        a->fixture = d;
        a->job.until_ms = until_ms;
        a->job.done = on_written;
        a->job.source =
            (struct cache_source){.provider = "p", .model = "m", .at_ms = 5, .cost_pusd = no};
        name_key(no, a->job.key);
        buf_init(&a->job.text, CACHE_ENTRY_BYTES);
        make_text(no, n, &a->job.text);
        atomic_fetch_add(&d->open, 1);
        taken = disk_cache_write(d->disk, &a->job);
        if (!taken) {
            on_written(&a->job, false);
            (void)sched_yield();
        }
    }
}

static void wait_written(struct fixture *d)
{
    while (atomic_load(&d->open) > 0) {
        (void)sched_yield();
    }
}

static bool is_cached(struct fixture *d, uint32_t no, size_t n)
{
    struct test_job a = {.fixture = d, .job = {.done = on_read}};
    struct buf want;
    bool found;

    name_key(no, a.job.key);
    buf_init(&a.job.text, CACHE_ENTRY_BYTES);
    buf_init(&want, CACHE_ENTRY_BYTES);
    make_text(no, n, &want);
    disk_cache_read(d->disk, &a.job);
    while (atomic_load(&a.outcome) == 0) {
        (void)sched_yield();
    }
    found = atomic_load(&a.outcome) == 1;
    if (found) { /* A hit must be intact. */
        assert_true(slice_eq(buf_slice(&a.job.text), buf_slice(&want)));
        assert_string_equal(a.job.source.model, "m");
        assert_int_equal(a.job.source.at_ms, 5);
        assert_int_equal(a.job.source.cost_pusd, no);
    }
    buf_deinit(&a.job.text);
    buf_deinit(&want);
    return found;
}

static void file_search(const char *name, void *arg)
{
    char *bytes = mem_alloc(8u << 20);
    int fd = open(name, O_RDONLY | O_CLOEXEC);
    ssize_t n = read(fd, bytes, 8u << 20);
    struct slice all = slice_of(bytes, n > 0 ? (size_t)n : 0);

    assert_true(n > 0);
    assert_int_equal(slice_search(all, SLICE("answer ")), all.n);
    assert_int_equal(slice_search(all, slice_of(arg, 16)), all.n);
    (void)close(fd);
    mem_free(bytes);
}

static void test_entries_survive_a_restart(void **state)
{
    uint8_t key[CACHE_KEY_BYTES];
    struct fixture d;

    (void)state;
    fixture_init(&d, 32u << 20);
    for (uint32_t i = 0; i < 500; i++) {
        put(&d, i, 10 + 37u * i, soon());
    }
    put(&d, 500, 1000000, soon());
    put(&d, 501, 100, clock_wall_ms(clock_system()) - 1);
    wait_written(&d);
    for (int round = 0; round < 2; round++) {
        for (uint32_t i = 0; i < 500; i++) {
            assert_true(is_cached(&d, i, 10 + 37u * i));
        }
        assert_true(is_cached(&d, 500, 1000000));
        assert_false(is_cached(&d, 501, 100)); /* It has expired. */
        assert_false(is_cached(&d, 502, 100));
        disk_cache_stop(d.disk);
        fixture_start(&d);
    }
    name_key(1, key);
    fixture_files(&d, file_search, key);
    fixture_deinit(&d);
}

static void file_damage(const char *name, void *arg)
{
    struct rng *rng = arg;
    struct stat st;
    int fd = open(name, O_RDWR | O_CLOEXEC);

    assert_int_equal(fstat(fd, &st), 0);
    for (int i = 0; i < 20 && st.st_size > 0; i++) {
        uint8_t byte = (uint8_t)rng_below(rng, 256);
        assert_int_equal(pwrite(fd, &byte, 1, (off_t)rng_below(rng, (uint64_t)st.st_size)), 1);
    }
    if (rng_below(rng, 2) == 0) {
        assert_int_equal(ftruncate(fd, (off_t)rng_below(rng, (uint64_t)st.st_size + 1)), 0);
    }
    (void)close(fd);
}

/* A damaged entry is a miss, never a wrong response. */
static void test_damage(void **state)
{
    struct rng rng;
    unsigned hits = 0;

    (void)state;
    rng_init_seed(&rng, 7);
    for (int round = 0; round < 8; round++) {
        struct fixture d;
        fixture_init(&d, 32u << 20);
        for (uint32_t i = 0; i < 300; i++) {
            put(&d, i, 500, soon());
        }
        wait_written(&d);
        disk_cache_stop(d.disk);
        fixture_files(&d, file_damage, &rng);
        fixture_start(&d);
        for (uint32_t i = 0; i < 300; i++) {
            hits += is_cached(&d, i, 500);
        }
        put(&d, 1000, 500, soon()); /* Writes still work. */
        wait_written(&d);
        assert_true(is_cached(&d, 1000, 500));
        fixture_deinit(&d);
    }
    assert_in_range(hits, 300, 2300);
}

static void test_a_disk_that_fails(void **state)
{
    struct rlimit all, limited;
    struct fixture d;

    (void)state;
    (void)signal(SIGXFSZ, SIG_IGN);
    fixture_init(&d, 32u << 20);
    put(&d, 1, 1000, soon());
    wait_written(&d);
    assert_int_equal(getrlimit(RLIMIT_FSIZE, &all), 0);
    limited = all;
    limited.rlim_cur = 3000;
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &limited), 0);
    for (uint32_t i = 2; i < 50; i++) {
        put(&d, i, 1000, soon());
    }
    wait_written(&d);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &all), 0);
    assert_true(disk_cache_count(d.disk).dropped > 40);
    assert_true(is_cached(&d, 1, 1000)); /* Earlier entries survive. */
    atomic_store(&d.room_bytes, 0);
    while (disk_cache_count(d.disk).bytes > 0) { /* Low disk space empties the cache. */
        (void)sched_yield();
    }
    assert_false(is_cached(&d, 1, 1000));
    fixture_deinit(&d);
}

static uint64_t resident(void)
{
    char text[128] = "";
    FILE *f = fopen("/proc/self/statm", "re");
    struct slice rest;
    uint64_t pages = 0;

    assert_non_null(fgets(text, sizeof text, f));
    (void)fclose(f);
    rest = slice_str(text);
    (void)scan_word(&rest);
    assert_int_equal(scan_u64(scan_word(&rest), INT64_MAX, &pages), 0);
    return pages * (uint64_t)sysconf(_SC_PAGESIZE);
}

/* Set QUORATE_ANSWERS=1000000 to measure a large cache. */
static void test_disk_use_is_bounded(void **state)
{
    const char *setting = getenv("QUORATE_ANSWERS");
    uint64_t before, bytes_max;
    int64_t many = 10000;
    uint32_t n, hits = 0;
    struct fixture d;

    (void)state;
    assert_int_equal(setting != NULL ? scan_i64(slice_str(setting), 2000, 100000000, &many) : 0, 0);
    n = (uint32_t)many;
    bytes_max = n * 800ull;
    before = resident();
    fixture_init(&d, bytes_max);
    for (uint32_t i = 0; i < n; i++) {
        put(&d, i, 1000 - 1000 * (i % 2), soon());
        if (i % 1000 == 0) {
            assert_true(disk_cache_count(d.disk).bytes <= bytes_max);
        }
    }
    wait_written(&d);
    for (uint32_t i = 0; i < 1000; i++) { /* Sample the newer half. */
        hits += is_cached(&d, n - 1 - i * (n / 2000), 1000 - 1000 * ((n - 1 - i * (n / 2000)) % 2));
    }
    print_message("%u answers: %llu KiB on the disk, %llu KiB more in memory, %u of 1000 there\n",
                  n, (unsigned long long)(disk_cache_count(d.disk).bytes >> 10),
                  (unsigned long long)((resident() - before) >> 10), hits);
    assert_true(disk_cache_count(d.disk).bytes <= bytes_max);
    assert_in_range(hits, 950, 1000);
    fixture_deinit(&d);
}

/* The pause is so long that the test would hang if anything waited for its end. */
static void test_a_pause_delays_only_writes(void **state)
{
    struct fixture d = {.bytes_max = 64u << 20, .pause_ms = 3600000, .room_bytes = UINT64_MAX};

    (void)state;
    assert_true(scratch_create(d.dir));
    fixture_start(&d);
    put(&d, 1, 100, soon());
    wait_written(&d);
    put(&d, 2, 100, soon());
    assert_true(is_cached(&d, 1, 100));
    put(&d, 3, 100, soon());
    disk_cache_stop(d.disk);
    fixture_start(&d);
    assert_true(is_cached(&d, 2, 100));
    assert_true(is_cached(&d, 3, 100));
    fixture_deinit(&d);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_entries_survive_a_restart),
        cmocka_unit_test(test_a_pause_delays_only_writes),
        cmocka_unit_test(test_damage),
        cmocka_unit_test(test_a_disk_that_fails),
        cmocka_unit_test(test_disk_use_is_bounded),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
