/* Keeps a request with restrictions (node/llm/fields/restriction.h) away from the targets of a
 * route that are not known to honor them. A provider that the client names is its own choice.
 * Thread: worker. */
#ifndef NODE_PIPELINE_CALL_RESTRICTED_H_
#define NODE_PIPELINE_CALL_RESTRICTED_H_

#include "node/llm/fields/restriction.h"
#include "node/pipeline/call/call.h"

/* Sets call->restrictions, and removes such targets from the plan. If that leaves none, it returns
 * a restriction that is the cause; otherwise NULL. @notes may be NULL. */
const struct restriction *restricted_prune(struct call *call, struct route_notes *notes);
/* Returns a restriction that would be broken if @c got a body that has only @sent, or NULL. */
const struct restriction *restricted_unmet(const struct call *call, const struct candidate *c,
                                           uint32_t sent);
/* Whether @c is a cloud platform that honors the request's `inference_geo` by its own region, and
 * would reject the field. */
bool restricted_is_met_by_region(const struct call *call, const struct candidate *c);
/* Returns the message for a request that cannot be served because of @r. */
const char *restricted_message(const struct call *call, const struct restriction *r);

#endif /* NODE_PIPELINE_CALL_RESTRICTED_H_ */
