/* A mock provider for script/bench that uses almost no CPU. It speaks HTTP/1.1 without TLS.
 *
 *   bench_vendor PORT ANSWER EVENTS US
 *
 * It responds with the file ANSWER. If the request body starts with `"stream": true`, it sends the
 * events in the file EVENTS one at a time, US microseconds apart. With `"brief": true` it sends
 * only the first and the last two. With `"hold": true` it sends only the first and keeps the stream
 * open until the client disconnects. With `"burst": true` it sends all events in one write, each
 * still in a chunk of its own, and with `"joined": true` without chunks. A path that starts with
 * /stream/ or /burst/ does the same as those flags, for gateways that rewrite the body. When
 * Quorate lists MCP tools, it gets `search`.
 *
 * All streams use the same delay, so a FIFO queue keeps the waiting ones in deadline order. */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "base/check.h"
#include "base/list.h"
#include "base/mem.h"

#define VENDOR_EVENTS_MAX 64
#define VENDOR_LOOK_BYTES 64 /* Flags must appear within this prefix of the body. */

struct piece {
    char *p;
    size_t n;
};

struct conn {
    int fd;
    size_t missing; /* Bytes of the request body not yet received. */
    bool inspected; /* The start of the body has been inspected. */
    bool stream, hold, brief, burst, joined;
    char list_id[VENDOR_LOOK_BYTES]; /* The id of a request for the list of tools, or "". */
    size_t next;                     /* Index of the next event to send. */
    uint64_t due_us;
    struct list link; /* Entry in vendor.waiting. */
};

struct vendor {
    int epoll, listener;
    struct piece whole, burst, joined;
    struct piece events[VENDOR_EVENTS_MAX];
    size_t n_events;
    uint64_t gap_us;
    struct list waiting;
};

static uint64_t vendor_now_us(void)
{
    struct timespec t;

    (void)clock_gettime(CLOCK_MONOTONIC, &t);
    return (uint64_t)t.tv_sec * 1000000 + (uint64_t)t.tv_nsec / 1000;
}

/* --- responses, built once at startup --- */

static struct piece vendor_file(const char *name)
{
    struct piece f = {.p = mem_alloc(1 << 20)};
    int fd = open(name, O_RDONLY | O_CLOEXEC);
    ssize_t n = fd < 0 ? -1 : read(fd, f.p, (1 << 20) - 1);

    if (n < 0) {
        perror(name);
        exit(1);
    }
    (void)close(fd);
    f.n = (size_t)n;
    f.p[f.n] = '\0';
    return f;
}

static struct piece vendor_piece(const char *head, struct piece body, const char *end)
{
    struct piece made = {.n = strlen(head) + body.n + strlen(end)};

    made.p = mem_alloc(made.n + 1);
    (void)snprintf(made.p, made.n + 1, "%s%.*s%s", head, (int)body.n, body.p, end);
    return made;
}

static void vendor_load(struct vendor *v, const char *answer, const char *events)
{
    struct piece body = vendor_file(answer), all = vendor_file(events);
    char head[256];

    (void)snprintf(
        head, sizeof head,
        "HTTP/1.1 200 OK\r\ncontent-type: application/json\r\ncontent-length: %zu\r\n\r\n", body.n);
    v->whole = vendor_piece(head, body, "");
    (void)snprintf(
        head, sizeof head,
        "HTTP/1.1 200 OK\r\ncontent-type: text/event-stream\r\ncontent-length: %zu\r\n\r\n", all.n);
    v->joined = vendor_piece(head, all, "");
    for (char *at = all.p, *end; (end = strstr(at, "\n\n")) != NULL; at = end + 2) {
        struct piece event = {at, (size_t)(end + 2 - at)};

        ASSERT(v->n_events < VENDOR_EVENTS_MAX);
        (void)snprintf(head, sizeof head, "%s%zx\r\n",
                       v->n_events > 0 ? ""
                                       : "HTTP/1.1 200 OK\r\ncontent-type: text/event-stream\r\n"
                                         "transfer-encoding: chunked\r\n\r\n",
                       event.n);
        v->events[v->n_events++] =
            vendor_piece(head, event, end[2] != '\0' ? "\r\n" : "\r\n0\r\n\r\n");
    }
    ASSERT(v->n_events > 1);
    v->burst = vendor_piece("", v->events[0], "");
    for (size_t i = 1; i < v->n_events; i++) {
        struct piece before = v->burst;

        v->burst = vendor_piece(before.p, v->events[i], "");
        mem_free(before.p);
    }
    mem_free(body.p);
    mem_free(all.p);
}

