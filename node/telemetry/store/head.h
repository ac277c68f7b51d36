/* The head of a block: what searches and expiry know of it without reading it. Pure functions. */
#ifndef NODE_TELEMETRY_STORE_HEAD_H_
#define NODE_TELEMETRY_STORE_HEAD_H_

#include "node/telemetry/store/sieve.h"

#define HEAD_BYTES_MAX (64u << 20)

struct head {
    uint64_t n, bytes;             /* Rows, and what the block takes on disk. */
    uint64_t oldest_us, newest_us; /* Of coming in. */
    uint64_t rollup_from; /* Not 0: it holds the sums of the blocks from this key to its own. */
    bool knows_teams;     /* Heads of earlier versions do not. */
    struct slice teams, sieve;
};
struct head_team { /* A team's rows in the block, but for those that last. */
    struct slice name;
    uint64_t bytes;                 /* Its share of the block on disk. */
    uint64_t oldest_us, content_us; /* Its oldest row, and the oldest with content. */
    uint64_t total_us, cost_pusd;   /* The highest. */
};

/* Of a block with @rows that takes @bytes on disk. @also sees each row, so that they are read once;
 * may be NULL. */
void head_make(struct slice rows, uint64_t bytes, void (*also)(void *arg, const struct row *r),
               void *arg, struct buf *out);
void head_write(const struct head *h, struct buf *out);
bool head_read(struct slice s, struct head *ret);
/* Cuts the next one off head.teams. */
bool head_next_team(struct slice *teams, struct head_team *ret);
/* False: no row of the block matches. */
bool head_may_match(const struct head *h, const struct query *q);

#endif /* NODE_TELEMETRY_STORE_HEAD_H_ */
