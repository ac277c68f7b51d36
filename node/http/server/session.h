/* Inside node/http/server: a listener's state, the session (a connection opened to us), the
 * exchange.
 * Which protocol a session speaks is known by ALPN or its first bytes; h1_session.c and
 * h2_session.c do the rest. */
#ifndef NODE_HTTP_SERVER_SESSION_H_
#define NODE_HTTP_SERVER_SESSION_H_

#include "base/http/date.h"
#include "base/net/listener.h"
#include "base/net/stream.h"
#include "node/http/server/exchange.h"
#include "node/http/server/ws_session.h"

struct session;

/* The figures that session_memory.c limits. */
enum session_use {
    SESSION_USE_ANONYMOUS_DATA,
    SESSION_USE_UNDECIDED,
    SESSION_USE_KNOWN,
    SESSION_USE_N_,
};

struct serve_memory {
    uint64_t bytes[SESSION_USE_N_], limits[SESSION_USE_N_];
    uint64_t check_at_bytes;  /* Above this total, the process is measured again. */
    uint64_t published_bytes; /* Its part of the sum of all listeners' known callers. */
    uint64_t peak_bytes;      /* Since memory was last given back. */
    uint64_t log_at_ms;
    struct loop_task task;
    struct timer timer;
};

/* What a protocol holds for its client, without the stream. */
struct session_usage {
    size_t fixed_bytes;
    size_t queued_bytes;                  /* It belongs to no request. */
    size_t request_bytes[SESSION_USE_N_]; /* By exchange_use(). */
    size_t public_response_bytes;         /* The longest response that needs no credential. */
};

struct serve {
    struct serve_cfg cfg;
    struct tls_ctx *tls;
    struct listener *listener;
    struct list sessions;
    size_t n_sessions;
    size_t n_most; /* Since memory was last given back. */
    struct timer trim_timer;
    struct serve_memory memory;
    unsigned n_overflow; /* Sessions beyond the share of descriptors. */
    struct timer overflow_timer;
    bool paused;  /* At WORKER_SESSIONS_MAX, or with too many overflow sessions. */
    bool leaving; /* serve_leave() */
    bool draining;
    void (*drain_cb)(struct serve *s, void *arg);
    void *drain_arg;
    struct timer drain_timer;
    uint64_t drain_until_ms;
    void (*close_cb)(void *arg);
    void *close_arg;
    bool (*count_messages)(void *arg, uint64_t from, uint64_t to); /* May be NULL. */
    int64_t date_s; /* The second that `date` is of. */
    char date[HTTP_DATE_BYTES];
};

/* What a protocol does for its exchanges. */
struct session_ops {
    void (*on_read)(struct session *s, struct block *block, const char *p, size_t n);
    void (*on_eof)(struct session *s);
    void (*on_drain)(struct session *s);
    void (*on_gone)(
        struct session *s,
        int status); /* The stream has ended: finish all exchanges, free what is the protocol's. */
    void (*leave)(struct session *s);        /* The client should go elsewhere soon. */
    void (*drain)(struct session *s);        /* No new exchanges. */
    bool (*is_idle)(struct session *s);      /* Closing it would end no request. May be NULL. */
    void (*count_memory)(struct session *s); /* It calls session_memory_report(). */
    /* Only a protocol with several requests at a time has these two. The first returns the memory
     * of known callers' requests that have not moved for @grace_ms. The second ends those, or the
     * largest requests of another @use, and returns false if the connection must close instead. */
    size_t (*stalled_bytes)(struct session *s, uint64_t grace_ms);
    bool (*shed)(struct session *s, enum session_use use, uint64_t grace_ms);
    /* Of an exchange. */
    void (*wants_body)(struct exchange *e); /* The handler has accepted. */
    void (*respond)(struct exchange *e, int status, const struct headers *h, int64_t length);
    void (*send)(struct exchange *e); /* e->out has more. */
    void (*end)(struct exchange *e, const struct headers *trailers);
    void (*abort)(struct exchange *e);
};
extern const struct session_ops h1_session_ops, h2_session_ops;

enum session_slot {
    SESSION_SLOT_NONE,     /* It is not counted, or has left its slot to a newer session. */
    SESSION_SLOT_HELD,     /* It counts against the listener's share of descriptors. */
    SESSION_SLOT_OVERFLOW, /* There was no room: only health probes are served. */
};

struct session {
    struct list link;
    struct serve *serve;
    struct loop *loop;
    struct stream *stream;
    const struct session_ops *ops; /* NULL until the protocol is known. */
    void *proto;                   /* struct h1_session or h2_session. */
    struct timer timer;   /* Whatever the protocol waits for; before it is known: the head. */
    struct slice peer_ip; /* Empty until the first request. */
    uint64_t accepted_ms;
    enum session_slot slot;
    bool is_throttled; /* Its only request waits for a delayed 401 response. */
    bool peer_is_trusted, closing;
    bool is_known;               /* One of its requests had an accepted credential. */
    size_t held[SESSION_USE_N_]; /* Its part of the listener's figures. */
    size_t data_bytes;           /* What it holds beyond its fixed cost. */
    uint64_t moved_ms;           /* When its client last sent or took bytes, or had none to. */
    size_t unsent_bytes;         /* The stream's, at the last look. */
    char sniff[24];
    size_t sniff_n;
};

