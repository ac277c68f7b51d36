/* A client connection to the HTTP server: HTTP/1.1, HTTP/2 with prior knowledge, and WebSocket.
 * The bytes arrive through a socket pair. Every request that the handler accepts must be closed
 * exactly once, and no callback may follow that. A kept request must outlive its connection.
 *
 * Input: the size of each write (0: all at once), a byte of options, then the client's bytes. The
 * second character of a request's path selects what the handler does. */
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/check.h"
#include "base/mem.h"
#include "base/net/loop_i.h"
#include "node/http/server/session.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

#define OPTION_CORS  1
#define OPTION_LEAVE 2 /* Halfway through, the server asks clients to reconnect elsewhere. */
#define OPTION_DRAIN 4 /* Halfway through, the server drains. */

#define BODY_BYTES_MAX 256
#define WRITES_MAX     64

struct request {
    struct exchange *exchange;
    char action;
    bool answered;
};

static struct loop *loop;
static size_t n_open; /* Requests and WebSocket connections that have not been closed. */

static struct exchange *kept; /* The last one that was closed. */
static uint64_t kept_hash;

static uint64_t hash_request(struct exchange *e)
{
    const struct exchange_request *q = exchange_request(e);
    const struct slice parts[] = {q->method, q->path, q->query, q->authority, q->client_ip};
    uint64_t hash = 0;

    for (size_t i = 0; i < ARRAY_LEN(parts); i++) {
        hash = slice_hash(parts[i], hash);
    }
    for (size_t i = 0; i < q->headers.n; i++) {
        hash = slice_hash(q->headers.v[i].name, slice_hash(q->headers.v[i].value, hash));
    }
    return hash;
}

static void free_kept(void)
{
    if (kept != NULL) {
        ASSERT(hash_request(kept) == kept_hash);
        exchange_free(kept);
        kept = NULL;
    }
}

static void reply(struct request *r, int status)
{
    struct headers trailers;

    if (r->answered) {
        return;
    }
    r->answered = true;
    if (!exchange_responded(r->exchange)) {
        exchange_reply(r->exchange, status, "text/plain", SLICE("done"), NULL);
    } else if (r->action == 'a') {
        exchange_abort(r->exchange);
    } else {
        headers_init(&trailers, exchange_arena(r->exchange));
        headers_add_str(&trailers, "x-trailer", "1");
        exchange_end(r->exchange, &trailers);
    }
}

static void on_body(struct exchange *e, struct block *block, const char *p, size_t n)
{
    struct request *r = exchange_owner(e);
    struct chunkq echo;

    if (exchange_responded(e) && !r->answered) {
        chunkq_init(&echo);
        chunkq_add(&echo, block, p, n);
        (void)exchange_send(e, &echo);
        chunkq_deinit(&echo);
    }
}

static void on_request_end(struct exchange *e)
{
    struct request *r = exchange_owner(e);

    if (r->action != 'h') {
        reply(r, 200);
    }
}

static void on_body_too_large(struct exchange *e)
{
    reply(exchange_owner(e), 413);
}

static void on_writable(struct exchange *e)
{
    ASSERT(exchange_responded(e));
}

static void on_close(struct exchange *e, int status)
{
    struct request *r = exchange_owner(e);

    ASSERT(status <= 0 && n_open > 0);
    n_open--;
    free_kept();
    exchange_keep(e);
    kept = e;
    kept_hash = hash_request(e);
    mem_free(r);
}

/* A message is echoed ("s..."), waits for a request to end ("l..."), or becomes a request. */
static enum ws_action on_message(void *arg, struct slice text, struct buf *out, void **ret_turn)
{
    size_t *n_in_flight = arg;

    if (slice_starts(text, SLICE("l")) && *n_in_flight > 0) {
        return WS_ACTION_DEFER;
    }
    buf_add_slice(out, text);
    if (slice_starts(text, SLICE("s"))) {
        return WS_ACTION_REPLY;
    }
    *ret_turn = n_in_flight;
    (*n_in_flight)++;
    return WS_ACTION_REQUEST;
}

static void on_event(void *arg, void *turn, struct slice name, struct slice data, struct buf *out)
{
    ASSERT(arg == turn);
    buf_add_slice(out, name);
    buf_add_slice(out, data);
}

static void on_response(void *arg, void *turn, int status, struct slice body, struct buf *out)
{
    ASSERT(arg == turn && status >= 200);
    buf_add_slice(out, body);
}

static void on_turn_end(void *arg, void *turn)
{
    size_t *n_in_flight = arg;

    ASSERT(arg == turn && *n_in_flight > 0);
    (*n_in_flight)--;
}

