/* The client side of one HTTP/2 connection: nghttp2, its limits, and what its callbacks mean for
 * the calls. */
#include "node/http/client/h2_client.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/limits.h"
#include "base/mem.h"
#include "node/http/client/h2_client_i.h"

#define H2_CONNECTION_WINDOW  (4 << 20)
#define H2_CLIENT_FRAME_BYTES 192       /* A frame in nghttp2's outbound queue. */
#define H2_IDS_END            (1 << 30) /* Half of the ids: time for a new connection. */

static void h2_client_wrong(struct h2_client *c, const char *why)
{
    if (c->why[0] == 0) {
        (void)snprintf(c->why, sizeof c->why, "%s", why);
    }
}

struct h2_call *h2_call_of(struct h2_client *c, int32_t id)
{
    return id != 0 ? nghttp2_session_get_stream_user_data(c->ng, id) : NULL;
}

/* --- what comes --- */

static int h2_client_on_begin_frame(nghttp2_session *ng, const nghttp2_frame_hd *hd, void *arg)
{
    struct h2_client *c = arg;

    if (hd->type == NGHTTP2_WINDOW_UPDATE) {
        return 0; /* Thousands answer a large body, and they ask for nothing. */
    }
    if (++c->n_control > H2_UPSTREAM_CONTROL_MAX && !c->flooded) {
        c->flooded = true;
        h2_client_wrong(c, "too many frames without progress");
        (void)nghttp2_session_terminate_session(ng, NGHTTP2_ENHANCE_YOUR_CALM);
    }
    return 0;
}

static int h2_client_on_header(nghttp2_session *ng, const nghttp2_frame *f, const uint8_t *n,
                               size_t n_n, const uint8_t *v, size_t v_n, uint8_t flags, void *arg)
{
    struct h2_call *call = h2_call_of(arg, f->hd.stream_id);

    (void)ng;
    (void)flags;
    return call == NULL ? 0
                        : h2_call_on_header(call, slice_of((const char *)n, n_n),
                                            slice_of((const char *)v, v_n));
}

static void h2_client_on_goaway(struct h2_client *c, const nghttp2_goaway *f)
{
    c->going = true;
    c->calm = c->calm || f->error_code == NGHTTP2_ENHANCE_YOUR_CALM;
    if (f->error_code != NGHTTP2_NO_ERROR && f->error_code != NGHTTP2_ENHANCE_YOUR_CALM) {
        char text[128];
        (void)snprintf(text, sizeof text, "the server closed the connection: %s",
                       nghttp2_http2_strerror(f->error_code));
        h2_client_wrong(c, text);
    }
}

