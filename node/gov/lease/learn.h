/* Proposes what a token states about a person's names (raft/state/people/fsm_person.h). A proposal
 * that fails is made again by the person's next request. learn.c also proposes margins
 * (reserve.h). */
#ifndef NODE_GOV_LEASE_LEARN_H_
#define NODE_GOV_LEASE_LEARN_H_

#include "raft/command/cmd.h"

struct gov;
struct gov_worker;
struct learn;

/* Calls @cb once, never before returning, when @news has been applied or has failed. Thread: the
 * worker's. */
struct learn *learn_person(struct gov_worker *w, const struct cmd_person *news,
                           void (*cb)(void *owner), void *owner);
void learn_cancel(struct learn *l); /* Instead of the callback. */

/* The same without waiting. Thread: raft. */
void learn_person_here(struct gov *g, const struct cmd_person *news);

/* Reports a condition that a worker has observed. It is not repeated if that fails. */
void learn_condition(struct gov_worker *w, const struct cmd_condition *c);

#endif /* NODE_GOV_LEASE_LEARN_H_ */
