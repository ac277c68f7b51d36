/* Failover: the last step of a model call tries one candidate after another until an attempt
 * commits. This is where fallbacks and retries are decided. Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_FAILOVER_FAILOVER_H_
#define NODE_PIPELINE_ATTEMPT_FAILOVER_FAILOVER_H_

#include "node/pipeline/attempt/attempt.h"

#define FAILOVER_STATUS_TIMEOUT 408 /* Other gateways list a timeout under this status. */

extern const struct req_step failover_step;

void failover_on_attempt_end(struct call *call, enum attempt_end end);
/* Resumes the request with the next candidate, if there is one. With @is_retry, the retry budget
 * must cover it. */
bool failover_try_next(struct call *call, bool is_retry);
/* Whether a candidate remains that may be tried if the current one is skipped. */
bool failover_has_next(const struct call *call);
/* Whether there is a next candidate, and it is ejected. */
bool failover_next_is_out(const struct call *call);
/* The same, unless the current one is ejected too. */
bool failover_next_is_worse(const struct call *call);
/* The request leaves the failing target of @a for the next one, which its incident will show. */
void failover_note_diversion(const struct attempt *a);
/* Whether another candidate will be tried if the current one fails. */
bool failover_may_retry(const struct call *call);
/* After an error response: rules out the candidates that would not help, and returns whether
 * another may be tried. */
bool failover_after_error(struct attempt *a);
/* The call ends with an error. Records it if only the retry budget prevented another attempt. */
void failover_give_up(struct call *call);
/* Whether another target may be tried after a step of an attempt has returned STEP_REFUSED. */
bool failover_allows_next(const struct req_error *refusal);

/* --- failover_errors.c --- */

/* After an error response: closes the candidates that would not help, and opens those for it. */
void failover_rule_out(const struct attempt *a);
/* Whether the `failover_on` of a route that leads to the target has @status, which may be 0, or
 * the error @body. */
bool failover_is_listed(const struct attempt *a, int status, struct slice body);
/* Whether a content filter has refused the request, and the route wants no other target then. */
bool failover_is_blocked(const struct attempt *a);
/* Whether the held response is a content filter's refusal, and the route wants another target to be
 * tried. */
bool failover_after_content_filter(struct attempt *a);

#endif /* NODE_PIPELINE_ATTEMPT_FAILOVER_FAILOVER_H_ */
