/* HTTP/1.1 parsing by llhttp in strict mode. What llhttp lets pass and we do not is checked when
 * the head is complete. */
#include "base/http/h1.h"

#include <llhttp.h>
#include <string.h>

#include "base/check.h"
#include "base/limits.h"
#include "base/mem.h"

#define LENGTH_MAX       (1ll << 53)
#define H1_TRAILER_BYTES 16 /* What the arena may add to the name of a trailer. */

struct h1 {
    llhttp_t parser;
    bool is_request, no_body, begun, ended, trailers;
    struct h1_limits limits;
    const struct h1_ops *ops;
    void *owner;
    struct arena *arena;
    struct h1_head head;
    /* The target, name or value that is being read. It stays where it was received, unless the
     * input ends inside it: then it is collected in @split. */
    struct slice token;
    struct buf split;
    size_t head_n;             /* The bytes of all tokens so far. */
    struct slice target, name; /* In the arena. @name is of the header whose value comes next. */
    struct block *block;       /* Of the bytes being parsed. */
    int error_code;
    const char *error; /* Static; NULL if there is none. */
};

/* The headers that are checked when the head is complete. */
struct h1_control {
    struct slice host, length, coding, expect; /* The first of each name. */
    unsigned n_host, n_length, n_transfer;
};

static int h1_refuse(struct h1 *p, int code, const char *why)
{
    p->error_code = code;
    p->error = why;
    return HPE_USER;
}

static void h1_token_keep(struct h1 *p)
{
    buf_add_slice(&p->split, p->token);
    p->token = SLICE("");
}

static int h1_on_token(llhttp_t *parser, const char *s, size_t n)
{
    struct h1 *p = parser->data;

    p->head_n += n;
    if (p->head_n > p->limits.head_bytes) {
        return h1_refuse(p, Q_ETOOBIG, "the head is too large");
    }
    if (p->token.n == 0 && p->split.n == 0) {
        p->token = slice_of(s, n);
        return 0;
    }
    h1_token_keep(p);
    buf_add(&p->split, s, n);
    return 0;
}

/* Returns the token that has ended. It is valid until the next one begins. */
static struct slice h1_token_take(struct h1 *p)
{
    struct slice token = p->split.n > 0 ? buf_slice(&p->split) : p->token;

    buf_clear(&p->split);
    p->token = SLICE("");
    return token;
}

static int h1_on_begin(llhttp_t *parser)
{
    struct h1 *p = parser->data;

    p->begun = true;
    p->trailers = false;
    p->head_n = 0;
    p->target = p->name = SLICE("");
    p->head = (struct h1_head){.content_length = -1};
    headers_init(&p->head.headers, p->arena);
    return 0;
}

static int h1_on_url(llhttp_t *parser, const char *s, size_t n)
{
    struct h1 *p = parser->data;

    if (p->head_n + n > p->limits.url_bytes) { /* The target is the first token. */
        return h1_refuse(p, Q_ETOOBIG, "the request target is too long");
    }
    return h1_on_token(parser, s, n);
}

static int h1_on_url_complete(llhttp_t *parser)
{
    struct h1 *p = parser->data;

    p->target = arena_slice(p->arena, h1_token_take(p));
    return 0;
}

static int h1_on_name_complete(llhttp_t *parser)
{
    struct h1 *p = parser->data;

    p->name = header_name_copy(p->arena, h1_token_take(p));
    return 0;
}

/* Trailers are dropped, except for one with which a call says at its end that it has failed. */
static int h1_on_trailer(struct h1 *p, struct slice value)
{
    bool failed =
        !p->is_request && slice_eq(p->name, SLICE("grpc-status")) && !slice_eq(value, SLICE("0"));

    return failed ? h1_refuse(p, Q_EPROTO, "the trailers say that it failed (grpc-status)") : 0;
}

static int h1_on_value_complete(llhttp_t *parser)
{
    struct h1 *p = parser->data;
    struct slice value = slice_trim(h1_token_take(p));

    if (p->trailers) {
        p->head_n += H1_TRAILER_BYTES;
        return h1_on_trailer(p, value);
    }
    if (p->head.headers.n >= p->limits.headers) {
        return h1_refuse(p, Q_ETOOBIG, "too many headers");
    }
    if (p->name.p == NULL || !header_value_ok(value)) {
        return h1_refuse(p, Q_EPROTO, "a header has characters that are not allowed");
    }
    headers_add_static(&p->head.headers, p->name, arena_slice(p->arena, value));
    return 0;
}

