/* Writing HTTP/1.1 heads and chunks. */
#include <string.h>

#include "base/check.h"
#include "base/http/h1.h"

/* What a head needs beside its start line's variable parts and the caller's headers. */
#define HEAD_FIXED_BYTES 160
/* A body up to this size is copied into one block with its chunk's framing. */
#define CHUNK_COPY_BYTES_MAX 1000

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

static char *h1_put_header(char *to, struct slice name, struct slice value)
{
    char *copy = slice_put(slice_put(to, name), SLICE(": "));

    to = slice_put(slice_put(copy, value), SLICE("\r\n"));
    if (header_is_printable(value) || header_value_ok(value)) {
        return to;
    }
    for (size_t i = 0; i < value.n; i++) { /* No value ends a line. */
        copy[i] = (unsigned char)copy[i] < ' ' ? ' ' : copy[i];
    }
    return to;
}

static char *h1_put_headers(char *to, const struct headers *h)
{
    for (size_t i = 0; h != NULL && i < h->n; i++) {
        if (!h1_is_framing(h->v[i].name)) {
            to = h1_put_header(to, h->v[i].name, h->v[i].value);
        }
    }
    return to;
}

static char *h1_put_framing(char *to, enum h1_framing f, uint64_t length)
{
    switch (f) {
    case H1_NO_BODY:
        return to;
    case H1_LENGTH:
        return slice_put(slice_put_u64(slice_put(to, SLICE("content-length: ")), length),
                         SLICE("\r\n"));
    case H1_CHUNKED:
        return slice_put(to, SLICE("transfer-encoding: chunked\r\n"));
    }
    UNREACHABLE();
}

/* Returns a block that is large enough for a head with @h and @more bytes of other text. */
static struct block *h1_head_block(const struct headers *h, size_t more)
{
    for (size_t i = 0; h != NULL && i < h->n; i++) {
        more += h->v[i].name.n + h->v[i].value.n + sizeof ": \r\n" - 1;
    }
    return block_new(HEAD_FIXED_BYTES + more);
}

/* Ends the text in @b with a line break at @to, and gives the block to @out. */
static void h1_write_out(struct chunkq *out, struct block *b, char *to)
{
    to = slice_put(to, SLICE("\r\n"));
    chunkq_add(out, b, b->data, (size_t)(to - b->data));
    block_unref(b);
}

void h1_write_request(struct chunkq *out, struct slice method, struct slice target,
                      const struct headers *h, enum h1_framing f, uint64_t length)
{
    struct block *b = h1_head_block(h, method.n + target.n);
    char *to = slice_put(slice_put(b->data, method), SLICE(" "));

    to = slice_put(slice_put(to, target), SLICE(" HTTP/1.1\r\n"));
    h1_write_out(out, b, h1_put_framing(h1_put_headers(to, h), f, length));
}

void h1_write_response(struct chunkq *out, int status, const struct headers *h, enum h1_framing f,
                       uint64_t length, const char *connection, struct slice date)
{
    struct slice reason = slice_str(http_reason(status));
    struct block *b =
        h1_head_block(h, reason.n + date.n + (connection != NULL ? strlen(connection) : 0));
    char *to = slice_put_u64(slice_put(b->data, SLICE("HTTP/1.1 ")), (uint64_t)status);

    to = slice_put(slice_put(slice_put(to, SLICE(" ")), reason), SLICE("\r\n"));
    to = slice_put(slice_put(h1_put_headers(to, h), SLICE("date: ")), date);
    to = h1_put_framing(slice_put(to, SLICE("\r\n")), f, length);
    if (status == 101) {
        to = slice_put(to, SLICE("upgrade: websocket\r\n"));
    }
    if (connection != NULL) {
        to = slice_put(slice_put(to, SLICE("connection: ")), slice_str(connection));
        to = slice_put(to, SLICE("\r\n"));
    }
    h1_write_out(out, b, to);
}

/* Each event of a stream comes by here: no printf. */
void h1_write_chunk(struct chunkq *out, struct chunkq *body)
{
    char line[2 * sizeof(size_t) + 2];
    size_t at = sizeof line, n = body->n_bytes;

    if (n == 0) {
        return;
    }
    line[--at] = '\n';
    line[--at] = '\r';
    for (size_t v = n; v > 0; v >>= 4) {
        line[--at] = "0123456789abcdef"[v & 15];
    }
    if (n <= CHUNK_COPY_BYTES_MAX) {
        struct block *b = block_new(sizeof line + n + 2);
        char *to = slice_put(b->data, slice_of(line + at, sizeof line - at));
        h1_write_out(out, b, to + chunkq_peek(body, 0, to, n));
        chunkq_deinit(body);
        return;
    }
    chunkq_add_copy(out, line + at, sizeof line - at);
    chunkq_move(out, body);
    chunkq_add_copy(out, "\r\n", 2);
}

void h1_write_last_chunk(struct chunkq *out, const struct headers *trailers)
{
    struct block *b = h1_head_block(trailers, 0);

    h1_write_out(out, b, h1_put_headers(slice_put(b->data, SLICE("0\r\n")), trailers));
}
