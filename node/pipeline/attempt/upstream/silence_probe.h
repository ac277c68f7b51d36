/* Sends the probe of probe.h to tell a silent target from one that has long jobs, and later to find
 * out that it is back.
 *
 *   write -> reserve -> take the provider's permits -> send -> settle
 *
 * The probe is an attempt of its own, with its own reservation and row. A request sponsors it: it
 * names the key and the budgets, but does not wait, and may end first. A probe that a budget or a
 * limit refuses is no evidence. Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_UPSTREAM_SILENCE_PROBE_H_
#define NODE_PIPELINE_ATTEMPT_UPSTREAM_SILENCE_PROBE_H_

#include "node/pipeline/attempt/attempt.h"

/* @c is a candidate of the sponsor's request, and has a health record. Returns true if a probe has
 * begun. */
bool silence_probe_if_due(const struct attempt *sponsor, const struct candidate *c);

#endif /* NODE_PIPELINE_ATTEMPT_UPSTREAM_SILENCE_PROBE_H_ */
