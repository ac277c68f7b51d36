/* Collects all rows that match a query by fetching pages from the cluster one after another, up to
 * a fixed limit. */
#ifndef NODE_TELEMETRY_QUERY_LOOK_H_
#define NODE_TELEMETRY_QUERY_LOOK_H_

#include "node/telemetry/query/find.h"

#define LOOK_ROWS_MAX  50000
#define LOOK_PAGES_MAX 64

struct query_page;
struct look {
    struct row *rows; /* Newest first. Valid until paged_query_end(). */
    size_t n;
    uint64_t next_us; /* Where the next page starts; 0 if there is none. */
    struct slice next_id;
    bool more; /* The result is incomplete: a limit was reached or a node ran out of time. */
    void (*done)(struct look *l);
    struct arena arena;
    /* Internal. */
    const struct finder *by;
    struct mailbox *reply;
    struct slice query;
    struct query_page *pages; /* The most recently fetched first. */
    size_t n_pages, n_rows, limit;
};
/* @query must have passed query_read() and have no limit. A nonzero @limit fetches one page of that
 * size. With 0, all pages are fetched, and @query must have no `after`. */
void look_begin(struct look *l, const struct finder *by, struct slice query, size_t limit,
                struct mailbox *reply, void (*done)(struct look *l));
void look_end(struct look *l);

#endif /* NODE_TELEMETRY_QUERY_LOOK_H_ */
