/* The node's memory budget. Every cache, queue and buffer has a full size, and a small budget
 * shrinks them all in proportion. Work whose size the client chooses also asks memory_has_room(),
 * which measures the process, so it covers the memory that nothing counts.
 * Without memory_plan(), everything has its full size. Thread: any. */
#ifndef BASE_CAPACITY_MEMORY_BUDGET_H_
#define BASE_CAPACITY_MEMORY_BUDGET_H_

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The sum of the full sizes. It is the default budget in a container of 3 GiB. */
#define MEMORY_FULL_BYTES (2688ull << 20)
#define MEMORY_UNSET      UINT64_MAX

/* A part of the budget that the operator can set. */
struct memory_setting {
    uint64_t *bytes; /* MEMORY_UNSET is replaced by a share of what the given ones leave. */
    uint64_t full_bytes;
};
/* Returns the smallest budget in which these settings fit. Call it before other threads start. */
uint64_t memory_plan(uint64_t budget_bytes, const struct memory_setting *settings, size_t n);

uint64_t memory_budget_bytes(void);
/* Returns what the budget leaves of a full size or count, which is at least 1. */
uint64_t memory_scaled(uint64_t full);

/* Returns the resident memory that no file backs, or 0 if the system does not report it. */
uint64_t memory_resident_bytes(void);
/* Returns whether the process can grow by @bytes within the budget. It makes one system call. */
bool memory_has_room(uint64_t bytes);

/* The state and what follows from it cannot be evicted, so they have a part of the budget. They are
 * counted rather than measured: large requests and full caches take nothing from that part. */
uint64_t memory_accounts_used_bytes(void);
/* Returns the size of that part. Every server has the same state, so the smallest one counts. */
uint64_t memory_accounts_limit(uint64_t smallest_budget_bytes);

#endif /* BASE_CAPACITY_MEMORY_BUDGET_H_ */
