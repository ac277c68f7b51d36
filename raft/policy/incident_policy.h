/* The leader's judgement of incidents (raft/state/incidents/incident.h). Nodes repeat their
 * symptoms every second, and an open breaker counts as such a report. A symptom ends when nobody
 * repeats it. An incident closes when its provider has then been well for a while, so a provider
 * that flaps has one incident. Soft state, lost with leadership. Time is the leader's monotonic
 * milliseconds. Thread: raft. */
#ifndef RAFT_POLICY_INCIDENT_POLICY_H_
#define RAFT_POLICY_INCIDENT_POLICY_H_

#include "raft/policy/health_policy.h"

#define INCIDENT_ANNOUNCE_MS 3000  /* The longest wait for the first diverted request. */
#define INCIDENT_REPORT_MS   4000  /* A symptom that nobody has repeated for so long has ended. */
#define INCIDENT_COUNT_MS    10000 /* Diverted requests are committed this often. */
/* The wait before closing. It doubles with each repetition after the first, at most four times. */
#define INCIDENT_QUIET_MS  45000
#define INCIDENT_UNUSED_MS 300000 /* The further wait if nothing shows that it has recovered. */

struct incident_policy;
/* It uses only @ops->submit. */
struct incident_policy *incident_policy_new(const struct fsm *f,
                                            const struct health_policy_ops *ops, void *arg);
void incident_policy_free(struct incident_policy *p);
void incident_policy_hear(struct incident_policy *p, const struct health_report *r,
                          uint64_t now_ms);
/* Once a second. */
void incident_policy_tick(struct incident_policy *p, uint64_t now_ms);

#endif /* RAFT_POLICY_INCIDENT_POLICY_H_ */
