/* Connections opened by us: pools of warm HTTP/1.1 and HTTP/2 connections per origin, and the
 * fetch: one request and its response.
 *
 * When it goes well: fetch_start(), then on_head once, on_body per piece, on_end once. When it does
 * not: on_fail once instead of on_end, at any point, with what happened and whether any byte of the
 * request may have been processed. Exactly one of on_end and on_fail is called, never from inside a
 * fetch_... call, and the fetch is freed when it returns. fetch_cancel(): neither is called.
 *
 * A request that hits a reused connection closed by the other side before any response byte is sent
 * once more on a fresh connection by itself (keep-alive race), so is one refused by
 * GOAWAY/REFUSED_STREAM. With `is_counted`, the first needs proof that it was not received.
 * 1xx are swallowed (at most 8), 101 is Q_EPROTO. Redirects are not followed. Bytes on an idle
 * connection close it. A response with surplus bytes or a dirty end never returns its connection to
 * the pool.
 * Thread: worker. */
#ifndef NODE_HTTP_CLIENT_FETCH_H_
#define NODE_HTTP_CLIENT_FETCH_H_

#include <stdbool.h>
#include <stdint.h>

#include "base/chunkq.h"
#include "base/err.h"
#include "base/http/headers.h"
#include "base/http/url.h"
#include "base/net/loop.h"
#include "base/net/tls.h"

struct upstream; /* The pools of one worker. */
struct upstream *upstream_new(struct loop *l);
/* To one origin at once; ORIGIN_CONNS_MAX unless said. */
void upstream_limit(struct upstream *u, size_t conns_max);
/* Cancels nothing: requires that no fetch is running. Closes idle connections, then calls @done. */
void upstream_close(struct upstream *u, void (*done)(void *arg), void *arg);

/* Who we talk to. Two requests share connections iff all fields are equal. */
struct origin {
    bool https;
    const char *host; /* Borrowed until fetch_start returns (copied). */
    uint16_t port;
    struct tls_ctx
        *tls; /* With https. NULL: the worker's default (system trust store, ALPN h2,http/1.1). */
    bool
        /* See stream_dial.deny_private: a public name that resolves to a private address is
         * refused unless set. */
        allow_private;
    /* The URL of a proxy, with any credentials, or "" to connect directly. With NULL the node's
     * setting applies (proxy.h). */
    const char *proxy;
    /* An IP address that fetch_addr() has reported for @host. It is dialed in place of the name,
     * unless a proxy is used. NULL: the name is resolved. */
    const char *address;
    bool h2_prior; /* Plain HTTP/2 by prior knowledge (tests). */
};

struct fetch_timeouts {
    uint64_t
        /* Waiting for a connection, DNS and TLS included. 0 in any field: the default (3 s, 10
         * minutes, 10 minutes, no end). */
        connect_ms;
    uint64_t first_byte_ms; /* From the request sent to the response head. */
    uint64_t idle_ms;       /* Between two pieces of the body. */
    uint64_t total_ms;      /* The whole fetch. */
};

struct fetch_request {
    struct origin origin;
    struct slice method; /* Borrowed until fetch_start returns (copied), as all below. */
    struct slice target; /* Path and query. */
    const struct headers *
        /* End-to-end headers; host, framing and connection headers are added here and skipped in
         * these. */
        headers;
    struct chunkq *
        /* Moved; NULL for none. Kept (shared) until the response head, for the one automatic
         * resend. */
        body;
    struct fetch_timeouts timeouts;
    bool at_most_once; /* It is never sent again if it may have been processed. */
    bool is_counted;   /* It is sent again only with proof that it was not received. */
};

struct fetch;

enum fetch_stage { FETCH_CONNECTING, FETCH_SENT, FETCH_STREAMING }; /* Where it failed. */
struct fetch_failure {
    /* Q_EREFUSED, Q_EDNS, Q_ETLS, Q_ETIMEDOUT, Q_ERESET (cut before the end), Q_EPROTO
     * (malformed), Q_ETOOBIG, Q_EPERM (address not allowed), Q_EBUSY (too many waiting) */
    int status;
    enum fetch_stage stage;
    bool maybe_processed; /* A byte of the request may have reached the other side. */
    bool was_stale;       /* Only the lack of that proof has kept it from being sent again. */
    const char *why;      /* A sentence; valid during the call. No credentials. */
};

struct fetch_ops {
    /* The request is being written; again when it is sent once more. May be NULL. It must not
     * cancel. */
    void (*on_sent)(struct fetch *f);
    void (*on_head)(struct fetch *f, int status,
                    const struct headers *h); /* @h is valid until the fetch ends. */
    void (*on_body)(struct fetch *f, struct block *block, const char *p, size_t n);
    void (*on_end)(struct fetch *f);
    void (*on_fail)(struct fetch *f, const struct fetch_failure *why);
    /* May be NULL. Otherwise it replaces on_fail when the wait for the response has exceeded a
     * timeout below the default. The fetch goes on with the defaults, unless it is canceled. */
    void (*on_late)(struct fetch *f, const struct fetch_failure *why);
};

struct fetch *fetch_start(struct upstream *u, const struct fetch_request *r,
                          const struct fetch_ops *ops, void *owner);
void *fetch_owner(struct fetch *f);
/* Backpressure: while paused no body is delivered (h1: the socket is not read; h2: the window stays
 * shut) and the idle timer rests. */
void fetch_pause(struct fetch *f);
void fetch_resume(struct fetch *f);
/* Whether nothing more can arrive, and only callbacks are left. */
bool fetch_has_ended(const struct fetch *f);
/* Whether a part of the request has yet to leave, and no response has begun. Canceling it then
 * ensures that the other side never gets all of it. */
bool fetch_is_incomplete(const struct fetch *f);
/* Frees the copy of the body. Instead of being sent again, the fetch then fails as unprocessed. */
void fetch_forget_body(struct fetch *f);
/* No callback follows; the connection is closed (h1) or the stream reset (h2). May be called inside
 * on_head/on_body, then it takes effect when that returns. */
void fetch_cancel(struct fetch *f);
uint64_t fetch_sent_us(const struct fetch *f); /* When the request was written; 0 before. */
const char *fetch_addr(const struct fetch *f); /* Address connected to; "" before. */

#endif /* NODE_HTTP_CLIENT_FETCH_H_ */
