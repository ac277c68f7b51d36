/* Gemini's paths: the model and what is wanted of it stand there, not in the body.
 *
 *   POST /v1beta/models/sim/echo:streamGenerateContent?alt=sse */
#include "base/check.h"
#include "base/crypto.h"
#include "node/pipeline/request/req.h"

/* The AI SDK leaves "models/" out where the name has a slash. */
static const char *const gemini_prefixes[] = {"/v1beta/models/", "/v1/models/", "/v1beta/", "/v1/"};
static const char *const gemini_methods[] = {[GEMINI_GENERATE] = ":generateContent",
                                             [GEMINI_STREAM] = ":streamGenerateContent",
                                             [GEMINI_COUNT] = ":countTokens",
                                             [GEMINI_EMBED] = ":embedContent",
                                             [GEMINI_EMBED_BATCH] = ":batchEmbedContents"};

bool req_gemini_path(struct slice path, struct slice *ret_model, enum gemini_method *ret)
{
    for (size_t i = 0; i < ARRAY_LEN(gemini_prefixes); i++) {
        struct slice prefix = slice_str(gemini_prefixes[i]);
        for (size_t k = 0; slice_starts(path, prefix) && k < ARRAY_LEN(gemini_methods); k++) {
            struct slice method = slice_str(gemini_methods[k]);
            if (slice_ends(path, method) && path.n > prefix.n + method.n) {
                *ret_model = slice_of(path.p + prefix.n, path.n - prefix.n - method.n);
                *ret = (enum gemini_method)k;
                return true;
            }
        }
    }
    return false;
}

bool req_speaks_gemini(const struct exchange_request *q)
{
    return slice_starts(q->path, SLICE("/v1beta/")) || headers_has(&q->headers, "x-goog-api-key");
}

static bool gemini_query_has(struct slice query, struct slice word)
{
    while (query.n > 0) {
        size_t end = slice_find(query, '&');
        if (slice_eq(slice_of(query.p, end), word)) {
            return true;
        }
        query = end < query.n ? slice_of(query.p + end + 1, query.n - end - 1) : SLICE("");
    }
    return false;
}

struct slice req_unescape(struct arena *a, struct slice text)
{
    return percent_decode(a, text);
}

bool req_gemini_admit(struct req *r)
{
    const struct exchange_request *q = exchange_request(r->exchange);
    enum gemini_method method;
    struct slice model;

    if (r->dialect != DIALECT_GEMINI || !req_gemini_path(q->path, &model, &method)) {
        return true;
    }
    model = req_unescape(r->arena, model);
    r->as_list = method == GEMINI_STREAM && !gemini_query_has(q->query, SLICE("alt=sse"));
    if (!chat_scan_path(r->scan, model, method == GEMINI_STREAM)) {
        (void)req_fail(r, 400, "invalid_request",
                       "The model's name must be 1 to %d bytes without control characters.",
                       CHAT_MODEL_BYTES_MAX);
        return false;
    }
    r->counts = method == GEMINI_COUNT;
    if (method >= GEMINI_COUNT) {
        r->plain = gemini_methods[method] + 1;
        chat_scan_plain(r->scan);
    }
    return true;
}

/* --- a list that grows --- */

static void list_line_end(struct req_list *l)
{
    if (l->at == 0 && !l->skips) {
        l->open = false; /* An empty line ends an event. */
    }
    l->at = 0;
    l->skips = false;
}

/* Gives how many bytes of @s it has dealt with. */
static size_t list_feed(struct req_list *l, struct slice s, struct buf *out)
{
    static const char name[] = "data:";
    const size_t n_name = sizeof name - 1;
    size_t n = 0;

    if (s.p[0] == '\n' || s.p[0] == '\r') {
        if (s.p[0] == '\r' || !l->after_cr) {
            list_line_end(l);
        }
        l->after_cr = s.p[0] == '\r';
        return 1;
    }
    l->after_cr = false;
    if (l->skips || l->at > n_name) {
        while (n < s.n && s.p[n] != '\n' && s.p[n] != '\r') {
            n++;
        }
        if (!l->skips) {
            buf_add(out, s.p, n);
        }
        return n;
    }
    if (l->at < n_name) {
        l->skips = s.p[0] != name[l->at];
        l->at++;
        return 1;
    }
    buf_add_str(out, l->open ? "\n" : l->any ? ",\r\n" : "[");
    l->any = l->open = true;
    l->at++;
    return s.p[0] == ' ';
}

void req_gemini_list(struct req *r, struct chunkq *piece, bool end)
{
    struct buf out;

    if (!r->as_list) {
        return;
    }
    buf_init(&out, piece->n_bytes * 2 + 64);
    for (const struct chunk *c = piece->first; c != NULL; c = c->next) {
        for (size_t at = 0; at < c->n;) {
            at += list_feed(&r->list, slice_of(c->p + at, c->n - at), &out);
        }
    }
    if (end) {
        buf_add_str(&out, r->list.any ? "]" : "[]");
    }
    chunkq_consume(piece, piece->n_bytes);
    if (out.n > 0) {
        chunkq_add_copy(piece, out.p, out.n);
    }
    buf_deinit(&out);
}

struct slice req_stream_type(const struct req *r)
{
    return r->as_list ? SLICE("application/json; charset=utf-8")
                      : SLICE("text/event-stream; charset=utf-8");
}
