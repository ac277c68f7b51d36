/* Changes that a node keeps for a few seconds, so that `POST replay?change=ID` can report whom they
 * refuse after they have taken effect. A caller asks for that with the header Quorate-Change: ID.
 * Its writes with the same ID form one change. Thread: the worker, unless stated. */
#ifndef NODE_ADMIN_API_KEPT_H_
#define NODE_ADMIN_API_KEPT_H_

#include "node/admin/api/api_i.h"

#define KEPT_HEADER "quorate-change"

/* Raft loop, before c->change.ops take effect: clones the state if they may refuse requests. */
void kept_begin(struct call *c);
/* Keeps the change of a call that has succeeded, and says so in the headers of its response. */
void kept_finish(struct call *c, struct headers *h);
/* Moves the caller's change @id into c->change.ops and c->change.kept. False if there is none. */
bool kept_take(struct call *c, struct slice id);
/* Any thread: returns the only team that @change applies to, or "". */
struct slice kept_team(const struct fsm *before, const struct fsm *after,
                       const struct call_change *change, struct arena *a);
void kept_clear(struct api *a);

#endif /* NODE_ADMIN_API_KEPT_H_ */
