/* The part of a provider's test that checks whether an own server obeys the output limit, on which
 * hard budgets depend. Thread: any. */
#ifndef NODE_ADMIN_API_TARGETS_LIMIT_CHECK_H_
#define NODE_ADMIN_API_TARGETS_LIMIT_CHECK_H_

#include "base/arena.h"
#include "base/jsonw.h"
#include "node/gov/view/view.h"

#define LIMIT_CHECK_TIMEOUT_MS 20000

/* The test is free, so a provider that may bill the request is not checked. */
bool limit_check_applies(const struct view_provider *p);
struct slice limit_check_request(const struct view_provider *p, struct slice model,
                                 struct arena *a);
/* Writes an object with `result` and `detail`. @status is 0 if there was no response. */
void limit_check_write_result(struct slice model, int status, struct slice body, struct arena *a,
                              struct jsonw *w);

#endif /* NODE_ADMIN_API_TARGETS_LIMIT_CHECK_H_ */
