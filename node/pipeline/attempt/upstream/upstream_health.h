/* Tells a target's health record (node/gov/health/watch.h) how an attempt goes. The simulator is
 * exempt, because clients control its responses, and so are errors that the request itself caused.
 * Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_UPSTREAM_UPSTREAM_HEALTH_H_
#define NODE_PIPELINE_ATTEMPT_UPSTREAM_UPSTREAM_HEALTH_H_

#include "node/gov/health/blame.h"
#include "node/pipeline/attempt/attempt.h"

/* The attempt's watch, for its present credential. Returns NULL if there is no record. */
struct health_watch *attempt_health_watch(struct attempt *a);
/* Returns what @v, which is the provider's fault, is to a machine. */
struct health_strike attempt_health_strike(const struct verdict *v);
/* A call that was sent later has had output first. This is a strike. @a may be draining. */
void attempt_health_on_race_lost(struct attempt *a);
/* The client of @a is leaving, or its deadline has passed. If @a is silent, a probe follows. */
void attempt_health_on_left(struct attempt *a);
/* Sends the probes that are due at the request's targets. An attempt that a budget holds back does
 * that too, because the calls that hang there may have no client any more. */
void attempt_health_sponsor(struct attempt *a);
/* Wakes the health manager if @r has news for other nodes. */
void attempt_health_tell(const struct req_worker *w, struct health_record *r);

/* Returns how health knows @credential among those of @p. */
uint64_t attempt_health_account(const struct view_provider *p, const struct credential *credential);
/* What holds for @credential at the attempt's target. If the provider has rejected its account, it
 * counts as paused. */
struct health_standing attempt_health_of_credential(const struct attempt *a,
                                                    const struct credential *credential);
/* Returns true if the attempt is to find out whether @credential is back. */
bool attempt_health_claim_credential(const struct attempt *a, const struct credential *credential);
/* Feeds the machine of the account of @credential, which concerns all models. */
void attempt_health_of_account(const struct attempt *a, const struct credential *credential,
                               enum health_input input, enum incident_cause cause);
/* Pauses @credential at the attempt's target, or with 0 the whole target. */
void attempt_health_pause(struct attempt *a, uint64_t credential, int64_t ms);

#endif /* NODE_PIPELINE_ATTEMPT_UPSTREAM_UPSTREAM_HEALTH_H_ */
