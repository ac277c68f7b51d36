/* The sizes at which a body takes another path. There are no others: a new path uses one of these.
 *
 * The plant `no_thresholds` makes them all zero, so that small tests take the paths of large
 * bodies. Results must not depend on which path is taken. */
#ifndef BASE_THRESHOLDS_H_
#define BASE_THRESHOLDS_H_

#include <stddef.h>

#include "base/plant.h"

#define THRESHOLD(bytes) (PLANTED(no_thresholds) ? (size_t)0 : (size_t)(bytes))

/* A smaller body is parsed or copied whole, because working from its index would save nothing. */
#define THRESHOLD_INDEX_BYTES THRESHOLD(16u << 10)

/* Each of the others is what a worker does itself in a little less than a millisecond. */

/* Parsing and processing JSON, decompressing, or cryptographic hashing. */
#define THRESHOLD_PARSE_BYTES THRESHOLD(96u << 10)
/* Reading every byte with vector instructions. A larger request also yields between its steps. */
#define THRESHOLD_SCAN_BYTES THRESHOLD(768u << 10)
/* Searching or editing a body through its index, which skips the long texts. */
#define THRESHOLD_EDIT_BYTES THRESHOLD(2u << 20)

#endif /* BASE_THRESHOLDS_H_ */
