/* Feeds a replay with the whole cluster's records. Thread: one of its own, because it blocks. */
#ifndef NODE_REPLAY_READER_H_
#define NODE_REPLAY_READER_H_

#include <stdatomic.h>

#include "node/replay/replay.h"
#include "node/telemetry/query/trace_query.h"

struct replay_reader {
    const struct cluster_query_env *by;
    struct mailbox *reply; /* Of any loop that runs meanwhile. */
    struct slice team;     /* "" for all. */
    bool is_sample;
    struct errmsg err;
    /* Thread: any. */
    atomic_bool is_canceled;
    _Atomic uint64_t done, total;
};

/* The read() and sample() of struct replay_cfg, whose `arg` is a struct replay_reader. */
int replay_reader_sample(void *reader, uint64_t *since_us, uint64_t until_us);
int replay_reader_read(void *reader, struct replay *r, uint64_t since_us, uint64_t until_us);

#endif /* NODE_REPLAY_READER_H_ */
