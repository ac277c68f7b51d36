/* The state of a scan. scan.c walks the blocks, match.c applies a statement to each, and lookup.c
 * serves the requests that go by keys. */
#ifndef NODE_TELEMETRY_SCAN_SCAN_I_H_
#define NODE_TELEMETRY_SCAN_SCAN_I_H_

#include "node/telemetry/model/aggregate.h"
#include "node/telemetry/model/tangle.h"
#include "node/telemetry/scan/scan.h"
#include "node/telemetry/scan/selection.h"

#define SCAN_DATA_BYTES (1u << 20) /* A response ends with the row or block that exceeds this. */

struct scan {
    struct scan_request request;
    struct statement statement;
    struct tangle tangle;
    struct strmap ranges; /* Maps a segment's id to what is left of its struct scan_range. */
    struct arena arena;
    uint64_t below; /* Blocks below this key remain; 0 before the first step. */
    uint64_t gaps;
    struct selection selection;
    struct buf data, scratch;
    /* For match.c. */
    struct aggregate aggregate;
    struct seed floor, bar; /* A seed must lie after the first, and before the second. */
    struct buf tangled;     /* The indexes of a block's tangled rows. */
    /* For lookup.c. */
    struct keyset keys, found;
    uint64_t *bits; /* A bit for each key, to spare most lookups in `keys`. */
    unsigned bits_shift;
};

void match_begin(struct scan *c);
/* These keep the rows of the request's source, and those of its source and team. */
void match_source(struct scan *c);
void match_scope(struct scan *c);
void match_aggregate(struct scan *c);
void match_seeds(struct scan *c);

void lookup_begin(struct scan *c);
void lookup_keys(struct scan *c);
void lookup_probe(struct scan *c);
/* Returns false, after narrowing @range to the rows that are left, if the response is full. */
bool lookup_rows(struct scan *c, struct scan_range *range);

#endif /* NODE_TELEMETRY_SCAN_SCAN_I_H_ */
