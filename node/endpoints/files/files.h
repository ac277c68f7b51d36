/* OpenAI's files, batches, stored responses and videos, and Anthropic's files and message batches.
 *
 * They are stored at a provider, in an account that all teams share, and the cluster records who
 * owns each (node/gov/lease/kept.c). A caller can reach only its own; the object of another team
 * or customer (node/pipeline/request/customer.h) is reported as not found.
 *
 *   POST /v1/files        goes to the provider in x-quorate-provider, by default "openai" or
 *                         "anthropic"
 *   GET, DELETE .../ID    goes to the provider that has the object
 *   GET /v1/files         is the provider's list without the objects of others
 *
 * Thread: worker. */
#ifndef NODE_ENDPOINTS_FILES_FILES_H_
#define NODE_ENDPOINTS_FILES_FILES_H_

#include "node/pipeline/call/call.h"

/* Whether a hard budget could apply to the request, at any provider or model. */
bool files_has_hard_budget(const struct req *r);
/* Makes @p the only candidate. */
void files_pin_provider(struct call *call, const struct view_provider *p, struct slice model);

#endif /* NODE_ENDPOINTS_FILES_FILES_H_ */
