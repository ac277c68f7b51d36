/* The calls of a race. The scheduler decides when a late call's request also goes to another
 * target (node/policy/routing/race.h), and the first attempt with output serves the client.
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
 * Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_FAILOVER_HEDGE_H_
#define NODE_PIPELINE_ATTEMPT_FAILOVER_HEDGE_H_

#include "node/pipeline/attempt/attempt.h"

/* About once a second while @a waits for its provider, also without a request. This may free @a. */
void hedge_on_tick(struct attempt *a);
/* The current attempt @a serves the client, so the standbys have lost. */
void hedge_on_win(struct attempt *a);

/* Sets @ret to the standbys of @call, if it has any. */
void hedge_describe(const struct call *call, struct schedule_calls *ret);
/* Adds the current attempt @a, which has no output. Returns false if it is never raced. */
bool hedge_describe_latest(const struct attempt *a, struct schedule_calls *open);
/* Whether a second call could do no harm. If not, the record says so. */
bool hedge_is_safe(struct attempt *a);
/* Makes @a a standby, so that @m can be made. */
void hedge_begin(struct attempt *a, const struct schedule_move *m);

/* --- only while call->hedge is set --- */

/* Returns the candidate of the call that was raced first. */
const struct candidate *hedge_first_candidate(const struct call *call);
/* Whether a standby waits at a target that is not ejected, and so may be only slow. */
bool hedge_may_be_answered(const struct call *call);
/* An attempt is about to start. */
void hedge_on_send(struct call *call);
/* It was refused with call->last_error. */
void hedge_on_refusal(struct call *call);
/* The request needs its standbys no longer. */
void hedge_end(struct call *call);

/* --- a standby --- */

/* @a has output, and becomes the current attempt if it can. Returns false if it must wait for that,
 * and then @again follows. Without @again it never waits. */
bool hedge_on_output(struct attempt *a, const struct relay_step *again);
/* @a has read an error response, and becomes the current attempt if that decides the request. */
void hedge_on_error(struct attempt *a);
/* Returns its call if that waits for nothing but standbys, and otherwise NULL. */
const struct call *hedge_idle_call(const struct standby *s);
/* Keeps its error, which the client gets if no other attempt is left. */
void hedge_note_error(struct standby *s, int http, const char *code, const char *text);
/* Its attempt has ended or has been abandoned. */
void hedge_on_standby_end(struct standby *s);

#endif /* NODE_PIPELINE_ATTEMPT_FAILOVER_HEDGE_H_ */
