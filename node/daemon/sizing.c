#include "node/daemon/sizing.h"

#include <sched.h>
#include <unistd.h>

#include "base/capacity/cgroup.h"
#include "base/capacity/memory_budget.h"
#include "base/check.h"
#include "base/log.h"
#include "base/metrics.h"
#include "node/http/server/trim.h"
#include "storage/footprint.h"

#define SIZING_SAMPLE_MS 5000
#define SIZING_TRIM_MS   30000

static struct cgroup_limits sizing_limits(void)
{
    struct cgroup_limits limits = {.memory_bytes = (uint64_t)sysconf(_SC_PHYS_PAGES) *
                                                   (uint64_t)sysconf(_SC_PAGESIZE),
                                   .cpus = (uint64_t)sysconf(_SC_NPROCESSORS_ONLN)};
    cpu_set_t allowed;

    if (sched_getaffinity(0, sizeof allowed, &allowed) == 0) {
        limits.cpus = (uint64_t)CPU_COUNT(&allowed);
    }
    cgroup_lower_limits("/proc/self/cgroup", "/sys/fs/cgroup", &limits);
    return limits;
}

void sizing_plan(struct config *c)
{
    const struct cgroup_limits limits = sizing_limits();
    const struct memory_setting settings[] = {{&c->bodies_bytes_max, CONFIG_BODIES_BYTES},
                                              {&c->cache_bytes_max, CONFIG_CACHE_BYTES},
                                              {&c->responses_bytes_max, CONFIG_RESPONSES_BYTES}};
    uint64_t needed;

    c->workers = c->workers > 0 ? c->workers : (int64_t)limits.cpus;
    /* The last eighth is for the program's code, the kernel's buffers and brief peaks. */
    c->memory_bytes = c->memory_bytes > 0 ? c->memory_bytes : limits.memory_bytes / 8 * 7;
    needed = memory_plan(c->memory_bytes, settings, ARRAY_LEN(settings));
    if (c->bodies_bytes_max < c->body_bytes_max) {
        c->bodies_bytes_max = c->body_bytes_max;
    }
    metric_set(METRIC_memory_limit_bytes, (int64_t)limits.memory_bytes);
    metric_set(METRIC_memory_budget_bytes, (int64_t)c->memory_bytes);
    metric_set(METRIC_memory_needed_bytes, (int64_t)needed);
    if (needed > c->memory_bytes || c->memory_bytes > limits.memory_bytes) {
        LOG_WARN("the memory settings do not fit: see `quoratectl doctor`",
                 LOG_U64("needed", needed), LOG_U64("budget", c->memory_bytes),
                 LOG_U64("limit", limits.memory_bytes));
    }
}

void sizing_look(uint64_t now_ms)
{
    static uint64_t sample_at_ms, trim_at_ms;
    static int64_t n_refused_before;
    const int64_t n_refused = metric_read(METRIC_memory_refused_total);

    metric_set(METRIC_memory_resident_bytes, (int64_t)memory_resident_bytes());
    if (now_ms >= sample_at_ms) {
        sample_at_ms = now_ms + SIZING_SAMPLE_MS;
        metric_set(METRIC_memory_rocksdb_bytes, (int64_t)footprint_bytes());
    }
    /* Free pages count as resident, so they must not be the reason for the next refusal. */
    if (trim_at_ms == 0 ||
        ((n_refused > n_refused_before || now_ms >= trim_at_ms) && trim_memory())) {
        trim_at_ms = now_ms + SIZING_TRIM_MS;
        n_refused_before = n_refused;
    }
}
