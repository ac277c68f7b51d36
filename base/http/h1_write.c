/* Writing HTTP/1.1 heads and chunks. */
#include <string.h>

#include "base/check.h"
#include "base/http/h1.h"

#define HEAD_BYTES_FIRST 1024
#define HEAD_BYTES_CAP   (256u << 10)

const char *http_reason(int status)
{
    switch (status) {
    case 100:
        return "Continue";
    case 101:
        return "Switching Protocols";
    case 200:
        return "OK";
    case 201:
        return "Created";
    case 202:
        return "Accepted";
    case 204:
        return "No Content";
    case 304:
        return "Not Modified";
    case 400:
        return "Bad Request";
    case 401:
        return "Unauthorized";
    case 402:
        return "Payment Required";
    case 403:
        return "Forbidden";
    case 404:
        return "Not Found";
    case 405:
        return "Method Not Allowed";
    case 408:
        return "Request Timeout";
    case 409:
        return "Conflict";
    case 412:
        return "Precondition Failed";
    case 413:
        return "Content Too Large";
    case 414:
        return "URI Too Long";
    case 415:
        return "Unsupported Media Type";
    case 422:
        return "Unprocessable Content";
    case 429:
        return "Too Many Requests";
    case 431:
        return "Request Header Fields Too Large";
    case 500:
        return "Internal Server Error";
    case 501:
        return "Not Implemented";
    case 502:
        return "Bad Gateway";
    case 503:
        return "Service Unavailable";
    case 504:
        return "Gateway Timeout";
    case 529:
        return "Overloaded";
    default:
        return "Status";
    }
}

/* Framing belongs to the writer. */
static bool h1_is_framing(struct slice name)
{
    return slice_eq(name, SLICE("content-length")) || header_is_hop_by_hop(name);
}

static char *h1_put(char *to, struct slice s)
{
    if (s.n > 0) {
        memcpy(to, s.p, s.n);
    }
    return to + s.n;
}

static void h1_write_header(struct buf *b, const struct header *h)
{
    size_t n = h->name.n + h->value.n + 4;
    char *p = buf_reserve(b, n), *value;

    if (p == NULL) {
        return;
    }
    value = h1_put(h1_put(p, h->name), SLICE(": "));
    (void)h1_put(h1_put(value, h->value), SLICE("\r\n"));
    b->n += n;
    if (header_value_ok(h->value)) {
        return;
    }
    for (size_t i = 0; i < h->value.n; i++) { /* The last door: no value ends a line. */
        value[i] = (unsigned char)value[i] < ' ' ? ' ' : value[i];
    }
}

static void h1_write_headers(struct buf *b, const struct headers *h)
{
    for (size_t i = 0; h != NULL && i < h->n; i++) {
        if (!h1_is_framing(h->v[i].name)) {
            h1_write_header(b, &h->v[i]);
        }
    }
}

static void h1_write_number(struct buf *b, uint64_t v)
{
    char text[SLICE_U64_BYTES];

    buf_add_slice(b, slice_u64(v, text));
}

static void h1_write_framing(struct buf *b, enum h1_framing f, uint64_t length)
{
    switch (f) {
    case H1_NO_BODY:
        break;
    case H1_LENGTH:
        buf_add_str(b, "content-length: ");
        h1_write_number(b, length);
        buf_add(b, "\r\n", 2);
        break;
    case H1_CHUNKED:
        buf_add_str(b, "transfer-encoding: chunked\r\n");
        break;
    }
}

static void h1_write_out(struct chunkq *out, struct buf *b)
{
    ASSERT(!b->full);
    chunkq_add_copy(out, b->p, b->n);
    buf_deinit(b);
}

void h1_write_request(struct chunkq *out, struct slice method, struct slice target,
                      const struct headers *h, enum h1_framing f, uint64_t length)
{
    struct buf b;

    buf_init(&b, HEAD_BYTES_CAP);
    (void)buf_reserve(&b, HEAD_BYTES_FIRST);
    buf_add_slice(&b, method);
    buf_add(&b, " ", 1);
    buf_add_slice(&b, target);
    buf_add(&b, " HTTP/1.1\r\n", 11);
    h1_write_headers(&b, h);
    h1_write_framing(&b, f, length);
    buf_add(&b, "\r\n", 2);
    h1_write_out(out, &b);
}

void h1_write_response(struct chunkq *out, int status, const struct headers *h, enum h1_framing f,
                       uint64_t length, const char *connection)
{
    struct buf b;

    buf_init(&b, HEAD_BYTES_CAP);
    (void)buf_reserve(&b, HEAD_BYTES_FIRST);
    buf_add_str(&b, "HTTP/1.1 ");
    h1_write_number(&b, (uint64_t)status);
    buf_add(&b, " ", 1);
    buf_add_str(&b, http_reason(status));
    buf_add(&b, "\r\n", 2);
    h1_write_headers(&b, h);
    h1_write_framing(&b, f, length);
    if (status == 101) {
        buf_add_str(&b, "upgrade: websocket\r\n");
    }
    if (connection != NULL) {
        buf_add_str(&b, "connection: ");
        buf_add_str(&b, connection);
        buf_add(&b, "\r\n", 2);
    }
    buf_add(&b, "\r\n", 2);
    h1_write_out(out, &b);
}

/* Each event of a stream comes by here: no printf. */
void h1_write_chunk(struct chunkq *out, struct chunkq *body)
{
    char line[2 * sizeof(size_t) + 2];
    size_t at = sizeof line;

    if (chunkq_empty(body)) {
        return;
    }
    line[--at] = '\n';
    line[--at] = '\r';
    for (size_t v = body->n_bytes; v > 0; v >>= 4) {
        line[--at] = "0123456789abcdef"[v & 15];
    }
    chunkq_add_copy(out, line + at, sizeof line - at);
    chunkq_move(out, body);
    chunkq_add_copy(out, "\r\n", 2);
}

void h1_write_last_chunk(struct chunkq *out, const struct headers *trailers)
{
    struct buf b;

    buf_init(&b, HEAD_BYTES_CAP);
    buf_add_str(&b, "0\r\n");
    h1_write_headers(&b, trailers);
    buf_add(&b, "\r\n", 2);
    h1_write_out(out, &b);
}
