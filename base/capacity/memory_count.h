/* Counts a heap block in one of the gauges quorate_memory_*, with what the allocator adds to it.
 * Both functions return the block. Thread: any; another thread may count it out. */
#ifndef BASE_CAPACITY_MEMORY_COUNT_H_
#define BASE_CAPACITY_MEMORY_COUNT_H_

#include "base/metrics.h"
#include "base/os/os.h"

static inline void *memory_count_in(enum metric gauge, void *block)
{
    metric_add(gauge, (int64_t)os_allocated_bytes(block));
    return block;
}

static inline void *memory_count_out(enum metric gauge, void *block)
{
    metric_add(gauge, -(int64_t)os_allocated_bytes(block));
    return block;
}

#endif /* BASE_CAPACITY_MEMORY_COUNT_H_ */
