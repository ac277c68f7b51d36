/* Compressed request bodies. What a body expands to is subject to the same limit and the same
 * memory accounting as a body that was sent uncompressed. */
#include "base/check.h"
#include "base/http/gunzip.h"
#include "base/http/unzstd.h"
#include "node/pipeline/call/call.h"
#include "node/pipeline/request/body_job.h"

/* The room grows by trial, because a sender's own statement of the size cannot be trusted. */
#define TRIAL_BYTES_MIN (64u << 10)
#define TRIAL_FACTOR    8
/* Inflating more would keep the worker for over half a millisecond. */
#define TRIAL_BYTES_HERE_MAX (128u << 10)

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
struct decompress_job {
    struct body_job job;
    struct req *req; /* Only for the worker. */
    const struct encoding *encoding;
    uint64_t room;
    int status;
    struct block *plain;
    size_t plain_bytes;
};

static void decompress_run(struct body_job *job)
{
    struct decompress_job *j = (struct decompress_job *)job;
    char *packed = arena_alloc(&job->arena, job->body.n_bytes + 1);
    const size_t n = chunkq_peek(&job->body, 0, packed, job->body.n_bytes);
    struct buf plain;

    buf_init(&plain, j->room + 1); /* zlib needs room to find the end of a body at the limit. */
    j->status = j->encoding->expand(slice_of(packed, n), &plain);
    j->status = j->status == 0 && plain.n > j->room ? Q_ETOOBIG : j->status;
    if (j->status == 0) {
        j->plain = block_new(plain.n);
        j->plain_bytes = plain.n;
        (void)slice_put(j->plain->data, buf_slice(&plain));
    }
    buf_deinit(&plain);
}

static void decompress_on_done(struct body_job *job)
{
    req_resume(((struct decompress_job *)job)->req, STEP_AGAIN);
}

static void decompress_deinit(struct body_job *job)
{
    block_unref(((struct decompress_job *)job)->plain);
}

void call_cancel_decompress(struct req *r)
{
    if (r->step_state != NULL) {
        body_job_release(r->step_state);
        r->step_state = NULL;
    }
}

/* Replaces the last trial with one that has more than @bytes of room. */
static enum step_result decompress_try(struct req *r, uint64_t bytes)
{
    static const struct body_job_ops ops = {decompress_run, decompress_on_done, decompress_deinit};
    uint64_t room = bytes * TRIAL_FACTOR > TRIAL_BYTES_MIN ? bytes * TRIAL_FACTOR : TRIAL_BYTES_MIN;
    struct decompress_job *j;

    call_cancel_decompress(r);
    room = room < r->worker->body_bytes_max ? room : r->worker->body_bytes_max;
    if (!req_body_reserve(r, room, &r->error)) {
        return STEP_REFUSED;
    }
    j = r->step_state = body_job_new(&ops, sizeof *j, r, &r->body.data, NULL);
    j->req = r;
    j->encoding = encoding_find(encoding_header(r));
    j->room = room;
    if (room > TRIAL_BYTES_HERE_MAX) {
        return body_job_start(&j->job, r) ? STEP_WAIT : STEP_AGAIN;
    }
    decompress_run(&j->job);
    return STEP_AGAIN;
}

enum step_result call_decompress(struct call *call)
{
    struct req *r = call->req;
    const struct decompress_job *j = r->step_state;
    const uint64_t max = r->worker->body_bytes_max;
    int rv;

    if (j == NULL || (j->status == Q_ETOOBIG && j->room < max)) {
        return decompress_try(r, j == NULL ? r->body.data.n_bytes : j->room);
    }
    rv = j->status;
    if (rv == Q_ETOOBIG) {
        (void)req_fail(r, 413, "request_too_large",
                       "The request body exceeds the limit of %llu bytes when decompressed.",
                       (unsigned long long)max);
    } else if (rv != 0) {
        (void)req_fail(r, 400, "invalid_request",
                       "The request body is not valid %s, although content-encoding says so.",
                       j->encoding->name);
    } else {
        struct chunkq body;
        chunkq_init(&body);
        chunkq_add(&body, j->plain, j->plain->data, j->plain_bytes);
        req_body_take(r, &body);
    }
    call_cancel_decompress(r);
    call->compressed = false;
    return rv == 0 ? STEP_NEXT : STEP_REFUSED;
}
