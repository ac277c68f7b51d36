/* What races and budgets need to know of a target's health, and what races tell it. Each answer
 * holds for the request's team and its class of call (streamed or not, a long or a short prompt),
 * and for an attempt also for its credential. A waiting attempt asks again on each tick.
 * Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_UPSTREAM_TARGET_HEALTH_H_
#define NODE_PIPELINE_ATTEMPT_UPSTREAM_TARGET_HEALTH_H_

#include "node/pipeline/attempt/attempt.h"

struct target_health {
    /* Percentiles of the last 100 times to the first output on this node; 0 without history. */
    uint64_t p80_us, p99_us;
    unsigned n_samples;   /* One is history enough: a race allows for how few they are. */
    uint64_t answered_us; /* Its latest answer or passed probe on this node; 0 means never. */
    bool is_suspect;      /* It has had a strike or has been out within the last 60 s. */
    bool is_out;          /* It is ejected. That includes the time of its trials. */
    bool is_trial;        /* This call is to find out whether it is back. */
    bool has_failing_probes;
};

/* @a need not have its request any more. All is 0 for a target of which nothing is known. */
struct target_health target_health_of(const struct attempt *a);
/* The same for a candidate of @call that has no attempt. */
struct target_health target_health_of_candidate(const struct call *call, const struct candidate *c);
/* One of its members, cheap enough for every request. */
bool target_health_is_suspect(const struct attempt *a);

/* A call that was sent later has had output first. This is a strike. @a may be draining. Do not
 * call it for the loser of a race that the earlier call has won. */
void target_health_on_race_lost(struct attempt *a);

#endif /* NODE_PIPELINE_ATTEMPT_UPSTREAM_TARGET_HEALTH_H_ */