enum exchange_body {
    EXCHANGE_BODY_PASSED,   /* The handler gets it as it arrives. */
    EXCHANGE_BODY_DEFERRED, /* See exchange_defer_body(). */
    EXCHANGE_BODY_DROPPED,  /* The response came while it was deferred. */
};

struct exchange {
    struct session *session;
    struct arena arena;
    struct exchange_request request;
    const struct exchange_ops *ops; /* NULL until accepted. */
    void *owner;
    uint64_t started_us;
    struct chunkq out; /* Response body that the protocol has not taken. */
    uint64_t body_seen;
    enum exchange_body body;
    bool is_authenticated;
    size_t head_bytes;       /* The size of @arena when the handler got it. */
    size_t body_counted_max; /* The handler keeps no more of the body, or counts the rest. */
    bool accepted, request_ended, end_told, too_large;
    bool responded, ended, aborted, closed;
    bool wants_writable;
    bool kept;                /* See exchange_keep(). */
    struct arena kept_arena;  /* For its copies, because another thread may be using @arena. */
    bool cors;                /* A page asks, and `cors` is on. */
    struct slice cors_origin; /* Who may read the answer; "": nobody. */
    bool wanted;              /* The client has been told to send the body, if it asked. */
    int status_sent;
    int64_t length;         /* Announced; -1 unknown. */
    bool head_only;         /* HEAD: no body is sent. */
    bool inner;             /* A request of our own (subrequest.h). */
    struct loop_task begin; /* Tells what arrived before exchange_accept(), never from inside it. */
    struct chunkq early;    /* Body that came before the handler could take it. */
    void *proto;            /* The protocol's per-exchange state. */
    const struct ws_ops *ws_ops; /* exchange_upgrade(), until the connection has been switched. */
    void *ws_ctx;
    struct timer *throttle; /* Of a delayed 401 response, or NULL. */
};

/* While a drain begins: a connection on which nothing was asked yet may bring a request. */
#define SESSION_FRESH_MS 1000

/* About the most that a connection reads of bodies whose credential is still being checked. */
#define SESSION_DEFERRED_BYTES (8u << 10)
/* Less output than this leaves at the end of the turn, so it is not counted when it is queued. */
#define SESSION_BACKLOG_BYTES (16u << 10)

/* session.c */
struct session *session_accept(struct serve *s, int fd);
void session_close(struct session *s);        /* At once. */
void session_close_gently(struct session *s); /* After what is queued. */
void serve_session_gone(struct serve *s);
void serve_trim_soon(struct serve *s);       /* Freed memory goes back to the system. */
void serve_update_listener(struct serve *s); /* Pauses or resumes it. */
/* content-type and a request id: what every refusal of serve itself carries. */
void serve_refusal_headers(struct headers *h);
struct slice serve_refusal_body(const char *why, struct arena *a);
const char *serve_date(struct serve *s);
void session_h1_start(struct session *s);
void session_h2_start(struct session *s);
/* In place of HTTP/1.1, once @e has been answered. */
void session_ws_start(struct session *s, struct exchange *e);

/* admission.c */
void admission_enter(struct session *s);
void admission_leave(struct session *s);
void admission_on_timer(struct timer *t);
/* For a request on an overflow session. Returns true if it has replied with 503. */
bool admission_refuses(struct exchange *e);

/* session_memory.c */
void session_memory_init(struct serve *s);
void session_memory_deinit(struct serve *s);
/* Measures the session. If a limit is exceeded, relief follows at the end of the turn. */
void session_memory_count(struct session *s);
void session_memory_report(struct session *s, const struct session_usage *u);
void session_memory_leave(struct session *s);
/* Closes sessions now if a limit is exceeded. No protocol or handler may be on the stack. */
void session_memory_relieve(struct serve *s);

/* For events that can only free memory. */
static inline void session_memory_recount(struct session *s)
{
    if (s->data_bytes > 0) {
        session_memory_count(s);
    }
}

/* client_ip.c: returns the value for exchange_request.client_ip. */
struct slice client_ip_find(struct exchange *e);

/* throttle.c: counts a 401 response. Returns true if it will send that response itself, later. */
bool throttle_delays(struct exchange *e, const struct headers *h, struct slice body);

/* exchange.c */
struct exchange *exchange_new(struct session *s);
void exchange_begin(struct exchange *e); /* The head is complete: calls the handler. */
/* In place of exchange_begin(): serve answers by itself. */
void exchange_refuse(struct exchange *e, int status, const char *why);
void exchange_feed(struct exchange *e, struct block *block, const char *p, size_t n);
void exchange_feed_end(struct exchange *e);
enum session_use exchange_use(const struct exchange *e);
/* Whether a known caller's request is complete, and its response is not. */
static inline bool exchange_is_served(const struct exchange *e)
{
    return e->accepted && e->is_authenticated && e->request_ended && !e->ended;
}
/* Adds the memory of @e that waits for its client, or for its credential to be checked. */
void exchange_add_usage(const struct exchange *e, struct session_usage *u);
/* The only way an exchange ends; frees it. */
void exchange_finish(struct exchange *e, int status);
/* Response bytes have left: perhaps on_writable. */
void exchange_progress(struct exchange *e, size_t unsent);

#endif /* NODE_HTTP_SERVER_SESSION_H_ */
