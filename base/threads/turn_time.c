#include "base/threads/turn_time.h"

#include <stdatomic.h>
#include <time.h>

#include "base/check.h"

#define TURN_METRIC "quorate_raft_turn_cpu_seconds"

static const struct {
    uint64_t us;
    const char *label;
} turn_buckets[] = {{1000, "0.001"}, {10000, "0.01"},  {25000, "0.025"}, {50000, "0.05"},
                    {100000, "0.1"}, {250000, "0.25"}, {1000000, "1"},   {UINT64_MAX, "+Inf"}};

static _Atomic uint64_t turn_counts[ARRAY_LEN(turn_buckets)], turn_sum_us;
static uint64_t turn_marked_us; /* The thread's CPU time at the last mark; 0 before the first. */

void turn_time_mark(void)
{
    struct timespec now = {0};
    const uint64_t before_us = turn_marked_us;
    size_t bucket = 0;

    (void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
    turn_marked_us = (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;
    if (before_us == 0 || turn_marked_us < before_us) {
        return;
    }
    while (turn_marked_us - before_us > turn_buckets[bucket].us) {
        bucket++;
    }
    atomic_fetch_add(&turn_counts[bucket], 1);
    atomic_fetch_add(&turn_sum_us, turn_marked_us - before_us);
}

void turn_time_print(struct buf *out)
{
    const unsigned long long sum_us = atomic_load(&turn_sum_us);
    unsigned long long count = 0;

    buf_add_str(out, "# HELP " TURN_METRIC " CPU time that the Raft thread takes in one piece, "
                     "while heartbeats and leases wait.\n"
                     "# TYPE " TURN_METRIC " histogram\n");
    for (size_t i = 0; i < ARRAY_LEN(turn_buckets); i++) {
        count += atomic_load(&turn_counts[i]);
        buf_printf(out, TURN_METRIC "_bucket{le=\"%s\"} %llu\n", turn_buckets[i].label, count);
    }
    buf_printf(out, TURN_METRIC "_sum %llu.%06llu\n", sum_us / 1000000, sum_us % 1000000);
    buf_printf(out, TURN_METRIC "_count %llu\n", count);
}
