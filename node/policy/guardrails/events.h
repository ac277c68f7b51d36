/* Finds the boundaries and data of server-sent events, accepting every form that a client might.
 * Unlike base/http/sse.h it works in place, so that a clean event is forwarded byte for byte. Does
 * no I/O. */
#ifndef NODE_POLICY_GUARDRAILS_EVENTS_H_
#define NODE_POLICY_GUARDRAILS_EVENTS_H_

#include <stdbool.h>

#include "base/slice.h"

/* Replaces each lone CR with LF, which the functions below rely on. A final CR is replaced only if
 * @end is set; otherwise pass that byte again with the next data. */
void events_normalize_newlines(char *p, size_t n, bool end);
/* Returns the offset after the blank line that ends the first event, or 0 if it is incomplete. */
size_t events_end(const char *p, size_t n);
/* Returns the event's data, or "" if it has none. Several data lines are joined in place, and
 * counted in @ret_lines. */
struct slice events_data(char *event, size_t n, unsigned *ret_lines);

#define EVENTS_TYPE_BYTES 96
/* Returns the `type` in the data of a whole @event, or else the event's name. */
struct slice events_type(struct slice event, char space[EVENTS_TYPE_BYTES]);

#endif /* NODE_POLICY_GUARDRAILS_EVENTS_H_ */
