#include "base/capacity/memory_budget.h"

#include <fcntl.h>
#include <unistd.h>

#include "base/metrics.h"
#include "base/text/split.h"

#define MEMORY_SCALE_FULL 1024
#define MEMORY_SCALE_MIN  32 /* Smaller buffers would cost more than they save. */

static uint64_t memory_budget = INT64_MAX, memory_scale = MEMORY_SCALE_FULL, memory_page_bytes;
static int memory_statm = -1;

uint64_t memory_plan(uint64_t budget_bytes, const struct memory_setting *settings, size_t n)
{
    uint64_t given = 0, wanted = MEMORY_FULL_BYTES, left;

    for (size_t i = 0; i < n; i++) {
        if (*settings[i].bytes != MEMORY_UNSET) {
            given += *settings[i].bytes;
            given = given < INT64_MAX / 2 ? given : INT64_MAX / 2;
            wanted -= settings[i].full_bytes;
        }
    }
    left = budget_bytes > given ? budget_bytes - given : 0;
    memory_budget = budget_bytes;
    memory_scale = left < wanted ? left * MEMORY_SCALE_FULL / wanted : MEMORY_SCALE_FULL;
    memory_scale = memory_scale > MEMORY_SCALE_MIN ? memory_scale : MEMORY_SCALE_MIN;
    for (size_t i = 0; i < n; i++) {
        if (*settings[i].bytes == MEMORY_UNSET) {
            *settings[i].bytes = memory_scaled(settings[i].full_bytes);
        }
    }
    if (memory_statm < 0) {
        memory_statm = open("/proc/self/statm", O_RDONLY | O_CLOEXEC);
        memory_page_bytes = (uint64_t)sysconf(_SC_PAGESIZE);
    }
    return given + wanted * MEMORY_SCALE_MIN / MEMORY_SCALE_FULL;
}

uint64_t memory_budget_bytes(void)
{
    return memory_budget;
}

uint64_t memory_scaled(uint64_t full)
{
    return (full * memory_scale + MEMORY_SCALE_FULL - 1) / MEMORY_SCALE_FULL;
}

uint64_t memory_resident_bytes(void)
{
    char line[128];
    const ssize_t n = memory_statm >= 0 ? pread(memory_statm, line, sizeof line, 0) : 0;
    struct slice rest = slice_of(line, n > 0 ? (size_t)n : 0);
    uint64_t resident, of_files;

    (void)split_next(&rest, ' ');
    if (scan_u64(split_next(&rest, ' '), UINT64_MAX, &resident) != 0 ||
        scan_u64(split_next(&rest, ' '), resident, &of_files) != 0) {
        return 0;
    }
    return (resident - of_files) * memory_page_bytes;
}

bool memory_has_room(uint64_t bytes)
{
    if (memory_resident_bytes() + bytes <= memory_budget) {
        return true;
    }
    metric_inc(METRIC_memory_refused_total);
    return false;
}

uint64_t memory_accounts_used_bytes(void)
{
    const int64_t bytes =
        metric_read(METRIC_memory_state_bytes) + metric_read(METRIC_memory_accounts_bytes) +
        metric_read(METRIC_memory_leases_bytes) + metric_read(METRIC_memory_permits_bytes) +
        metric_read(METRIC_memory_usage_bytes);

    return bytes > 0 ? (uint64_t)bytes : 0; /* Threads' cells are not read at one instant. */
}

uint64_t memory_accounts_limit(uint64_t smallest_budget_bytes)
{
    return (memory_budget < smallest_budget_bytes ? memory_budget : smallest_budget_bytes) / 8 * 5;
}
