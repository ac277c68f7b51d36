/* The client side of one HTTP/2 connection as bytes, by nghttp2: it owns no socket. Fuzzed.
 *
 * When it goes well: h2_call_new(), then on_head once, on_body per piece, on_end once. When it does
 * not: on_fail once instead of on_end. Callbacks come from h2_client_recv(), h2_client_send() and
 * h2_client_fail_calls() only; after on_end, on_fail or h2_call_drop() the call is not to be used.
 *
 *   bytes -> h2_client_recv() -> on_head, on_body, ...      h2_client_send() -> bytes
 *
 * 1xx are swallowed (at most FETCH_INTERIM_MAX), trailers are counted and dropped (a grpc-status
 * but 0 is a failure), pushes are an error. Thread: the owner's. */
#ifndef NODE_HTTP_CLIENT_H2_CLIENT_H_
#define NODE_HTTP_CLIENT_H2_CLIENT_H_

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/arena.h"
#include "base/chunkq.h"
#include "base/err.h"
#include "base/http/headers.h"
#include "base/slice.h"

struct h2_client;
struct h2_call; /* One request and its answer. */

struct h2_failure {
    int status;       /* Q_ERESET, Q_EPROTO, Q_ETOOBIG; or as given to h2_client_fail_calls(). */
    bool unprocessed; /* The other side says that it has not looked at the request. */
    bool calm;        /* ... or that we ask for too much. */
    bool wants_h1;    /* ... or that it wants to be asked over HTTP/1.1. */
    const char *why;  /* Valid during the call. */
};

/* @owner is the call's. */
struct h2_client_ops {
    void (*on_head)(void *owner, int status,
                    const struct headers *h); /* @h: see h2_request.arena */
    void (*on_body)(void *owner, struct block *block, const char *p, size_t n);
    void (*on_end)(void *owner);
    void (*on_fail)(void *owner, const struct h2_failure *why);
};

struct h2_client *h2_client_new(const struct h2_client_ops *ops);
/* The calls that are left go without a word. */
void h2_client_free(struct h2_client *c);

/* @p[0..n) lies inside @block. Q_EPROTO: the connection is of no use any more; what
 * h2_client_send() gives (a GOAWAY that says why) may still be sent. */
int h2_client_recv(struct h2_client *c, struct block *block, const char *p, size_t n,
                   struct errmsg *err);
/* Appends the frames that are due to @out, no more than about @room bytes of them. */
int h2_client_send(struct h2_client *c, struct chunkq *out, size_t room, struct errmsg *err);
/* Nothing will come or go any more: close. */
bool h2_client_is_over(struct h2_client *c);
/* The connection is gone: every call fails. */
void h2_client_fail_calls(struct h2_client *c, int status, const char *why);
void h2_client_ping(struct h2_client *c);
void h2_client_goodbye(struct h2_client *c); /* GOAWAY: we are leaving. */

size_t h2_client_queued_bytes(struct h2_client *c); /* Of the frames that wait in nghttp2. */
unsigned h2_client_calls(const struct h2_client *c);
/* How many calls the other side allows at once; 1 before it has said so. */
unsigned h2_client_calls_max(struct h2_client *c);
bool h2_client_settled(const struct h2_client *c); /* The other side's SETTINGS have come. */
bool h2_client_is_going(struct h2_client *c); /* No new calls: GOAWAY, a refusal, no ids left. */
/* One side has broken the protocol; not merely gone away. */
bool h2_client_is_broken(const struct h2_client *c);
bool h2_client_is_calmed(const struct h2_client *c);    /* GOAWAY said: too much. */
bool h2_client_has_answered(const struct h2_client *c); /* A head has come on this connection. */

struct h2_request {
    struct slice method, scheme, authority, target;
    const struct headers *headers; /* Hop-by-hop ones and host are skipped. */
    struct chunkq *body;           /* Moved; NULL for none. */
    uint64_t body_n;
    struct arena *arena; /* The answer's headers will live there; used until the call ends. */
};
/* NULL: this connection takes no more calls. */
struct h2_call *h2_call_new(struct h2_client *c, const struct h2_request *r, void *owner);
/* Gives @n bytes of the body back to the stream's window. */
void h2_call_taken(struct h2_call *call, size_t n);
/* Nobody wants the answer: the stream is reset, no callback follows. */
void h2_call_drop(struct h2_call *call);
/* Whether a part of the request's body is in no frame yet. */
bool h2_call_is_sending(const struct h2_call *call);

#endif /* NODE_HTTP_CLIENT_H2_CLIENT_H_ */
