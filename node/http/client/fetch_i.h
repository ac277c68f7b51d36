/* Inside node/http/client. pool: an origin (scheme, host, port, trust) with its connections and
 * waiters; conn: one connection, which speaks HTTP/1.1 (conn_h1.c) or HTTP/2 (conn_h2.c); fetch:
 * one exchange on it.
 *
 *   fetch_start -> pool: a conn with room, else a new one, else wait -> conn_take -> request sent
 *   -> head -> body -> end -> the conn has room again */
#ifndef NODE_HTTP_CLIENT_FETCH_I_H_
#define NODE_HTTP_CLIENT_FETCH_I_H_

#include "base/arena.h"
#include "base/buf.h"
#include "base/limits.h"
#include "base/net/stream.h"
#include "node/http/client/fetch.h"

#define CONN_IDLE_MS      60000  /* Less than the 75 s after which servers commonly close. */
#define CONN_PING_MS      20000  /* h2: silence with calls under way, before we ask. */
#define CONN_PING_WAIT_MS 10000  /* ... and then, before the connection is given up. */
#define ORIGIN_UNUSED_MS  120000 /* Then it is forgotten. */
#define ORIGIN_PROTO_MS   600000 /* How long it is remembered that HTTP/2 does not work. */
#define ORIGIN_CALM_MS    30000  /* How long fewer calls are made after ENHANCE_YOUR_CALM. */
/* A response of this size is part of a request's fixed cost. */
#define FETCH_UNCOUNTED_BYTES (32u << 10)

struct upstream {
    struct loop *loop;
    struct list origins;
    struct tls_ctx *tls_default; /* Made on first use. */
    size_t n_conns;
    size_t conns_max; /* Of an origin. */
    uint64_t seq;     /* The last conn that was opened. */
    bool closing;
    void (*close_cb)(void *arg);
    void *close_arg;
};

enum pool_proto { POOL_PROTO_UNKNOWN, POOL_PROTO_H1, POOL_PROTO_H2 };

struct pool_memory {
    struct list fetches; /* Those that are counted, oldest first. */
    size_t bytes;
    size_t grown_bytes; /* Since the process was measured. */
    bool is_short;
    bool is_shedding;      /* Memory is being freed, here or in a larger pool, so responses wait. */
    struct fetch *turn;    /* The large response that is read even then, or NULL. */
    size_t turn_bytes;     /* Its size when it last made progress. */
    unsigned n_ticks;      /* For which others have waited since then, or since a turn ended. */
    unsigned n_turn_ticks; /* For which others have waited during this turn. */
    struct timer timer;    /* It runs while anything is counted. */
};

struct pool { /* An origin's connections. */
    struct list link;
    struct upstream *upstream;
    char host[256];
    char *authority;  /* The value of Host. */
    char address[48]; /* As in struct origin, or empty. */
    uint16_t port;
    bool https, allow_private, h2_prior;
    struct tls_ctx *tls;
    char *proxy;         /* As in struct origin. */
    struct list ready;   /* conns with room, the one used last first. */
    struct list rest;    /* All others: connecting, full, closing. */
    struct list waiting; /* fetches. */
    size_t n_conns, n_waiting, n_connecting, n_idle;
    size_t n_fetches;       /* Alive, waiting ones included. */
    size_t n_running;       /* On a connection. */
    enum pool_proto proto;  /* As seen on the last connection. */
    uint64_t h1_until_ms;   /* HTTP/2 is not offered before. */
    size_t calm_max;        /* At most so many running ... */
    uint64_t calm_until_ms; /* ... until then. */
    unsigned calls_a_conn;  /* h2: what a connection allowed last. */
    struct timer timer;     /* Unused; or the end of the calm. */
    struct loop_task serve;
    struct pool_memory memory;
};

struct conn;
struct conn_ops { /* Of a protocol. */
    /* False: it takes no more (nothing has happened). */
    bool (*take)(struct conn *c, struct fetch *f);
    /* @f leaves; when its answer is not complete it is abandoned. */
    void (*release)(struct conn *c, struct fetch *f);
    void (*pause)(struct conn *c, struct fetch *f, bool paused);
    void (*taken)(struct conn *c, struct fetch *f, size_t n);        /* Bytes of the body. */
    bool (*is_sending)(const struct conn *c, const struct fetch *f); /* Some request is left. */
    void (*on_read)(struct conn *c, struct block *block, const char *p, size_t n);
    void (*on_eof)(struct conn *c);
    void (*on_drain)(struct conn *c);
    void (*on_timer)(struct conn *c);
    /* The stream has failed: so does what was under way. */
    void (*lost)(struct conn *c, int status, const char *why);
    void (*free)(struct conn *c);
    unsigned (*room)(struct conn *c); /* How many more fetches. */
    bool (*settled)(struct conn *c);  /* It is known how many it takes. */
};
extern const struct conn_ops conn_h1_ops, conn_h2_ops;

