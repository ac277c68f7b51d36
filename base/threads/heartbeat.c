#include "base/threads/heartbeat.h"

#include <pthread.h>
#include <stdatomic.h>

#include "base/check.h"
#include "base/list.h"
#include "base/log.h"
#include "base/mem.h"

static const char *const heartbeat_names[HEARTBEAT_THREAD_N_] = {
    [HEARTBEAT_RAFT] = "raft",         [HEARTBEAT_STORAGE] = "storage",
    [HEARTBEAT_AUTHORED] = "authored", [HEARTBEAT_RECORDS] = "records",
    [HEARTBEAT_DISK] = "disk",         [HEARTBEAT_CACHE] = "cache",
    [HEARTBEAT_FILES] = "files",       [HEARTBEAT_BACKUP] = "backup",
    [HEARTBEAT_LOG] = "log",           [HEARTBEAT_QUERY] = "query",
    [HEARTBEAT_RECLAIM] = "reclaim"};

static const struct {
    uint64_t us;
    const char *label;
} heartbeat_buckets[] = {{1000, "0.001"}, {10000, "0.01"}, {100000, "0.1"},
                         {1000000, "1"},  {5000000, "5"},  {UINT64_MAX, "+Inf"}};

struct heartbeat {
    struct list link;
    enum heartbeat_thread thread;
    struct clock *clock;
    const char *_Atomic file;
    _Atomic uint64_t began;  /* The start of the work in microseconds, plus 1; 0 while idle. */
    _Atomic uint64_t logged; /* The value of @began whose stall has been logged. */
};

static struct {
    _Atomic uint64_t counts[ARRAY_LEN(heartbeat_buckets)];
    _Atomic uint64_t sum_us;
} heartbeat_latency[HEARTBEAT_THREAD_N_];

static pthread_mutex_t heartbeat_mutex = PTHREAD_MUTEX_INITIALIZER; /* Guards the list. */
static struct list heartbeat_all = {&heartbeat_all, &heartbeat_all};

struct heartbeat *heartbeat_new(enum heartbeat_thread thread, struct clock *clock)
{
    struct heartbeat *h = mem_zalloc(sizeof *h);

    h->thread = thread;
    h->clock = clock;
    list_init(&h->link);
    (void)pthread_mutex_lock(&heartbeat_mutex);
    list_push_back(&heartbeat_all, &h->link);
    (void)pthread_mutex_unlock(&heartbeat_mutex);
    return h;
}

void heartbeat_free(struct heartbeat *h)
{
    if (h == NULL) {
        return;
    }
    (void)pthread_mutex_lock(&heartbeat_mutex);
    list_remove(&h->link);
    (void)pthread_mutex_unlock(&heartbeat_mutex);
    mem_free(h);
}

void heartbeat_set_file(struct heartbeat *h, const char *path)
{
    atomic_store(&h->file, path);
}

static uint64_t heartbeat_since_us(const struct heartbeat *h, uint64_t began)
{
    const uint64_t now = began != 0 ? clock_mono_us(h->clock) + 1 : 0;

    return now > began ? now - began : 0;
}

void heartbeat_begin(struct heartbeat *h)
{
    if (h != NULL) {
        atomic_store(&h->began, clock_mono_us(h->clock) + 1);
    }
}

void heartbeat_end(struct heartbeat *h)
{
    const uint64_t began = h != NULL ? atomic_exchange(&h->began, 0) : 0;
    size_t bucket = 0;
    uint64_t us;

    if (began == 0) {
        return;
    }
    us = heartbeat_since_us(h, began);
    while (us > heartbeat_buckets[bucket].us) {
        bucket++;
    }
    atomic_fetch_add(&heartbeat_latency[h->thread].counts[bucket], 1);
    atomic_fetch_add(&heartbeat_latency[h->thread].sum_us, us);
    if (atomic_load(&h->logged) == began) {
        LOG_INFO("a stalled thread has resumed", LOG_STR("thread", heartbeat_names[h->thread]),
                 LOG_U64("stalled_ms", us / 1000));
    }
}

