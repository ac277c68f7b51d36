/* Lets a node judge a rarely used target by the calls of its whole region.
 *
 * When a call has waited for a tick and the node has few times for its class, the node asks. The
 * leader passes that on, and returns each answer: the other node's own times for each class. So
 * nothing is counted twice, a restarted node catches up, and a busy target causes no message. A
 * question that is lost is asked again while calls wait. It needs LEVEL_HEALTHY_DAY.
 * Thread: raft. */
#ifndef NODE_GOV_HEALTH_USUAL_SHARE_H_
#define NODE_GOV_HEALTH_USUAL_SHARE_H_

#include "base/arena.h"
#include "node/gov/health/health.h"

/* Appends a question about @r to @report, if one is due. */
void usual_share_ask(struct health_record *r, uint64_t now_us, struct arena *a,
                     struct health_report *report);
/* Learns from the answers in @heard, and appends those to its questions to @reply. */
void usual_share_hear(struct health *h, const struct health_report *heard, struct arena *a,
                      struct health_report *reply);

#endif /* NODE_GOV_HEALTH_USUAL_SHARE_H_ */
