/* What follows when a stream fails after its commit point.
 *
 *   the client has seen   and a repeat can do nothing twice       otherwise
 *   only reasoning        the next attempt continues the stream   an error event
 *   more                  an error event                          an error event
 *
 * A stream is restarted once. The request is then uncommitted again, with its head sent, and the
 * attempt ends like one that has failed before the commit point. node/llm/translate/seam/seam.h
 * joins the two responses. After an error event, the client's repeat prefers another target
 * (call/broken.h). Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_RELAY_RESTART_H_
#define NODE_PIPELINE_ATTEMPT_RELAY_RESTART_H_

#include "node/pipeline/attempt/attempt.h"

/* Whether nothing can happen twice if the request is sent again: no complete tool call has been
 * delivered, no hosted tool acts, and no state at the provider is affected. It needs a->req. */
bool restart_is_harmless(const struct attempt *a);
/* Whether that is so, and the client has seen only the reasoning of its first response. */
bool restart_is_possible(const struct attempt *a);
/* Lets whatever responds next continue the stream. The caller sets the attempt's error, and ends it
 * with ATTEMPT_FAILED. */
void restart_begin(struct attempt *a);
/* Ends a stream that has begun with an error that agents retry. ATTEMPT_CUT follows. */
void restart_invite(struct attempt *a, const char *code, const char *message);

/* --- for the relay --- */

/* The stream has reached its commit point, and a->relay.hold is about to be sent. Returns true if
 * the attempt has been freed instead, because that ends in an error. */
bool restart_on_commit(struct attempt *a);
/* Whether the request's parser and index are still needed. */
bool restart_needs_scan(const struct attempt *a);
/* Whether the rest is held until the stream has ended, because of a->relay.holds_end. */
bool restart_holds_end(const struct attempt *a);
/* Returns true if a->relay.piece of a committed stream is held back, or has ended the attempt. */
bool restart_intercepts(struct attempt *a);
/* The committed response has broken off or stalled. Restarts it or gives the client the error, and
 * returns how the attempt must end. @why is a clause, and @message a sentence. */
enum attempt_end restart_or_abort(struct attempt *a, const char *why, const char *message);

#endif /* NODE_PIPELINE_ATTEMPT_RELAY_RESTART_H_ */