static void on_websocket_close(void *arg)
{
    size_t *n_in_flight = arg;

    ASSERT(*n_in_flight == 0 && n_open > 0);
    n_open--;
    mem_free(n_in_flight);
}

/* Actions: 'r' replies before the body, 'e' echoes it as a stream, 'a' aborts that stream, 'p'
 * pauses after each piece, 'h' never replies. Any other replies after the body. */
static void on_request(struct exchange *e, void *arg)
{
    static const struct exchange_ops ops = {on_body, on_request_end, on_body_too_large, on_writable,
                                            on_close};
    static const struct ws_ops websocket_ops = {.on_message = on_message,
                                                .on_event = on_event,
                                                .on_answer = on_response,
                                                .on_turn_end = on_turn_end,
                                                .on_close = on_websocket_close};
    const struct exchange_request *q = exchange_request(e);
    struct request *r = mem_zalloc(sizeof *r);
    struct headers h;

    (void)arg;
    r->exchange = e;
    r->action = q->path.n > 1 ? q->path.p[1] : '/';
    n_open++;
    exchange_accept(e, &ops, r);
    headers_init(&h, exchange_arena(e));
    if (exchange_can_upgrade(q)) {
        r->answered = true;
        n_open++;
        exchange_upgrade(e, &h, &websocket_ops, mem_zalloc(sizeof(size_t)));
    } else if (r->action == 'r') {
        exchange_defer_body(e);
        reply(r, 403); /* A 401 would wait for the throttle. */
    } else if (r->action == 'd') {
        exchange_defer_body(e); /* Its credential is never decided. */
    } else if (r->action == 'e' || r->action == 'a') {
        headers_add_str(&h, "content-type", "text/event-stream");
        exchange_respond(e, 200, &h, -1);
    }
}

static void stop_loop(struct loop_task *task)
{
    (void)task;
    loop_stop(loop);
}

/* Runs a few turns of the loop without waiting, and discards what the server writes. */
static void run_loop(int client)
{
    struct loop_task stop;
    char response[4096];

    for (int turn = 0; turn < 2; turn++) {
        loop_task_init(&stop, stop_loop);
        loop_at_next_turn(loop, &stop);
        loop_run(loop);
    }
    while (recv(client, response, sizeof response, 0) > 0) {
    }
}

static void on_drained(struct serve *server, void *arg)
{
    (void)arg;
    ASSERT(server->n_sessions == 0);
}

static void on_server_closed(void *arg)
{
    *(bool *)arg = true;
}

/* serve_start() would also listen on a port. */
static struct serve *new_server(uint8_t options)
{
    static const char *const origins[] = {"http://localhost"};
    struct serve *server = mem_zalloc(sizeof *server);

    server->cfg = (struct serve_cfg){.loop = loop,
                                     .body_bytes_max = BODY_BYTES_MAX,
                                     .cors = {origins, (options & OPTION_CORS) != 0},
                                     .on_request = on_request};
    list_init(&server->sessions);
    timer_init(&server->drain_timer, loop, NULL);
    timer_init(&server->trim_timer, loop, NULL);
    timer_init(&server->overflow_timer, loop, NULL);
    session_memory_init(server);
    return server;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    struct serve *server;
    bool closed = false;
    size_t piece;
    int fds[2];

    if (n < 3) {
        return 0;
    }
    piece = data[0] == 0 ? n : data[0] + n / WRITES_MAX;
    loop = loop_new(clock_system());
    server = new_server(data[1]);
    ASSERT(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds) == 0);
    (void)session_accept(server, fds[0]);
    for (size_t at = 2; at < n && server->n_sessions > 0; at += piece) {
        (void)send(fds[1], data + at, n - at < piece ? n - at : piece, MSG_NOSIGNAL);
        run_loop(fds[1]);
        if (at + piece > n / 2 && !server->leaving && (data[1] & OPTION_DRAIN) != 0) {
            serve_drain(server, 60000, on_drained, NULL);
        } else if (at + piece > n / 2 && !server->leaving && (data[1] & OPTION_LEAVE) != 0) {
            serve_leave(server);
        }
    }
    (void)shutdown(fds[1], SHUT_WR);
    run_loop(fds[1]);
    serve_close(server, on_server_closed, &closed);
    while (!closed) {
        run_loop(fds[1]);
    }
    ASSERT(n_open == 0);
    free_kept();
    (void)close(fds[1]);
    loop_free(loop);
    return 0;
}
