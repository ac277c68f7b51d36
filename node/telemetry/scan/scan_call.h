/* What the node that runs a query asks of each store, and the response. Does no I/O. */
#ifndef NODE_TELEMETRY_SCAN_SCAN_CALL_H_
#define NODE_TELEMETRY_SCAN_SCAN_CALL_H_

#include "node/telemetry/model/statement.h"

#define SCAN_CALL       70 /* As consensus_call.what, from RECORDS_LEVEL_SEGMENTS on. */
#define SCAN_CALL_BYTES (31u << 19)
#define SCAN_SEEDS_MAX  16384
#define SEED_RANK_BYTES 40

/* The order is part of the wire protocol. Keys are those of model/tangle.h. */
enum scan_op {
    SCAN_KEYS,      /* Returns the rows' identities and families, a zero, and their minutes. */
    SCAN_PROBE,     /* Returns those of the identities and families in `keys` that a row has. */
    SCAN_AGGREGATE, /* Returns the groups of the matching rows that are not tangled. */
    SCAN_SEEDS,     /* Returns the first `limit` seeds after `after`, in order. */
    SCAN_FETCH,     /* Returns the rows of the traces in `keys`. */
    SCAN_PARTNERS,  /* Returns the rows that have one of the tangle_usage() in `keys`. */
    SCAN_BACKLOG,   /* Returns the earliest arrival of a row that the archive may lack. */
    SCAN_WARM,      /* Caches the columns of a few more blocks. Returns a byte if memory is full. */
    SCAN_OP_N_
};
#define SCAN_ALL_TEAMS    1u
#define SCAN_ALL_TANGLED  2u
#define SCAN_ONLY_TANGLED 4u  /* Other rows are no seeds. */
#define SCAN_RANKED       8u  /* The seeds are for a page, which may need only the first. */
#define SCAN_COUNT        16u /* Apply statement_count(). */
#define SCAN_BY_DRIVER    32u /* Each row to fetch matches the statement's driver. */
#define SCAN_RECENT       64u /* The seeds are the rows that have arrived since `since_us`. */

/* A seed names a trace that may have matching items. Its rank is 0 and then the time, newest first,
 * if the trace must be read in any case. Otherwise it is 1 and then the beginning of a sort key
 * that is at most that of the row's item. */
struct seed {
    uint8_t rank[SEED_RANK_BYTES];
    uint8_t trace[8]; /* Its key, little-endian. */
};
struct scan_range {
    uint64_t segment, from, to; /* Without a segment, positions are the keys of blocks. */
};

struct scan_request {
    uint64_t op, flags, now_us, limit;
    uint64_t tags;               /* The fields below tag 64 to return. */
    uint64_t since_us, until_us; /* For partners, the range of their arrival times. */
    struct slice team, statement, tangle, keys, after;
    struct slice ranges; /* The rows to read: three numbers for each struct scan_range. */
};
#define SCAN_DAMAGED 1u /* A block could not be read. */
#define SCAN_MOVED   2u /* A segment is on another node by now. */
struct scan_response {
    uint64_t gaps;       /* Why rows were left out. */
    struct slice ranges; /* What is left to read, when time or space ran out. */
    struct slice data;
};

void scan_call_write(const struct scan_request *q, struct buf *out);
bool scan_call_read(struct slice bytes, struct scan_request *ret);
void scan_call_write_response(const struct scan_response *r, struct buf *out);
bool scan_call_read_response(struct slice bytes, struct scan_response *ret);
void scan_call_write_range(const struct scan_range *r, struct buf *out);
bool scan_call_next_range(struct slice *ranges, struct scan_range *ret);

/* Makes a seed whose rank is @is_ranked, followed by the beginning of @order. */
struct seed scan_call_seed(bool is_ranked, struct slice order, uint64_t trace);
/* Sorts @seeds and keeps the first @limit different ones. Returns how many remain. */
size_t scan_call_sort_seeds(struct buf *seeds, size_t limit);
/* Returns whether the start of a tangled row, or of any row of a trace, gives it a rank. */
bool scan_call_ranks_by_start(const struct statement *s);

#endif /* NODE_TELEMETRY_SCAN_SCAN_CALL_H_ */
