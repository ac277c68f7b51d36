/* Inside the store: store.c, rollup.c and sweep.c write, search.c reads. */
#ifndef NODE_TELEMETRY_STORE_STORE_I_H_
#define NODE_TELEMETRY_STORE_STORE_I_H_

#include "base/strmap.h"
#include "node/telemetry/store/head.h"
#include "node/telemetry/store/store.h"
#include "node/telemetry/store/sums.h"
#include "storage/shelf.h"

/* A row may reach its block so much earlier than it says, by another node's clock. */
#define STORE_SKEW_US     10000000u
#define STORE_PLAIN_BYTES (128u << 20) /* No block is larger, of any version. */

struct sweep {
    uint64_t now_ms;
    uint64_t below; /* The blocks under this key are left. */
    struct {        /* The rollup whose blocks are being passed; at 0: none. */
        uint64_t at, from, bytes;
        uint64_t n, n_left; /* Rows that it was made of, and that are still there. */
    } rollup;
};
#define ROLLUP_KINDS 2
struct rollup_running { /* The sums of the blocks that no rollup covers, made as each is sealed. */
    struct sums sums[ROLLUP_KINDS];
    bool stale; /* Some of the blocks were there at the start, or have changed since. */
};
struct store {
    struct store_cfg cfg;
    struct shelf *shelf;
    struct buf open; /* Rows that are in no block yet. */
    size_t n_open;
    uint64_t next_no;       /* Of the tail. */
    uint64_t last_at;       /* Of the blocks. */
    uint64_t bytes;         /* Of the blocks, on disk. */
    struct strmap datasets; /* That are there; */
    bool knows_datasets;    /* false: it has not been told. */
    uint64_t first_at;      /* Blocks below it have been dropped. */
    uint64_t rollup_from;   /* The first block that no rollup covers, */
    size_t n_unrolled;      /* and how many there are. */
    uint64_t edits;         /* Changes when a block is rewritten. */
    uint64_t followed_at;
    struct rollup_running running;
    struct sweep sweep;
};

int store_seal(struct store *s, struct errmsg *err); /* The open rows become a block. */
/* Writes the block at @at in place of one that took @was_bytes; @plain "": removes it.
 * @rollup: its head; NULL for rows. */
int store_put(struct store *s, uint64_t at, struct slice plain, struct head *rollup,
              uint64_t was_bytes, struct errmsg *err);

void rollup_begin(struct rollup_running *r);
void rollup_end(struct rollup_running *r);
void rollup_add(void *running, const struct row *row);
void rollup_write(const struct rollup_running *r, struct buf *out);
void rollup_add_written(struct rollup_running *r, struct slice written);
/* Writes the sums of the blocks from @from to @at, at @at. */
int rollup_make(struct store *s, uint64_t from, uint64_t at, uint64_t was_bytes,
                struct errmsg *err);
/* Whether the rollup with head @h can stand in for its blocks. */
bool rollup_answers(const struct store *s, const struct head *h, const struct query *q);
/* Those of a rollup's sums that answer @q; "": none. */
struct slice rollup_sums(struct slice block, const struct query *q);

#endif /* NODE_TELEMETRY_STORE_STORE_I_H_ */
