/* Returns freed heap memory to the operating system. The allocator holds on to free pages that lie
 * between live allocations unless it is asked to release them. */
#ifndef NODE_HTTP_SERVER_TRIM_H_
#define NODE_HTTP_SERVER_TRIM_H_

#include <stdbool.h>

/* Lets each thread keep enough free memory for large requests, whose pages would otherwise be
 * faulted in again every time. Call it after the large tables have been allocated, so that their
 * unused pages stay unmapped. */
void trim_init(void);

/* Starts a trim on a separate thread, because it takes several milliseconds. Returns false if one
 * is already running. Thread: any. */
bool trim_memory(void);

/* Releases the free end of the calling thread's heap. */
void trim_own_heap(void);

struct loop;
/* Frees what the calling thread keeps for further requests. @loop is its own. */
void trim_pools(struct loop *loop);

/* A trim cannot reach the free end of another thread's heap, which can be megabytes. While this is
 * on, a thread releases that end whenever it frees a large block. That slows down large requests,
 * so it is meant for a few seconds. Calls nest. Thread: any. */
void trim_set_eager(bool is_eager);

#endif /* NODE_HTTP_SERVER_TRIM_H_ */
