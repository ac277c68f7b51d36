/* Overdrafts: what a budget with `on_quorum_loss: open` lets this node spend beyond its lease while
 * no leader answers. The cost is the lease's overrun, so SYNC and REGISTER book it like any other.
 *
 *   short of credit, no leader -> the manager sets the slot's ceiling -> a worker draws below it
 *   -> the journal has the draw as doubt -> the request is sent -> the cost replaces the draw
 *
 * What is drawn and not yet in the ledger never exceeds the budget's `overdraft_per_node`, over all
 * windows. A restart cannot renew that amount, because nothing is admitted before REGISTER has
 * booked the journal. The values of a budget with `each` share that amount, and draw on it by name
 * instead of on a slot (each/unbooked.h). Thread: worker. */
#ifndef NODE_GOV_LEASE_OVERDRAFT_H_
#define NODE_GOV_LEASE_OVERDRAFT_H_

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/money.h"

struct batch;
struct gov;
struct gov_refusal;
struct gov_shared;
struct gov_worker;
struct journal_over;
struct reservation;
struct slot;
struct survey_result;
struct view_budget;

/* A ceiling is computed again after this time, because the lease is being spent too. */
#define OVERDRAFT_CEILING_MS 1000

struct overdraft_state {
    bool is_open;    /* It has had a ceiling. Until then, @unspent is an upper bound. */
    bool is_current; /* The ceiling is up to date. */
    i128 unspent;
    i128 unused;  /* The part of that which no open request holds. */
    uint32_t wid; /* For a value of `each`, the window of its ceiling. */
};

/* Whether the leader has been silent for so long that overdrafts are open. Thread: any. */
bool overdraft_is_due(const struct gov_shared *shared);
/* Whether @r may draw on an overdraft of @b now. */
bool overdraft_applies(const struct reservation *r, const struct view_budget *b);

/* Like slot_take(), for the budget @i in incarnation @inc. Sets its slot, except for a value. */
bool overdraft_take(struct reservation *r, size_t i, uint32_t inc, int64_t amount);
/* Like slot_take_more(), for the budget @i of an open reservation. */
bool overdraft_take_more(struct reservation *r, size_t i, int64_t more);
/* Undoes up to @most of the draws for the budget @i that the journal does not have. Returns how
 * much. */
int64_t overdraft_undo(struct reservation *r, size_t i, int64_t most);
/* Returns the part of what @r holds of the budget @i that no lease covers. */
int64_t overdraft_drawn(const struct reservation *r, size_t i);
/* Returns the window in which the value @i has drawn, or 0. */
uint32_t overdraft_wid(const struct reservation *r, size_t i);

/* Whether an overdraft may soon serve @r, which is parked. Asks the manager for it if need be. */
bool overdraft_await(struct reservation *r);
/* Adds to @why, which says that @r lacks a quorum, why its overdraft does not serve it either. */
void overdraft_explain(const struct reservation *r, struct gov_refusal *why);

/* Returns the part of what @b has @left that this node can reserve. It is less only while the
 * overdraft is open. */
i128 overdraft_room(const struct gov_worker *w, const struct view_budget *b, i128 left);
/* Sets `left` and `busy` by an open overdraft of @b, or returns false. Thread: raft. */
bool overdraft_survey(struct gov *g, const struct view_budget *b, struct survey_result *ret);
/* Returns what this node has used of @s, less what the ledger counts for it. With @may_use, credit
 * that it can still take counts as used. Thread: raft. */
i128 overdraft_lease_use(const struct gov *g, const struct slot *s, bool may_use);

/* Puts the new draws of @r into @b, which must be durable before they are used. */
void overdraft_journal(struct reservation *r, struct batch *b);
/* Replaces the draw for the budget @i by @cost, which may be more. The caller journals the
 * totals. */
void overdraft_settle(struct reservation *r, size_t i, int64_t cost);
/* The same for a value of `each`, whose slot hears nothing of it. */
void overdraft_settle_value(struct reservation *r, size_t i, const struct journal_over *cost);

#endif /* NODE_GOV_LEASE_OVERDRAFT_H_ */
