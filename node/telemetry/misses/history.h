/* The latest turn of each conversation, in bounded memory. It finds the turn from which a request
 * goes on. The oldest turns are forgotten first. Does no I/O. */
#ifndef NODE_TELEMETRY_MISSES_HISTORY_H_
#define NODE_TELEMETRY_MISSES_HISTORY_H_

#include "node/telemetry/misses/turn.h"

struct history;
struct history *history_new(size_t bytes_max);
void history_free(struct history *h); /* NULL is fine. */

/* Gives the verdict on @t, and remembers it. Turns must come in the order in which they were sent.
 * It takes @t. */
void history_add(struct history *h, struct turn *t, struct turn_verdict *ret);
/* Whether it is certain that no request has used what the request of @facts wrote to the cache. */
bool history_is_unread(const struct history *h, const struct turn_facts *facts);

#endif /* NODE_TELEMETRY_MISSES_HISTORY_H_ */
