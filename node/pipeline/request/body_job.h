/* Work on a large request body that may move to another thread, so that it does not stall the
 * worker. A job holds its own references to the body and the view, and its own memory, because the
 * client may disconnect while it runs.
 * Thread: worker, except for ops->run(). */
#ifndef NODE_PIPELINE_REQUEST_BODY_JOB_H_
#define NODE_PIPELINE_REQUEST_BODY_JOB_H_

#include <pthread.h>

#include "base/http/jsonindex.h"
#include "node/pipeline/request/offload.h"
#include "node/pipeline/request/req.h"

/* What a worker does itself in about half a millisecond: reading a body with vector instructions,
 * and parsing and processing JSON. */
#define BODY_JOB_READ_BYTES_MAX  (1u << 20)
#define BODY_JOB_PARSE_BYTES_MAX (96u << 10)

struct body_job;
struct body_job_ops {
    void (*run)(struct body_job *j); /* On another thread. It may use only what the job owns. */
    void (*done)(struct body_job *j);
    void (*deinit)(struct body_job *j); /* Frees what the owner has added. May be NULL. */
};

struct body_job {
    struct chunkq body;
    struct jsonindex index;
    struct arena arena;

    /* The rest is internal. */
    const struct body_job_ops *ops;
    struct req_worker *worker;
    struct view *view;
    struct offload_job offload;
    bool running;
    _Atomic bool released;
    pthread_mutex_t busy;
};

/* Allocates a zeroed struct of @size bytes whose first member is a body_job. @index may be NULL. */
void *body_job_new(const struct body_job_ops *ops, size_t size, struct req *r,
                   const struct chunkq *body, const struct jsonindex *index);
/* Returns true if ops->done() will follow. Otherwise there was no room on the other threads, and
 * ops->run() has run already. */
bool body_job_start(struct body_job *j, struct req *r);
/* Takes a job that has not begun out of its queue. Returns false if its thread has it. */
bool body_job_withdraw(struct body_job *j);
/* Blocks until ops->run() has returned, or can no longer begin. body_job_release() must follow. */
void body_job_wait(struct body_job *j);
/* Frees the job, now or when its thread has finished. ops->done() is no longer called. */
void body_job_release(struct body_job *j);

#endif /* NODE_PIPELINE_REQUEST_BODY_JOB_H_ */
