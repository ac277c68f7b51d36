/* Access to the responses that the filter stored_items keeps, for APIs that return or delete them.
 * Thread: worker. */
#ifndef NODE_FILTERS_STORED_ITEMS_H_
#define NODE_FILTERS_STORED_ITEMS_H_

#include "node/pipeline/request/req.h"

/* The name of a value is the id of its request, followed by one of these. */
#define STORED_ITEMS_OUTPUT  "/output"
#define STORED_ITEMS_INPUT   "/input"
#define STORED_ITEMS_SUMMARY "/summary"

/* Returns how long the caller's responses are kept, or 0 if they are not. */
uint64_t stored_items_keep_ms(const struct req *r);
/* Returns the content of a stored @value as origin_unless_erased() does, within the retention. */
struct slice stored_items_open(const struct req *r, struct slice value, struct slice *ret_customer);
/* Stores @json beside the finished response of @r, if that has been stored. A borrower may call
 * this too. */
void stored_items_put_summary(struct req *r, struct slice json);
/* Deletes the caller's response to the request @id. */
void stored_items_delete(struct req *r, struct slice id);

#endif /* NODE_FILTERS_STORED_ITEMS_H_ */