/* --- connections --- */

static void vendor_close(struct conn *c)
{
    list_remove(&c->link);
    (void)close(c->fd);
    mem_free(c);
}

static void vendor_send(struct conn *c, const struct piece *p)
{
    /* The next read detects a disconnected client. */
    ssize_t n = send(c->fd, p->p, p->n, MSG_NOSIGNAL);

    ASSERT(n < 0 || (size_t)n == p->n);
}

static void vendor_send_event(struct vendor *v, struct conn *c)
{
    vendor_send(c, &v->events[c->next]);
    c->next = c->brief && c->next == 0 ? v->n_events - 2 : c->next + 1;
    list_remove(&c->link);
    if (c->next < v->n_events && !c->hold) {
        c->due_us = vendor_now_us() + v->gap_us;
        list_push_back(&v->waiting, &c->link);
    }
}

static void vendor_send_tools(struct conn *c)
{
    char body[256], text[512];
    const int n = snprintf(body, sizeof body,
                           "{\"jsonrpc\":\"2.0\",\"id\":\"%s\",\"result\":{\"tools\":"
                           "[{\"name\":\"search\",\"inputSchema\":{\"type\":\"object\"}}]}}",
                           c->list_id);

    (void)snprintf(
        text, sizeof text,
        "HTTP/1.1 200 OK\r\ncontent-type: application/json\r\ncontent-length: %d\r\n\r\n%s", n,
        body);
    vendor_send(c, &(struct piece){text, strlen(text)});
}

static void vendor_respond(struct vendor *v, struct conn *c)
{
    if (c->list_id[0] != '\0') {
        vendor_send_tools(c);
    } else if (c->joined) {
        vendor_send(c, &v->joined);
    } else if (c->burst) {
        vendor_send(c, &v->burst);
    } else if (c->stream) {
        c->next = 0;
        vendor_send_event(v, c);
    } else {
        vendor_send(c, &v->whole);
    }
}

/* Reads the content length from the request head and returns the start of the body. */
static char *vendor_begin(struct conn *c, char *text)
{
    char *body = strstr(text, "\r\n\r\n"), *length = strcasestr(text, "\r\ncontent-length:");

    ASSERT(body != NULL && length != NULL && length < body);
    c->missing = strtoul(length + 17, NULL, 10);
    c->inspected = false;
    c->stream = strncmp(text, "POST /stream/", 13) == 0;
    c->burst = strncmp(text, "POST /burst/", 12) == 0;
    return body + 4;
}

/* Returns whether the flag @what appears at the start of the request body. */
static bool vendor_has_flag(const char *body, const char *what)
{
    return memmem(body, strnlen(body, VENDOR_LOOK_BYTES), what, strlen(what)) != NULL;
}

static void vendor_read_flags(struct conn *c, const char *body)
{
    c->stream = c->stream || vendor_has_flag(body, "\"stream\": true");
    c->burst = c->burst || vendor_has_flag(body, "\"burst\": true");
    c->joined = vendor_has_flag(body, "\"joined\": true");
    c->hold = vendor_has_flag(body, "\"hold\": true");
    c->brief = vendor_has_flag(body, "\"brief\": true");
    c->list_id[0] = '\0';
    if (vendor_has_flag(body, "\"id\":\"quorate-")) {
        const char *id = strstr(body, "quorate-");
        (void)snprintf(c->list_id, sizeof c->list_id, "%.*s", (int)strcspn(id, "\""), id);
    }
    c->inspected = true;
}

