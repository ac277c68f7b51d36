/* Counts the memory that the node holds for the responses of other servers, and bounds its sum.
 * A fetch counts everything that it has delivered, until its owner says that it keeps less. If the
 * fetch must be ended for its memory, it fails with Q_ENOMEM. Thread: that of the fetch. */
#ifndef NODE_HTTP_CLIENT_FETCH_MEMORY_H_
#define NODE_HTTP_CLIENT_FETCH_MEMORY_H_

#include <stdbool.h>
#include <stddef.h>

struct fetch;
/* The owner now keeps only @bytes of the body. @f may be NULL. */
void fetch_memory_keep(struct fetch *f, size_t bytes);
/* For on_end: what the owner keeps goes on counting in *@counted, as with fetch_memory_hold(). */
void fetch_memory_take(struct fetch *f, size_t *counted);
/* Counts @bytes that belong to no fetch, in place of those in *@counted, which starts and must end
 * as 0. Returns false if they are many, and the node has no room for them to grow. */
bool fetch_memory_hold(size_t *counted, size_t bytes);

#endif /* NODE_HTTP_CLIENT_FETCH_MEMORY_H_ */
