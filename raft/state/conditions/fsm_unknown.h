/* The unknown service tiers and counters that providers have reported. Each is a condition of
 * KIND_MODEL under the name of its provider, which no model can have. Its details are `kind`,
 * `name`, and the last `model` that had no price for it. From UNKNOWN_ITEM_LEVEL on, the types of
 * conversation items are among them. Clients choose those, so they have a limit of their own. */
#ifndef RAFT_STATE_CONDITIONS_FSM_UNKNOWN_H_
#define RAFT_STATE_CONDITIONS_FSM_UNKNOWN_H_

#include "raft/state/conditions/fsm_condition.h"

#define UNKNOWN_NAMES_MAX   32                      /* For each provider, and for its items. */
#define UNKNOWN_LIFETIME_MS (7 * INT64_C(86400000)) /* From a name's last report. */

/* Only a name's first report emits EVENT_PRICE_UNKNOWN. */
void fsm_unknown_apply(struct fsm *f, const struct cmd_condition *c);

#endif /* RAFT_STATE_CONDITIONS_FSM_UNKNOWN_H_ */
