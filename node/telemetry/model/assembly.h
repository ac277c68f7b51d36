/* Builds records and traces from stored rows, and passes them to a collector. It merges the
 * versions of each row, joins a request with the span of the same call, and attaches scores. Does
 * no I/O. */
#ifndef NODE_TELEMETRY_MODEL_ASSEMBLY_H_
#define NODE_TELEMETRY_MODEL_ASSEMBLY_H_

#include "node/telemetry/model/collector.h"
#include "node/telemetry/model/tangle.h"

struct assembly {
    struct collector *collector;
    bool as_span; /* See pairing_join(). */
    /* The tangle_trace() keys of the traces to pass on. Other rows only serve as partners. With
     * NULL, all are passed on. */
    const struct keyset *traces;
    const struct tangle *only; /* If not NULL, only the records that are tangled are passed on. */
    /* If not NULL, receives the keys of other traces that one of the requests has joined. */
    struct keyset *joined;
    bool names_requests; /* It also receives those whose request has joined one of the spans. */
    bool *scored; /* For a query of scores, marks those of the index that have been passed on. */
};

/* Returns the QUERY_BIT()s of the fields that assembling and evaluating @s needs. */
row_tags assembly_tags(const struct statement *s);
/* @rows has all rows of a->traces, in any order and any number of times. */
void assembly_run(const struct assembly *a, struct slice rows);
/* Passes on the scores that no trace has claimed. */
void assembly_finish_scores(const struct assembly *a);

#endif /* NODE_TELEMETRY_MODEL_ASSEMBLY_H_ */
