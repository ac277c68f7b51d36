#include "node/admin/api/adapter/relay.h"

#include "base/limits.h"
#include "base/mem.h"
#include "node/admin/api/adapter/adapter.h"
#include "node/http/server/subrequest.h"
#include "node/pipeline/request/worker.h"

struct relay {
    struct letter letter, leaving;
    struct subrequest *inner; /* Only the admin API's worker uses it. */
    struct forward_host host;
    const bool *is_stopping;
    /* Only the client's worker uses these three. */
    struct exchange *exchange; /* NULL once the client has left. */
    bool is_away, is_leaving;  /* Whether `letter` and `leaving` are with other threads. */
    struct req_worker *worker;
    struct arena arena;
    struct exchange_request request;
    struct buf body, response;
    struct headers headers;
    int status;
};

static void relay_free(struct relay *r)
{
    struct req_worker *w = r->worker;

    mem_wipe(r->body.p, r->body.n);
    mem_wipe(r->response.p, r->response.n);
    buf_deinit(&r->body);
    buf_deinit(&r->response);
    arena_deinit(&r->arena);
    mem_free(r);
    w->n_background--;
    req_worker_check_idle(w);
}

static void relay_free_if_idle(struct relay *r)
{
    if (!r->is_away && !r->is_leaving) {
        relay_free(r);
    }
}

static void relay_respond(struct letter *l)
{
    struct relay *r = CONTAINER_OF(l, struct relay, letter);
    struct buf response = r->response;

    r->is_away = false;
    if (r->exchange == NULL) {
        relay_free_if_idle(r);
        return;
    }
    if (r->request.only_authenticates && r->status == 204) {
        r->request.only_authenticates = false;
        r->status = 0;
        headers_init(&r->headers, &r->arena);
        exchange_set_authenticated(r->exchange, MANAGEMENT_BODY_BYTES_MAX);
        return;
    }
    headers_add_str(&r->headers, "cache-control", "no-store");
    buf_init(&r->response, 0); /* A slow client holds only the exchange's copy. */
    exchange_reply(r->exchange, r->status, "application/json", buf_slice(&response), &r->headers);
    mem_wipe(response.p, response.n);
    buf_deinit(&response);
}

static void relay_send(struct relay *r, struct mailbox *to, void (*deliver)(struct letter *l))
{
    r->letter.deliver = deliver;
    mailbox_send(to, &r->letter);
}

static void relay_fail(struct relay *r, int status, const char *code, const char *message)
{
    r->status = status;
    adapter_write_error(&r->response, r->request.path, status, code, message);
    relay_send(r, r->worker->mailbox, relay_respond);
}

static void relay_on_head(void *owner, int status, const struct headers *h)
{
    struct relay *r = owner;

    r->status = status;
    for (size_t i = 0; i < h->n; i++) {
        if (litellm_matches("x-* retry-after www-authenticate", h->v[i].name)) {
            headers_add(&r->headers, h->v[i].name, h->v[i].value);
        }
    }
}

static void relay_on_end(void *owner, int status, struct slice body)
{
    struct relay *r = owner;
    const struct forward_host host = r->host;

    r->inner = NULL;
    if (status == 0) {
        relay_fail(r, 500, "internal_error", "The response is too large. Ask for less at a time.");
    } else {
        buf_add_slice(&r->response, body);
        relay_send(r, r->worker->mailbox, relay_respond);
    }
    host.hold(host.arg, false);
}

static void relay_run(struct letter *l)
{
    struct relay *r = CONTAINER_OF(l, struct relay, letter);

    r->host.hold(r->host.arg, true);
    r->inner = subrequest_replay(r->host.admin, &r->request, buf_slice(&r->body), relay_on_head,
                                 relay_on_end, r);
}

static void relay_on_raft(struct letter *l)
{
    struct relay *r = CONTAINER_OF(l, struct relay, letter);

    if (r->body.full) {
        relay_fail(r, 413, "request_too_large", "The request body is larger than 256 KiB.");
    } else if (*r->is_stopping) {
        relay_fail(r, 503, "draining", "This node is shutting down. Retry on another node.");
    } else {
        relay_send(r, r->host.worker, relay_run);
    }
}

/* The news that the client has left takes the request's path, so that it cannot overtake it. */
static void relay_on_left(struct letter *l)
{
    struct relay *r = CONTAINER_OF(l, struct relay, leaving);

    r->is_leaving = false;
    relay_free_if_idle(r);
}

