/* A call that waits: for the scheduler's next move, or in the line of a limit or a budget. It holds
 * only its memory, which counts against its team's quota. After the scheduler's waits and a limit's
 * queue it is checked again by the newest configuration. Thread: worker. */
#ifndef NODE_PIPELINE_CALL_QUEUE_H_
#define NODE_PIPELINE_CALL_QUEUE_H_

#include "node/pipeline/call/call.h"
#include "node/pipeline/request/body_memory.h"

/* It lives in the request's arena. */
struct call_queue {
    struct call *call;
    struct timer timer;      /* The scheduler is asked again when it fires. */
    struct body_hold memory; /* While it waits. */
    bool is_stale;           /* It has waited, so call_queue_resume() is due. */
    bool is_again;           /* The next attempt replaces one that was withdrawn unsent. */
    /* The permits that the withdrawn attempt had waited for, kept for the next one; or NULL. */
    struct permit_hold *turn;
    struct view *plan_view; /* What the candidates point into; NULL if that is the request's. */
};

/* Returns call->queue, which it makes if need be. */
struct call_queue *call_queue_of(struct call *call);
/* How long the call may queue at @p. @is_last: no other target is left. */
uint64_t call_queue_ms(const struct call *call, const struct view_provider *p, bool is_last);
/* Whether @c has been paused by a 429 since it was chosen. */
bool call_queue_is_paused(const struct call *call, const struct candidate *c);
/* Counts the call and @more bytes of its attempt. Returns false, and the error in @ret_full, if
 * there is no room. With NULL there always is. */
bool call_queue_enter(struct call *call, uint64_t more, struct req_error *ret_full);
/* The wait has ended, or was cancelled. */
void call_queue_leave(struct call *call);
/* Gives back the permits of `turn`. Returns whether there were any. */
bool call_queue_end_turn(struct call *call);

/* A step that finds `is_stale` begins with this, and returns any result but STEP_NEXT. */
enum step_result call_queue_resume(struct call *call);
/* Cancels that. */
void call_queue_cancel(struct call *call);

#endif /* NODE_PIPELINE_CALL_QUEUE_H_ */
