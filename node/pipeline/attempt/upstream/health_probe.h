/* Sends the probe of probe.h to tell a failing target from one that has long jobs, and later to
 * find out that it is back. node/gov/health/vitals.h says when, and draws the conclusions.
 *
 *   write -> reserve -> take the provider's permits -> send -> settle
 *
 * The probe is an attempt of its own, with its own reservation and row. A request sponsors it: it
 * lends its API and its path to the target, but does not pay or wait, and may end first. A probe
 * that a budget or a limit refuses is no evidence. Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_UPSTREAM_HEALTH_PROBE_H_
#define NODE_PIPELINE_ATTEMPT_UPSTREAM_HEALTH_PROBE_H_

#include "node/pipeline/attempt/attempt.h"

/* --- health_probe_due.c --- */

/* Starts a probe with the credential of @a, which is waiting, if one is due. */
void health_probe_for_wait(struct attempt *a);
/* Starts the probes that are due for @c and its failing credentials. @c is a candidate of the
 * sponsor's request, and has a health record. */
void health_probe_in_passing(struct attempt *sponsor, const struct candidate *c);

/* Probes that a call may need when its request is gone. It can take two to confirm an outage. */
struct probe_standby {
    struct health_probe *written[2];
    size_t n;
};
/* Fills @s with probes of the target and the credential of @a, if there can be any. */
void health_probe_write_standby(struct attempt *a, struct probe_standby *s);
void health_probe_drop_standby(struct probe_standby *s);
/* What health_probe_for_wait() is to an attempt that has its request. */
void health_probe_for_drain(struct attempt *a, struct probe_standby *s);
/* Starts a probe for a lost call, unless there is one to share. Returns false if it cannot. */
bool health_probe_for_loss(struct probe_standby *s, struct vitals *v, uint64_t now_us);

/* --- health_probe.c --- */

/* Returns a probe of @c, or of @credential there, or NULL if the sponsor has no suitable one. */
struct health_probe *health_probe_new(const struct attempt *sponsor, const struct candidate *c,
                                      const struct vitals *v, struct credential *credential);
/* Must follow at once, unless it is dropped. Afterwards it no longer needs its sponsor. */
void health_probe_write(struct health_probe *p);
const struct attempt *health_probe_attempt(const struct health_probe *p);
/* One of these two ends the caller's use of @p. */
void health_probe_send(struct health_probe *p);
void health_probe_drop(struct health_probe *p);

#endif /* NODE_PIPELINE_ATTEMPT_UPSTREAM_HEALTH_PROBE_H_ */
