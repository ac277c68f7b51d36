/* How far the other regions are: the round trip to one of the cluster's nodes in each. Nothing is
 * measured until a route has asked. */
#ifndef NODE_GOV_HEALTH_DISTANCE_H_
#define NODE_GOV_HEALTH_DISTANCE_H_

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/limits.h"
#include "base/slice.h"

#define DISTANCE_STEP_US 20000 /* Regions within one step are equally far. */
#define DISTANCE_UNKNOWN 1000  /* Steps: behind all that were measured. */

struct distances {
    _Atomic bool wanted;
    struct {
        _Atomic uint64_t region; /* Its hash; 0: the end of the list. */
        _Atomic uint32_t steps;  /* 0: not measured yet. */
    } of[MEMBERS_MAX];
};
/* In steps, from 1. Thread: any. */
uint32_t distance_to(struct distances *d, struct slice region);

/* --- thread: raft --- */
struct consensus;
struct loop;
struct distance_meter *distance_meter_new(struct loop *l, struct distances *d);
void distance_meter_free(struct distance_meter *m); /* Consensus has stopped. */
/* About once a second. @name: of this node. */
void distance_measure(struct distance_meter *m, struct consensus *c, struct slice name);

#endif /* NODE_GOV_HEALTH_DISTANCE_H_ */
