#include "base/metrics.h"

#include <pthread.h>
#include <stdbool.h>

#include "base/check.h"
#include "base/mem.h"
#include "base/threads/heartbeat.h"
#include "base/threads/turn_time.h"

/* Cells of all threads: a list that only grows, so that reading needs no lock. */
struct metrics_node {
    struct metrics_cells cells;
    struct metrics_node *next;
    _Atomic bool is_unowned; /* Its thread has ended. The next new one goes on counting in it. */
};
static _Atomic(struct metrics_node *) metrics_all;
static _Thread_local struct metrics_cells *metrics_mine;
static pthread_once_t metrics_once = PTHREAD_ONCE_INIT;
static pthread_key_t metrics_key;

static void metrics_on_thread_end(void *node)
{
    metrics_mine = NULL;
    atomic_store(&((struct metrics_node *)node)->is_unowned, true);
}

static void metrics_create_key(void)
{
    const int rv = pthread_key_create(&metrics_key, metrics_on_thread_end);

    ASSERT(rv == 0);
}

static struct metrics_node *metrics_take_node(void)
{
    struct metrics_node *n = atomic_load_explicit(&metrics_all, memory_order_acquire);

    for (; n != NULL; n = n->next) {
        if (atomic_exchange(&n->is_unowned, false)) {
            return n;
        }
    }
    n = mem_zalloc(sizeof *n);
    n->next = atomic_load_explicit(&metrics_all, memory_order_relaxed);
    while (!atomic_compare_exchange_weak_explicit(&metrics_all, &n->next, n, memory_order_release,
                                                  memory_order_relaxed)) {
    }
    return n;
}

/* It is not inlined, so that it adds nothing to the usual path of metrics_cells(). */
__attribute__((noinline)) static struct metrics_cells *metrics_first_use(void)
{
    struct metrics_node *n = metrics_take_node();

    (void)pthread_once(&metrics_once, metrics_create_key);
    (void)pthread_setspecific(metrics_key, n);
    metrics_mine = &n->cells;
    return metrics_mine;
}

struct metrics_cells *metrics_cells(void)
{
    return metrics_mine != NULL ? metrics_mine : metrics_first_use();
}

int64_t metric_read(enum metric m)
{
    int64_t sum = 0;

    for (struct metrics_node *n = atomic_load_explicit(&metrics_all, memory_order_acquire);
         n != NULL; n = n->next) {
        sum += atomic_load_explicit(&n->cells.v[m], memory_order_relaxed);
    }
    return sum;
}

void metric_set(enum metric m, int64_t value)
{
    metric_add(m, value - metric_read(m));
}

void metrics_print(struct buf *out)
{
#define COUNTER "counter"
#define GAUGE   "gauge"
#define X(name, kind, help)                                                                       \
    buf_printf(out, "# HELP quorate_%s %s\n# TYPE quorate_%s %s\nquorate_%s %lld\n", #name, help, \
               #name, kind, #name, (long long)metric_read(METRIC_##name));
#include "base/metrics.def"
#undef X
#undef COUNTER
#undef GAUGE
    heartbeat_print(out);
    turn_time_print(out);
}
