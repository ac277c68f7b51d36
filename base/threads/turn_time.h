/* How much CPU time each turn of the Raft loop takes. Heartbeats, leases and elections wait for the
 * turn to end. Unlike elapsed time, the measure does not depend on what else the machine does. */
#ifndef BASE_THREADS_TURN_TIME_H_
#define BASE_THREADS_TURN_TIME_H_

#include "base/buf.h"

/* Counts the CPU time since the last call as one turn. Thread: the Raft loop. */
void turn_time_mark(void);
/* Appends the Prometheus text. Thread: any. */
void turn_time_print(struct buf *out);

#endif /* BASE_THREADS_TURN_TIME_H_ */
