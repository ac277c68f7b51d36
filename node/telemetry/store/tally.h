/* Requests by team, provider, model and status, and how long they took, for Prometheus. Counted
 * where rows arrive, off the way of requests; labels are bounded: what is too many is "other".
 * Thread: any. */
#ifndef NODE_TELEMETRY_STORE_TALLY_H_
#define NODE_TELEMETRY_STORE_TALLY_H_

#include "base/buf.h"

#define TALLY_SERIES_MAX 2000 /* Of team, provider, model and status, */
#define TALLY_MODELS_MAX 200  /* and of provider and model. */

struct tally;
struct tally *tally_new(void);
void tally_free(struct tally *t); /* NULL is fine. */
void tally_add(struct tally *t, struct slice rows);
void tally_print(struct tally *t, struct buf *out);

#endif /* NODE_TELEMETRY_STORE_TALLY_H_ */
