/* Threads get a name and leave signals to the main thread. */
#include <malloc.h>
#include <semaphore.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/mem.h"
#include "base/metrics.h"
#include "base/threads/thread.h"

struct observed {
    char name[16];
    sigset_t blocked;
    sem_t done;
};

static void observe(void *arg)
{
    struct observed *o = arg;

    (void)pthread_getname_np(pthread_self(), o->name, sizeof o->name);
    (void)pthread_sigmask(SIG_SETMASK, NULL, &o->blocked);
    (void)sem_post(&o->done);
}

static void test_joined_thread_has_name_and_mask(void **state)
{
    struct observed o;
    pthread_t thread;
    sigset_t own;

    (void)state;
    assert_int_equal(sem_init(&o.done, 0, 0), 0);
    assert_int_equal(thread_start(&thread, "a-name-that-is-too-long", observe, &o), 0);
    thread_join(thread);
    assert_string_equal(o.name, "a-name-that-is-");
    assert_true(sigismember(&o.blocked, SIGTERM));
    assert_false(sigismember(&o.blocked, SIGSEGV));
    (void)pthread_sigmask(SIG_SETMASK, NULL, &own);
    assert_false(sigismember(&own, SIGTERM));
}

static void count_one(void *ret_cells)
{
    metric_inc(METRIC_memory_refused_total);
    *(struct metrics_cells **)ret_cells = metrics_cells();
}

static void test_metrics_of_an_ended_thread_are_kept_and_reused(void **state)
{
    struct metrics_cells *cells[2];
    pthread_t thread;

    (void)state;
    for (size_t i = 0; i < 2; i++) {
        assert_int_equal(thread_start(&thread, "counter", count_one, &cells[i]), 0);
        thread_join(thread);
    }
    assert_ptr_equal(cells[0], cells[1]);
    assert_int_equal(metric_read(METRIC_memory_refused_total), 2);
}

static void test_detached_job_runs(void **state)
{
    static struct observed o;

    (void)state;
    assert_int_equal(sem_init(&o.done, 0, 0), 0);
    assert_int_equal(thread_run_detached("job", observe, &o), 0);
    assert_int_equal(sem_wait(&o.done), 0);
    assert_string_equal(o.name, "job");
}

/* Sanitizers have allocators of their own. */
#if defined(__GLIBC__) && !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__)
#define HAS_GLIBC_HEAP
#define N_BLOCKS    400
#define BLOCK_BYTES 32768

/* Frees all that it allocates. The small block stays in the thread's cache, above the others. */
static void use_memory(void *ret_page)
{
    char *blocks[N_BLOCKS], *middle;

    for (size_t i = 0; i < N_BLOCKS; i++) {
        blocks[i] = memset(mem_alloc(BLOCK_BYTES), 1, BLOCK_BYTES);
    }
    middle = blocks[N_BLOCKS / 2];
    *(char **)ret_page = middle - (uintptr_t)middle % (uintptr_t)sysconf(_SC_PAGESIZE);
    mem_free(mem_alloc(100));
    for (size_t i = 0; i < N_BLOCKS; i++) {
        mem_free(blocks[i]);
    }
}

static void trim_nothing(void)
{
}

static void test_an_ended_thread_leaves_no_free_pages(void **state)
{
    unsigned char is_resident = 0;
    pthread_t thread;
    char *page;

    (void)state;
    (void)mallopt(M_TRIM_THRESHOLD, 2 * N_BLOCKS * BLOCK_BYTES);
    thread_set_trim(trim_nothing);
    assert_int_equal(thread_start(&thread, "user", use_memory, &page), 0);
    thread_join(thread);
    assert_int_equal(mincore(page, 1, &is_resident), 0);
    assert_int_equal(is_resident & 1, 0);
}
#endif

int main(void)
{
    const struct CMUnitTest tests[] = {
#ifdef HAS_GLIBC_HEAP
        cmocka_unit_test(test_an_ended_thread_leaves_no_free_pages),
#endif
        cmocka_unit_test(test_joined_thread_has_name_and_mask),
        cmocka_unit_test(test_metrics_of_an_ended_thread_are_kept_and_reused),
        cmocka_unit_test(test_detached_job_runs)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
