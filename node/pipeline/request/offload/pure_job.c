#include "node/pipeline/request/offload/pure_job.h"

#include "base/check.h"
#include "base/http/form.h"
#include "base/json.h"
#include "base/mem.h"

#define PARSE_ONLY_SPEEDUP 4 /* Parsing alone is this much faster than processing all values. */

void *pure_job_new(const struct pure_job_ops *ops, size_t size, struct req *r,
                   const struct body *body)
{
    struct pure_job *j = mem_zalloc(size);

    j->ops = ops;
    (void)pthread_mutex_init(&j->busy, NULL);
    j->worker = r->worker;
    j->view = view_ref(r->view);
    arena_init(&j->arena, NULL);
    chunkq_init(&j->body);
    if (body != NULL) {
        j->json = body_clone(*body, &j->body);
    }
    return j;
}

bool pure_job_withdraw(struct pure_job *j)
{
    if (j->running && offload_withdraw(j->worker->bodies->parsers, &j->offload)) {
        j->running = false;
        j->worker->n_background--; /* Its request is still open, so the worker is not idle. */
    }
    return !j->running;
}

void pure_job_wait(struct pure_job *j)
{
    if (!pure_job_withdraw(j)) {
        atomic_store(&j->released, true);
        (void)pthread_mutex_lock(&j->busy);
        (void)pthread_mutex_unlock(&j->busy);
    }
}

/* A job that stayed in its queue would keep the body, which no request accounts for any more. */
void pure_job_release(struct pure_job *j)
{
    if (!pure_job_withdraw(j)) {
        atomic_store(&j->released, true);
        return;
    }
    if (j->ops->deinit != NULL) {
        j->ops->deinit(j);
    }
    body_clone_free(j->json);
    chunkq_deinit(&j->body);
    arena_deinit(&j->arena);
    view_unref(j->view);
    (void)pthread_mutex_destroy(&j->busy);
    mem_free(j);
}

static void pure_job_on_thread(struct offload_job *o)
{
    struct pure_job *j = CONTAINER_OF(o, struct pure_job, offload);

    (void)pthread_mutex_lock(&j->busy);
    if (!atomic_load(&j->released)) {
        j->ops->run(j);
    }
    (void)pthread_mutex_unlock(&j->busy);
}

static void pure_job_on_done(struct letter *l)
{
    struct pure_job *j = CONTAINER_OF(l, struct pure_job, offload.done);
    struct req_worker *w = j->worker;

    j->running = false;
    if (atomic_load(&j->released)) {
        pure_job_release(j);
    } else {
        j->done(j->owner);
    }
    w->n_background--;
    req_worker_check_idle(w);
}

bool pure_job_start(struct pure_job *j, struct req *r, void (*done)(void *owner), void *owner)
{
    struct offload *threads = j->worker->bodies->parsers;
    const char *queue =
        arena_join(&j->arena, req_owner(r), j->ops->is_telemetry ? SLICE("") : SLICE(" calls"));

    j->done = done;
    j->owner = owner;
    j->offload = (struct offload_job){
        .run = pure_job_on_thread, .done.deliver = pure_job_on_done, .reply = j->worker->mailbox};
    j->running = threads != NULL && offload_submit(threads, slice_str(queue), &j->offload);
    if (j->running) {
        j->worker->n_background++;
    } else if (!j->ops->is_telemetry) {
        j->ops->run(j);
    }
    return j->running;
}

/* --- the short form --- */

struct read_job {
    struct pure_job job;
    struct req *req; /* Only for the worker. */
    struct pure_read query;
    _Alignas(16) char state[];
};

static void read_from(const struct pure_read *q, void *state, struct pure_input from)
{
    struct buf copy;

    buf_init(&copy, body_size(from.body) + JSON_ROOM);
    if (q->flattens) {
        (void)buf_reserve(&copy, copy.cap);
        body_add_json(from.body, &copy);
    }
    from.argument = q->argument;
    from.text = q->abridges ? body_text(from.body, BODY_STRUCTURE, from.arena) : buf_slice(&copy);
    q->run(state, &from);
    buf_deinit(&copy);
}

static void read_on_thread(struct pure_job *job)
{
    struct read_job *j = (struct read_job *)job;

    read_from(&j->query, j->state, (struct pure_input){.body = job->json, .arena = &job->arena});
}

static void read_take_result(struct read_job *j)
{
    memcpy(j->query.state, j->state, j->query.state_bytes);
    arena_adopt(j->req->arena, &j->job.arena);
    pure_job_cancel_read(j->req);
}

static void read_on_done(void *job)
{
    const struct pure_read q = ((struct read_job *)job)->query;

    read_take_result(job);
    q.done(q.owner);
}

bool pure_job_read(struct req *r, const struct pure_read *q)
{
    static const struct pure_job_ops ops = {.run = read_on_thread};
    struct read_job *j;

    ASSERT(r->read == NULL);
    if (body_size(q->body) <= q->here_bytes_max) {
        read_from(q, q->state, (struct pure_input){.body = q->body, .arena = r->arena});
        return true;
    }
    j = pure_job_new(&ops, sizeof *j + q->state_bytes, r, &q->body);
    j->req = r;
    j->query = *q;
    j->query.argument = arena_slice(&j->job.arena, q->argument);
    memcpy(j->state, q->state, q->state_bytes);
    r->read = &j->job;
    if (pure_job_start(&j->job, r, read_on_done, j)) {
        return false;
    }
    read_take_result(j);
    return true;
}

bool pure_job_read_structure(struct req *r, void (*run)(void *state, const struct pure_input *from),
                             void *state, size_t state_bytes, void (*done)(void *state))
{
    const struct body body = req_body(r);
    const bool is_light =
        body_is_scanned(body) && body_size(body) <= THRESHOLD_EDIT_BYTES &&
        body_text(body, BODY_STRUCTURE, r->arena).n <= PARSE_ONLY_SPEEDUP * THRESHOLD_PARSE_BYTES;
    const struct pure_read q = {.run = run,
                                .state = state,
                                .state_bytes = state_bytes,
                                .body = body,
                                .argument = form_boundary(headers_get(
                                    &exchange_request(r->exchange)->headers, "content-type")),
                                .flattens = !body_is_scanned(body),
                                .abridges = body_is_scanned(body),
                                .here_bytes_max = is_light ? SIZE_MAX : THRESHOLD_PARSE_BYTES,
                                .done = done,
                                .owner = state};

    return pure_job_read(r, &q);
}

void pure_job_cancel_read(struct req *r)
{
    if (r->read != NULL) {
        pure_job_release(r->read);
        r->read = NULL;
    }
}
