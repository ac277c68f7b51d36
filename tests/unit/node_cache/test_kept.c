/* Answers on the disk: they come back as they were or not at all, in bounds, and unreadable. */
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
#include "node/policy/cache/kept.h"

struct desk {
    char dir[64];
    struct kept *kept;
    uint64_t bytes_max;
    _Atomic bool disk_low;
    _Atomic unsigned open; /* Jobs. */
};
struct asked {
    struct kept_job job;
    struct desk *desk;
    _Atomic int came; /* 1: it is there; -1: it is not. */
};

static int64_t soon(void)
{
    return clock_wall_ms(clock_system()) + 600000;
}

static void desk_start(struct desk *d)
{
    struct kept_cfg cfg = {
        .dir = d->dir, .key = {1, 2}, .bytes_max = d->bytes_max, .disk_low = &d->disk_low};

    d->kept = kept_start(&cfg);
}

static void desk_init(struct desk *d, uint64_t bytes_max)
{
    *d = (struct desk){.dir = "/tmp/quorate-kept-XXXXXX", .bytes_max = bytes_max};
    assert_non_null(mkdtemp(d->dir));
    desk_start(d);
}

/* Calls @each for every file. */
static void desk_files(const struct desk *d, void (*each)(const char *name, void *arg), void *arg)
{
    DIR *dir = opendir(d->dir);
    struct dirent *e;
    char name[512];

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

static void desk_deinit(struct desk *d)
{
    kept_stop(d->kept);
    desk_files(d, file_remove, NULL);
    (void)rmdir(d->dir);
}

static void on_written(struct kept_job *j, bool good)
{
    struct asked *a = CONTAINER_OF(j, struct asked, job);

    (void)good;
    atomic_fetch_sub(&a->desk->open, 1);
    buf_deinit(&j->text);
    mem_free(a);
}

static void on_read(struct kept_job *j, bool good)
{
    atomic_store(&CONTAINER_OF(j, struct asked, job)->came, good ? 1 : -1);
}

static void name_key(uint32_t no, uint8_t key[CACHE_KEY_BYTES])
{
    struct rng rng;

    rng_init_seed(&rng, no);
    for (size_t i = 0; i < CACHE_KEY_BYTES; i++) {
        key[i] = (uint8_t)rng_below(&rng, 256);
    }
}

/* Some of them hard to pack, and each another one. */
static void make_text(uint32_t no, size_t n, struct buf *out)
{
    struct rng rng;

    rng_init_seed(&rng, no);
    buf_printf(out, "answer %u: ", no);
    while (out->n < n) {
        buf_add_u64le(out, no % 2 == 0 ? rng_u64(&rng) : no);
    }
}

static void put(struct desk *d, uint32_t no, size_t n, int64_t until_ms)
{
    struct asked *a;
    bool taken = false;

    while (!taken) { /* Tests write faster than a disk. */
        a = mem_zalloc(sizeof *a);
        a->desk = d;
        a->job.until_ms = until_ms;
        a->job.done = on_written;
        a->job.source = (struct cache_source){.provider = "p", .model = "m", .at_ms = 5};
        name_key(no, a->job.key);
        buf_init(&a->job.text, CACHE_ANSWER_BYTES);
        make_text(no, n, &a->job.text);
        atomic_fetch_add(&d->open, 1);
        taken = kept_write(d->kept, &a->job);
        if (!taken) {
            on_written(&a->job, false);
            (void)sched_yield();
        }
    }
}

static void wait_written(struct desk *d)
{
    while (atomic_load(&d->open) > 0) {
        (void)sched_yield();
    }
}

static bool is_there(struct desk *d, uint32_t no, size_t n)
{
    struct asked a = {.desk = d, .job = {.done = on_read}};
    struct buf want;
    bool there;

    name_key(no, a.job.key);
    buf_init(&a.job.text, CACHE_ANSWER_BYTES);
    buf_init(&want, CACHE_ANSWER_BYTES);
    make_text(no, n, &want);
    kept_read(d->kept, &a.job);
    while (atomic_load(&a.came) == 0) {
        (void)sched_yield();
    }
    there = atomic_load(&a.came) == 1;
    if (there) { /* Then as it was. */
        assert_true(slice_eq(buf_slice(&a.job.text), buf_slice(&want)));
        assert_string_equal(a.job.source.model, "m");
        assert_int_equal(a.job.source.at_ms, 5);
    }
    buf_deinit(&a.job.text);
    buf_deinit(&want);
    return there;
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

static void test_a_restart_keeps_them(void **state)
{
    uint8_t key[CACHE_KEY_BYTES];
    struct desk d;

    (void)state;
    desk_init(&d, 32u << 20);
    for (uint32_t i = 0; i < 500; i++) {
        put(&d, i, 10 + 37u * i, soon());
    }
    put(&d, 500, 1000000, soon());
    put(&d, 501, 100, clock_wall_ms(clock_system()) - 1);
    wait_written(&d);
    for (int round = 0; round < 2; round++) {
        for (uint32_t i = 0; i < 500; i++) {
            assert_true(is_there(&d, i, 10 + 37u * i));
        }
        assert_true(is_there(&d, 500, 1000000));
        assert_false(is_there(&d, 501, 100)); /* Its time is over. */
        assert_false(is_there(&d, 502, 100));
        kept_stop(d.kept);
        desk_start(&d);
    }
    name_key(1, key);
    desk_files(&d, file_search, key);
    desk_deinit(&d);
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

/* What is damaged is not there; nothing is ever given wrong. */
static void test_damage(void **state)
{
    struct rng rng;
    unsigned there = 0;

    (void)state;
    rng_init_seed(&rng, 7);
    for (int round = 0; round < 8; round++) {
        struct desk d;
        desk_init(&d, 32u << 20);
        for (uint32_t i = 0; i < 300; i++) {
            put(&d, i, 500, soon());
        }
        wait_written(&d);
        kept_stop(d.kept);
        desk_files(&d, file_damage, &rng);
        desk_start(&d);
        for (uint32_t i = 0; i < 300; i++) {
            there += is_there(&d, i, 500);
        }
        put(&d, 1000, 500, soon()); /* It goes on. */
        wait_written(&d);
        assert_true(is_there(&d, 1000, 500));
        desk_deinit(&d);
    }
    assert_in_range(there, 300, 2300);
}

static void test_a_disk_that_fails(void **state)
{
    struct rlimit all, little;
    struct desk d;

    (void)state;
    (void)signal(SIGXFSZ, SIG_IGN);
    desk_init(&d, 32u << 20);
    put(&d, 1, 1000, soon());
    wait_written(&d);
    assert_int_equal(getrlimit(RLIMIT_FSIZE, &all), 0);
    little = all;
    little.rlim_cur = 3000;
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &little), 0);
    for (uint32_t i = 2; i < 50; i++) {
        put(&d, i, 1000, soon());
    }
    wait_written(&d);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &all), 0);
    assert_true(kept_count(d.kept).dropped > 40);
    assert_true(is_there(&d, 1, 1000)); /* What was good stays. */
    atomic_store(&d.disk_low, true);
    while (kept_count(d.kept).bytes > 0) { /* Others need the room. */
        (void)sched_yield();
    }
    assert_false(is_there(&d, 1, 1000));
    desk_deinit(&d);
}

