/* A client of the gateway reads or changes a resource of the cluster.
 *
 *   asker's loop ─► raft loop: what was committed is here ─► make() ─► the log, if it changes
 *                ◄─ done()                                     └─ again after a lost race
 *
 * Without a majority reads answer with what this node has, and changes are refused. */
#ifndef NODE_ENDPOINTS_CHANGE_CHANGE_H_
#define NODE_ENDPOINTS_CHANGE_CHANGE_H_

#include "base/arena.h"
#include "node/gov/confirm.h"
#include "node/gov/level.h"
#include "node/telemetry/query/find.h"

struct change {
    /* Raft loop, perhaps several times. Reads @f; sets `op` and `writes` for a change. 0, or a
     * code with `err`. Touches nothing but the change. */
    int (*make)(struct change *c, const struct fsm *f);
    void (*done)(struct change *c); /* On @reply's loop. */
    struct arena arena;             /* Of what make() needs and what it gives. */
    void *arg;                      /* Of make(), in the arena. */
    struct slice who;               /* For the audit log. */
    bool writes;
    struct cmd_resource_op op;
    int status;
    struct errmsg err;
    struct slice unconfirmed; /* "n2, n3": nodes that may not serve the new prompt yet. */
    /* internal */
    struct confirm confirm;
    struct level_wait level;
    struct letter letter;
    const struct finder *by;
    struct mailbox *reply;
    struct barrier barrier;
    struct submit submit;
    struct buf cmd;
    unsigned tries;
};
void change_init(struct change *c);
void change_begin(struct change *c, const struct finder *by, struct mailbox *reply);
void change_end(struct change *c);

#endif /* NODE_ENDPOINTS_CHANGE_CHANGE_H_ */
