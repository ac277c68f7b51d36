/* A call's time in queues. It waits for permits in their lines (node/gov/permit/permit_line.c), and
 * here for the end of a provider's 429. All of that counts from its first wait, against one
 * deadline and its team's memory. Afterwards it is checked again by the newest configuration.
 * Thread: worker. */
#ifndef NODE_PIPELINE_CALL_QUEUE_H_
#define NODE_PIPELINE_CALL_QUEUE_H_

#include "node/pipeline/call/call.h"
#include "node/pipeline/request/body_memory.h"

/* It lives in the request's arena. */
struct call_queue {
    struct body_hold memory;     /* While it waits. */
    uint64_t since_us, until_us; /* Its first wait and its deadline; 0 until it has waited. */
    unsigned n_pauses, n_retries;
    bool is_stale; /* It has waited, so call_queue_resume() is due. */
    bool is_again; /* The next attempt replaces one that was withdrawn unsent. */
    /* The permits that the withdrawn attempt had waited for, kept for the next one; or NULL. */
    struct permit_hold *turn;
    struct view *plan_view; /* What the candidates point into; NULL if that is the request's. */
};

/* Returns call->queue, which it makes if need be. */
struct call_queue *call_queue_of(struct call *call);
/* How long the call may queue at @p. @is_last: no other target is left. */
uint64_t call_queue_ms(const struct call *call, const struct view_provider *p, bool is_last);
/* The call has waited since @since_us in a queue of @queue_ms, which gives it its deadline. */
void call_queue_note(struct call *call, uint64_t since_us, uint64_t queue_ms);
/* The wait has ended, or was cancelled. */
void call_queue_leave(struct call *call);
/* Gives back the permits of `turn`. Returns whether there were any. */
bool call_queue_end_turn(struct call *call);

/* Whether the wait after a 429 that names @least_ms, which may be -1, fits into @queue_ms. */
bool call_queue_fits(const struct call *call, uint64_t queue_ms, int64_t least_ms);
/* Runs the request's current step again after that wait. Returns false if it does not fit, or there
 * is no room to wait. */
bool call_queue_sleep(struct call *call, uint64_t queue_ms, int64_t least_ms);
/* Returns what is left of a pause of the last target @c, or -1 unless it has one that fits. */
int64_t call_queue_pause_ms(const struct call *call, const struct candidate *c);

/* A step that finds `is_stale` begins with this, and returns any result but STEP_NEXT. */
enum step_result call_queue_resume(struct call *call);
/* Cancels that. */
void call_queue_cancel(struct call *call);

#endif /* NODE_PIPELINE_CALL_QUEUE_H_ */
