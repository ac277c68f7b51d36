#include "node/pipeline/request/body_job.h"

#include "base/check.h"
#include "base/mem.h"

static void body_job_copy_list(struct buf *to, const struct buf *from)
{
    buf_init(to, from->cap);
    buf_add_slice(to, buf_slice(from));
    to->full = from->full;
}

void *body_job_new(const struct body_job_ops *ops, size_t size, struct req *r,
                   const struct chunkq *body, const struct jsonindex *index)
{
    struct body_job *j = mem_zalloc(size);

    j->ops = ops;
    (void)pthread_mutex_init(&j->busy, NULL);
    j->worker = r->worker;
    j->view = view_ref(r->view);
    arena_init(&j->arena, NULL);
    chunkq_init(&j->body);
    chunkq_share(&j->body, body);
    if (index == NULL) {
        return j;
    }
    ASSERT(index->n_bytes == body->n_bytes);
    j->index.n_bytes = index->n_bytes;
    body_job_copy_list(&j->index.members, &index->members);
    body_job_copy_list(&j->index.items, &index->items);
    body_job_copy_list(&j->index.texts, &index->texts);
    body_job_copy_list(&j->index.digests, &index->digests);
    buf_init(&j->index.skeleton, index->skeleton.cap);
    return j;
}

bool body_job_withdraw(struct body_job *j)
{
    if (j->running && offload_withdraw(j->worker->bodies->parsers, &j->offload)) {
        j->running = false;
        j->worker->n_background--; /* Its request is still open, so the worker is not idle. */
    }
    return !j->running;
}

void body_job_wait(struct body_job *j)
{
    if (!body_job_withdraw(j)) {
        atomic_store(&j->released, true);
        (void)pthread_mutex_lock(&j->busy);
        (void)pthread_mutex_unlock(&j->busy);
    }
}

/* A job that stayed in its queue would keep the body, which no request accounts for any more. */
void body_job_release(struct body_job *j)
{
    if (!body_job_withdraw(j)) {
        atomic_store(&j->released, true);
        return;
    }
    if (j->ops->deinit != NULL) {
        j->ops->deinit(j);
    }
    jsonindex_deinit(&j->index);
    chunkq_deinit(&j->body);
    arena_deinit(&j->arena);
    view_unref(j->view);
    (void)pthread_mutex_destroy(&j->busy);
    mem_free(j);
}

static void body_job_on_thread(struct offload_job *o)
{
    struct body_job *j = CONTAINER_OF(o, struct body_job, offload);

    (void)pthread_mutex_lock(&j->busy);
    if (!atomic_load(&j->released)) {
        j->ops->run(j);
    }
    (void)pthread_mutex_unlock(&j->busy);
}

static void body_job_on_done(struct letter *l)
{
    struct body_job *j = CONTAINER_OF(l, struct body_job, offload.done);
    struct req_worker *w = j->worker;

    j->running = false;
    if (atomic_load(&j->released)) {
        body_job_release(j);
    } else {
        j->ops->done(j);
    }
    w->n_background--;
    req_worker_check_idle(w);
}

bool body_job_start(struct body_job *j, struct req *r)
{
    struct offload *threads = j->worker->bodies->parsers;
    /* A team's model calls do not wait behind its telemetry batches. */
    const char *queue = arena_join(r->arena, req_owner(r), SLICE(" calls"));

    j->offload = (struct offload_job){
        .run = body_job_on_thread, .done.deliver = body_job_on_done, .reply = j->worker->mailbox};
    j->running = threads != NULL && offload_submit(threads, slice_str(queue), &j->offload);
    if (j->running) {
        j->worker->n_background++;
    } else {
        j->ops->run(j);
    }
    return j->running;
}
