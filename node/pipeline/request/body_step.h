/* Moves part of a step to another thread if the body is so large that even searching its skeleton
 * or scanning an edit would stall the worker. The request is lent to that thread, so the code is
 * the same as for a small body.
 *
 * The function may use the request, its call and its attempt, and may edit the body or refuse the
 * request. It must not respond, wait, or use the worker's loop or mutable state; body_work_now_ms()
 * has the time. A disconnect or a deadline takes effect when it has returned. The step's cancel()
 * is called then, whether or not the function has run.
 * Thread: worker, except for the function. */
#ifndef NODE_PIPELINE_REQUEST_BODY_STEP_H_
#define NODE_PIPELINE_REQUEST_BODY_STEP_H_

#include "node/pipeline/request/req.h"

/* The most expensive steps take a little less than a millisecond at this size. */
#define BODY_STEP_HERE_BYTES_MAX (2u << 20)

static inline bool body_step_is_large(size_t bytes)
{
    return bytes > BODY_STEP_HERE_BYTES_MAX;
}

/* Returns STEP_WAIT. Later @run is called on another thread, and then @resume with its result on
 * the worker. If @resume is NULL, the request is resumed. */
enum step_result body_step_start(struct req *r, enum step_result (*run)(struct req *r),
                                 void (*resume)(struct req *r, enum step_result next));

/* Returns the result of @run, or STEP_WAIT if the request will be resumed with it. */
static inline enum step_result body_step_run(struct req *r, enum step_result (*run)(struct req *r))
{
    return body_step_is_large(r->body.data.n_bytes) ? body_step_start(r, run, NULL) : run(r);
}

/* Whether another thread may be using the request, so that its timers must leave it alone. */
bool body_step_is_pending(const struct req *r);

#endif /* NODE_PIPELINE_REQUEST_BODY_STEP_H_ */
