/* Sends the node's requests to an OpenTelemetry backend, as spans and as metrics.
 *
 *   store thread: exporter_add_rows() -> raft loop: batches for a second -> POST
 *
 * After a 429, a 502 to 504 or no response, the batch is retried with backoff. A slow or absent
 * backend costs memory up to a limit, and then spans (quorate_traces_dropped_total), but never a
 * request. */
#ifndef NODE_TELEMETRY_EXPORT_EXPORTER_H_
#define NODE_TELEMETRY_EXPORT_EXPORTER_H_

#include "base/net/loop.h"
#include "base/spec/node.h"
#include "node/http/client/post.h"
#include "node/telemetry/store/records.h"

struct exporter;
/* *@ret is NULL if no backend is configured. */
int exporter_new(const struct config *cfg, struct loop *raft, struct mailbox *raft_mailbox,
                 struct exporter **ret, struct errmsg *err);
/* Starts sending. Thread: raft. */
void exporter_start(struct exporter *e, struct poster *poster, struct mailbox *worker);
/* Queues rows that the store has written. Thread: store. */
void exporter_add_rows(void *e, struct slice rows);
/* Stops sending. A request in flight still completes. Thread: raft. */
void exporter_stop(struct exporter *e);
/* No request may be in flight, and no more rows may arrive. */
void exporter_free(struct exporter *e);

#endif /* NODE_TELEMETRY_EXPORT_EXPORTER_H_ */
