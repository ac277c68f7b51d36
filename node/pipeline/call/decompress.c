/* Compressed request bodies. What a body expands to is subject to the same limit and the same
 * memory accounting as a body that was sent uncompressed. */
#include "base/check.h"
#include "base/http/gunzip.h"
#include "base/http/unzstd.h"
#include "base/mem.h"
#include "node/pipeline/call/call.h"
#include "node/pipeline/request/offload/borrow.h"

/* The room grows by trial, because a sender's own statement of the size cannot be trusted. */
#define TRIAL_BYTES_MIN (64u << 10)
#define TRIAL_FACTOR    8

static const struct encoding {
    const char *name;
    int (*expand)(struct slice packed, struct buf *out);
} encodings[] = {{"gzip", gunzip}, {"x-gzip", gunzip}, {"deflate", gunzip}, {"zstd", unzstd}};

static struct slice encoding_header(const struct req *r)
{
    return headers_get(&exchange_request(r->exchange)->headers, "content-encoding");
}

static const struct encoding *encoding_find(struct slice name)
{
    for (size_t i = 0; i < ARRAY_LEN(encodings); i++) {
        if (slice_ieq(name, slice_str(encodings[i].name))) {
            return &encodings[i];
        }
    }
    return NULL;
}

bool call_read_encoding(struct call *call)
{
    struct slice name = encoding_header(call->req);

    call->compressed = name.n > 0 && !slice_ieq(name, SLICE("identity"));
    if (call->compressed && encoding_find(name) == NULL) {
        (void)req_fail(call->req, 415, "invalid_request",
                       "content-encoding: expected gzip, deflate, zstd or identity.");
        return false;
    }
    return true;
}

/* One trial. */
struct decompress_trial {
    struct req *req;
    const struct encoding *encoding;
    uint64_t room;
    int status;
    struct chunkq plain;
};

static void decompress_run(void *trial, struct arena *unused)
{
    struct decompress_trial *t = trial;
    const struct chunkq *body = &t->req->body.data;
    char *packed = mem_alloc(body->n_bytes + 1);
    const size_t n = chunkq_peek(body, 0, packed, body->n_bytes);
    struct buf plain;

    (void)unused;
    buf_init(&plain, t->room + 1); /* zlib needs room to find the end of a body at the limit. */
    t->status = t->encoding->expand(slice_of(packed, n), &plain);
    t->status = t->status == 0 && plain.n > t->room ? Q_ETOOBIG : t->status;
    if (t->status == 0) {
        chunkq_add_copy(&t->plain, plain.p, plain.n);
    }
    buf_deinit(&plain);
    mem_free(packed);
}

static void decompress_on_done(void *trial)
{
    req_resume(((struct decompress_trial *)trial)->req, STEP_AGAIN);
}

void call_cancel_decompress(struct req *r)
{
    struct decompress_trial *t = r->step_state;

    if (t != NULL) {
        chunkq_deinit(&t->plain);
        r->step_state = NULL;
    }
}

/* Replaces the last trial with one that has more than @bytes of room. */
static enum step_result decompress_try(struct req *r, uint64_t bytes)
{
    uint64_t room = bytes * TRIAL_FACTOR > TRIAL_BYTES_MIN ? bytes * TRIAL_FACTOR : TRIAL_BYTES_MIN;
    struct borrow w = {.run = decompress_run, .done = decompress_on_done};
    struct decompress_trial trial = {.req = r, .encoding = encoding_find(encoding_header(r))};
    struct req_error full;

    call_cancel_decompress(r);
    room = room < r->worker->body_bytes_max ? room : r->worker->body_bytes_max;
    /* The room is only a guess, so a node that is short of memory tries with less. */
    for (; !req_body_reserve(r, room, &full); room /= 2) {
        if (full.http != 503 || room / 2 <= bytes) {
            r->error = full;
            return STEP_REFUSED;
        }
    }
    trial.room = room;
    w.owner = r->step_state = arena_dup(r->arena, &trial, sizeof trial);
    w.bytes = room;
    return borrow_run(r, &w) ? STEP_AGAIN : STEP_WAIT;
}

enum step_result call_decompress(struct call *call)
{
    struct req *r = call->req;
    struct decompress_trial *t = r->step_state;
    const uint64_t max = r->worker->body_bytes_max;
    int rv;

    if (t == NULL || (t->status == Q_ETOOBIG && t->room < max)) {
        return decompress_try(r, t == NULL ? r->body.data.n_bytes : t->room);
    }
    rv = t->status;
    if (rv == Q_ETOOBIG) {
        (void)req_fail(r, 413, "request_too_large",
                       "The request body exceeds the limit of %llu bytes (the node setting "
                       "limits.body) when decompressed.",
                       (unsigned long long)max);
    } else if (rv != 0) {
        (void)req_fail(r, 400, "invalid_request",
                       "The request body is not valid %s, although content-encoding says so.",
                       t->encoding->name);
    } else {
        req_body_take(r, &t->plain);
    }
    call_cancel_decompress(r);
    call->compressed = false;
    return rv == 0 ? STEP_NEXT : STEP_REFUSED;
}