static void vendor_read(struct vendor *v, struct conn *c)
{
    static char text[1 << 18];
    ssize_t n = recv(c->fd, text, sizeof text - 1, 0);
    char *body = text;

    if (n < 0 && errno == EAGAIN) {
        return;
    }
    if (n <= 0) {
        vendor_close(c);
        return;
    }
    text[n] = '\0';
    if (c->missing == 0 && strncmp(text, "POST ", 5) != 0) { /* LiteLLM asks for the models. */
        static char missing[] = "HTTP/1.1 404 Not Found\r\ncontent-length: 0\r\n\r\n";

        vendor_send(c, &(struct piece){missing, sizeof missing - 1});
        return;
    }
    if (c->missing == 0) {
        body = vendor_begin(c, text);
    }
    if (!c->inspected && *body != '\0') {
        vendor_read_flags(c, body);
    }
    ASSERT((size_t)(text + n - body) <= c->missing);
    c->missing -= (size_t)(text + n - body);
    if (c->missing == 0) {
        vendor_respond(v, c);
    }
}

static void vendor_accept(struct vendor *v)
{
    int fd = accept4(v->listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC), one = 1;
    struct conn *c;
    struct epoll_event e = {.events = EPOLLIN};

    if (fd < 0) {
        return;
    }
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one);
    c = mem_zalloc(sizeof *c);
    c->fd = fd;
    list_init(&c->link);
    e.data.ptr = c;
    ASSERT(epoll_ctl(v->epoll, EPOLL_CTL_ADD, fd, &e) == 0);
}

static void vendor_listen(struct vendor *v, uint16_t port)
{
    struct sockaddr_in a = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
    struct epoll_event e = {.events = EPOLLIN, .data = {.ptr = NULL}};
    int one = 1;

    v->listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    (void)setsockopt(v->listener, SOL_SOCKET, SO_REUSEADDR, &one, sizeof one);
    if (bind(v->listener, (struct sockaddr *)&a, sizeof a) != 0 || listen(v->listener, 4096) != 0) {
        perror("bench_vendor");
        exit(1);
    }
    v->epoll = epoll_create1(EPOLL_CLOEXEC);
    ASSERT(epoll_ctl(v->epoll, EPOLL_CTL_ADD, v->listener, &e) == 0);
}

/* Sends the events that are due. Returns the milliseconds until the next, or -1 if none waits. */
static int vendor_send_due(struct vendor *v)
{
    uint64_t now_us = vendor_now_us();

    while (!list_empty(&v->waiting)) {
        struct conn *c = LIST_FIRST(&v->waiting, struct conn, link);

        if (c->due_us > now_us) {
            return (int)((c->due_us - now_us + 999) / 1000);
        }
        vendor_send_event(v, c);
    }
    return -1;
}

int main(int argc, char **argv)
{
    struct vendor v = {.n_events = 0};
    struct epoll_event ready[256];

    if (argc != 5) {
        (void)fprintf(stderr, "usage: bench_vendor PORT ANSWER EVENTS US\n");
        return 2;
    }
    list_init(&v.waiting);
    v.gap_us = strtoul(argv[4], NULL, 10);
    vendor_load(&v, argv[2], argv[3]);
    vendor_listen(&v, (uint16_t)strtoul(argv[1], NULL, 10));
    for (;;) {
        int n = epoll_wait(v.epoll, ready, ARRAY_LEN(ready), vendor_send_due(&v));

        for (int i = 0; i < n; i++) {
            if (ready[i].data.ptr == NULL) {
                vendor_accept(&v);
            } else {
                vendor_read(&v, ready[i].data.ptr);
            }
        }
    }
}
