/* Ties what a request leaves behind, outside the record store, to the erasures of its user, session
 * and trace (node/telemetry/store/erasures.h). Thread: worker, or a borrower. */
#ifndef NODE_PIPELINE_REQUEST_ORIGIN_H_
#define NODE_PIPELINE_REQUEST_ORIGIN_H_

#include "node/pipeline/request/req.h"

/* Sets the fields by which an erasure can name the request. */
void origin_fill(const struct req *r, struct row *row);
/* Appends those fields, to go before a stored value. */
void origin_write(const struct req *r, struct buf *out);
/* Returns what follows them in @stored, or "" if it has been erased. */
struct slice origin_unless_erased(const struct req *r, struct slice stored);
/* Returns a number that changes with each erasure in the request's team, or in any team. It is 0
 * if there was none. */
uint64_t origin_epoch(const struct req *r, bool of_any_team);

#endif /* NODE_PIPELINE_REQUEST_ORIGIN_H_ */
