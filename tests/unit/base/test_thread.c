/* Threads get a name and leave signals to the main thread. */
#include <semaphore.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/thread.h"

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

static void test_detached_job_runs(void **state)
{
    static struct observed o;

    (void)state;
    assert_int_equal(sem_init(&o.done, 0, 0), 0);
    assert_int_equal(thread_run_detached("job", observe, &o), 0);
    assert_int_equal(sem_wait(&o.done), 0);
    assert_string_equal(o.name, "job");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_joined_thread_has_name_and_mask),
                                       cmocka_unit_test(test_detached_job_runs)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
