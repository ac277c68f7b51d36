#include "node/pipeline/request/body_read.h"

#include "base/check.h"
#include "base/http/form.h"
#include "base/json.h"
#include "base/mem.h"
#include "node/llm/dialect/outline.h"
#include "node/llm/dialect/skeleton.h"
#include "node/pipeline/request/body_step.h"

#define READ_SKELETON_BYTES_MAX (384u << 10) /* Parsing alone takes about half a millisecond. */

struct read_job {
    struct body_job job;
    struct req *req; /* Only for the worker. */
    struct body_read query;
    _Alignas(16) char state[];
};

static void read_from(const struct body_read *q, void *state, struct body_source from)
{
    const size_t n = from.body->n_bytes;
    char *text = q->flattens ? mem_alloc(n + JSON_ROOM) : NULL;

    from.argument = q->argument;
    from.text = slice_of(text, text != NULL ? chunkq_peek(from.body, 0, text, n) : 0);
    if (q->abridges) {
        from.text = skeleton_of_index(from.index, from.body);
    }
    q->run(state, &from);
    mem_free(text);
}

static void read_on_thread(struct body_job *job)
{
    struct read_job *j = (struct read_job *)job;

    read_from(&j->query, j->state,
              (struct body_source){.body = &job->body,
                                   .index = j->query.index != NULL ? &job->index : NULL,
                                   .arena = &job->arena});
}

static void read_take_result(struct read_job *j)
{
    memcpy(j->query.state, j->state, j->query.state_bytes);
    arena_adopt(j->req->arena, &j->job.arena);
    body_read_cancel(j->req);
}

static void read_on_done(struct body_job *job)
{
    const struct body_read q = ((struct read_job *)job)->query;

    read_take_result((struct read_job *)job);
    q.done(q.owner);
}

bool body_read_run(struct req *r, const struct body_read *q)
{
    static const struct body_job_ops ops = {.run = read_on_thread, .done = read_on_done};
    struct read_job *j;

    ASSERT(r->body.reading == NULL);
    if (q->body->n_bytes <= q->here_bytes_max) {
        read_from(q, q->state,
                  (struct body_source){.body = q->body, .index = q->index, .arena = r->arena});
        return true;
    }
    j = body_job_new(&ops, sizeof *j + q->state_bytes, r, q->body, q->index);
    j->req = r;
    j->query = *q;
    j->query.argument = arena_slice(&j->job.arena, q->argument);
    memcpy(j->state, q->state, q->state_bytes);
    r->body.reading = &j->job;
    if (body_job_start(&j->job, r)) {
        return false;
    }
    read_take_result(j);
    return true;
}

bool body_read_structure(struct req *r, void (*run)(void *state, const struct body_source *from),
                         void *state, size_t state_bytes, void (*done)(void *state))
{
    const struct chunkq *body = &r->body.data;
    struct jsonindex *index = chat_scan_index(r->body.scan, body);
    const bool is_light = index != NULL && !body_step_is_large(body->n_bytes) &&
                          skeleton_of_index(index, body).n <= READ_SKELETON_BYTES_MAX;
    const struct body_read q = {.run = run,
                                .state = state,
                                .state_bytes = state_bytes,
                                .body = body,
                                .index = index,
                                .argument = form_boundary(headers_get(
                                    &exchange_request(r->exchange)->headers, "content-type")),
                                .flattens = index == NULL,
                                .abridges = index != NULL,
                                .here_bytes_max = is_light ? SIZE_MAX : BODY_JOB_PARSE_BYTES_MAX,
                                .done = done,
                                .owner = state};

    return body_read_run(r, &q);
}

void body_read_cancel(struct req *r)
{
    if (r->body.reading != NULL) {
        body_job_release(r->body.reading);
        r->body.reading = NULL;
    }
}
