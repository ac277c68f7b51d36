/* Memory for the system: what was freed lies between other things, and the allocator keeps it. */
#ifndef NODE_HTTP_SERVER_TRIM_H_
#define NODE_HTTP_SERVER_TRIM_H_

#include <stdbool.h>

/* Gives back what there is, which takes some milliseconds, on a thread of its own. False: that is
 * under way already. Thread: any. */
bool trim_memory(void);

#endif /* NODE_HTTP_SERVER_TRIM_H_ */
