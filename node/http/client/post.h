/* One request of our own (to a webhook, to an identity service), made by the worker that has the
 * connections, for the raft loop. */
#ifndef NODE_HTTP_CLIENT_POST_H_
#define NODE_HTTP_CLIENT_POST_H_

#include "base/arena.h"
#include "base/buf.h"
#include "base/http/headers.h"
#include "base/http/url.h"
#include "base/list.h"
#include "base/net/mailbox.h"
#include "node/http/client/fetch.h"

#define POST_WHY_BYTES        160
#define POST_ANSWER_BYTES_MAX 65536 /* Unless said. */

/* The worker's side. Thread: worker. */
struct poster {
    struct upstream *upstream;
    struct mailbox *back; /* Of the raft loop. */
    struct list posts;    /* Under way. */
};
void poster_init(struct poster *p, struct upstream *u, struct mailbox *back);
/* All posts end now, as failed; before upstream_close(). */
void poster_cancel(struct poster *p);

struct post {
    struct letter letter; /* Goes to the worker, and comes back with the outcome. */
    struct poster *poster;
    struct list link;
    struct arena arena; /* Of all texts and headers. */
    struct url url;
    struct tls_ctx *tls; /* A reference; NULL: the worker's default. */
    bool allow_private;
    const char *method; /* POST, unless said. */
    const char *rest;   /* Of the target, after the URL's path: a query, or "". */
    struct headers headers;
    struct slice body;
    struct fetch *fetch;
    bool keeps;                                           /* The answer is wanted: */
    struct buf answer;                                    /* wiped when freed. */
    size_t answer_max;                                    /* More of it is not waited for. */
    void (*on_bytes)(struct post *p, struct slice bytes); /* Or piece by piece. Thread: worker. */
    uint64_t total_ms;                                    /* 0: 20 s. */
    bool whole;                                           /* The answer has come to its end. */
    int64_t date_ms; /* What time it is over there; 0: it did not say. */
    size_t got;      /* Bytes of the answer. */
    int status;      /* Of the answer; 0: there was none, and @why. */
    int failure;     /* The same as a code: Q_EDNS, Q_ETLS ... */
    char why[POST_WHY_BYTES];
    void (*done)(struct post *p); /* Raft loop; frees it by post_free(). */
    void *owner;
};
struct post *post_new(struct poster *poster, void (*done)(struct post *p), void *owner);
/* Thread: raft, as all of this but what poster.c does. @worker: the mailbox of the poster's loop.
 */
void post_send(struct post *p, struct mailbox *worker);
void post_free(struct post *p);

#endif /* NODE_HTTP_CLIENT_POST_H_ */
