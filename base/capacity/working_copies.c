#include "base/capacity/working_copies.h"

#include <stdatomic.h>

#include "base/capacity/memory_budget.h"
#include "base/metrics.h"

#define WORKING_COPIED_BYTES_MAX (64u << 20) /* Only a few bodies are copied at a time. */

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

    return memory_has_room(bytes + working_copies_bytes(held_bytes));
}
