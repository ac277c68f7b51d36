/* Reads whose work grows with the number of users, keys or accounts. The Raft loop only clones the
 * state, which takes constant time. The worker reads the clone, a few records in each turn because
 * it also serves requests. The response shows the state of one moment. */
#ifndef NODE_ADMIN_API_LISTING_H_
#define NODE_ADMIN_API_LISTING_H_

#include "base/jsonw.h"
#include "node/admin/api/api_i.h"

struct listing { /* A member of the handler's own state, which is in the call's arena. */
    struct page page;
    struct jsonw w; /* Writes to call.out. */
    /* Private. */
    struct fsm *clone;
    bool (*step)(struct call *c);
    void (*end)(struct call *c); /* NULL for a search. */
};

/* Raft loop. The worker calls @step, which handles about one record, until it returns false. It
 * then calls @end, also if the client has gone, and responds with 200. What the caller has read
 * from the state in this turn stays valid until then. */
void listing_start(struct call *c, struct listing *l, bool (*step)(struct call *c),
                   void (*end)(struct call *c));
/* The same for a search that precedes a change. After the last step, the call goes on with call.run
 * on the Raft loop. That is @not_found, unless a step has replaced it. A read may end
 * between two steps instead (call_must_stop()), so call.state.deinit must free what they hold. */
void listing_search(struct call *c, struct listing *l, bool (*step)(struct call *c),
                    void (*not_found)(struct call *c));
/* The state that the call reads: the clone during a listing, and otherwise plan_fsm(). */
const struct fsm *listing_fsm(const struct call *c);

/* The two ends of {"items": [...], "next": ...}. listing_close() is an @end. */
void listing_open(struct call *c, struct listing *l);
void listing_close(struct call *c);

#endif /* NODE_ADMIN_API_LISTING_H_ */
