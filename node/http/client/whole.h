/* Fetches a whole response, for callers that do not relay it as it arrives.
 * Thread: that of the pool's loop. */
#ifndef NODE_HTTP_CLIENT_WHOLE_H_
#define NODE_HTTP_CLIENT_WHOLE_H_

#include <stdatomic.h>

#include "base/buf.h"
#include "node/http/client/fetch.h"

/* The caller embeds this in its own struct, and may reuse it once a fetch has ended. */
struct whole_fetch {
    /* Collects the body, or is NULL to discard it. A body beyond its cap ends the fetch with
     * Q_ETOOBIG, and leaves the buffer `full`. */
    struct buf *body;
    /* These two are optional. They return false to end the fetch with Q_ECANCELED. */
    bool (*on_head)(struct whole_fetch *w, const struct headers *h);
    bool (*on_bytes)(struct whole_fetch *w, struct slice bytes);
    /* It is called once, never from within a whole_fetch_...() call, and may free @w. */
    void (*done)(struct whole_fetch *w);

    int status;          /* The HTTP status, even if the body failed; 0 if no head arrived. */
    int error;           /* 0 if the response is complete; otherwise as in struct fetch_failure. */
    struct errmsg why;   /* The error as a sentence. */
    struct fetch *fetch; /* NULL unless it is in flight. */
    struct loop *waiter; /* Private to whole_client_fetch(). */
};

void whole_fetch_start(struct whole_fetch *w, struct upstream *u, const struct fetch_request *r);
/* Ends a fetch in flight with Q_ECANCELED and @why, and does not call done(). Otherwise it does
 * nothing. */
void whole_fetch_cancel(struct whole_fetch *w, const char *why);

/* Returns the HTTP status of a complete response, and otherwise 0. */
static inline int whole_fetch_status(const struct whole_fetch *w)
{
    return w->error == 0 ? w->status : 0;
}

/* A connection pool for a job that has a thread and a loop to itself, and can therefore wait. */
struct whole_client {
    struct loop *loop;
    struct upstream *upstream;
    const _Atomic bool *cancel; /* Any thread sets it to end all waits. It may be NULL. */
    struct timer poll;
};

void whole_client_init(struct whole_client *c, struct loop *loop, const _Atomic bool *cancel);
/* Waits until the connections are closed. */
void whole_client_deinit(struct whole_client *c);
/* Waits for the response, and returns @w->error. It replaces @w->done. */
int whole_client_fetch(struct whole_client *c, struct whole_fetch *w,
                       const struct fetch_request *r);
/* Waits for @ms, or until the job is canceled. */
void whole_client_sleep(struct whole_client *c, uint64_t ms);
bool whole_client_is_canceled(const struct whole_client *c);

#endif /* NODE_HTTP_CLIENT_WHOLE_H_ */
