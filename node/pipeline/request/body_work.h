/* Runs a function that uses the request's own memory: at once if it has little to do, and otherwise
 * on another thread while the request waits. Unlike a body_read, it cannot be abandoned once it has
 * begun. A disconnect or a deadline therefore takes effect when it has returned.
 *
 * A request has at most one such piece of work.
 * Thread: worker, except for run(). */
#ifndef NODE_PIPELINE_REQUEST_BODY_WORK_H_
#define NODE_PIPELINE_REQUEST_BODY_WORK_H_

#include "node/pipeline/request/body_job.h"

struct body_work {
    size_t bytes; /* How much JSON it processes. */
    /* It allocates from @arena. If nothing else uses the request meanwhile, it may also use the
     * request's arena and the one below. It may share and release blocks, but must not use the
     * worker. */
    void (*run)(void *owner, struct arena *arena);
    /* The request is ending. This stops whatever else could resume it meanwhile. May be NULL. */
    void (*stop)(void *owner);
    void (*done)(void *owner);
    void *owner;
    struct arena *arena; /* Owns what run() has allocated. The default is the request's. */
};

static inline bool body_work_is_large(size_t bytes)
{
    return bytes > BODY_JOB_PARSE_BYTES_MAX;
}

/* Whether work has moved to another thread, and done() has not been called yet. Thread: any. */
static inline bool body_work_is_pending(const struct req *r)
{
    return r->body.work != NULL;
}

/* Returns true if run() has finished. Otherwise done() follows, unless the request ends. */
bool body_work_run(struct req *r, const struct body_work *w);
/* Like loop_now_ms() and loop_wall_ms(), but run() may call them too. */
uint64_t body_work_now_ms(const struct req *r);
int64_t body_work_wall_ms(const struct req *r);
/* Returns true if the work has begun, and then calls @end in place of done(). Otherwise it has been
 * cancelled, or there was none. */
bool body_work_delays(struct req *r, void (*end)(struct req *r));
/* Cancels the work, if there is any. If it has begun, this stalls the worker until it returns. */
void body_work_cancel(struct req *r);

#endif /* NODE_PIPELINE_REQUEST_BODY_WORK_H_ */
