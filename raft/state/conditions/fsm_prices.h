/* What the cluster has announced about prices, and CMD_PRICES, which changes it.
 *
 * Prices depend on the built-in list, which differs between releases, so the state machine cannot
 * compare them. The leader does (node/prices). A command stores its records and emits its events
 * together, and only if the records are still those that it has read. */
#ifndef RAFT_STATE_CONDITIONS_FSM_PRICES_H_
#define RAFT_STATE_CONDITIONS_FSM_PRICES_H_

#include "base/levels.h"
#include "raft/state/fsm.h"

#define FSM_PRICES_KEY_BYTES_MAX   512
#define FSM_PRICES_VALUE_BYTES_MAX (32u << 10) /* Of a record, an event and an audit entry. */

/* This record exists from the moment that a cluster leaves the level, until the leader has compared
 * the prices of that level's release with its own. */
#define FSM_PRICES_UPGRADED "upgraded"

enum fsm_prices_op {
    FSM_PRICES_EXPECT = 1, /* Fails the command unless fsm_prices_stamp() is `number`. */
    FSM_PRICES_LIST,       /* Stores the pricelist `name`, which must have the revision `number`. */
    FSM_PRICES_RECORD,     /* Stores the record `name`, or removes it if `value` is "". */
    FSM_PRICES_EVENT,      /* Emits the enum event_what `number`, with the details `value`. */
    FSM_PRICES_APPROVED,   /* These two add `value` to the audit log, for the model `name`. */
    FSM_PRICES_REJECTED
};
struct fsm_prices_step {
    enum fsm_prices_op op;
    uint64_t number;
    struct slice name, value;
};
/* Appends @s to the body of a command. Only the first step may be one that can fail. */
void fsm_prices_add(struct buf *body, const struct fsm_prices_step *s);

/* The slices are valid until the next apply. Returns "" if there is no such record. */
struct slice fsm_prices_get(const struct fsm *f, struct slice name);
/* In order: for (struct slice name = SLICE(""); fsm_prices_next(f, &name);) */
bool fsm_prices_next(const struct fsm *f, struct slice *at);
uint64_t fsm_prices_stamp(const struct fsm *f); /* Changes with the records. */

/* For the state machine. */
void fsm_prices_apply(struct fsm *f, const struct cmd *c, struct fsm_result *ret);
void fsm_prices_on_gate(struct fsm *f, uint32_t level_before);

#endif /* RAFT_STATE_CONDITIONS_FSM_PRICES_H_ */
