/* The leader polls providers for open jobs, and submits the bill of each one that has ended. All
 * state is replicated, so a new leader continues where the old one stopped.
 * Thread: raft. */
#ifndef NODE_ENDPOINTS_JOBS_POLLER_H_
#define NODE_ENDPOINTS_JOBS_POLLER_H_

#include "node/gov/gov.h"
#include "node/http/client/post.h"

struct poller_cfg {
    struct loop *loop;
    struct consensus *consensus;
    struct gov *gov;
    struct poster *poster;
    struct mailbox *worker; /* The mailbox of the poster's thread. */
};
struct poller;
struct poller *poller_new(const struct poller_cfg *cfg);
void poller_stop(struct poller *p); /* Call this before the poster's worker stops. */
void poller_free(struct poller *p); /* Call this after consensus has stopped. */

#endif /* NODE_ENDPOINTS_JOBS_POLLER_H_ */
