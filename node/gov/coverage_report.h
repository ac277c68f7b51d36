/* Adds up the coverage of rules (view/coverage.h) over all nodes. Thread: raft. */
#ifndef NODE_GOV_COVERAGE_REPORT_H_
#define NODE_GOV_COVERAGE_REPORT_H_

#include "node/gov/gov.h"
#include "node/gov/view/coverage.h"
#include "raft/cluster/broadcast.h"

#define ASK_COVERAGE 75 /* consensus_call.what */

struct coverage_row {
    struct coverage_row *next;
    enum kind kind;
    struct slice name;
    /* The caller sets the revision, and zeroes the rest. The age is that of the oldest count. */
    struct coverage_figures sum;
    uint64_t least_age_ms;
    size_t n_nodes; /* Those that count this revision of the rule. */
};

struct coverage_report {
    struct coverage_row *rows;
    struct broadcast others; /* It names the nodes whose figures are missing. */
};

/* Fills r->rows, and then calls @done, possibly before it returns. */
void coverage_report_gather(struct coverage_report *r, struct gov *g, struct arena *a,
                            void (*done)(struct broadcast *others));
void coverage_report_called(struct gov *g, const struct consensus_called *q); /* ASK_COVERAGE */
/* Adds a node's reply to @rows. Returns false if it is malformed. */
bool coverage_report_add(struct coverage_row *rows, struct slice reply);

#endif /* NODE_GOV_COVERAGE_REPORT_H_ */
