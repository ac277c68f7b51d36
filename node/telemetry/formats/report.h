/* The rows of a dataset as the admin API shows them. Pure.
 *
 *   kind        trace            parent   also
 *   item        the dataset               output: what is expected
 *   experiment  its own id                input_tokens: how many items; code: it was stopped
 *   run         the experiment   item     ran: the trace of its request
 *   verdict     the experiment   run      output: the score */
#ifndef NODE_TELEMETRY_FORMATS_REPORT_H_
#define NODE_TELEMETRY_FORMATS_REPORT_H_

#include "node/telemetry/store/row.h"

#define DATA_GONE          "DELETED" /* The code of a row that stands for nothing any more. */
#define REPORT_COLUMNS_MAX 8
#define REPORT_SILENT_US   900000000u /* An experiment without a new run for so long has stopped. */

struct report_page {
    struct slice ids[REPORT_COLUMNS_MAX]; /* Of experiments. */
    size_t n_ids, after, limit;
};

/* Moves the items that are not deleted to the front, the oldest first, and counts them. */
size_t report_items(struct row *rows, size_t n);
/* Both write members of an object. @rows: the newest first. */
void report_experiments(struct jsonw *w, const struct row *rows, size_t n, uint64_t now_us);
/* Items, each with its run in every experiment of @page. Reorders @rows. Q_ENOTFOUND: an id. */
int report_table(struct jsonw *w, struct row *rows, size_t n, const struct report_page *page,
                 uint64_t now_us);

#endif /* NODE_TELEMETRY_FORMATS_REPORT_H_ */
