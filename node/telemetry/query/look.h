/* All that matches, however many pages it takes: one after the other, then put together. */
#ifndef NODE_TELEMETRY_QUERY_LOOK_H_
#define NODE_TELEMETRY_QUERY_LOOK_H_

#include "node/telemetry/query/find.h"

#define LOOK_ROWS_MAX  50000
#define LOOK_PAGES_MAX 64

struct look_page;
struct look {
    struct row *rows; /* The newest first; as long as the look. */
    size_t n;
    uint64_t next_us; /* Of one page: where the next one begins; 0: there is none. */
    struct slice next_id;
    bool more; /* It is not all: there was too much, or a node took too long. */
    void (*done)(struct look *l);
    struct arena arena;
    /* internal */
    const struct finder *by;
    struct mailbox *reply;
    struct slice query;
    struct look_page *pages; /* The newest first. */
    size_t n_pages, n_rows, limit;
};
/* @query: as query_read() has understood it, without a limit. @limit: one page of so many; 0: all,
 * and @query has no `after`. */
void look_begin(struct look *l, const struct finder *by, struct slice query, size_t limit,
                struct mailbox *reply, void (*done)(struct look *l));
void look_end(struct look *l);

#endif /* NODE_TELEMETRY_QUERY_LOOK_H_ */
