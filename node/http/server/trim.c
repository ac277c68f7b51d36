#include "node/http/server/trim.h"

#include <malloc.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stddef.h>

static _Atomic bool trim_runs; /* This is global because the allocator is. */

static void *trim_run(void *arg)
{
    (void)arg;
    (void)malloc_trim(0);
    atomic_store(&trim_runs, false);
    return NULL;
}

bool trim_memory(void)
{
    pthread_attr_t attr;
    pthread_t thread;

    if (atomic_exchange(&trim_runs, true)) {
        return false;
    }
    (void)pthread_attr_init(&attr);
    (void)pthread_attr_setdetachstate(&attr, PTHREAD_CREATE_DETACHED);
    if (pthread_create(&thread, &attr, trim_run, NULL) != 0) {
        atomic_store(&trim_runs, false);
    }
    (void)pthread_attr_destroy(&attr);
    return true;
}
