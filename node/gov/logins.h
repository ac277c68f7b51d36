/* Reads and changes the replicated logins (raft/state/login/) for a worker. The caller owns the
 * struct, and keeps its worker from stopping until the callback. Thread: worker. */
#ifndef NODE_GOV_LOGINS_H_
#define NODE_GOV_LOGINS_H_

#include "base/net/waitlist.h"
#include "node/gov/gov.h"
#include "raft/state/login/logins.h"

struct gov_login {
    /* Called once for each read or write, never from within it. */
    void (*cb)(struct gov_login *g);
    int status;
    struct login_change change;
    struct slice address; /* Of the client, for the audit log; may be empty. */
    /* Internal. */
    struct gov_worker *worker;
    struct arena *arena;
    struct letter letter;
    struct barrier barrier;
    struct waitlist_entry wait;
    uint64_t until_ms;
    struct submit submit;
};

/* Completes change.record, of which the person and the id are set, with a linearizable read. The
 * texts are copied into @a, which nothing else may use meanwhile. The status is Q_ENOTFOUND if
 * there is no such login. */
void gov_login_read(struct gov_worker *w, struct gov_login *g, struct arena *a);
/* After a successful read, calls back when the login has another version, or after @wait_ms. */
void gov_login_await(struct gov_login *g, uint64_t wait_ms);
/* Submits the change. The status is that of a `struct submit`. After a successful LOGIN_PUT, the
 * record has its new version. */
void gov_login_write(struct gov_worker *w, struct gov_login *g);

#endif /* NODE_GOV_LOGINS_H_ */
