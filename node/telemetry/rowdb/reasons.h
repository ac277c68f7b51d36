/* A judge's reason may quote what it has judged, so it expires before its score does. The leader
 * finds such reasons, and writes a marker for each. Thread: authored. */
#ifndef NODE_TELEMETRY_ROWDB_REASONS_H_
#define NODE_TELEMETRY_ROWDB_REASONS_H_

#include "node/telemetry/rowdb/rowdb.h"

/* The code of a marker. It removes the reason of the score with its id, and is not stored. */
#define ROWDB_REASON_EXPIRED "reason_expired"

/* Examines some of @team's scores from @at_us back to @since_us, and appends markers to @out.
 * Returns the time from which to continue once those are applied, or 0 at the end. */
uint64_t rowdb_reasons_find(struct rowdb *db, struct slice team, uint64_t at_us, uint64_t since_us,
                            struct buf *out);

#endif /* NODE_TELEMETRY_ROWDB_REASONS_H_ */
