/* Formats a dataset's items and experiments for the admin API. Does no I/O. The rows use their
 * fields as follows:
 *
 *     kind        trace           parent    other fields
 *     item        the dataset               output: the expected output
 *     experiment  its own id                input_tokens: the item count; input: the plan
 *     run         the experiment  the item  ran: the trace of its request
 *     verdict     the experiment  the run   output: the score
 *     score       the experiment            output: a score of the whole experiment
 *
 * A run without `attempts` is a Langfuse run item. It has the id of its item, and the span that ran
 * as its parent. */
#ifndef NODE_TELEMETRY_FORMATS_REPORT_H_
#define NODE_TELEMETRY_FORMATS_REPORT_H_

#include "node/telemetry/store/row.h"

#define DATA_DELETED       "DELETED"  /* The code of a tombstone row. */
#define DATA_REVISION      "revision" /* The type of a document that holds a replaced item. */
#define REPORT_STOPPED     "stopped"  /* The code of an experiment whose node was shut down. */
#define REPORT_FINISHED    200        /* The status of an experiment that the cluster finished. */
#define REPORT_COLUMNS_MAX 8
#define REPORT_STALLED_US  900000000u /* An experiment idle for this long counts as stopped. */

struct report_page {
    struct slice ids[REPORT_COLUMNS_MAX]; /* The experiments to compare. */
    size_t n_ids, after, limit;
    size_t n_before, n_behind; /* The items on either side that are not among the rows. */
    bool only_names;           /* Of the experiments, whose rows may then be only the page's. */
};

/* Moves the items that are not deleted to the front, oldest first, and returns their count. */
size_t report_items(struct row *rows, size_t n);
/* Keeps the one prompt or model that has been @seen in @known, or notes that there are several. */
void report_note(struct slice *known, struct slice seen);
/* This and report_table() write members of an open object. @rows must be newest first. */
void report_experiments(struct jsonw *w, const struct row *rows, size_t n, uint64_t now_us);
/* Writes the items, each with its run in every experiment of @page. Reorders @rows. Returns
 * Q_ENOTFOUND for an unknown experiment id. */
int report_table(struct jsonw *w, struct row *rows, size_t n, const struct report_page *page,
                 uint64_t now_us);

#endif /* NODE_TELEMETRY_FORMATS_REPORT_H_ */
