/* A clock that a test sets. */
#ifndef UNIT_RAFT_PLAY_H_
#define UNIT_RAFT_PLAY_H_

#include "base/clock.h"

static uint64_t now_us;

static uint64_t play_mono_us(struct clock *c)
{
    (void)c;
    return now_us;
}

static int64_t play_wall_ms(struct clock *c)
{
    (void)c;
    return 0;
}

static const struct clock_ops play_clock_ops = {play_mono_us, play_wall_ms};
static struct clock play_clock = {.ops = &play_clock_ops};

#endif /* UNIT_RAFT_PLAY_H_ */
