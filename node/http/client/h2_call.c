/* One request and its answer on an HTTP/2 connection.
 *
 * A call lives as long as its stream: who drops it is forgotten at once, the stream goes when its
 * RST_STREAM has been sent. An answer is complete at END_STREAM, whatever the request's body is
 * doing; nghttp2 has by then compared content-length with what came. */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/limits.h"
#include "base/mem.h"
#include "node/http/client/h2_client_i.h"

static nghttp2_nv h2_nv(struct slice name, struct slice value)
{
    return (nghttp2_nv){(uint8_t *)(uintptr_t)name.p, (uint8_t *)(uintptr_t)value.p, name.n,
                        value.n, NGHTTP2_NV_FLAG_NONE};
}

/* --- the request --- */

static size_t h2_call_head(const struct h2_request *r, nghttp2_nv *nv)
{
    size_t n = 0;

    nv[n++] = h2_nv(SLICE(":method"), r->method);
    nv[n++] = h2_nv(SLICE(":scheme"), r->scheme);
    nv[n++] = h2_nv(SLICE(":authority"), r->authority);
    nv[n++] = h2_nv(SLICE(":path"), r->target);
    for (size_t i = 0; i < r->headers->n; i++) {
        const struct header *h = &r->headers->v[i];
        if (!header_is_hop_by_hop(h->name) && !slice_eq(h->name, SLICE("host")) &&
            !slice_eq(h->name, SLICE("content-length"))) {
            nv[n++] = h2_nv(h->name, h->value);
        }
    }
    if (r->body != NULL) {
        nv[n++] = h2_nv(SLICE("content-length"),
                        slice_str(arena_printf(r->arena, "%llu", (unsigned long long)r->body_n)));
    }
    return n;
}

struct h2_call *h2_call_new(struct h2_client *c, const struct h2_request *r, void *owner)
{
    nghttp2_nv *nv = arena_alloc(r->arena, (r->headers->n + 5) * sizeof *nv);
    struct h2_call *call = mem_zalloc(sizeof *call);
    nghttp2_data_provider data = {.source.ptr = call, .read_callback = h2_call_read};
    size_t n = h2_call_head(r, nv);

    call->client = c;
    call->owner = owner;
    call->arena = r->arena;
    headers_init(&call->headers, call->arena);
    chunkq_init(&call->body);
    call->body_sent = r->body == NULL;
    call->id = nghttp2_submit_request(c->ng, NULL, nv, n, r->body != NULL ? &data : NULL, call);
    if (call->id < 0) {
        c->going = true;
        mem_free(call);
        return NULL;
    }
    if (r->body != NULL) {
        chunkq_move(&call->body, r->body);
    }
    list_push_back(&c->calls, &call->link);
    c->n_calls++;
    return call;
}

ssize_t h2_call_read(nghttp2_session *ng, int32_t id, uint8_t *buf, size_t cap, uint32_t *flags,
                     nghttp2_data_source *src, void *arg)
{
    struct h2_call *call = src->ptr;
    size_t n = call->body.n_bytes < cap ? call->body.n_bytes : cap;

    (void)ng;
    (void)id;
    (void)buf;
    (void)arg;
    *flags |= NGHTTP2_DATA_FLAG_NO_COPY;
    if (n == call->body.n_bytes) {
        *flags |= NGHTTP2_DATA_FLAG_EOF;
    }
    return (ssize_t)n;
}

/* --- the answer --- */

void h2_call_refuse(struct h2_call *call, int failed, const char *why)
{
    if (call->failed == 0 && !call->ended) {
        call->failed = failed;
        call->wrong = why;
        (void)nghttp2_submit_rst_stream(call->client->ng, NGHTTP2_FLAG_NONE, call->id,
                                        NGHTTP2_CANCEL);
    }
}

int h2_call_on_header(struct h2_call *call, struct slice name, struct slice value)
{
    if (call->owner == NULL || call->failed != 0) {
        return 0;
    }
    call->head_bytes += name.n + value.n + 32;
    call->n_headers++;
    if (call->head_bytes > FETCH_HEAD_BYTES_MAX || call->n_headers > FETCH_HEADERS_MAX) {
        h2_call_refuse(call, Q_ETOOBIG, "the response headers are too large");
        return 0;
    }
    if (call->head_done) { /* Trailers. */
        if (slice_eq(name, SLICE("grpc-status")) && !slice_eq(value, SLICE("0"))) {
            h2_call_refuse(call, Q_EPROTO, "the grpc-status trailer reports a failure");
        }
        return 0;
    }
    if (slice_eq(name, SLICE(":status"))) {
        uint64_t status;
        if (scan_u64(value, 999, &status) != 0 || status < 100) {
            h2_call_refuse(call, Q_EPROTO, "the status is not a number from 100 to 999");
            return 0;
        }
        call->status = (int)status;
    } else if (!header_name_ok(name) || !header_value_ok(value)) {
        h2_call_refuse(call, Q_EPROTO, "a response header contains invalid characters");
    } else {
        headers_add(&call->headers, name, value);
    }
    return 0;
}

