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

/* Starts a probe with the credential of @a, which is waiting, if one is due. */
void health_probe_for_wait(struct attempt *a);
/* Starts the probes that are due for @c and its failing credentials. @c is a candidate of the
 * sponsor's request, and has a health record. */
void health_probe_in_passing(const struct attempt *sponsor, const struct candidate *c);

#endif /* NODE_PIPELINE_ATTEMPT_UPSTREAM_HEALTH_PROBE_H_ */
