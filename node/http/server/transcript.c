#include "node/http/server/transcript.h"

#include <string.h>

#include "base/check.h"

#define TRANSCRIPT_SECRET_BYTES_MIN 8 /* Masking a shorter value would garble ordinary text. */
#define TRANSCRIPT_START_BYTES      12

static bool transcript_is_public(struct slice header)
{
    static const char *const names[] = {
        "accept",       "accept-encoding", "anthropic-beta", "anthropic-version",
        "content-type", "openai-beta",     "user-agent"};

    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        if (slice_ieq(header, slice_str(names[i]))) {
            return true;
        }
    }
    return false;
}

void transcript_add_request(struct transcript *t, struct slice target, const struct headers *h,
                            const struct chunkq *body)
{
    char *bytes = arena_alloc(t->arena, body->n_bytes + 1);
    struct transcript_exchange *e;
    char *room;

    t->n += t->n < TRANSCRIPT_EXCHANGES_MAX;
    e = &t->exchanges[t->n - 1];
    room = e->response;
    *e = (struct transcript_exchange){
        .path = arena_slice(t->arena, slice_of(target.p, slice_find(target, '?'))),
        .request = slice_of(bytes, chunkq_peek(body, 0, bytes, body->n_bytes)),
        .content_type = SLICE(""),
        .response = room != NULL ? room : arena_alloc(t->arena, TRANSCRIPT_BODY_BYTES)};
    headers_init(&e->headers, t->arena);
    for (size_t i = 0; i < h->n; i++) {
        headers_add(&e->headers, h->v[i].name, h->v[i].value);
    }
}

void transcript_add_head(struct transcript *t, int status, const struct headers *h)
{
    struct transcript_exchange *e = &t->exchanges[t->n - 1];

    e->status = status;
    e->content_type = arena_slice(t->arena, headers_get(h, "content-type"));
}

void transcript_add_body(struct transcript *t, struct slice bytes)
{
    struct transcript_exchange *e = &t->exchanges[t->n - 1];

    /* An error about a credential often quotes a part of it, which masking would miss. */
    e->is_truncated = e->is_truncated || e->status == 401 || e->status == 403 ||
                      bytes.n > TRANSCRIPT_BODY_BYTES - e->response_bytes;
    if (!e->is_truncated && bytes.n > 0) {
        memcpy(e->response + e->response_bytes, bytes.p, bytes.n);
        e->response_bytes += bytes.n;
    }
}

/* Masks each quotation of @secret that has at least its first @start_bytes. */
static void transcript_mask(struct transcript_exchange *e, struct slice secret, size_t start_bytes)
{
    const struct slice start = slice_of(secret.p, secret.n < start_bytes ? secret.n : start_bytes);

    for (size_t at = 0; secret.n >= TRANSCRIPT_SECRET_BYTES_MIN && at < e->response_bytes;) {
        at += slice_search(slice_of(e->response + at, e->response_bytes - at), start);
        for (size_t i = 0; i < secret.n && at < e->response_bytes && e->response[at] == secret.p[i];
             i++) {
            e->response[at++] = '*';
        }
    }
}

/* The words of a value are masked one by one, because a provider quotes a key without "Bearer". */
static void transcript_mask_headers(struct transcript_exchange *e, size_t start_bytes)
{
    for (size_t i = 0; i < e->headers.n; i++) {
        const bool is_public = transcript_is_public(e->headers.v[i].name);
        for (struct slice rest = e->headers.v[i].value; !is_public && rest.n > 0;) {
            transcript_mask(e, scan_word(&rest), start_bytes);
        }
    }
}

static void transcript_write_headers(const struct transcript_exchange *e, struct jsonw *w)
{
    jsonw_kobj(w, "headers");
    for (size_t i = 0; i < e->headers.n; i++) {
        const bool is_public = transcript_is_public(e->headers.v[i].name);
        jsonw_key_slice(w, e->headers.v[i].name);
        jsonw_slice(w, is_public ? e->headers.v[i].value : SLICE("(omitted)"));
    }
    jsonw_obj_end(w);
}

void transcript_write(struct transcript *t, struct jsonw *w)
{
    jsonw_arr(w);
    for (unsigned i = 0; i < t->n; i++) {
        struct transcript_exchange *e = &t->exchanges[i];
        const struct slice response = slice_of(e->response, e->response_bytes);
        /* Errors shorten what they quote. Whole secrets go first, as two may begin alike. */
        transcript_mask_headers(e, SIZE_MAX);
        transcript_mask_headers(e, TRANSCRIPT_START_BYTES);
        jsonw_obj(w);
        jsonw_kslice(w, "path", e->path);
        transcript_write_headers(e, w);
        jsonw_kslice(w, "request", e->request);
        jsonw_ki64(w, "status", e->status);
        jsonw_kslice(w, "content_type", e->content_type);
        if (slice_starts(e->content_type, SLICE("application/vnd.amazon.eventstream"))) {
            jsonw_key(w, "response_base64");
            jsonw_base64(w, "", response);
        } else {
            jsonw_kslice(w, "response", response);
        }
        jsonw_kbool(w, "truncated", e->is_truncated);
        jsonw_obj_end(w);
    }
    jsonw_arr_end(w);
}
