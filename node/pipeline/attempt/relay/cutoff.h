/* What follows when an output limit that a budget has lowered cuts off a response.
 *
 *   the client has seen        if the budgets can pay more, and nothing could happen twice
 *   nothing, or reasoning      the same target gets the request once more, with all that is free
 *   text, and is an agent      the stream ends with an error, which the agent retries
 *   text                       the response ends at its limit
 *
 * A hint gives the larger limit to the conversation's next request, which passes it on if its own
 * response is long. A response that stays cut off says why (cutoff_note.h). A JSON response that
 * has passed the guardrails is kept while its repeat runs, and is served if that fails.
 * Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_RELAY_CUTOFF_H_
#define NODE_PIPELINE_ATTEMPT_RELAY_CUTOFF_H_

#include "node/pipeline/attempt/attempt.h"

/* Asks for the larger limit, for a repeat or a conversation that was cut off. */
extern const struct attempt_step cutoff_step;

/* @a, which has reserved nothing yet, takes the place of an unread call that was cut off. */
void cutoff_follow_unread(struct attempt *a);

/* The provider has begun to respond to a request whose limit a budget has lowered. */
void cutoff_on_head(struct attempt *a);
/* A response has ended with FINISH_LENGTH. Returns true if that has freed the attempt. */
bool cutoff_on_end(struct attempt *a);
/* A guardrail has blocked the response, perhaps only because its end is missing. Returns true if
 * that has freed the attempt. */
bool cutoff_on_block(struct attempt *a);
/* The client is leaving. SDKs do so after a stream's last event, which can be before the provider
 * has ended its response. */
void cutoff_on_leave(struct attempt *a);
/* Keeps the reviewed JSON response of an attempt with delivery.is_tentative, frees the attempt, and
 * has the call repeated. */
void cutoff_keep(struct attempt *a);
/* Whether such a response waits. Its repeat is then the request's last attempt. */
bool cutoff_has_kept(const struct call *call);
/* The request is about to fail, and has no attempt. Returns true if it has got the kept response
 * instead. */
bool cutoff_serve_kept(struct call *call);

#endif /* NODE_PIPELINE_ATTEMPT_RELAY_CUTOFF_H_ */
