/* Notes for the request's record which targets their health has moved behind the others.
 * Thread: the request's worker. */
#ifndef NODE_PIPELINE_CALL_SKIPPED_H_
#define NODE_PIPELINE_CALL_SKIPPED_H_

#include "node/pipeline/call/call.h"

/* The first choice @first has lost its place. */
void call_note_avoided(struct call *call, const struct candidate *first);
/* The first choice has been tried, so the order of the others now matters. */
void call_note_failover(struct call *call);

#endif /* NODE_PIPELINE_CALL_SKIPPED_H_ */
