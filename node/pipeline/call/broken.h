/* A client repeats a request whose stream has broken. Until the target is ejected, that repeat
 * would go to the same one. So all nodes remember the request for a short time, and try that target
 * last. Thread: worker. */
#ifndef NODE_PIPELINE_CALL_BROKEN_H_
#define NODE_PIPELINE_CALL_BROKEN_H_

#include "node/pipeline/call/hint.h"

/* The response of @c has broken, and the client is about to get the error. */
void broken_note(struct call *call, const struct candidate *c);
/* Reorders the plan if this is such a repeat. Call it before health is considered, and only if
 * call_may_have_hint(). */
void broken_avoid(struct call *call);

#endif /* NODE_PIPELINE_CALL_BROKEN_H_ */
