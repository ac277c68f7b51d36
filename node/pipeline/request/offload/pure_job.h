/* The first of two ways to leave the worker (borrow.h has the other): a job that uses nothing of
 * its request. It has its own memory and its own references to a body and the view, so it can be
 * abandoned at any moment, and it can outlive the request.
 * Thread: worker, except for run(). */
#ifndef NODE_PIPELINE_REQUEST_OFFLOAD_PURE_JOB_H_
#define NODE_PIPELINE_REQUEST_OFFLOAD_PURE_JOB_H_

#include <pthread.h>

#include "base/body/bulk.h"
#include "base/thresholds.h"
#include "node/pipeline/request/offload/offload.h"
#include "node/pipeline/request/req.h"

struct pure_job;
struct pure_job_ops {
    void (*run)(struct pure_job *j);    /* On another thread. It may use only what the job owns. */
    void (*deinit)(struct pure_job *j); /* Frees what the owner has added. May be NULL. */
    /* The job waits in its team's queue for telemetry, where it delays no model call. If that is
     * full, it is refused. */
    bool is_telemetry;
};

struct pure_job {
    struct chunkq body;
    struct body json; /* The same bytes, if they came from pure_job_new(). */
    struct arena arena;
    struct req_worker *worker;
    struct view *view;

    /* The rest is internal. */
    const struct pure_job_ops *ops;
    void (*done)(void *owner);
    void *owner;
    struct offload_job offload;
    bool running;
    _Atomic bool released;
    pthread_mutex_t busy;
};

/* Allocates a zeroed struct of @size bytes whose first member is a pure_job. @body may be NULL. */
void *pure_job_new(const struct pure_job_ops *ops, size_t size, struct req *r,
                   const struct body *body);
/* Returns true if @done will follow. Otherwise the queue is full, and ops->run() has run on the
 * worker unless the job is for telemetry. A job that is done may be started again. */
bool pure_job_start(struct pure_job *j, struct req *r, void (*done)(void *owner), void *owner);
/* Frees the job, now or when its thread has finished. done() is no longer called. */
void pure_job_release(struct pure_job *j);

/* For borrow.c. Takes a job out of its queue, and returns false if its thread has it. */
bool pure_job_withdraw(struct pure_job *j);
/* Blocks until ops->run() has returned, or can no longer begin. pure_job_release() must follow. */
void pure_job_wait(struct pure_job *j);

/* --- the short form, for results that own nothing but arena memory --- */

/* All that run() may use, apart from its state, the request's view and the node. */
struct pure_input {
    struct body body;
    struct slice argument;
    struct slice text;   /* With `flattens`, a temporary copy that JSON_ROOM spare bytes follow. */
    struct arena *arena; /* For the results. They last as long as the request. */
};

struct pure_read {
    void (*run)(void *state, const struct pure_input *from);
    /* It is copied to the other thread and back, so run() must not follow its pointers into the
     * request, or leave pointers into the state. */
    void *state;
    size_t state_bytes;
    struct body body;
    struct slice argument;
    bool flattens;
    bool abridges;         /* The text has BODY_STRUCTURE, and no spare bytes. */
    size_t here_bytes_max; /* A larger body goes to another thread. */
    void (*done)(void *owner);
    void *owner;
};

/* Returns true if the state has the result. Otherwise q->done() follows when it has. A request has
 * at most one such job, which is released if the step that waits for it is cancelled. */
bool pure_job_read(struct req *r, const struct pure_read *q);
/* The same for the request's own body. The text may have only BODY_STRUCTURE, and no spare bytes.
 * The argument is the boundary of a form. */
bool pure_job_read_structure(struct req *r, void (*run)(void *state, const struct pure_input *from),
                             void *state, size_t state_bytes, void (*done)(void *state));
/* Does nothing if no read is pending. */
void pure_job_cancel_read(struct req *r);

#endif /* NODE_PIPELINE_REQUEST_OFFLOAD_PURE_JOB_H_ */
