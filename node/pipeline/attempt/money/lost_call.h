/* How hard budgets count a call that ends without usage. Each goes by its own field:
 *
 *   by default              its worst case (worst.h)
 *   broken_streams: ended   until the break, if the provider's side breaks a stream that has begun
 *   lost_calls: estimate    the lowest of: its worst case; until the break, if the provider's side
 *                           breaks the connection; its estimate, if an outage covers it
 *
 * node/gov/health/outage.h says what an outage covers. Until a probe has decided that, the
 * reservation outlives the attempt, so the ledger needs no correction. A call that is still open
 * when an outage covers it keeps only its estimate reserved, and is charged in full if usage comes.
 * Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_MONEY_LOST_CALL_H_
#define NODE_PIPELINE_ATTEMPT_MONEY_LOST_CALL_H_

#include "node/pipeline/attempt/attempt.h"

/* Whether a budget of the attempt follows `lost_calls: estimate`, and that covers such a call. */
bool lost_call_applies(struct attempt *a);
/* Once a tick, while the attempt makes no progress. */
void lost_call_on_tick(struct attempt *a);
/* The attempt is about to let go of its request. */
void lost_call_on_detach(struct attempt *a);
/* Sets the smaller doubts of @actual, an estimate that has its cost and its full doubt. */
void lost_call_assume(struct attempt *a, struct gov_actual *actual);
/* The same for a health probe. */
void lost_call_assume_of_probe(struct attempt *a, struct gov_actual *actual);

/* These need a->reservation.lost. */

/* Returns a sentence for the request's record, or NULL. */
const char *lost_call_explain(const struct attempt *a);
/* Precedes every settlement. Returns true if it has taken @r, and settles that later. */
bool lost_call_on_settle(struct attempt *a, struct reservation *r, const struct gov_actual *actual);
void lost_call_end(struct attempt *a);

#endif /* NODE_PIPELINE_ATTEMPT_MONEY_LOST_CALL_H_ */
