/* The internals of the store. store.c, rollup.c and sweep.c write, and search.c reads. */
#ifndef NODE_TELEMETRY_STORE_STORE_I_H_
#define NODE_TELEMETRY_STORE_STORE_I_H_

#include "base/strmap.h"
#include "node/telemetry/store/head.h"
#include "node/telemetry/store/store.h"
#include "node/telemetry/store/sums.h"
#include "storage/shelf.h"

/* How far a row's time, set by another node's clock, may be ahead of its block's key. */
#define STORE_SKEW_US     10000000u
#define STORE_PLAIN_BYTES (128u << 20) /* The largest block that any version writes. */

struct sweep {
    uint64_t now_ms;
    uint64_t below; /* Blocks below this key remain to be swept. */
    struct {        /* The rollup whose blocks are being swept; `at` is 0 if there is none. */
        uint64_t at, from, bytes;
        uint64_t n, n_left; /* Its original and remaining row counts. */
    } rollup;
};
#define ROLLUP_KINDS 2
struct rollup_running { /* The running sums of the blocks that no rollup covers yet. */
    struct sums sums[ROLLUP_KINDS];
    bool stale; /* Some blocks predate startup or have changed, so they must be reread. */
};
struct store {
    struct store_cfg cfg;
    struct shelf *shelf;
    struct buf open; /* Rows that are not in a block yet. */
    size_t n_open;
    uint64_t next_no;       /* The next sequence number in the tail. */
    uint64_t last_at;       /* The key of the newest block. */
    uint64_t bytes;         /* The size of all blocks on disk. */
    struct strmap datasets; /* The existing datasets. */
    bool has_datasets;      /* False until store_datasets() is called. */
    uint64_t first_at;      /* Blocks below it have been dropped. */
    uint64_t rollup_from;   /* The first block that no rollup covers. */
    size_t n_unrolled;      /* The number of such blocks. */
    uint64_t edits;         /* Changes when a block is rewritten. */
    uint64_t followed_at;
    struct rollup_running running;
    struct sweep sweep;
};

int store_seal(struct store *s, struct errmsg *err); /* Turns the open rows into a block. */
/* Replaces the block at @at, which took @old_bytes, or removes it if @plain is empty. @rollup is
 * the header of a rollup, or NULL for a block of rows. */
int store_put(struct store *s, uint64_t at, struct slice plain, struct head *rollup,
              uint64_t old_bytes, struct errmsg *err);

void rollup_begin(struct rollup_running *r);
void rollup_end(struct rollup_running *r);
void rollup_add(void *running, const struct row *row);
void rollup_write(const struct rollup_running *r, struct buf *out);
void rollup_add_written(struct rollup_running *r, struct slice written);
/* Writes the sums of the blocks from @from to @at as the block at @at. */
int rollup_make(struct store *s, uint64_t from, uint64_t at, uint64_t old_bytes,
                struct errmsg *err);
/* Returns whether the rollup with header @h can replace its blocks for @q. */
bool rollup_can_serve(const struct store *s, const struct head *h, const struct query *q);
/* Returns the sums in a rollup that can serve @q, or "". */
struct slice rollup_sums(struct slice block, const struct query *q);

#endif /* NODE_TELEMETRY_STORE_STORE_I_H_ */
