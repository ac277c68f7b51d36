/* Passthrough calls that have a fixed price. Thread: worker. */
#ifndef NODE_ENDPOINTS_FILES_NATIVE_PRICE_H_
#define NODE_ENDPOINTS_FILES_NATIVE_PRICE_H_

#include "node/pipeline/attempt/attempt.h"

/* Returns a call of @p whose path a server might take @path for, or NULL. */
const struct spec_priced_call *native_price_like(const struct view_provider *p, struct slice path);
/* Finds the price of the request for @path; *@ret is NULL if it has none. Refuses another team, and
 * whatever could reach an endpoint at another's price. */
enum step_result native_price_find(struct req *r, const struct view_provider *p, struct slice path,
                                   const struct spec_priced_call **ret);
/* Returns the cure for a request that lacks a price, or "" if it cannot have one. */
const char *native_price_cure(struct req *r, const struct view_provider *p, struct slice path);

#endif /* NODE_ENDPOINTS_FILES_NATIVE_PRICE_H_ */