static int h2_client_on_frame(nghttp2_session *ng, const nghttp2_frame *f, void *arg)
{
    struct h2_client *c = arg;
    struct h2_call *call = h2_call_of(c, f->hd.stream_id);

    (void)ng;
    if (f->hd.type == NGHTTP2_SETTINGS && (f->hd.flags & NGHTTP2_FLAG_ACK) == 0) {
        c->settled = true;
    } else if (f->hd.type == NGHTTP2_GOAWAY) {
        h2_client_on_goaway(c, &f->goaway);
    }
    if (call == NULL) {
        return 0;
    }
    if (f->hd.type == NGHTTP2_RST_STREAM) {
        call->was_reset = true;
        c->going = c->going || f->rst_stream.error_code == NGHTTP2_REFUSED_STREAM ||
                   f->rst_stream.error_code == NGHTTP2_HTTP_1_1_REQUIRED;
    } else if (f->hd.type == NGHTTP2_HEADERS) {
        h2_call_on_head_end(call);
    }
    if ((f->hd.type == NGHTTP2_HEADERS || f->hd.type == NGHTTP2_DATA) &&
        (f->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0) {
        h2_call_on_end(call);
    }
    return 0;
}

static int h2_client_on_data(nghttp2_session *ng, uint8_t flags, int32_t id, const uint8_t *p,
                             size_t n, void *arg)
{
    struct h2_call *call = h2_call_of(arg, id);

    (void)flags;
    if (call == NULL) {
        (void)nghttp2_session_consume(ng, id, n);
    } else {
        h2_call_on_data(call, (const char *)p, n);
    }
    return 0;
}

static int h2_client_on_stream_close(nghttp2_session *ng, int32_t id, uint32_t code, void *arg)
{
    struct h2_call *call = h2_call_of(arg, id);

    (void)ng;
    if (call != NULL) {
        h2_call_close(call, code);
    }
    return 0;
}

static int h2_client_on_invalid(nghttp2_session *ng, const nghttp2_frame *f, int lib_error,
                                void *arg)
{
    struct h2_call *call = h2_call_of(arg, f->hd.stream_id);

    (void)ng;
    if (call == NULL) {
        h2_client_wrong(arg, nghttp2_strerror(lib_error));
    }
    return 0;
}

static int h2_client_on_error(nghttp2_session *ng, int lib_error, const char *text, size_t n,
                              void *arg)
{
    (void)ng;
    (void)text; /* May quote what came. */
    (void)n;
    if (lib_error != NGHTTP2_ERR_SETTINGS_EXPECTED) {
        return 0;
    }
    h2_client_wrong(arg, "the server does not support HTTP/2");
    return 0;
}

/* Our GOAWAY: nghttp2 says in it what it did not like. */
static int h2_client_on_sent(nghttp2_session *ng, const nghttp2_frame *f, void *arg)
{
    char text[128];

    (void)ng;
    if (f->hd.type == NGHTTP2_GOAWAY && f->goaway.error_code != NGHTTP2_NO_ERROR) {
        (void)snprintf(text, sizeof text, "%s: %.*s", nghttp2_http2_strerror(f->goaway.error_code),
                       (int)f->goaway.opaque_data_len, (const char *)f->goaway.opaque_data);
        h2_client_wrong(arg, text);
    }
    return 0;
}

/* A request that cannot be opened: its stream never was, so on_stream_close may not come. */
static int h2_client_on_not_sent(nghttp2_session *ng, const nghttp2_frame *f, int lib_error,
                                 void *arg)
{
    struct h2_client *c = arg;

    (void)lib_error;
    if (f->hd.type != NGHTTP2_HEADERS || nghttp2_session_find_stream(ng, f->hd.stream_id) != NULL) {
        return 0;
    }
    LIST_EACH_SAFE (it, &c->calls) {
        struct h2_call *call = LIST_ENTRY(it, struct h2_call, link);
        if (call->id == f->hd.stream_id) {
            c->going = true;
            h2_call_close(call, NGHTTP2_REFUSED_STREAM);
            return 0;
        }
    }
    return 0;
}

/* --- what goes --- */

static int h2_client_send_data(nghttp2_session *ng, nghttp2_frame *f, const uint8_t *head, size_t n,
                               nghttp2_data_source *src, void *arg)
{
    struct h2_client *c = arg;
    struct h2_call *call = src->ptr;

    (void)ng;
    if (c->out.n_bytes >= c->room) {
        return NGHTTP2_ERR_WOULDBLOCK;
    }
    chunkq_add_copy(&c->out, head, 9);
    chunkq_move_n(&c->out, &call->body, n);
    call->body_sent = (f->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0;
    return 0;
}

static ssize_t h2_client_on_send(nghttp2_session *ng, const uint8_t *p, size_t n, int flags,
                                 void *arg)
{
    struct h2_client *c = arg;

    (void)ng;
    (void)flags;
    if (c->out.n_bytes >= c->room) {
        return NGHTTP2_ERR_WOULDBLOCK;
    }
    chunkq_add_copy(&c->out, p, n);
    return (ssize_t)n;
}

/* --- the connection --- */

static nghttp2_session *h2_client_session(struct h2_client *c)
{
    nghttp2_session_callbacks *cb;
    nghttp2_option *option;
    nghttp2_session *ng;
    int rv = nghttp2_session_callbacks_new(&cb);

    rv = rv != 0 ? rv : nghttp2_option_new(&option);
    ASSERT(rv == 0); /* Only out of memory. */
    nghttp2_session_callbacks_set_on_begin_frame_callback(cb, h2_client_on_begin_frame);
    nghttp2_session_callbacks_set_on_header_callback(cb, h2_client_on_header);
    nghttp2_session_callbacks_set_on_frame_recv_callback(cb, h2_client_on_frame);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(cb, h2_client_on_data);
    nghttp2_session_callbacks_set_on_stream_close_callback(cb, h2_client_on_stream_close);
    nghttp2_session_callbacks_set_on_invalid_frame_recv_callback(cb, h2_client_on_invalid);
    nghttp2_session_callbacks_set_error_callback2(cb, h2_client_on_error);
    nghttp2_session_callbacks_set_on_frame_send_callback(cb, h2_client_on_sent);
    nghttp2_session_callbacks_set_on_frame_not_send_callback(cb, h2_client_on_not_sent);
    nghttp2_session_callbacks_set_send_callback(cb, h2_client_on_send);
    nghttp2_session_callbacks_set_send_data_callback(cb, h2_client_send_data);
    nghttp2_option_set_no_auto_window_update(option, 1);
    nghttp2_option_set_max_send_header_block_length(option, 2 * FETCH_SEND_HEAD_MAX);
    rv = nghttp2_session_client_new2(&ng, cb, c, option);
    ASSERT(rv == 0);
    nghttp2_session_callbacks_del(cb);
    nghttp2_option_del(option);
    return ng;
}

struct h2_client *h2_client_new(const struct h2_client_ops *ops)
{
    static const nghttp2_settings_entry settings[] = {
        {NGHTTP2_SETTINGS_ENABLE_PUSH, 0},
        {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, H2_UPSTREAM_WINDOW},
        {NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, FETCH_HEAD_BYTES_MAX}};
    struct h2_client *c = mem_zalloc(sizeof *c);

    c->ops = ops;
    list_init(&c->calls);
    chunkq_init(&c->out);
    c->ng = h2_client_session(c);
    (void)nghttp2_submit_settings(c->ng, NGHTTP2_FLAG_NONE, settings, ARRAY_LEN(settings));
    (void)nghttp2_session_set_local_window_size(c->ng, NGHTTP2_FLAG_NONE, 0, H2_CONNECTION_WINDOW);
    return c;
}

void h2_client_free(struct h2_client *c)
{
    if (c == NULL) {
        return;
    }
    nghttp2_session_del(c->ng);
    while (!list_empty(&c->calls)) {
        struct h2_call *call = LIST_FIRST(&c->calls, struct h2_call, link);
        call->owner = NULL;
        h2_call_close(call, NGHTTP2_CANCEL);
    }
    chunkq_deinit(&c->out);
    mem_free(c);
}

int h2_client_recv(struct h2_client *c, struct block *block, const char *p, size_t n,
                   struct errmsg *err)
{
    ssize_t rv;

    c->block = block;
    rv = nghttp2_session_mem_recv(c->ng, (const uint8_t *)p, n);
    c->block = NULL;
    if (rv >= 0 && nghttp2_session_get_outbound_queue_size(c->ng) > H2_QUEUED_FRAMES_MAX) {
        h2_client_wrong(c, "the server provokes frames and does not read them");
        rv = NGHTTP2_ERR_FLOODED;
    }
    if (rv < 0) {
        h2_client_wrong(c, nghttp2_strerror((int)rv));
        errmsg_set(err, "HTTP/2: %s", c->why);
        return Q_EPROTO;
    }
    return 0;
}

int h2_client_send(struct h2_client *c, struct chunkq *out, size_t room, struct errmsg *err)
{
    int rv;

    c->room = room;
    rv = nghttp2_session_send(c->ng);
    chunkq_move(out, &c->out);
    if (rv != 0) {
        h2_client_wrong(c, nghttp2_strerror(rv));
        errmsg_set(err, "HTTP/2: %s", c->why);
        return Q_EPROTO;
    }
    if (h2_client_is_over(c)) {
        errmsg_set(err, "HTTP/2: %s", c->why[0] != 0 ? c->why : "the connection has ended");
    }
    return 0;
}

bool h2_client_is_over(struct h2_client *c)
{
    return nghttp2_session_want_read(c->ng) == 0 && nghttp2_session_want_write(c->ng) == 0;
}

void h2_client_fail_calls(struct h2_client *c, int status, const char *why)
{
    const struct h2_failure failure = {.status = status, .why = why};

    c->going = true;
    LIST_EACH_SAFE (it, &c->calls) {
        struct h2_call *call = LIST_ENTRY(it, struct h2_call, link);
        void *owner = call->owner;
        call->owner = NULL;
        call->arena = NULL;
        if (owner != NULL) {
            c->ops->on_fail(owner, &failure);
        }
    }
}

void h2_client_ping(struct h2_client *c)
{
    (void)nghttp2_submit_ping(c->ng, NGHTTP2_FLAG_NONE, NULL);
}

void h2_client_goodbye(struct h2_client *c)
{
    c->going = true;
    (void)nghttp2_session_terminate_session(c->ng, NGHTTP2_NO_ERROR);
}

size_t h2_client_queued_bytes(struct h2_client *c)
{
    return H2_CLIENT_FRAME_BYTES * nghttp2_session_get_outbound_queue_size(c->ng);
}

unsigned h2_client_calls(const struct h2_client *c)
{
    return c->n_calls;
}

unsigned h2_client_calls_max(struct h2_client *c)
{
    uint32_t theirs;

    if (!c->settled) {
        return 1;
    }
    theirs = nghttp2_session_get_remote_settings(c->ng, NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS);
    return theirs < H2_UPSTREAM_STREAMS_MAX ? theirs : H2_UPSTREAM_STREAMS_MAX;
}

bool h2_client_settled(const struct h2_client *c)
{
    return c->settled;
}

bool h2_client_is_going(struct h2_client *c)
{
    return c->going || nghttp2_session_check_request_allowed(c->ng) == 0 ||
           nghttp2_session_get_next_stream_id(c->ng) > H2_IDS_END;
}

bool h2_client_is_broken(const struct h2_client *c)
{
    return c->why[0] != 0;
}

bool h2_client_is_calmed(const struct h2_client *c)
{
    return c->calm;
}

bool h2_client_has_answered(const struct h2_client *c)
{
    return c->answered;
}
