/* Lets the Raft loop make an HTTP request, for example to a webhook or an identity service. The
 * request is handed to the worker that owns the connections, and comes back with its outcome. */
#ifndef NODE_HTTP_CLIENT_POST_H_
#define NODE_HTTP_CLIENT_POST_H_

#include "base/arena.h"
#include "base/buf.h"
#include "base/http/headers.h"
#include "base/http/url.h"
#include "base/list.h"
#include "base/net/mailbox.h"
#include "node/http/client/whole.h"

#define POST_WHY_BYTES        160
#define POST_ANSWER_BYTES_MAX 65536 /* The default for `answer_max`. */

/* Runs the requests. Thread: worker. */
struct poster {
    struct upstream *upstream;
    struct mailbox *back; /* The Raft loop's mailbox. */
    struct list posts;    /* The requests in flight. */
};
void poster_init(struct poster *p, struct upstream *u, struct mailbox *back);
/* Fails all requests in flight. Call it before upstream_close(). */
void poster_cancel(struct poster *p);

struct post {
    struct letter letter; /* Carries the request to the worker and back. */
    struct poster *poster;
    struct list link;
    struct arena arena; /* Holds the strings and headers. */
    struct url url;
    struct tls_ctx *tls; /* An owned reference, or NULL for the worker's default. */
    bool allow_private;
    const char *proxy;  /* As in struct origin. */
    const char *method; /* The default is POST. */
    const char *rest;   /* Appended to the URL's path: a query string, or "". */
    struct headers headers;
    struct slice body;
    struct whole_fetch fetch;
    bool keeps;        /* Set this to collect the response body in `answer`. */
    struct buf answer; /* It is wiped when the request is freed. */
    size_t answer_max; /* Reading stops after this many bytes. */
    /* Optionally receives the headers of the response. Thread: worker. */
    void (*on_head)(struct post *p, const struct headers *h);
    /* Optionally receives the body as it arrives. Thread: worker. */
    void (*on_bytes)(struct post *p, struct slice bytes);
    uint64_t total_ms;       /* The overall timeout; 0 means 20 s. */
    bool whole;              /* The response arrived completely. */
    int64_t date_ms;         /* The response's Date header, or 0 if it had none. */
    uint64_t retry_after_ms; /* Its Retry-After header, or 0. */
    size_t got;              /* The response bytes received. */
    int status;  /* The HTTP status, or 0 if there was no response; `why` has the reason. */
    int failure; /* The reason as a code, such as Q_EDNS or Q_ETLS. */
    char why[POST_WHY_BYTES];
    void (*done)(struct post *p); /* Runs on the Raft loop and must call post_free(). */
    void *owner;
};
struct post *post_new(struct poster *poster, void (*done)(struct post *p), void *owner);
/* Sends the request through @worker, the mailbox of the poster's loop. Thread: raft. */
void post_send(struct post *p, struct mailbox *worker);
void post_free(struct post *p);

#endif /* NODE_HTTP_CLIENT_POST_H_ */
