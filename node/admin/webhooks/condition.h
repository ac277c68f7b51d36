/* Reports that a condition of a resource has begun or ended
 * (raft/state/conditions/fsm_condition.h).
 * Thread: raft. */
#ifndef NODE_ADMIN_WEBHOOKS_CONDITION_H_
#define NODE_ADMIN_WEBHOOKS_CONDITION_H_

#include "raft/cluster/consensus.h"

/* Does nothing if the state already agrees. A report can be lost, so the caller repeats it for as
 * long as it observes the condition. @c is copied. */
void condition_report(struct consensus *consensus, const struct cmd_condition *c);
/* Does the same even if the state has the condition already. The cluster must know its kind. */
void condition_submit(struct consensus *consensus, const struct cmd_condition *c);
/* Writes the members of a condition's details into an open object. Thread: any. */
void condition_write_details(struct slice details, struct jsonw *w);
/* Returns whether the member @key of @details is @text. A missing one is "". */
bool condition_has(struct slice details, const char *key, struct slice text);

#endif /* NODE_ADMIN_WEBHOOKS_CONDITION_H_ */
