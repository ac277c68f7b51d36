#include "base/threads/thread.h"

#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/resource.h>
#include <time.h>
#ifdef __GLIBC__
#include <malloc.h>
#endif

#include "base/check.h"
#include "base/chunkq.h"
#include "base/mem.h"
#include "base/os/os.h"

#define THREAD_TRIM_PAGES 64 /* A thread that has touched fewer new pages is not worth a trim. */

struct thread_job {
    char name[16];
    void (*run)(void *arg);
    void *arg;
};

static void (*_Atomic thread_trim)(void);

void thread_set_trim(void (*trim)(void))
{
    atomic_store(&thread_trim, trim);
}

void thread_release_memory(void)
{
    void (*const trim)(void) = atomic_load(&thread_trim);

    block_pool_release();
    if (trim != NULL) {
        trim();
    }
}

bool thread_set_signal_stack(char stack[THREAD_SIGNAL_STACK_BYTES])
{
    stack_t s;

    if (sigaltstack(NULL, &s) != 0 || (s.ss_flags & SS_DISABLE) == 0) {
        return false;
    }
    s = (stack_t){.ss_size = THREAD_SIGNAL_STACK_BYTES};
    s.ss_sp = stack;
    return sigaltstack(&s, NULL) == 0;
}

/* Small blocks in the thread's cache separate its free pages from the end of its heap. Once it has
 * ended, those pages join that end, which no other thread can release. */
static void thread_release_pinned_pages(void)
{
#ifdef __GLIBC__
    struct rusage used;

    if (atomic_load(&thread_trim) != NULL && getrusage(RUSAGE_THREAD, &used) == 0 &&
        used.ru_minflt >= THREAD_TRIM_PAGES) {
        (void)malloc_trim(0);
    }
#endif
}

static void *thread_main(void *arg)
{
    const struct thread_job job = *(struct thread_job *)arg;
    char *stack = mem_alloc(THREAD_SIGNAL_STACK_BYTES);
    const bool uses_stack = thread_set_signal_stack(stack);

    mem_free(arg);
    os_name_thread(job.name);
    job.run(job.arg);
    thread_release_memory();
    thread_release_pinned_pages();
    if (uses_stack) {
        (void)sigaltstack(&(stack_t){.ss_size = THREAD_SIGNAL_STACK_BYTES, .ss_flags = SS_DISABLE},
                          NULL);
    }
    mem_free(stack);
    return NULL;
}

/* The signals of faults stay unblocked, or nothing could report a crash. */
static void thread_block_signals(sigset_t *ret_old)
{
    static const int faults[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP};
    sigset_t blocked;

    (void)sigfillset(&blocked);
    for (size_t i = 0; i < ARRAY_LEN(faults); i++) {
        (void)sigdelset(&blocked, faults[i]);
    }
    (void)pthread_sigmask(SIG_SETMASK, &blocked, ret_old);
}

int thread_start(pthread_t *ret, const char *name, void (*run)(void *arg), void *arg)
{
    struct thread_job *job = mem_zalloc(sizeof *job);
    sigset_t old;
    int rv;

    (void)snprintf(job->name, sizeof job->name, "%s", name);
    job->run = run;
    job->arg = arg;
    thread_block_signals(&old); /* The new thread inherits the mask. */
    rv = pthread_create(ret, NULL, thread_main, job);
    (void)pthread_sigmask(SIG_SETMASK, &old, NULL);
    if (rv != 0) {
        mem_free(job);
        return Q_EBUSY;
    }
    return 0;
}

void thread_join(pthread_t thread)
{
    (void)pthread_join(thread, NULL);
}

int thread_run_detached(const char *name, void (*run)(void *arg), void *arg)
{
    pthread_t thread;
    const int rv = thread_start(&thread, name, run, arg);

    if (rv == 0) {
        (void)pthread_detach(thread);
    }
    return rv;
}

bool thread_cond_wait_ms(pthread_cond_t *cond, pthread_mutex_t *mutex, unsigned ms)
{
    struct timespec until;

#ifdef __GLIBC__
    (void)clock_gettime(CLOCK_MONOTONIC, &until);
#else
    (void)clock_gettime(CLOCK_REALTIME, &until);
#endif
    until.tv_nsec += (long)(ms % 1000) * 1000000;
    until.tv_sec += ms / 1000 + until.tv_nsec / 1000000000;
    until.tv_nsec %= 1000000000;
#ifdef __GLIBC__
    return pthread_cond_clockwait(cond, mutex, CLOCK_MONOTONIC, &until) == 0;
#else
    return pthread_cond_timedwait(cond, mutex, &until) == 0;
#endif
}
