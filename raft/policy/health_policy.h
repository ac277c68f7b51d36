/* The leader's judgement of providers: merges what nodes tell, trips breakers, gives probes, and
 * tells everybody. Soft state, lost with leadership; the state machine keeps one token a cell
 * whatever is proposed. No clock: time is passed in (the leader's monotonic milliseconds).
 * Thread: raft. */
#ifndef RAFT_HEALTH_POLICY_H_
#define RAFT_HEALTH_POLICY_H_

#include "raft/state/breaker.h"
#include "raft/state/fsm.h"

#define HEALTH_TRIP_MIN    20     /* Answers in the window before it is judged, */
#define HEALTH_TRIP_RAMP   5      /* and while it comes back. */
#define HEALTH_WANTED_MS   3000   /* A node that wanted it that lately may probe. */
#define HEALTH_TRIP_ALONE  3      /* Local trips in a row that open a cell with one user. */
#define HEALTH_URGENT      200    /* Requests that went elsewhere are worth a probe. */
#define HEALTH_BACKOFF_MS  20000  /* After so long, one such request is. */
#define HEALTH_OFFER_MS    3500   /* An offer to run active checks holds for so long. */
#define HEALTH_UNUSED_MAX  2      /* Tokens in a row that nobody used: it is asked too seldom. */
#define HEALTH_UNWANTED_MS 600000 /* An open one that nobody has wanted for so long is forgotten. */

struct health_policy;
struct health_policy_ops {
    /* Sends to a node (also to our own). Borrowed during the call. */
    void (*tell)(void *arg, struct slice node, const struct health_report *r);
    /* Puts one command into the log (encoded). Never applied before this returns. */
    void (*submit)(void *arg, struct slice cmd);
};

struct health_policy *health_policy_new(const struct fsm *f, const struct health_policy_ops *ops,
                                        void *arg);
void health_policy_free(struct health_policy *p);
void health_policy_hear(struct health_policy *p, const struct health_report *r, uint64_t now_ms);
/* Once a second. */
void health_policy_tick(struct health_policy *p, uint64_t now_ms);

#endif /* RAFT_HEALTH_POLICY_H_ */
