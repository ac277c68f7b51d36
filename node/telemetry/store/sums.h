/* Sums of the gateway's own requests, by group. A cell is the numbers of one group and its key: a
 * row with only the members that are grouped by. Spans are left out: they may come twice, and tell
 * of requests that are counted already. Pure functions. */
#ifndef NODE_TELEMETRY_STORE_SUMS_H_
#define NODE_TELEMETRY_STORE_SUMS_H_

#include "base/strmap.h"
#include "node/telemetry/store/query.h"

#define SUMS_CELLS_MAX 20000
#define SUMS_BYTES_MAX (3u << 20) /* They go from node to node. */

/* The order is on disk and on the wire. */
enum sums_value {
    SUMS_REQUESTS,
    SUMS_ERRORS,
    SUMS_INPUT_TOKENS,
    SUMS_OUTPUT_TOKENS,
    SUMS_CACHED_TOKENS,
    SUMS_COST_PUSD,
    SUMS_TOTAL_US,
    SUMS_N_
};

struct sums {
    uint64_t by, bucket_us; /* As in a query. */
    struct strmap cells;    /* The bytes of a key -> its numbers. */
    size_t bytes;           /* As they would be written. */
    bool partial;           /* There were too many groups, or time ran out. */
    bool has_gaps;          /* This node has dropped some of its rows. */
    struct buf key;
    struct arena arena;
};
void sums_init(struct sums *s, uint64_t by, uint64_t bucket_us);
void sums_deinit(struct sums *s);
void sums_add(struct sums *s, const struct row *key, const uint64_t v[SUMS_N_]);
void sums_add_row(struct sums *s, const struct row *r);
/* Of @rows, or of what sums_write() wrote, those that match. */
void sums_add_rows(struct sums *s, size_t n_sums, const struct query *q, struct slice rows);
void sums_add_cells(struct sums *s, const struct query *q, struct slice written);
/* A byte that says whether they are partial or have gaps, then the cells. */
void sums_write(const struct sums *s, struct buf *out);

struct sums_answer {
    struct slice node;    /* Who says so. */
    struct slice written; /* Grouped by node as well. */
};
/* Counts each request once, although two nodes and the archive have it. */
void sums_merge(struct sums *s, const struct sums_answer *answers, size_t n, struct slice archive);
/* An array: by time, then those with the most requests first. */
void sums_json(struct sums *s, struct jsonw *w);

#endif /* NODE_TELEMETRY_STORE_SUMS_H_ */
