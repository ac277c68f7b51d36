/* Estimates the usage of a job's requests that the provider has not reported. It goes by what was
 * asked and what was answered, so it does not depend on what a budget has reserved. Pure. */
#ifndef NODE_ENDPOINTS_JOBS_UNREPORTED_H_
#define NODE_ENDPOINTS_JOBS_UNREPORTED_H_

#include "base/json.h"
#include "node/llm/dialect/usage.h"
#include "raft/command/spec.h"

/* Sets the tokens of @ret to those of @requests of the job @of. @response may be NULL. */
void unreported_usage(const struct spec_object *of, int64_t requests, yyjson_val *response,
                      struct chat_usage *ret);

#endif /* NODE_ENDPOINTS_JOBS_UNREPORTED_H_ */
