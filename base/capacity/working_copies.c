#include "base/capacity/working_copies.h"

#include <stdatomic.h>

#include "base/capacity/memory_budget.h"
#include "base/metrics.h"

#define WORKING_COPIED_BYTES_MAX (64u << 20) /* Only a few bodies are copied at a time. */
#define WORKING_CODE_BYTES       (32u << 20) /* The program's pages, which are not measured. */

static _Atomic uint64_t working_announced_bytes;

void working_copies_announce(uint64_t *announced, uint64_t bytes)
{
    /* The difference wraps around if the amount shrinks. */
    atomic_fetch_add(&working_announced_bytes, bytes - *announced);
    *announced = bytes;
}

uint64_t working_copies_bytes(uint64_t held_bytes)
{
    const uint64_t copied =
        held_bytes < WORKING_COPIED_BYTES_MAX ? held_bytes : WORKING_COPIED_BYTES_MAX;

    return WORKING_COPIES * copied + atomic_load(&working_announced_bytes);
}

bool working_copies_have_room(uint64_t bytes)
{
    const uint64_t held_bytes = (uint64_t)metric_read(METRIC_bodies_bytes);
    const int64_t waiting = metric_read(METRIC_memory_connections_bytes);
    const uint64_t budget = memory_budget_bytes();
    const uint64_t code_bytes = budget / 16 < WORKING_CODE_BYTES ? budget / 16 : WORKING_CODE_BYTES;

    /* Connections cannot be refused their memory, and may still be growing: they count twice. */
    return memory_has_room(bytes + working_copies_bytes(held_bytes) + code_bytes +
                           (waiting > 0 ? (uint64_t)waiting : 0));
}
