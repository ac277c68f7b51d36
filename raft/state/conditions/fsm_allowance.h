/* Raised allowances: what an account reserves in place of the configured allowance, after one of
 * its requests to that model needed more. Like a margin, one only grows, and ends
 * MARGIN_LIFETIME_MS after it last did, or with its budget.
 *
 * It is stored as a condition of the budget or child key. The key has the account's name, which
 * outlasts an idle account, and the details are the amount as a whole number. */
#ifndef RAFT_STATE_CONDITIONS_FSM_ALLOWANCE_H_
#define RAFT_STATE_CONDITIONS_FSM_ALLOWANCE_H_

#include "raft/state/fsm.h"

#define RAISED_ALLOWANCES_MAX 4096 /* A further one replaces the oldest. */

struct raised_allowance {
    struct slice key;
    i128 amount; /* In the budget's unit. */
    int64_t since_ms;
};

/* Thread: any. */
struct slice fsm_allowance_key(struct slice account, struct slice provider, struct slice model,
                               char out[CMD_CONDITION_KEY_BYTES_MAX]);
/* for (struct raised_allowance r = {0}; fsm_allowance_next(f, &r);). The key is valid until the
 * next apply. */
bool fsm_allowance_next(const struct fsm *f, struct raised_allowance *at);
/* Returns the command that raises one. It points into @key and @text. Thread: any. */
struct cmd fsm_allowance_raise_cmd(struct slice key, i128 amount, char text[AMOUNT_TEXT_BYTES]);

/* For the state machine. */
void fsm_allowance_apply(struct fsm *f, const struct cmd_condition *c);
void fsm_allowance_sweep(struct fsm *f);

#endif /* RAFT_STATE_CONDITIONS_FSM_ALLOWANCE_H_ */
