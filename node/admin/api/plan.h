/* Plans a change, wherever its size allows. A plan is a function that reads listing_fsm() and
 * writes only to its call. It ends with an answer, such as call_error(), or with plan_then().
 *
 *   Raft loop ── within its allowance ─────────────────────────────────────────┐
 *       │ beyond it                                                            ▼
 *       └─► queue ─► thread `planner`, on a clone ─► are its reads current? ─► then
 *             ▲                                              │ no
 *             └──────────────────────────────────────────────┘
 *
 * An attempt that is abandoned leaves no trace in the call. The check of the reads and @then run in
 * one turn, so a change is submitted exactly as if it had been planned in that turn. One plan runs
 * at a time, and teams take turns. Thread: Raft loop, or that of the plan. */
#ifndef NODE_ADMIN_API_PLAN_H_
#define NODE_ADMIN_API_PLAN_H_

#include "node/admin/api/api_i.h"

/* Raft loop, outside any plan. It may call @plan several times. */
void plan_run(struct call *c, void (*plan)(struct call *c));
/* Counts @work, in the unit of fsm_ahead_work(). Returns false once the attempt has been abandoned,
 * and the plan should then end soon, with any result. Outside a plan, it returns true. */
bool plan_affords(struct call *c, size_t work);
bool plan_affords_change(struct call *c); /* The same for the work of c->change.ops. */
/* Whether an earlier step of the call has been committed, so that the call must run to its end. */
bool plan_has_changed(const struct call *c);
/* Continues with @then on the Raft loop. Outside a plan, that is at once. */
void plan_then(struct call *c, void (*then)(struct call *c));

/* What a plan uses instead of consensus_fsm(), gov_newest(), gov_secrets() and gov_key_of_hash().
 * They also work on the Raft loop outside a plan. */
const struct fsm *plan_fsm(const struct call *c);
const struct view *plan_view(const struct call *c);
const struct view_secrets *plan_secrets(const struct call *c);
struct slice plan_key_of_hash(struct call *c, const uint8_t hash[32], uint8_t ret_mac[32]);

#endif /* NODE_ADMIN_API_PLAN_H_ */
