#include "node/http/server/trim.h"

#include <malloc.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stddef.h>

#include "base/arena.h"
#include "base/capacity/memory_budget.h"
#include "base/chunkq.h"
#include "base/mem.h"
#include "base/net/loop.h"
#include "base/threads/thread.h"

#define TRIM_MAPPED_BYTES ((int)memory_scaled(8 << 20)) /* Larger blocks get their own mapping. */
#define TRIM_KEPT_BYTES   (2 * TRIM_MAPPED_BYTES)
#define TRIM_BLOCK_BYTES  (64 << 10) /* glibc shrinks a heap when this much is freed at once. */

/* These are global because the allocator is. */
static _Atomic bool trim_runs;
static pthread_mutex_t trim_mutex = PTHREAD_MUTEX_INITIALIZER;
static unsigned trim_n_eager;

void trim_init(void)
{
    (void)mallopt(M_MMAP_THRESHOLD, TRIM_MAPPED_BYTES);
    (void)mallopt(M_TRIM_THRESHOLD, TRIM_KEPT_BYTES);
    (void)malloc_trim(0); /* Sanitizers replace mallopt(), and glibc must start on one thread. */
    thread_set_trim(trim_own_heap);
}

void trim_set_eager(bool is_eager)
{
    (void)pthread_mutex_lock(&trim_mutex);
    trim_n_eager = is_eager ? trim_n_eager + 1 : trim_n_eager - 1;
    (void)mallopt(M_TRIM_THRESHOLD, trim_n_eager > 0 ? 0 : TRIM_KEPT_BYTES);
    (void)pthread_mutex_unlock(&trim_mutex);
}

void trim_own_heap(void)
{
    void *volatile block = mem_alloc(TRIM_BLOCK_BYTES);

    trim_set_eager(true);
    mem_free(block);
    trim_set_eager(false);
}

void trim_pools(struct loop *loop)
{
    arena_pool_deinit(loop_arena_pool(loop));
    block_pool_release();
    trim_own_heap();
}

static void trim_run(void *arg)
{
    (void)arg;
    (void)malloc_trim(0);
    atomic_store(&trim_runs, false);
}

bool trim_memory(void)
{
    if (atomic_exchange(&trim_runs, true)) {
        return false;
    }
    trim_own_heap();
    if (thread_run_detached("trim", trim_run, NULL) != 0) {
        atomic_store(&trim_runs, false);
    }
    return true;
}
