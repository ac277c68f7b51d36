/* Where something hooks into a request, and who does: the two tables of steps.c.
 *
 *   before the route   req_step.run         auth, admit ...: the request as the client sent it
 *   per attempt        attempt_step.run     rate limits, budgets ...: one provider and model
 *   on the answer      attempt_step.answer  puts observers (struct chat_observer) in place
 *   at the close       attempt_step.end, req_step.end
 *
 * README.md beside this tells how to add one. Thread: worker. */
#ifndef NODE_PIPELINE_REQUEST_STEPS_H_
#define NODE_PIPELINE_REQUEST_STEPS_H_

#include <stdbool.h>

struct req;
struct attempt;

/* What a step says, from run() or later by req_resume() or attempt_resume(). */
enum step_next {
    STEP_ON,       /* The next one. */
    STEP_AGAIN,    /* This one once more. */
    STEP_REFUSED,  /* req_fail(), of an attempt attempt_error(), has said why. */
    STEP_ANSWERED, /* It has answered the client itself: req_answer(). */
    STEP_WAIT,     /* It will resume, once and from a callback; or leave() comes first. */
    STEP_DONE      /* Of close alone: the request may be freed. */
};

struct req_step {
    const char *name; /* NULL: the end of the table. */
    bool seldom;      /* Passed over by requests for chat (req.usual). */
    enum step_next (*run)(struct req *r);
    /* It waits, and the client has left or the time is over: it must not resume any more. */
    void (*leave)(struct req *r);
    /* The request is over, however far it came: also of steps that were never run. */
    void (*end)(struct req *r);
};

struct attempt_step {
    const char *name;
    /* Refused with r->last.elsewhere: the next candidate is tried. */
    enum step_next (*run)(struct attempt *a);
    void (*leave)(struct attempt *a);
    void (*answer)(struct attempt *a); /* Just before the request leaves: a->answer is new. */
    void (*end)(struct attempt *a);
};

extern const struct req_step req_steps[];
extern const struct attempt_step attempt_steps[];

#endif /* NODE_PIPELINE_REQUEST_STEPS_H_ */
