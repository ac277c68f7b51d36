/* Where the events of a stream end and where their data stands, as any client may read them. Unlike
 * base/http/sse.h it works in place: an event that is clean goes on as it came. Pure. */
#ifndef NODE_POLICY_GUARDRAILS_EVENTS_H_
#define NODE_POLICY_GUARDRAILS_EVENTS_H_

#include <stdbool.h>

#include "base/slice.h"

/* A CR that ends a line by itself becomes a LF, which the others here rely on. Of the last byte
 * that is known only at the @end: else it must be given again. */
void events_mend(char *p, size_t n, bool end);
/* Behind the empty line that ends the first event; 0: it has not come. */
size_t events_end(const char *p, size_t n);
/* Where the JSON of an event stands; "" it has none. @ret_lines: more than one become one. */
struct slice events_data(char *event, size_t n, unsigned *ret_lines);

#endif /* NODE_POLICY_GUARDRAILS_EVENTS_H_ */
