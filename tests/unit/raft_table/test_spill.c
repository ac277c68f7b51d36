/* Tables whose values are on disk: what they hold, what the file shows, and a disk that fails. */
#include <fcntl.h>
#include <pthread.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/check.h"
#include "base/err.h"
#include "raft/table/table_spill.h"
#include "tests/unit/scratch.h"

#define EXIT_DAMAGED 7

static const struct table_type type = {"spilled", 1, TABLE_SPILL_HEAD_BYTES, NULL, 0};
static char dir[SCRATCH_DIR_BYTES], file[SCRATCH_PATH_BYTES];
static struct table t;

static void on_fatal(const char *why)
{
    _exit(strstr(why, file) != NULL ? EXIT_DAMAGED : 1);
}

static int setup(void **state)
{
    (void)state;
    spill_open(dir, on_fatal);
    table_init(&t, &type);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    table_deinit(&t);
    return 0;
}

static struct slice filled(char with, size_t n)
{
    static _Thread_local char bytes[SPILL_SLOT_BYTES];

    return slice_of(memset(bytes, with, n), n);
}

static void add(const char *key, char with)
{
    assert_int_equal(table_spill_add(&t, slice_str(key), filled(with, SPILL_BYTES_MAX), true), 0);
}

static bool has(const struct table *in, const char *key, char with)
{
    struct buf b;
    bool is_same;

    buf_init(&b, SPILL_SLOT_BYTES);
    table_spill_read(table_get(in, slice_str(key)), &b);
    is_same = slice_eq(buf_slice(&b), filled(with, SPILL_BYTES_MAX));
    buf_deinit(&b);
    return is_same;
}

static size_t n_slots(void)
{
    struct stat st;

    return stat(file, &st) == 0 ? (size_t)st.st_size / SPILL_SLOT_BYTES : 0;
}

static void test_a_clone_keeps_its_values_and_then_their_slots_are_reused(void **state)
{
    struct table clone;

    (void)state;
    add("a", '1');
    clone = table_clone(&t);
    assert_true(table_remove(&t, SLICE("a")));
    add("a", '2');
    assert_true(has(&clone, "a", '1') && has(&t, "a", '2') && clone.hash != t.hash);
    table_deinit(&clone);
    add("b", '3');
    assert_true(has(&t, "a", '2') && has(&t, "b", '3'));
    assert_int_equal(n_slots(), 2);
}

/* Reads a clone, changes it and frees it, as a report, a snapshot and a pass do. */
static void *use_clone(void *clone)
{
    for (int i = 0; i < 26; i++) {
        const char with = (char)('A' + i);

        ASSERT(table_spill_add(clone, SLICE("b"), filled(with, SPILL_BYTES_MAX), true) == 0);
        ASSERT(has(clone, "a", '1') && has(clone, "b", with) && table_remove(clone, SLICE("b")));
    }
    table_deinit(clone);
    return NULL;
}

static void test_threads_share_the_file(void **state)
{
    enum { THREADS = 4 };
    struct table clones[THREADS];
    pthread_t threads[THREADS];

    (void)state;
    add("a", '1');
    for (size_t i = 0; i < THREADS; i++) {
        clones[i] = table_clone(&t);
        assert_int_equal(pthread_create(&threads[i], NULL, use_clone, &clones[i]), 0);
    }
    assert_true(table_remove(&t, SLICE("a")));
    for (size_t i = 0; i < THREADS; i++) {
        assert_int_equal(pthread_join(threads[i], NULL), 0);
    }
    assert_true(n_slots() <= 1 + THREADS);
}

static void test_the_hash_needs_no_value_and_bad_records_are_refused(void **state)
{
    struct table bare;

    (void)state;
    add("a", '1');
    table_init(&bare, &type);
    assert_int_equal(table_spill_add(&bare, SLICE("a"), filled('1', SPILL_BYTES_MAX), false), 0);
    assert_true(bare.hash == t.hash);
    table_deinit(&bare);
    assert_int_equal(table_spill_add(&t, SLICE("a"), SLICE("x"), true), Q_EPROTO);
    assert_int_equal(table_spill_add(&t, SLICE("b"), filled('1', SPILL_BYTES_MAX + 1), true),
                     Q_EPROTO);
    assert_int_equal(n_slots(), 1);
}

static void test_what_cannot_be_written_stays_in_memory(void **state)
{
    struct rlimit old;

    (void)state;
    (void)signal(SIGXFSZ, SIG_IGN);
    assert_int_equal(getrlimit(RLIMIT_FSIZE, &old), 0);
    assert_int_equal(
        setrlimit(RLIMIT_FSIZE, &(struct rlimit){SPILL_SLOT_BYTES * 3 / 2, old.rlim_max}), 0);
    add("a", '1');
    add("b", '2');
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &old), 0);
    add("c", '3');
    assert_true(has(&t, "a", '1') && has(&t, "b", '2') && has(&t, "c", '3'));
    assert_int_equal(n_slots(), 2);
}

static void assert_read_is_fatal(const char *key)
{
    const pid_t child = fork();
    int status = 0;

    if (child == 0) {
        _exit(has(&t, key, '1'));
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFEXITED(status) && WEXITSTATUS(status) == EXIT_DAMAGED);
}

static void test_the_file_is_sealed_and_damage_ends_the_process(void **state)
{
    static char slot[SPILL_SLOT_BYTES];
    int fd;

    (void)state;
    add("a", '1');
    add("b", '1');
    add("c", '1');
    fd = open(file, O_RDWR | O_CLOEXEC);
    assert_int_equal(pread(fd, slot, sizeof slot, 0), sizeof slot);
    assert_null(memmem(slot, sizeof slot, "1111111111111111", 16));
    assert_int_equal(pwrite(fd, slot, sizeof slot, sizeof slot), sizeof slot);
    slot[100] ^= 1;
    assert_int_equal(pwrite(fd, slot, sizeof slot, 0), sizeof slot);
    assert_int_equal(ftruncate(fd, 3 * sizeof slot - 1), 0);
    (void)close(fd);
    assert_read_is_fatal("a"); /* One bit. */
    assert_read_is_fatal("b"); /* Another slot's bytes. */
    assert_read_is_fatal("c"); /* Cut short. */
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(test_a_clone_keeps_its_values_and_then_their_slots_are_reused),
        CASE(test_threads_share_the_file),
        CASE(test_the_hash_needs_no_value_and_bad_records_are_refused),
        CASE(test_what_cannot_be_written_stays_in_memory),
        CASE(test_the_file_is_sealed_and_damage_ends_the_process),
    };
    int n_failed;

    ASSERT(scratch_create(dir));
    (void)snprintf(file, sizeof file, "%s/" SPILL_FILE, dir);
    n_failed = cmocka_run_group_tests(tests, NULL, NULL);
    ASSERT(scratch_remove(dir));
    return n_failed;
}
