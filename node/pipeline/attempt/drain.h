/* An attempt that has let go of its request, and is only read for its usage.
 * Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_DRAIN_H_
#define NODE_PIPELINE_ATTEMPT_DRAIN_H_

#include "node/pipeline/attempt/attempt.h"

/* Takes @a from its request. Unless it is a standby, it then drains or ends. */
void attempt_detach(struct attempt *a);
/* Frees @a, which has sent nothing. */
void attempt_cancel_unsent(struct attempt *a);
/* Drains @a, which has no request, or ends it if reading on would not change its cost. */
void attempt_drain_or_close(struct attempt *a, bool unsent);
/* The callback of attempt.drain_timer. */
void attempt_drain_check(struct timer *t);
/* @a, which is draining, is being freed. */
void drain_end(struct attempt *a);

/* Whether so many calls of the team of @call are draining at @c that it must send no more there.
 * Nobody is told when that ends, so a request that waits must ask again. */
bool drain_is_full(const struct call *call, const struct candidate *c);

#endif /* NODE_PIPELINE_ATTEMPT_DRAIN_H_ */
