/* Every bound on what a peer can make us hold, and how they relate. When something is full the
 * answer is
 * written beside it: refuse, wait, or drop and count. */
#ifndef BASE_LIMITS_H_
#define BASE_LIMITS_H_

#include <assert.h>
#include <stdint.h>

/* --- clients: HTTP --- */
#define HTTP_BODY_BYTES_MAX  (32u << 20)  /* refuse: 413; configurable downwards and upwards */
#define HTTP_BODY_BYTES_CAP  (256u << 20) /* the most `limits.body` may be set to */
#define BODY_SMALL_BYTES     (64u << 10)  /* up to that a body is not counted */
#define BODY_TRIM_BYTES      (16u << 20)  /* below the peak: the system gets its memory back ... */
#define BODY_TRIM_MS         1000         /* ... so much later */
#define HTTP_HEAD_BYTES_MAX  (32u << 10)  /* refuse: 431; all header names and values */
#define HTTP_HEADERS_MAX     100          /* refuse: 431 */
#define HTTP_URL_BYTES_MAX   (8u << 10)   /* refuse: 414 */
#define HTTP_HEAD_MS         10000        /* a head must arrive within; close */
#define HTTP_IDLE_MS         75000        /* keep-alive without a request; close */
#define WS_IDLE_MS           3600000      /* a WebSocket without a request; close */
#define HTTP_BODY_STALL_MS   30000        /* no body byte for; 408 */
#define HTTP_WRITE_STALL_MS  300000       /* no byte accepted by the client for; close */
#define H2_STREAMS_MAX       128          /* SETTINGS_MAX_CONCURRENT_STREAMS */
#define H2_RESETS_WINDOW     200          /* of the last 200 streams ... */
#define H2_RESETS_MAX        100          /* ... at most 100 reset: else GOAWAY */
#define RETRY_AFTER_S_MAX    59           /* SDKs ignore a longer `retry-after` */
#define JOIN_WAIT_MS         15000 /* a request waits for a node that has just started; 503 */
#define H2_QUEUED_FRAMES_MAX 2048  /* that wait for a peer which does not read; close */
#define WORKER_SESSIONS_MAX  8192  /* accept pauses */

#define MANAGEMENT_BODY_BYTES_MAX (256u << 10) /* refuse: 413 */

#define EXCHANGE_SEND_BYTES_MAX \
    (64u << 10) /* unsent response bytes before the producer is told to wait */

/* --- providers --- */
#define FETCH_HEAD_BYTES_MAX    (64u << 10)
#define FETCH_HEADERS_MAX       200
#define SSE_EVENT_BYTES_MAX     (1u << 20)   /* error: upstream_bad_response */
#define UPSTREAM_JSON_BYTES_MAX (32u << 20)  /* a whole non-streamed answer */
#define ORIGIN_CONNS_MAX        8192         /* per worker and origin; wait in FIFO; configurable */
#define ORIGIN_WAITERS_MAX      4096         /* refuse: overloaded */
#define ORIGIN_IDLE_MAX         64           /* per worker and origin; the oldest is closed */
#define H2_UPSTREAM_STREAMS_MAX 100          /* per connection */
#define H2_UPSTREAM_WINDOW      (256u << 10) /* of a stream: bytes that its reader has not taken */
#define H2_UPSTREAM_CONTROL_MAX 1000         /* frames in a row that bring no answer on; close */
#define FETCH_INTERIM_MAX       8            /* 1xx before the answer; upstream_bad_response */
#define FETCH_RESENDS_MAX       3 /* of a request that the other side has not looked at */
#define FETCH_SEND_HEAD_MAX     (128u << 10) /* a request's head; refuse */
#define DRAIN_AFTER_CLIENT_MS   30000        /* a stream whose client left is read for its usage */
#define DRAIN_FETCHES_MAX       1024         /* per worker; over it each team may have only a few */

/* --- peers and consensus --- */
#define WIRE_FRAME_BYTES_MAX (16u << 20) /* close */
#define WIRE_ENTRIES_MAX     4096        /* entries in one AppendEntries */
#define WIRE_APPEND_BYTES_MAX \
    (256u << 10) /* bytes of entries in one AppendEntries, but for one entry */
#define CMD_BYTES_MAX        (1u << 20) /* one command; checked before submit */
#define SNAPSHOT_CHUNK_BYTES (256u << 10)
#define PEER_SEND_BYTES_MAX  (64u << 20) /* queued to one peer; raft messages beyond are dropped */
#define SUBMITS_PENDING_MAX  16384       /* refuse: overloaded */
#define MEMBERS_MAX          15

/* --- resources --- */
#define NAME_BYTES_MAX 128          /* of a resource; [A-Za-z0-9._/-] */
#define SPEC_BYTES_MAX (256u << 10) /* one resource's JSON */
#define PATH_BUDGETS_MAX \
    64 /* budgets that one request reserves on; refuse: only the operator can help */
#define TAGS_MAX          32 /* of one request, budget or key; refuse */
#define ROUTE_TARGETS_MAX 64
#define ROUTE_RETRIES_MAX 32
#define ROUTE_PLAN_MAX    64   /* targets that a route leads to, over all routes in it; refuse */
#define ROUTE_DEPTH_MAX   4    /* routes in each other; refuse */
#define PARK_MS           1500 /* a request waits for credit at most */
#define PARKED_MAX        4096 /* per worker; refuse: budget_reserved */

/* --- JSON and YAML from outside --- */
#define JSON_DEPTH_MAX      128
#define YAML_FILE_BYTES_MAX (4u << 20)

static_assert(CMD_BYTES_MAX + 4096 <= WIRE_FRAME_BYTES_MAX, "one command fits a frame");
static_assert(SPEC_BYTES_MAX < CMD_BYTES_MAX, "one resource fits a command");
static_assert(WIRE_APPEND_BYTES_MAX + CMD_BYTES_MAX < WIRE_FRAME_BYTES_MAX,
              "an append fits a frame");
static_assert(HTTP_BODY_BYTES_MAX <= HTTP_BODY_BYTES_CAP, "the default is allowed");
static_assert(H2_RESETS_MAX < H2_RESETS_WINDOW, "the ratio can trip");

#endif /* BASE_LIMITS_H_ */
