/* Collects what is needed to explain a request's prompt cache miss: the fingerprint of its body,
 * the facts of its attempt and its row. Once it has all three, it passes them to
 * node/telemetry/misses, which also divides the row's cost among the request's parts.
 * Thread: worker. */
#ifndef NODE_PIPELINE_REQUEST_RECORD_MISS_WATCH_H_
#define NODE_PIPELINE_REQUEST_RECORD_MISS_WATCH_H_

#include "node/pipeline/request/req.h"
#include "node/telemetry/misses/fingerprint.h"
#include "node/telemetry/misses/misses.h"

struct miss_watch {
    /* The attempt fills these in. */
    struct turn_facts facts;
    bool is_settled;             /* The attempt has succeeded, and its facts are complete. */
    struct misses_request known; /* Only its prices and its bill. */
    enum divide_hidden hidden;
    bool is_late; /* See miss_watch_defer(). */

    /* The rest is internal. */
    struct req_worker *worker;
    struct fingerprint_request request;
    bool is_hashed_late;
    struct watch_job *unstarted;
    unsigned holds;
};

/* Sets r->log.watch, unless the worker has too much to hash. It is quicker while the body has its
 * index. If the response @ends_soon, the body is kept, and is hashed only if that proves useful. */
void miss_watch_start(struct req *r, bool ends_soon);
/* Returns a hash of @text that only requests of the same team share. */
uint64_t miss_watch_hash(const struct miss_watch *w, struct slice text, uint64_t before);

/* Whether the row must wait for its parts, or for the verdict on a possible miss. */
bool miss_watch_wants_row(const struct miss_watch *w);
/* Keeps @w, which may be NULL, for the row of a late cost, until miss_watch_expect_row(). Returns
 * false if another row needs it. */
bool miss_watch_defer(struct miss_watch *w);
/* Promises one call of miss_watch_add_row(), which may come after the request has ended. */
void miss_watch_expect_row(struct miss_watch *w);
void miss_watch_add_row(struct miss_watch *w, struct buf *row); /* From records_out_init_long(). */
/* The request has ended, and its response has been sent. */
void miss_watch_end(struct req *r);

#endif /* NODE_PIPELINE_REQUEST_RECORD_MISS_WATCH_H_ */
