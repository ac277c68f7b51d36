/* Rewords the errors of replicated commands for operators. The state machine stores the text of an
 * error in the replicated state, so that text can never change (base/spec/README.md). */
#ifndef NODE_ADMIN_API_REWORD_H_
#define NODE_ADMIN_API_REWORD_H_

#include "base/err.h"
#include "base/slice.h"

/* Sets @ret to the clearer wording of @stored, or to @stored itself if there is none. */
void reword_error(const char *stored, struct errmsg *ret);

/* Returns the path in a message such as "route a: spec.targets.0.model: required", which is "name"
 * or begins with "spec". Returns "" if the message is not about a field of a resource. */
struct slice reword_field(const char *message);

#endif /* NODE_ADMIN_API_REWORD_H_ */
