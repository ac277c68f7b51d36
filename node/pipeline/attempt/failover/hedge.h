/* Hedging: a request whose call is late also goes to the route's next target, and the first attempt
 * with output serves the client. node/policy/routing/race.h decides when.
 *
 * A call still has one current attempt. The late one becomes a standby: it is detached as if
 * its client had left, except that it holds its response back. So it shares nothing with the
 * attempts that follow, and its failures take the paths of a drain.
 *
 *                 it is late             it has output first
 *     current ---------------> standby -----------------------> current
 *                                 |----- another has output, or the request ends ---> drained
 *                                 '----- it fails ---> settled
 *
 * While there is a standby, failover does not give up. If it has nothing to send, the call is idle,
 * and asks again for what a budget or a limit has refused.
 * Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_FAILOVER_HEDGE_H_
#define NODE_PIPELINE_ATTEMPT_FAILOVER_HEDGE_H_

#include "node/pipeline/attempt/attempt.h"

/* About once a second while @a waits for its provider, also without a request. This may free @a. */
void hedge_on_tick(struct attempt *a);
/* The current attempt @a serves the client, so the standbys have lost. */
void hedge_on_win(struct attempt *a);
/* Whether @a, which has waited for money, should leave it to the next target, because its own has
 * begun to fail meanwhile. If so, its error is set. */
bool hedge_skips(struct attempt *a);

/* --- only while call->hedge is set --- */

/* Whether the request may also go to @c. */
bool hedge_may_use(const struct call *call, const struct candidate *c);
/* Whether a standby waits at a target that is not ejected, and so may be only slow. */
bool hedge_may_be_answered(const struct call *call);
/* The current candidate was refused with call->last_error, and nothing was sent. */
void hedge_on_refused(struct call *call);
/* Makes the call idle, and returns STEP_WAIT. */
enum step_result hedge_wait(struct call *call);
/* The request needs its standbys no longer. */
void hedge_end(struct call *call);

/* --- a standby --- */

/* @a has output, and becomes the current attempt if it can. Returns false if it must wait for that,
 * and then @again follows. Without @again it never waits. */
bool hedge_on_output(struct attempt *a, const struct relay_step *again);
/* @a has read an error response, and becomes the current attempt if that decides the request. */
void hedge_on_error(struct attempt *a);
/* Keeps its error, which the client gets if no other attempt is left. */
void hedge_note_error(struct standby *s, int http, const char *code, const char *text);
/* Its attempt has ended or has been abandoned. */
void hedge_on_standby_end(struct standby *s);

#endif /* NODE_PIPELINE_ATTEMPT_FAILOVER_HEDGE_H_ */