void h2_call_on_head_end(struct h2_call *call)
{
    struct h2_client *c = call->client;

    if (call->owner == NULL || call->failed != 0 || call->head_done) {
        return;
    }
    c->n_control = 0;
    if (call->status / 100 == 1) {
        if (++call->n_interim > FETCH_INTERIM_MAX) {
            h2_call_refuse(call, Q_EPROTO, "too many interim (1xx) responses");
        }
        call->status = 0;
        headers_init(&call->headers, call->arena);
        return;
    }
    call->head_done = true;
    c->answered = true;
    c->ops->on_head(call->owner, call->status, &call->headers);
}

/* The whole input is in one block: the piece is a slice of it. */
static bool h2_call_is_inside(const struct block *b, const char *p, size_t n)
{
    return b != NULL && p >= b->data && p + n <= b->data + b->cap;
}

void h2_call_on_data(struct h2_call *call, const char *p, size_t n)
{
    struct h2_client *c = call->client;
    struct block *copy;

    /* The connection's window never holds back one stream for another; the stream's own does. */
    (void)nghttp2_session_consume_connection(c->ng, n);
    if (call->owner == NULL || call->failed != 0 || !call->head_done || n == 0) {
        return;
    }
    c->n_control = 0;
    if (h2_call_is_inside(c->block, p, n)) {
        c->ops->on_body(call->owner, c->block, p, n);
        return;
    }
    copy = block_new(n);
    memcpy(copy->data, p, n);
    c->ops->on_body(call->owner, copy, copy->data, n);
    block_unref(copy);
}

void h2_call_taken(struct h2_call *call, size_t n)
{
    (void)nghttp2_session_consume_stream(call->client->ng, call->id, n);
}

void h2_call_on_end(struct h2_call *call)
{
    void *owner = call->owner;

    if (owner == NULL || call->failed != 0 || !call->head_done) {
        return;
    }
    call->ended = true;
    call->owner = NULL;
    call->arena = NULL;
    if (!call->body_sent) { /* It has answered without reading everything. */
        (void)nghttp2_submit_rst_stream(call->client->ng, NGHTTP2_FLAG_NONE, call->id,
                                        NGHTTP2_CANCEL);
    }
    call->client->ops->on_end(owner);
}

/* --- the end --- */

void h2_call_drop(struct h2_call *call)
{
    if (!call->ended) {
        call->owner = NULL;
        call->arena = NULL;
        (void)nghttp2_submit_rst_stream(call->client->ng, NGHTTP2_FLAG_NONE, call->id,
                                        NGHTTP2_CANCEL);
    }
}

static void h2_call_failure(const struct h2_call *call, uint32_t code, char *text, size_t cap,
                            struct h2_failure *ret)
{
    *ret = (struct h2_failure){.status = Q_ERESET, .why = text};
    if (call->failed != 0) {
        ret->status = call->failed;
        ret->why = call->wrong;
        return;
    }
    ret->unprocessed = code == NGHTTP2_REFUSED_STREAM && !call->head_done;
    ret->wants_h1 = code == NGHTTP2_HTTP_1_1_REQUIRED && !call->head_done;
    ret->calm = code == NGHTTP2_ENHANCE_YOUR_CALM;
    if (!call->was_reset && !ret->unprocessed) { /* nghttp2 did not like what came. */
        ret->status = code == NGHTTP2_NO_ERROR ? Q_ERESET : Q_EPROTO;
    }
    (void)snprintf(text, cap, "the stream was %s: %s",
                   ret->status == Q_EPROTO ? "malformed" : "reset before the response was complete",
                   nghttp2_http2_strerror(code));
}

void h2_call_close(struct h2_call *call, uint32_t code)
{
    struct h2_client *c = call->client;
    struct h2_failure failure;
    void *owner = call->owner;
    char text[128];

    list_remove(&call->link);
    c->n_calls--;
    chunkq_deinit(&call->body);
    h2_call_failure(call, code, text, sizeof text, &failure);
    mem_free(call);
    if (owner != NULL) {
        c->ops->on_fail(owner, &failure);
    }
}

bool h2_call_is_sending(const struct h2_call *call)
{
    return call->body.n_bytes > 0;
}
