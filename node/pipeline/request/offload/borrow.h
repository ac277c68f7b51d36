/* The second of two ways to leave the worker (pure_job.h has the other): a function borrows the
 * request, so its code is the same for a body of any size. It runs at once if it has little to do,
 * and otherwise on another thread, after the caller has returned to the loop.
 *
 * The function may use the request, its call and its attempt, and may share and release blocks. It
 * must not respond, wait, or use the worker's mutable state; the loop, timers and the exchange
 * assert that. Once it has begun it cannot be abandoned, so a disconnect or a deadline takes effect
 * when it has returned. A request has at most one loan.
 * Thread: worker, except for the function. */
#ifndef NODE_PIPELINE_REQUEST_OFFLOAD_BORROW_H_
#define NODE_PIPELINE_REQUEST_OFFLOAD_BORROW_H_

#include "base/thresholds.h"
#include "node/pipeline/request/req.h"

struct borrow {
    size_t bytes; /* How much JSON it processes. */
    /* It allocates from @arena. If no callback of the worker uses the request meanwhile, it may
     * also use the request's arena and the one below. */
    void (*run)(void *owner, struct arena *arena);
    /* The request is ending. This stops whatever else could resume it meanwhile. May be NULL. */
    void (*stop)(void *owner);
    void (*done)(void *owner);
    void *owner;
    struct arena *arena; /* Owns what run() has allocated. The default is the request's. */
};

static inline bool borrow_is_large(size_t bytes)
{
    return bytes > THRESHOLD_PARSE_BYTES;
}

/* Returns true if b->run() has finished. Otherwise b->done() follows, unless the request ends. */
bool borrow_run(struct req *r, const struct borrow *b);

/* --- the form for a step, which may edit the body or refuse the request --- */

typedef enum step_result (*borrow_step_fn)(struct req *r);
typedef void (*borrow_resume_fn)(struct req *r, enum step_result next);

/* Returns STEP_WAIT. Later @run is called on another thread, and then @resume with its result on
 * the worker. @arena is as in struct borrow. If the request ends first, the step's cancel() is
 * called, whether or not @run has been. */
enum step_result borrow_step_start(struct req *r, struct arena *arena, borrow_step_fn run,
                                   borrow_resume_fn resume);

/* Returns the result of @run, which searches or edits a body of @bytes, or STEP_WAIT if @resume
 * will get it. That is usually req_resume(). */
static inline enum step_result borrow_step(struct req *r, size_t bytes, borrow_step_fn run,
                                           borrow_resume_fn resume)
{
    return bytes > THRESHOLD_EDIT_BYTES ? borrow_step_start(r, NULL, run, resume) : run(r);
}

/* A loan without a function: the worker serves its other connections between the steps of a large
 * request, because their sum takes long. Returns STEP_NEXT, or STEP_WAIT if @resume will get it. */
static inline enum step_result borrow_yield(struct req *r, borrow_resume_fn resume)
{
    return r->body.data.n_bytes > THRESHOLD_SCAN_BYTES ? borrow_step_start(r, NULL, NULL, resume)
                                                       : STEP_NEXT;
}

/* --- during a loan --- */

/* Thread: any. */
static inline bool borrow_is_pending(const struct req *r)
{
    return r->loan != NULL;
}

/* Like loop_now_ms() and loop_cluster_ms(), but the function may call them too. */
uint64_t borrow_now_ms(const struct req *r);
int64_t borrow_wall_ms(const struct req *r);
uint64_t borrow_now_us(const struct req *r); /* The same for loop_now_us(). */
/* For the callback of a timer that uses the request. Returns true if there is a loan, and then
 * starts @t again when it ends. Whoever stops @t must cancel the loan first. */
bool borrow_postpones_timer(struct req *r, struct timer *t);
/* Returns true if the function has begun, and then calls @end in place of done(). Otherwise the
 * loan has been cancelled, or there was none. */
bool borrow_postpones_end(struct req *r, void (*end)(struct req *r));
/* Ends the loan, if there is one. If the function has begun, the worker blocks until it returns. */
void borrow_cancel(struct req *r);

#endif /* NODE_PIPELINE_REQUEST_OFFLOAD_BORROW_H_ */
