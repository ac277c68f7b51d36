/* Prometheus counters and latency histograms by team, provider, model and status. They are computed
 * from rows on the records thread, off the request path. Cardinality is bounded: further label sets
 * are counted as "other". Thread: any. */
#ifndef NODE_TELEMETRY_STORE_TALLY_H_
#define NODE_TELEMETRY_STORE_TALLY_H_

#include "base/buf.h"

#define REQUEST_SERIES_MAX 2000 /* Combinations of team, provider, model and status. */
#define REQUEST_MODELS_MAX 200  /* Combinations of provider and model. */

struct tally;
struct tally *tally_new(void);
void tally_free(struct tally *t); /* NULL is fine. */
void tally_add(struct tally *t, struct slice rows);
void tally_print(struct tally *t, struct buf *out);

#endif /* NODE_TELEMETRY_STORE_TALLY_H_ */