static uint64_t resident(void)
{
    char text[128] = "";
    FILE *f = fopen("/proc/self/statm", "re");
    struct slice rest;
    uint64_t here = 0;

    assert_non_null(fgets(text, sizeof text, f));
    (void)fclose(f);
    rest = slice_str(text);
    (void)scan_word(&rest);
    assert_int_equal(scan_u64(scan_word(&rest), INT64_MAX, &here), 0);
    return here * (uint64_t)sysconf(_SC_PAGESIZE);
}

/* QUORATE_ANSWERS=1000000 for the figures of docs/cache.md. */
static void test_many(void **state)
{
    const char *said = getenv("QUORATE_ANSWERS");
    uint64_t before, most;
    int64_t many = 10000;
    uint32_t n, there = 0;
    struct desk d;

    (void)state;
    assert_int_equal(said != NULL ? scan_i64(slice_str(said), 2000, 100000000, &many) : 0, 0);
    n = (uint32_t)many;
    most = n * 800ull;
    before = resident();
    desk_init(&d, most);
    for (uint32_t i = 0; i < n; i++) {
        put(&d, i, 1000 - 1000 * (i % 2), soon());
        if (i % 1000 == 0) {
            assert_true(kept_count(d.kept).bytes <= most);
        }
    }
    wait_written(&d);
    for (uint32_t i = 0; i < 1000; i++) { /* The newer half. */
        there += is_there(&d, n - 1 - i * (n / 2000), 1000 - 1000 * ((n - 1 - i * (n / 2000)) % 2));
    }
    print_message("%u answers: %llu KiB on the disk, %llu KiB more in memory, %u of 1000 there\n",
                  n, (unsigned long long)(kept_count(d.kept).bytes >> 10),
                  (unsigned long long)((resident() - before) >> 10), there);
    assert_true(kept_count(d.kept).bytes <= most);
    assert_in_range(there, 950, 1000);
    desk_deinit(&d);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_restart_keeps_them),
        cmocka_unit_test(test_damage),
        cmocka_unit_test(test_a_disk_that_fails),
        cmocka_unit_test(test_many),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