struct conn {
    struct list link; /* In pool->ready or ->rest. */
    struct pool *pool;
    struct stream *stream;
    const struct conn_ops *ops; /* NULL before it is open. */
    void *proto;
    struct timer timer; /* Idle; h2: pings. */
    uint64_t seq;       /* In the order of opening. */
    uint64_t n_read;    /* Bytes. */
    /* Not NULL if requests are sent to a proxy as plain HTTP: the value of Proxy-Authorization, or
     * "". */
    char *forward;
    size_t n_fetches;
    const struct fetch *lone; /* The latest fetch, if it has found the connection idle. */
    bool connecting;          /* Counted in pool->n_connecting. */
    bool idle;                /* Counted in pool->n_idle. */
    bool is_replaced;         /* Another connection has taken over its descriptor. */
    bool closing, has_served;
};

enum fetch_after { FETCH_AFTER_NOTHING, FETCH_AFTER_END, FETCH_AFTER_FAIL };

struct fetch_memory {
    struct list link;  /* In pool_memory.fetches, unless @bytes is 0. */
    size_t bytes;      /* As counted. */
    size_t kept_bytes; /* By the owner. */
    size_t owed_bytes; /* Delivered while it waited, and not yet given back to the window. */
    bool is_waiting;
};

struct fetch {
    struct list link; /* In pool->waiting. */
    struct upstream *upstream;
    struct pool *pool;
    struct conn *conn; /* NULL while waiting, and after the end. */
    void *call;        /* h2: its stream. */
    const struct fetch_ops *ops;
    void *owner;
    struct arena arena;
    struct slice method, target;
    struct headers headers;
    struct chunkq body, resend; /* resend: the same bytes, for the one automatic resend. */
    uint64_t body_n;
    bool has_body, has_forgotten_body;
    struct fetch_timeouts timeouts;
    struct timer stage_timer, total_timer;
    enum fetch_stage stage;
    bool reused, was_resent, is_counted, paused, in_callback, canceled, done;
    unsigned n_refused;
    uint64_t fresh_seq;   /* Only connections opened after that one will do. */
    uint64_t conn_n_read; /* What the connection had read when it took the fetch. */
    uint64_t sent_us;
    struct buf held;        /* Body that came while paused. */
    enum fetch_after after; /* What follows it. */
    struct loop_task deliver_task;
    struct loop_task fail_task;
    struct fetch_failure failure;
    struct fetch_memory memory;
    char addr[64];
};

/* pool.c */
struct pool *pool_get(struct upstream *u, const struct origin *o);
void pool_submit(struct pool *p, struct fetch *f);
void pool_forget(struct fetch *f); /* Leaves the waiting list. */
void pool_wake(struct pool *p);    /* Something may be possible: looks at the turn's end. */
void pool_fetch_gone(struct pool *p);
void pool_no_h2(struct pool *p);
void pool_calm(struct pool *p);
void pool_conn_failed(struct pool *p, int status, const char *why);
bool pool_offers_h2(const struct pool *p);
int upstream_default_tls(struct upstream *u, struct tls_ctx **ret, struct errmsg *err);
/* Takes a descriptor for a new connection, if need be from an idle one to any origin. */
bool upstream_take_descriptor(struct upstream *u);
void upstream_conn_gone(struct upstream *u);
/* conn.c */
void conn_open(struct pool *p);
bool conn_take(struct conn *c, struct fetch *f);
void conn_release(struct conn *c, struct fetch *f); /* Its fetch is over. */
void conn_update(struct conn *c);                   /* Its room may have changed. */
void conn_drop(struct conn *c);
void conn_drop_gently(struct conn *c); /* What is written leaves first. */
/* conn_h1.c, conn_h2.c */
void conn_h1_start(struct conn *c);
void conn_h2_start(struct conn *c);
/* fetch.c */
void fetch_begin(struct fetch *f, struct conn *c);
void fetch_head(struct fetch *f, int status, const struct headers *h);
void fetch_body(struct fetch *f, struct block *block, const char *p, size_t n);
void fetch_complete(struct fetch *f);
void fetch_failed(struct fetch *f, int status, const char *why);
/* The other side has not looked at it: sent again, a few times. */
void fetch_refused(struct fetch *f, const char *why);
void upstream_maybe_closed(struct upstream *u); /* One of n_conns has gone. */
/* Holds the server back, or lets it go on. Unlike in a pause, what still arrives is delivered. */
void fetch_set_waiting(struct fetch *f, bool is_waiting);
/* fetch_memory.c */
void fetch_memory_init(struct pool_memory *m, struct loop *loop);
void fetch_memory_set(struct fetch *f, size_t bytes); /* It was counted, or @bytes is not 0. */
/* Measures @f after it has grown. This may fail any fetch of its pool. */
void fetch_memory_count(struct fetch *f);

#endif /* NODE_HTTP_CLIENT_FETCH_I_H_ */
