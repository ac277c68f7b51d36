/* The state of a scan. scan.c walks the blocks, scope.c selects the rows of each, and match.c
 * applies a statement to them. lookup.c serves the requests that go by keys, and notes.c the join
 * index. */
#ifndef NODE_TELEMETRY_SCAN_SCAN_I_H_
#define NODE_TELEMETRY_SCAN_SCAN_I_H_

#include "node/telemetry/model/aggregate.h"
#include "node/telemetry/model/keymap.h"
#include "node/telemetry/model/owners.h"
#include "node/telemetry/model/tangle.h"
#include "node/telemetry/scan/marks.h"
#include "node/telemetry/scan/scan.h"
#include "node/telemetry/scan/selection.h"

#define SCAN_DATA_BYTES (1u << 20) /* A response ends with the row or block that exceeds this. */

struct scan_segment {
    struct scan_range range; /* What is left to read. It comes first. */
    struct slice written;    /* Its marks, until they are decoded. */
    struct marks marks;
};

struct scan {
    struct scan_request request;
    struct statement statement;
    struct strmap segments;         /* Maps an id to its struct scan_segment. */
    const struct scan_range *range; /* That of the current block. */
    struct arena arena;
    uint64_t below; /* Blocks below this key remain; 0 before the first step. */
    uint64_t gaps;
    struct selection selection;
    struct buf data, scratch;
    /* For match.c. */
    struct aggregate aggregate;
    struct owners owners;
    struct seed floor, bar; /* A seed must lie after the first, and before the second. */
    /* For lookup.c. */
    struct keyset keys;
    struct keymap responses; /* How many rows each response key has returned. */
    uint64_t *bits;          /* A bit for each key, to spare most lookups in `keys`. */
    unsigned bits_shift;
    bool names_traces; /* `keys` has the traces of the statement's driver. */
};

/* Each of these begins a new selection. */
void scope_kinds(struct scan *c, uint64_t first, uint64_t last);
void scope_source(struct scan *c); /* The stored rows of the statement's source. */
/* With SCAN_JOINED, these keep only the request's team. The first two also apply the period. */
void scope_joined(struct scan *c); /* The current joined rows. */
/* The requests that have joined no trace with spans. They are tangled if the statement reads their
 * trace and they name one. */
void scope_requests(struct scan *c, bool is_tangled);
void scope_parts(struct scan *c);     /* The spans, and the requests that have joined them. */
void scope_traceless(struct scan *c); /* The joined spans with a score that names no trace. */
/* These narrow it down. */
void scope_team(struct scan *c);
void scope_period(struct scan *c);

void match_begin(struct scan *c);
void match_aggregate(struct scan *c);
void match_seeds(struct scan *c);

void lookup_begin(struct scan *c);
bool lookup_has_trace(const struct scan *c, const struct columns *t); /* One that is in `keys`. */
/* Keeps the rows whose number in the array at @at is, or is not, one of the request's keys. */
void lookup_keep(struct scan *c, uint32_t at, bool is_key);
/* Returns false, after narrowing @range to the rows that are left, if the response is full. */
bool lookup_rows(struct scan *c, struct scan_range *range);

void notes_list(struct scan *c);
void notes_place(struct scan *c);

#endif /* NODE_TELEMETRY_SCAN_SCAN_I_H_ */
