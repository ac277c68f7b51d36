/* Steps: the units in which a request, and each of its attempts, is processed.
 *
 * A driver runs a list of steps in order (req_resume(), attempt_resume()). node/pipeline/pipeline.c
 * builds the lists from the pipeline's own steps and those of the filters.
 * Thread: worker. */
#ifndef NODE_PIPELINE_REQUEST_STEP_H_
#define NODE_PIPELINE_REQUEST_STEP_H_

#include <stdbool.h>
#include <stddef.h>

struct attempt;
struct req;
struct req_error;

/* What a step returns from run(), or passes to req_resume() or attempt_resume() after waiting. */
enum [[nodiscard]] step_result {
    STEP_NEXT,      /* Run the next step. */
    STEP_AGAIN,     /* Run the current step again. */
    STEP_REFUSED,   /* Fail with the error that req_fail() or attempt_error() has set. */
    STEP_RESPONDED, /* The step has sent the response itself, for example with req_respond(). */
    STEP_WAIT,      /* The step resumes once, from a callback, unless cancel() is called first. */
    STEP_DONE       /* Only the close step returns this: the request can be freed. */
};

/* Only run() is required. The other callbacks are invoked while the step is waiting. */
struct req_step {
    const char *name;
    enum step_result (*run)(struct req *r);
    /* The client has disconnected or the request has failed. The step must not resume it. */
    void (*cancel)(struct req *r);
    /* Receives more of the body, and returns false if that is invalid. A step with this callback is
     * run again when the body is complete, invalid or too large. */
    bool (*on_body)(struct req *r, const char *p, size_t n);
    /* The client can take more of the response. */
    void (*on_writable)(struct req *r);
    /* The deadline has passed. Returns true if the step has handled that; otherwise the request
     * fails with @e. */
    bool (*on_deadline)(struct req *r, const struct req_error *e);
    /* Whether the step is streaming a response and is between two events, so that a keep-alive can
     * be inserted. */
    bool (*is_between_events)(struct req *r);
};

struct attempt_step {
    const char *name;
    /* After STEP_REFUSED failover_allows_next() decides whether another target is tried. */
    enum step_result (*run)(struct attempt *a);
    void (*cancel)(struct attempt *a); /* As in struct req_step. */
};

#endif /* NODE_PIPELINE_REQUEST_STEP_H_ */
