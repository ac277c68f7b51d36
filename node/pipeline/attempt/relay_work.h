/* Runs a step of the relay: at once if it has little to do, and otherwise on another thread.
 *
 * Meanwhile nothing else happens to the attempt or its request. The provider is not read, its end
 * is deferred, and the client gets no keep-alives. So the step may use all of their memory.
 * Thread: worker, except for run(). */
#ifndef NODE_PIPELINE_ATTEMPT_RELAY_WORK_H_
#define NODE_PIPELINE_ATTEMPT_RELAY_WORK_H_

#include "node/pipeline/attempt/attempt.h"
#include "node/pipeline/request/body_work.h"

struct relay_step {
    int (*run)(struct attempt *a);               /* It must not use the worker. */
    void (*next)(struct attempt *a, int status); /* It may free the attempt. */
    /* If the client disconnects, the attempt may drain. Both functions then still run, with
     * a->req NULL. Otherwise the response is complete, and is just dropped. */
    bool drains;
};

/* Runs step->run(), which works on @q, a queue of the attempt, and processes about @bytes of JSON.
 * Returns true if it has finished. Otherwise step->next() follows, unless the attempt ends. */
bool relay_work_try(struct attempt *a, const struct relay_step *step, struct chunkq *q,
                    size_t bytes, int *ret_status);

/* The same, but step->next() follows in both cases. */
static inline void relay_work_run(struct attempt *a, const struct relay_step *step,
                                  struct chunkq *q, size_t bytes)
{
    int status;

    if (!body_work_is_large(bytes)) {
        step->next(a, step->run(a));
    } else if (relay_work_try(a, step, q, bytes, &status)) {
        step->next(a, status);
    }
}

/* The fetch has ended during a step. @why is NULL if it has succeeded. */
void relay_work_defer_end(struct attempt *a, const struct fetch_failure *why);
/* Whether a step is pending that is of no use without the client. */
bool relay_work_is_for_client(const struct attempt *a);
/* Whether the provider has finished, and only steps are left. */
bool relay_work_is_last(const struct attempt *a);
/* Completes a pending step after body_work_cancel(). This may free the attempt. */
void relay_work_drain(struct attempt *a);
void relay_work_end(struct attempt *a);

#endif /* NODE_PIPELINE_ATTEMPT_RELAY_WORK_H_ */
