/* Shows a gateway request and an SDK's span of the same call as one row, at the span's position in
 * the list. A row's partner may be on another page or outside the filter, so up to four lookups
 * follow:
 *
 *     SPAN_MERGE_REQUESTS  requests that ended when the unpaired spans did
 *     SPAN_MERGE_COUNTS    the same, narrowed by token count, if there were too many
 *     SPAN_MERGE_SPANS     spans on earlier pages, whose requests are then omitted
 *     SPAN_MERGE_SCORES    evaluator scores of the requests that joined a trace
 *
 * Each reads one page. A row whose partner is not found is shown on its own. */
#ifndef NODE_TELEMETRY_QUERY_SPAN_MERGE_H_
#define NODE_TELEMETRY_QUERY_SPAN_MERGE_H_

#include "node/telemetry/formats/pairing.h"
#include "node/telemetry/query/paged_query.h"

enum span_merge_step {
    SPAN_MERGE_REQUESTS,
    SPAN_MERGE_COUNTS,
    SPAN_MERGE_SPANS,
    SPAN_MERGE_SCORES,
    SPAN_MERGE_STEP_N_
};

struct span_merge {
    /* Set by the caller. Other fields start as zero. */
    const struct cluster_query_env *by;
    struct mailbox *reply;
    void (*done)(struct span_merge *j);
    bool as_span;     /* See pairing_join(). */
    struct row *rows; /* The page; in done(), the merged rows, valid until span_merge_end(). */
    size_t n;
    /* Internal. */
    struct arena arena;
    struct slice text;
    struct query query;
    struct pairing pairing; /* The page, followed by the rows that lookups added. */
    struct merge_lookup {
        struct paged_query query;
        struct span_merge *merge; /* NULL if this lookup was not needed. */
    } lookups[SPAN_MERGE_STEP_N_];
    unsigned step;
};

/* Merges j->rows, which are the result of @query. If no lookup is needed, j->done() is called
 * before this returns, so make it the caller's last statement. */
void span_merge_begin(struct span_merge *j, struct slice query);
void span_merge_end(struct span_merge *j);

#endif /* NODE_TELEMETRY_QUERY_SPAN_MERGE_H_ */
