/* Finds a request for a dry run in any usual spelling or place. One that was missed would make the
 * change that its sender wanted to avoid. */
#ifndef NODE_ADMIN_INPUT_DRY_RUN_H_
#define NODE_ADMIN_INPUT_DRY_RUN_H_

#include "base/http/headers.h"
#include "base/json.h"

/* Bits, because a call may say several things. Neither is set for a value such as `false`. */
enum { DRY_RUN_ASKED = 1, DRY_RUN_UNCLEAR = 2 };

bool dry_run_is_name(struct slice name);
/* Reads NAME[=VALUE] pairs, as in a query. */
unsigned dry_run_in_pairs(struct slice text, struct arena *a);
unsigned dry_run_in_headers(const struct headers *h, struct arena *a);
/* Searches @levels levels of objects. A resource's `spec` is left out: it has users' own names. */
unsigned dry_run_in_json(yyjson_val *v, unsigned levels);
/* Searches a body that is not JSON, such as a form. */
unsigned dry_run_in_text(struct slice text);

#endif /* NODE_ADMIN_INPUT_DRY_RUN_H_ */
