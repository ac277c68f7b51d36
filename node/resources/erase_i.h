/* What the parts of an erasure share. Thread: raft. */
#ifndef NODE_RESOURCES_ERASE_I_H_
#define NODE_RESOURCES_ERASE_I_H_

#include "node/resources/erase.h"

void erase_search(struct erase *e); /* Fills e->things, and goes on with erase_send(). */
void erase_send(struct erase *e);
void erase_finish(struct erase *e, int status, const char *why);

#endif /* NODE_RESOURCES_ERASE_I_H_ */
