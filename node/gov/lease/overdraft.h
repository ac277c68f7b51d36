/* Overdrafts: what a budget with `on_quorum_loss: open` lets this node spend beyond its lease while
 * no leader answers. The cost is the lease's overrun, so SYNC and REGISTER book it like any other.
 *
 *   short of credit, no leader -> the manager sets the slot's ceiling -> a worker draws below it
 *   -> the journal has the draw as doubt -> the request is sent -> the cost replaces the draw
 *
 * What is drawn and not yet in the ledger never exceeds the budget's `overdraft_per_node`, over all
 * windows. A restart cannot renew that amount, because nothing is admitted before REGISTER has
 * booked the journal. Thread: worker. */
#ifndef NODE_GOV_LEASE_OVERDRAFT_H_
#define NODE_GOV_LEASE_OVERDRAFT_H_

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/money.h"

struct batch;
struct gov;
struct gov_refusal;
struct gov_worker;
struct reservation;
struct slot;
struct survey_result;
struct view_budget;
struct view_path;

/* Like slot_take(), for the budget @b in incarnation @inc. Returns the slot, or NULL. */
struct slot *overdraft_take(struct reservation *r, const struct view_budget *b, uint32_t inc,
                            int64_t amount);
/* Like slot_take_more(), for the budget @i of an open reservation. */
bool overdraft_take_more(struct reservation *r, size_t i, int64_t more);
/* Undoes up to @most of the draws on @s that the journal does not have. Returns how much. */
int64_t overdraft_undo(struct reservation *r, struct slot *s, int64_t most);
/* Returns the part of what @r holds of @s that no lease covers. */
int64_t overdraft_drawn(const struct reservation *r, const struct slot *s);

/* Whether an overdraft may soon serve @r, which is parked. Asks the manager for it if need be. */
bool overdraft_await(struct reservation *r);
/* Whether the budget of @path that refused has an open overdraft with too little left. */
bool overdraft_is_used_up(const struct gov_worker *w, const struct view_path *path,
                          const struct gov_refusal *why);

/* Returns the part of what @b has @left that this node can reserve. It is less only while the
 * overdraft is open. */
i128 overdraft_room(const struct gov_worker *w, const struct view_budget *b, i128 left);
/* Sets `left` and `busy` by an open overdraft of @amount, or returns false. Thread: raft. */
bool overdraft_survey(struct gov *g, uint64_t acct, i128 amount, struct survey_result *ret);

/* Puts the new draws of @r into @b, which must be durable before they are used. */
void overdraft_journal(struct reservation *r, struct batch *b);
/* Replaces what @r has drawn on @s by @cost, which may be more. The caller journals the totals. */
void overdraft_settle(struct reservation *r, struct slot *s, int64_t cost);

#endif /* NODE_GOV_LEASE_OVERDRAFT_H_ */
