/* Hedging: a request whose target hangs also goes to the route's next one, and the first attempt
 * with output serves the client.
 *
 * A call still has one current attempt. The one that hangs becomes a standby: it is detached as if
 * its client had left, except that it holds its response back. So it shares nothing with the
 * attempts that follow, and its failures take the paths of a drain.
 *
 *                 confirmed              it has output first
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

/* A probe has confirmed that the target of @a hangs. This may free @a. */
void hedge_begin(struct attempt *a);
/* Whether @a, which has waited for money, should leave it to the next target, because its own has
 * begun to fail meanwhile. If so, its error is set. */
bool hedge_skips(struct attempt *a);

/* --- only while call->hedge is set --- */

/* Whether the request may also go to @c. */
bool hedge_may_use(const struct call *call, const struct candidate *c);
/* The current candidate was refused with call->last_error, and nothing was sent. */
void hedge_on_refused(struct call *call);
/* Makes the call idle, and returns STEP_WAIT. */
enum step_result hedge_wait(struct call *call);
/* The standbys have lost. */
void hedge_end(struct call *call);

/* --- a standby --- */

/* @a has output, and becomes the current attempt if it can. Returns false if it must wait for that,
 * and then @again follows. Without @again it never waits. */
bool hedge_on_output(struct attempt *a, const struct relay_step *again);
/* Keeps its error, which the client gets if no other attempt is left. */
void hedge_note_error(struct standby *s, int http, const char *code, const char *text);
/* Its attempt has ended or has been abandoned. */
void hedge_on_standby_end(struct standby *s);

#endif /* NODE_PIPELINE_ATTEMPT_FAILOVER_HEDGE_H_ */
