/* Failover: the last step of a model call makes the moves of the scheduler
 * (node/policy/routing/schedule.h) until an attempt commits, and tells it what has come of them.
 * Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_FAILOVER_FAILOVER_H_
#define NODE_PIPELINE_ATTEMPT_FAILOVER_FAILOVER_H_

#include "node/pipeline/attempt/attempt.h"

#define FAILOVER_STATUS_TIMEOUT 408 /* Other gateways list a timeout under this status. */

/* --- moves (failover.c) --- */

extern const struct req_step failover_step;

/* The steps of @a, the current attempt, have begun to wait, or have got past a wait. */
void failover_on_wait(struct attempt *a);
/* About once a second while @a, the current attempt, has no output. This may free @a. */
void failover_on_tick(struct attempt *a);
void failover_on_attempt_end(struct call *call, enum attempt_end end);
/* When the current attempt has failed, its target gets the request again, which is no retry. With
 * @is_last, that call does not wait for money, and no other follows it. */
void failover_repeat(struct call *call, bool is_last);
/* The call ends with the provider's error. Records what alone has prevented another attempt. */
void failover_give_up(struct call *call);

/* --- facts (failover_facts.c) --- */

/* Asks the scheduler, with all that is known now. */
struct schedule_move failover_decide(struct call *call, const struct schedule_calls *open);
/* Returns the terms of the current attempt. */
struct attempt_terms failover_terms(struct call *call);
/* Whether an untried candidate could take the request now, if the current one were skipped. */
bool failover_has_next(const struct call *call);
/* The same if the current one fails. */
bool failover_may_retry(struct call *call);

/* --- errors (failover_errors.c) --- */

/* Whether another target may be tried after a step of an attempt has returned STEP_REFUSED. */
bool failover_allows_next(const struct req_error *refusal);
/* @a has been refused with call->last_error, or its target can never serve the request. */
void failover_on_refusal(struct attempt *a);
/* @a has been sent, and has failed. */
void failover_on_failure(struct attempt *a);
/* The same after an error response, which also closes the candidates that would not help, and opens
 * those for it. Returns whether the request goes on. */
bool failover_after_error(struct attempt *a);
/* Closes the models that the client does not want after @status. */
void failover_apply_statuses(struct call *call, int status);
/* Whether the `failover_on` of a route that leads to the target has @status, which may be 0, or
 * the error @body. */
bool failover_is_listed(const struct attempt *a, int status, struct slice body);
/* Whether a content filter has refused the request, and the route wants no other target then. */
bool failover_is_blocked(const struct attempt *a);
/* Whether the held response is a content filter's refusal, and the route wants another target to be
 * tried. */
bool failover_after_content_filter(struct attempt *a);

#endif /* NODE_PIPELINE_ATTEMPT_FAILOVER_FAILOVER_H_ */