uint64_t heartbeat_stuck_ms(const struct heartbeat *h)
{
    return h != NULL ? heartbeat_since_us(h, atomic_load(&h->began)) / 1000 : 0;
}

uint64_t heartbeat_longest_ms(enum heartbeat_thread thread)
{
    uint64_t longest = 0;

    (void)pthread_mutex_lock(&heartbeat_mutex);
    for (struct list *l = heartbeat_all.next; l != &heartbeat_all; l = l->next) {
        const struct heartbeat *h = CONTAINER_OF(l, struct heartbeat, link);
        const uint64_t ms = h->thread == thread ? heartbeat_stuck_ms(h) : 0;
        longest = ms > longest ? ms : longest;
    }
    (void)pthread_mutex_unlock(&heartbeat_mutex);
    return longest;
}

static void heartbeat_log_stall(const struct heartbeat *h, uint64_t ms)
{
    const char *thread = heartbeat_names[h->thread], *file = atomic_load(&h->file);

    if (file != NULL) {
        LOG_WARN("a thread is stalled", LOG_STR("thread", thread), LOG_U64("stalled_ms", ms),
                 LOG_STR("file", file));
    } else {
        LOG_WARN("a thread is stalled", LOG_STR("thread", thread), LOG_U64("stalled_ms", ms));
    }
}

void heartbeat_watch(void)
{
    (void)pthread_mutex_lock(&heartbeat_mutex);
    for (struct list *l = heartbeat_all.next; l != &heartbeat_all; l = l->next) {
        struct heartbeat *h = CONTAINER_OF(l, struct heartbeat, link);
        const uint64_t began = atomic_load(&h->began), ms = heartbeat_since_us(h, began) / 1000;
        if (ms >= HEARTBEAT_STALL_MS && atomic_exchange(&h->logged, began) != began) {
            heartbeat_log_stall(h, ms);
        }
    }
    (void)pthread_mutex_unlock(&heartbeat_mutex);
}

static void heartbeat_print_latency(struct buf *out, enum heartbeat_thread thread)
{
    const unsigned long long sum_us = atomic_load(&heartbeat_latency[thread].sum_us);
    const char *name = heartbeat_names[thread];
    unsigned long long count = 0;

    for (size_t i = 0; i < ARRAY_LEN(heartbeat_buckets); i++) {
        count += atomic_load(&heartbeat_latency[thread].counts[i]);
        buf_printf(out, "quorate_thread_latency_seconds_bucket{thread=\"%s\",le=\"%s\"} %llu\n",
                   name, heartbeat_buckets[i].label, count);
    }
    buf_printf(out, "quorate_thread_latency_seconds_sum{thread=\"%s\"} %llu.%06llu\n", name,
               sum_us / 1000000, sum_us % 1000000);
    buf_printf(out, "quorate_thread_latency_seconds_count{thread=\"%s\"} %llu\n", name, count);
}

void heartbeat_print(struct buf *out)
{
    buf_add_str(out, "# HELP quorate_thread_stall_seconds How long a thread has been in its "
                     "current blocking operation, or 0.\n"
                     "# TYPE quorate_thread_stall_seconds gauge\n");
    for (int t = 0; t < HEARTBEAT_THREAD_N_; t++) {
        const unsigned long long ms = heartbeat_longest_ms((enum heartbeat_thread)t);
        buf_printf(out, "quorate_thread_stall_seconds{thread=\"%s\"} %llu.%03llu\n",
                   heartbeat_names[t], ms / 1000, ms % 1000);
    }
    buf_add_str(out, "# HELP quorate_thread_latency_seconds Duration of a thread's blocking "
                     "operations, such as disk syncs.\n"
                     "# TYPE quorate_thread_latency_seconds histogram\n");
    for (int t = 0; t < HEARTBEAT_THREAD_N_; t++) {
        heartbeat_print_latency(out, (enum heartbeat_thread)t);
    }
}
