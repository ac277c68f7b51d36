/* Whether a request that lacks credit should go on waiting. Thread: worker. */
#ifndef NODE_GOV_LEASE_WORKER_WAIT_H_
#define NODE_GOV_LEASE_WORKER_WAIT_H_

#include "node/gov/lease/worker.h"

/* The budget that refuses it for good; NULL: none does. */
const struct view_budget *worker_spent(struct gov_worker *w, const struct reservation *r);
/* Whether @r, which is about to be parked under budgets that are not spent, may as well be refused
 * at once. */
bool worker_waits_in_vain(struct gov_worker *w, struct reservation *r);
/* Whether the leader cannot lend what @r lacks, and still answers. Only then is the money really
 * held. A reply about the old account of a missing child says nothing about its credit. */
bool worker_is_answered(const struct reservation *r, uint64_t now_us);
/* Returns how much longer @r waits because of a silent leader, or 0. */
uint64_t worker_extension_ms(struct reservation *r, bool is_answered, uint64_t now_us);

#endif /* NODE_GOV_LEASE_WORKER_WAIT_H_ */