static void h1_find_control(const struct headers *h, struct h1_control *ret)
{
    *ret = (struct h1_control){.n_host = 0};
    for (size_t i = h->n; i-- > 0;) {
        const struct slice name = h->v[i].name, value = h->v[i].value;
        if (slice_eq(name, SLICE("host"))) {
            ret->host = value;
            ret->n_host++;
        } else if (slice_eq(name, SLICE("content-length"))) {
            ret->length = value;
            ret->n_length++;
        } else if (slice_eq(name, SLICE("transfer-encoding"))) {
            ret->coding = value;
            ret->n_transfer++;
        } else if (slice_eq(name, SLICE("expect"))) {
            ret->expect = value;
        }
    }
}

/* Like the other checks, it returns what is wrong, or NULL. */
static const char *h1_check_request(struct h1 *p, const struct h1_control *c)
{
    if (slice_eq(p->head.method, SLICE("CONNECT")) ||
        target_parse(p->target, p->arena, &p->head.target) != 0) {
        return "the request target is not a path";
    }
    if (p->head.version_minor == 1 && c->n_host != 1) {
        return "exactly one Host header is expected";
    }
    if (c->n_host > 1) {
        return "two Host headers";
    }
    if (!target_host_ok(c->host)) {
        return "the Host header is no host";
    }
    p->head.expect_continue =
        p->head.version_minor == 1 && slice_ieq(c->expect, SLICE("100-continue"));
    return NULL;
}

/* Lengths: one, or chunked, never both, nothing else. */
static const char *h1_check_framing(struct h1 *p, const struct h1_control *c)
{
    uint64_t n;

    if (c->n_length + c->n_transfer > 1) {
        return "more than one length is given";
    }
    if (c->n_transfer == 1 &&
        (p->head.version_minor == 0 || !slice_ieq(c->coding, SLICE("chunked")))) {
        return "the only transfer coding is chunked, in HTTP/1.1";
    }
    if (c->n_length == 1) {
        if (scan_u64(c->length, LENGTH_MAX, &n) != 0) {
            return "Content-Length is not a number";
        }
        p->head.content_length = (int64_t)n;
    }
    p->head.has_body = c->n_transfer == 1 || p->head.content_length > 0;
    if (!p->is_request && c->n_transfer == 0 && c->n_length == 0) {
        p->head.has_body = true; /* Until the connection closes. */
    }
    return NULL;
}

static const char *h1_check_head(struct h1 *p, const struct h1_control *c)
{
    const char *why = h1_check_framing(p, c);

    return why == NULL && p->is_request ? h1_check_request(p, c) : why;
}

static int h1_on_headers_complete(llhttp_t *parser)
{
    struct h1 *p = parser->data;
    struct h1_control control;
    const char *why;

    if (parser->http_major != 1) {
        return h1_refuse(p, Q_EPROTO, "the version is not HTTP/1"), -1;
    }
    if (p->is_request) {
        p->head.method = slice_str(llhttp_method_name(llhttp_get_method(parser)));
    }
    p->head.version_minor = parser->http_minor;
    p->head.status = llhttp_get_status_code(parser);
    p->head.keep_alive = llhttp_should_keep_alive(parser) != 0;
    p->head.upgrade = parser->upgrade != 0;
    h1_find_control(&p->head.headers, &control);
    why = h1_check_head(p, &control);
    if (why != NULL) {
        return h1_refuse(p, Q_EPROTO, why), -1;
    }
    if (!p->is_request && (p->no_body || p->head.status == 204 || p->head.status == 304 ||
                           p->head.status / 100 == 1)) {
        p->head.has_body = false;
    }
    p->trailers = true;
    p->ops->on_head(p, &p->head);
    /* 1: no body whatever the headers say. */
    return p->no_body ? 1 : 0;
}

