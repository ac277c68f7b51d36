/* The leader asks providers about the jobs that are open, and writes the bill of each that is over.
 * It keeps nothing that is not in the replicated state: another leader goes on where it stopped.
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
    struct mailbox *worker; /* The poster's. */
};
struct poller;
struct poller *poller_new(const struct poller_cfg *cfg);
void poller_stop(struct poller *p); /* Before the worker stops that posts for it. */
void poller_free(struct poller *p); /* After consensus has stopped. */

#endif /* NODE_ENDPOINTS_JOBS_POLLER_H_ */
