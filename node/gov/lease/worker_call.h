/* A worker's call to the Raft loop and back. The caller may cancel it and go away, but the worker
 * does not stop until the call has returned. */
#ifndef NODE_GOV_LEASE_WORKER_CALL_H_
#define NODE_GOV_LEASE_WORKER_CALL_H_

#include "base/arena.h"
#include "base/net/mailbox.h"

struct worker_call;
typedef void (*worker_call_cb)(struct worker_call *c);

struct worker_call {
    struct letter letter;
    struct gov *gov;
    struct gov_worker *worker;
    struct arena arena; /* For the thread that has the call. */
    worker_call_cb run, reply;
    worker_call_cb
        deinit; /* Runs last, on the worker, even if the call is canceled. May be NULL. */
};

/* Returns a zeroed struct of @size bytes, whose first member must be a struct worker_call. It is
 * freed when it has returned. */
void *worker_call_new(struct gov_worker *w, size_t size);
/* Calls @run on the Raft loop. After worker_call_return(), calls @reply on the worker, unless it is
 * NULL. Thread: any, while the worker is open. */
void worker_call_start(struct worker_call *c, worker_call_cb run, worker_call_cb reply);
void worker_call_return(struct worker_call *c); /* Gives @c up. Thread: raft. */
void worker_call_cancel(struct worker_call *c); /* Only drops the reply. Thread: worker. */

#endif /* NODE_GOV_LEASE_WORKER_CALL_H_ */