static int h1_on_body(llhttp_t *parser, const char *s, size_t n)
{
    struct h1 *p = parser->data;

    p->ops->on_body(p, p->block, s, n);
    return 0;
}

static int h1_on_complete(llhttp_t *parser)
{
    struct h1 *p = parser->data;

    p->ended = true;
    if (p->split.p != NULL) { /* The connection may be idle for long. */
        buf_deinit(&p->split);
    }
    p->ops->on_end(p);
    return HPE_PAUSED; /* What follows is the next message's. */
}

static const llhttp_settings_t h1_settings = {
    .on_message_begin = h1_on_begin,
    .on_url = h1_on_url,
    .on_url_complete = h1_on_url_complete,
    .on_header_field = h1_on_token,
    .on_header_field_complete = h1_on_name_complete,
    .on_header_value = h1_on_token,
    .on_header_value_complete = h1_on_value_complete,
    .on_headers_complete = h1_on_headers_complete,
    .on_body = h1_on_body,
    .on_message_complete = h1_on_complete,
};

static void h1_restart(struct h1 *p)
{
    llhttp_init(&p->parser, p->is_request ? HTTP_REQUEST : HTTP_RESPONSE, &h1_settings);
    p->parser.data = p;
}

struct h1 *h1_new(bool is_request, const struct h1_limits *limits, const struct h1_ops *ops,
                  void *owner)
{
    struct h1 *p = mem_zalloc(sizeof *p);

    p->is_request = is_request;
    p->limits = *limits;
    p->ops = ops;
    p->owner = owner;
    buf_init(&p->split, limits->head_bytes);
    h1_restart(p);
    return p;
}

void h1_free(struct h1 *p)
{
    if (p != NULL) {
        buf_deinit(&p->split);
        mem_free(p);
    }
}

void *h1_owner(struct h1 *p)
{
    return p->owner;
}

void h1_begin(struct h1 *p, struct arena *arena, bool no_body)
{
    p->arena = arena;
    p->no_body = no_body;
    p->begun = false;
    p->ended = false;
    p->error_code = 0;
    p->error = NULL;
    p->token = SLICE("");
    if (p->split.p != NULL) {
        buf_deinit(&p->split);
    }
    h1_restart(p);
}

static void h1_set_error(struct h1 *p)
{
    if (p->error == NULL) {
        const char *why = llhttp_get_error_reason(&p->parser);
        p->error = why != NULL ? why : "malformed";
    }
}

/* A word and a blank: HTTP, but for the word. */
static bool h1_is_method(const char *s, size_t n)
{
    size_t word = slice_find(slice_of(s, n), ' ');

    return word > 0 && word < n && header_name_ok(slice_of(s, word));
}

int64_t h1_parse(struct h1 *p, struct block *block, const char *s, size_t n)
{
    llhttp_errno_t e;

    p->block = block;
    e = llhttp_execute(&p->parser, s, n);
    p->block = NULL;
    h1_token_keep(p);
    if (e == HPE_OK) {
        return (int64_t)n;
    }
    if (e == HPE_PAUSED || e == HPE_PAUSED_UPGRADE) {
        if (!p->ended && e == HPE_PAUSED_UPGRADE) {
            h1_refuse(p, Q_EPROTO, "the protocol is not switched here");
            return Q_EPROTO;
        }
        return llhttp_get_error_pos(&p->parser) - s;
    }
    if (e == HPE_INVALID_METHOD && h1_is_method(s, n)) {
        return h1_refuse(p, Q_ENOTFOUND, "the method is not known"), Q_ENOTFOUND;
    }
    h1_set_error(p);
    return p->error_code != 0 ? p->error_code : Q_EPROTO;
}

int h1_eof(struct h1 *p)
{
    if (!p->begun || p->ended) {
        return 0;
    }
    (void)llhttp_finish(&p->parser);
    if (p->ended) {
        return 0;
    }
    p->error = "the message was cut";
    return Q_EPROTO;
}

size_t h1_buffered_bytes(const struct h1 *p)
{
    return p->split.alloc;
}

bool h1_idle(const struct h1 *p)
{
    return !p->begun;
}

const char *h1_error(const struct h1 *p)
{
    return p->error != NULL ? p->error : "";
}
