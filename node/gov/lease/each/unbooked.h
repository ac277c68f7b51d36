/* What this node spends for values of `each` while no leader answers: overdrafts, and the cost
 * under soft budgets. The value may have no account, so this is kept by name until the ledger books
 * it.
 *
 *   a worker opens a charge -> its journal has the draw as doubt -> the request is sent
 *   -> the journal has the cost -> the manager adds it to the value's charge for that window
 *   -> a leader is known -> CMD_BOOK -> the overdraft is free again
 *
 * Thread: worker, unless noted. */
#ifndef NODE_GOV_LEASE_EACH_UNBOOKED_H_
#define NODE_GOV_LEASE_EACH_UNBOOKED_H_

#include "base/list.h"
#include "node/gov/lease/journal.h"
#include "node/gov/lease/overdraft.h"

struct charge;
struct gov_shared;

/* Draws @amount of the overdraft of the value @b for *@charge, which it opens if that is NULL. */
bool unbooked_draw(const struct reservation *r, const struct view_budget *b, int64_t amount,
                   struct charge **charge);
/* Takes back @amount of that. With @is_all, the journal has nothing of it, and @c is freed. */
void unbooked_undo(struct charge *c, int64_t amount, bool is_all);
void unbooked_journal(const struct charge *c, struct batch *b);
/* Replaces the draw by @cost, and takes @c over. */
void unbooked_settle(struct gov_worker *w, struct charge *c, const struct journal_over *cost);
/* Keeps @cost for the value @b of a soft budget. Returns false if it cannot. */
bool unbooked_add(struct gov_worker *w, const struct view_budget *b, struct slice team,
                  int64_t at_ms, const struct journal_over *cost);
/* Hands the settled @charges of a durable write to the manager. */
void unbooked_written(struct list *charges);

struct overdraft_state unbooked_state(const struct gov_shared *shared, const struct view_budget *b);
/* Says in @why which bound refuses. If it is the value's own limit, that becomes the refusal. */
void unbooked_explain(const struct gov_shared *shared, const struct view_budget *b,
                      struct gov_refusal *why);
/* Asks the manager for the ceiling of @b, unless it is up to date. */
void unbooked_ask(struct gov_worker *w, const struct view_budget *b);

/* Thread: raft. */
void unbooked_init(struct gov *g); /* Takes over the charges in the journal. */
void unbooked_deinit(struct gov *g);
/* The ledger has not believed the journal, which may be an old copy. */
void unbooked_distrust(struct gov *g);
/* An incarnation is registered, and has admitted nothing yet. */
void unbooked_start(struct gov *g);
/* The node stops. Calls @done, perhaps at once, when all is booked or @max_ms have passed. */
void unbooked_drain(struct gov *g, uint64_t max_ms, void (*done)(struct gov *g));
/* Computes the ceiling of @b, unless it is up to date. */
void unbooked_refresh(struct gov *g, const struct view_budget *b);
void unbooked_book(struct gov *g); /* Sends the next charges, if a leader is known. */
void unbooked_look(struct gov *g); /* Every second. */

#endif /* NODE_GOV_LEASE_EACH_UNBOOKED_H_ */
