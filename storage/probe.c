#include "storage/probe.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "base/threads/thread.h"

#define PROBE_STRIDE (PROBES_PER_STEP + 1)

void probe_open(struct probe *p, const char *dir)
{
    char path[4096];

    (void)snprintf(path, sizeof path, "%s/PROBE", dir);
    (void)sem_init(&p->wake, 0, 0);
    p->fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    (void)unlink(path);
}

void probe_close(struct probe *p)
{
    if (p->has_thread) {
        atomic_store(&p->is_closing, true);
        (void)sem_post(&p->wake);
        thread_join(p->thread);
    }
    if (p->fd >= 0) {
        (void)close(p->fd);
    }
    (void)sem_destroy(&p->wake);
}

void probe_step(struct probe *p)
{
    atomic_store(&p->progress, ++p->steps * PROBE_STRIDE);
}

void probe_idle(struct probe *p)
{
    atomic_store(&p->progress, 0);
}

static void probe_thread(void *arg)
{
    struct probe *p = arg;

    while (!atomic_load(&p->is_closing)) {
        uint64_t before;
        if (sem_wait(&p->wake) != 0 || atomic_load(&p->is_closing)) {
            continue;
        }
        before = atomic_load(&p->progress);
        if (before != 0 && before % PROBE_STRIDE < PROBES_PER_STEP &&
            pwrite(p->fd, &before, sizeof before, 0) == (ssize_t)sizeof before &&
            fdatasync(p->fd) == 0) {
            (void)atomic_compare_exchange_strong(&p->progress, &before, before + 1);
        }
        atomic_store(&p->is_requested, false);
    }
}

void probe_request(struct probe *p)
{
    if (!p->has_thread) { /* Most processes never need it. */
        p->has_thread = thread_start(&p->thread, "disk-probe", probe_thread, p) == 0;
    }
    if (p->has_thread && !atomic_exchange(&p->is_requested, true)) {
        (void)sem_post(&p->wake);
    }
}
