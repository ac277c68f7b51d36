/* Shows a request and an SDK's span of it as one row, where the span stands in the list. The twin
 * of a row may be on another page, or outside the filter, so up to three more lookups follow:
 *
 *   spans without a request     -> requests that ended at that time; they add cost and route
 *   requests, on a later page   -> spans that earlier pages showed; those requests are left out
 *   a trace that gained requests -> what evaluators said of them
 *
 * Each reads one page. A twin that is not found stays a row of its own, so nothing is ever
 * hidden. */
#ifndef NODE_TELEMETRY_MERGE_FOLD_H_
#define NODE_TELEMETRY_MERGE_FOLD_H_

#include "node/telemetry/formats/twins.h"
#include "node/telemetry/query/look.h"

enum fold_step { FOLD_REQUESTS, FOLD_COUNTS, FOLD_SPANS, FOLD_SCORES, FOLD_STEP_N_ };

struct fold {
    /* Set by the caller; the rest is zero. */
    const struct finder *by;
    struct mailbox *reply;
    void (*done)(struct fold *j);
    bool as_span;     /* twins_join() */
    struct row *rows; /* What was found; for done(), what to show. Until fold_end(). */
    size_t n;
    /* internal */
    struct arena arena;
    struct slice text;
    struct query query;
    struct twins twins; /* The page, then what the lookups have added. */
    struct fold_look {
        struct look look;
        struct fold *of; /* NULL: it was not needed. */
    } looks[FOLD_STEP_N_];
    unsigned step;
};

/* @query has found j->rows. Calls j->done(), at once when there is nothing to look up: it is the
 * caller's last statement. */
void fold_begin(struct fold *j, struct slice query);
void fold_end(struct fold *j);

#endif /* NODE_TELEMETRY_MERGE_FOLD_H_ */