static void relay_cancel(struct letter *l)
{
    struct relay *r = CONTAINER_OF(l, struct relay, leaving);

    if (r->inner != NULL) {
        subrequest_cancel(r->inner);
        relay_on_end(r, 499, SLICE(""));
    }
    l->deliver = relay_on_left;
    mailbox_send(r->worker->mailbox, l);
}

static void relay_leave_on_raft(struct letter *l)
{
    const struct relay *r = CONTAINER_OF(l, struct relay, leaving);

    l->deliver = *r->is_stopping ? relay_on_left : relay_cancel;
    mailbox_send(*r->is_stopping ? r->worker->mailbox : r->host.worker, l);
}

static bool relay_is_reading(const struct relay *r)
{
    return !r->is_away && r->status == 0;
}

static void relay_on_body(struct exchange *e, struct block *block, const char *p, size_t n)
{
    struct relay *r = exchange_owner(e);

    (void)block;
    if (relay_is_reading(r)) {
        buf_add(&r->body, p, n);
    }
}

static void relay_on_request_end(struct exchange *e)
{
    struct relay *r = exchange_owner(e);

    if (relay_is_reading(r)) {
        r->is_away = true;
        relay_send(r, r->host.raft_mailbox, relay_on_raft);
    }
}

static void relay_on_body_too_large(struct exchange *e)
{
    struct relay *r = exchange_owner(e);

    r->body.full = true;
    relay_on_request_end(e);
}

static void relay_on_writable(struct exchange *e)
{
    (void)e; /* The response is sent in one piece. */
}

static void relay_on_close(struct exchange *e, int status)
{
    struct relay *r = exchange_owner(e);

    (void)status;
    r->exchange = NULL;
    if (r->is_away && slice_eq(r->request.method, SLICE("GET"))) { /* A write runs to its end. */
        r->is_leaving = true;
        r->leaving.deliver = relay_leave_on_raft;
        mailbox_send(r->host.raft_mailbox, &r->leaving);
    }
    relay_free_if_idle(r);
}

/* These clients write a space as a plus, which the admin API takes literally. */
static struct slice relay_copy_query(struct arena *a, struct slice query)
{
    char *const text = arena_alloc(a, 3 * query.n + 1), *end = text;

    for (const char *at = query.p; at < query.p + query.n; at++) {
        end = *at == '+' ? stpcpy(end, "%20") : mempcpy(end, at, 1);
    }
    return slice_of(text, (size_t)(end - text));
}

void adapter_relay(struct exchange *e, struct req_worker *w, const struct forward_host *host,
                   const bool *is_stopping)
{
    static const struct exchange_ops ops = {relay_on_body, relay_on_request_end,
                                            relay_on_body_too_large, relay_on_writable,
                                            relay_on_close};
    const struct exchange_request *q = exchange_request(e);
    const struct view *view = gov_view(w->gov);
    struct relay *r = mem_alloc(sizeof *r);
    struct arena *a = &r->arena;

    *r = (struct relay){.host = *host, .is_stopping = is_stopping, .exchange = e, .worker = w};
    arena_init(a, NULL);
    buf_init(&r->body, MANAGEMENT_BODY_BYTES_MAX);
    buf_init(&r->response, UPSTREAM_JSON_BYTES_MAX);
    headers_init(&r->headers, a);
    r->request = (struct exchange_request){
        .method = arena_slice(a, q->method),
        .path = slice_str(arena_join(a, SLICE("/admin/v1/adapter"), q->path)),
        .query = relay_copy_query(a, q->query),
        .authority = SLICE(""),
        .peer_addr = arena_strdup(a, q->client_ip),
        .client_ip = arena_slice(a, q->client_ip),
        .only_authenticates = !exchange_is_authenticated(e)};
    headers_init(&r->request.headers, a);
    for (size_t i = 0; i < q->headers.n; i++) {
        headers_add(&r->request.headers, q->headers.v[i].name, q->headers.v[i].value);
    }
    w->n_background++;
    r->is_away = true;
    if (view == NULL) {
        relay_fail(r, 503, "not_ready", "This node has not joined its cluster yet.");
    } else if (!view_management(view)->serve) {
        relay_fail(r, 403, "forbidden", ADAPTER_IS_OFF);
    } else if (!exchange_is_protected(e)) {
        relay_fail(r, 403, "forbidden",
                   "Management needs TLS, loopback, or a proxy that is listed in trusted_proxies.");
    } else if (r->request.only_authenticates) { /* It travels twice: first without its body. */
        relay_send(r, r->host.raft_mailbox, relay_on_raft);
    } else {
        r->is_away = false;
    }
    if (r->is_away) {
        exchange_defer_body(e);
    }
    exchange_accept(e, &ops, r);
}
