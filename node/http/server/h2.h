/* Inside node/http/server: an HTTP/2 session and its streams. */
#ifndef NODE_HTTP_SERVER_H2_H_
#define NODE_HTTP_SERVER_H2_H_

#include <nghttp2/nghttp2.h>

#include "node/http/server/session.h"

#define H2_CHECK_MS 5000 /* How often streams are looked at that may stand still. */

struct h2_session {
    nghttp2_session *ng;
    struct session *session;
    struct list streams;
    /* Those that may hold memory or wait for the client. The others wait for the node, and cost a
     * pump nothing. */
    struct list busy;
    size_t n_streams;
    struct loop_task pump;
    struct chunkq out;
    unsigned n_recent, n_reset; /* Of the last H2_RESETS_WINDOW streams. */
    int32_t last_id;
    uint64_t opened; /* Which of the last 64 ids were opened; bit 0 is last_id. */
    bool warned, draining, calm;
    size_t block_bytes;     /* Of the header block that is arriving. */
    size_t anonymous_bytes; /* What requests without a credential held when last counted, */
    size_t grown_bytes;     /* and what may have been added since. */
    bool has_new_input;     /* Since the memory was counted. */
    uint64_t sent_ms;       /* When the last DATA frame was made. */
    bool is_paused;
};

struct h2_stream {
    struct list link, busy_link;
    struct h2_session *h2;
    struct exchange *exchange;
    int32_t id;
    bool begun, responded, data_done;
    int refuse;        /* The status with which serve itself answers; 0 none. */
    uint64_t moved_ms; /* When a byte of it was last received or sent. */
    size_t head_bytes;
    size_t withheld_bytes; /* Of a deferred body: its window has not been given back. */
    bool is_evicted;       /* It is being reset for its memory. */
    struct headers trailers;
    bool has_trailers;
};

void h2_pump_soon(struct h2_session *h);
void h2_pump(struct h2_session *h); /* Not from a callback of nghttp2. */

/* h2_guard.c: what a client may not do, and is told. */
int h2_guard_on_begin_frame(nghttp2_session *ng, const nghttp2_frame_hd *hd, void *arg);
int h2_guard_before_frame(nghttp2_session *ng, const nghttp2_frame *f, void *arg);
void h2_guard_count(struct h2_session *h, bool reset); /* A stream has ended. */
void h2_guard_on_timer(struct timer *t);
/* Whether so many frames wait to be sent that the client cannot be reading them. */
bool h2_guard_is_flooded(struct h2_session *h);
/* Whether requests without a credential hold so much that no further one may begin. */
bool h2_guard_is_full(const struct h2_session *h);
void h2_guard_count_memory(struct session *s);
size_t h2_guard_stalled_bytes(struct session *s, uint64_t grace_ms);
bool h2_guard_shed(struct session *s, enum session_use use, uint64_t grace_ms);

#endif /* NODE_HTTP_SERVER_H2_H_ */
