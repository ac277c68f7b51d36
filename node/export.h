/* The node's requests go to a tracing backend as well, if its configuration names one.
 *
 *   thread of the records ─ export_rows() ─► raft loop: gathers for a second ─► POST
 *                     2xx: the next ones; 429, 5xx, no answer: the same again, later
 *
 * A backend that is slow or away costs memory up to a bound, then spans, which are counted
 * (quorate_traces_dropped_total); never a request. */
#ifndef NODE_EXPORT_H_
#define NODE_EXPORT_H_

#include "base/net/loop.h"
#include "base/spec/node.h"
#include "node/http/client/post.h"
#include "node/telemetry/store/records.h"

struct export;
/* NULL without an error: the configuration names no backend. */
int export_new(const struct config *cfg, struct loop *raft, struct mailbox *raft_mailbox,
               struct export **ret, struct errmsg *err);
/* From here on it may post. Thread: raft. */
void export_start(struct export *e, struct poster *poster, struct mailbox *worker);
void export_rows(void *e, struct slice rows); /* records_cfg.told. Thread: records. */
/* Nothing is posted from here on; what is under way comes back. Thread: raft. */
void export_stop(struct export *e);
void export_free(struct export *e); /* Nothing is under way, and no rows come. */

#endif /* NODE_EXPORT_H_ */
