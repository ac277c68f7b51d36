/* A call's access to the hints of node/gov/health/hints.h, and the ids under which it finds them.
 * An id is the same on all nodes, and may outlive its request.
 * Thread: worker. */
#ifndef NODE_PIPELINE_CALL_HINT_H_
#define NODE_PIPELINE_CALL_HINT_H_

#include "node/gov/health/hints.h"
#include "node/pipeline/call/call.h"

/* Whether the caller's key may have a hint of @kind. Test this before computing an id to read. */
bool call_may_have_hint(const struct call *call, enum hint_kind kind);

/* Returns hint_id.caller. */
uint32_t hint_caller(const struct req *r);
/* Identifies a request by @context and its present body, all of which it reads. */
struct hint_id call_request_id(struct call *call, struct slice context);
/* Identifies a conversation by its key, user, session and first turn, so later turns and changed
 * retries have the same id. A turn that only names its predecessor does not. */
struct hint_id call_conversation_id(struct call *call);

/* @value must not be 0. */
void hint_set(struct req_worker *w, enum hint_kind kind, struct hint_id id, uint64_t value,
              uint64_t ttl_ms);
/* Returns the value, or 0 if there is no such hint. */
uint64_t hint_get(struct req_worker *w, enum hint_kind kind, struct hint_id id);
/* The same, and removes the hint. Two nodes that do so at the same moment both get it. */
uint64_t hint_take(struct req_worker *w, enum hint_kind kind, struct hint_id id);

#endif /* NODE_PIPELINE_CALL_HINT_H_ */
