/* Returns freed heap memory to the operating system. The allocator holds on to free pages that lie
 * between live allocations unless it is asked to release them. */
#ifndef NODE_HTTP_SERVER_TRIM_H_
#define NODE_HTTP_SERVER_TRIM_H_

#include <stdbool.h>

/* Starts a trim on a separate thread, because it takes several milliseconds. Returns false if one
 * is already running. Thread: any. */
bool trim_memory(void);

#endif /* NODE_HTTP_SERVER_TRIM_H_ */
