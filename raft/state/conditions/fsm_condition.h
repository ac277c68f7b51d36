/* Conditions of resources, such as an alert that fires. Any node may report one any number of
 * times (CMD_CONDITION). Only a change emits an event, so each is delivered once per cluster. */
#ifndef RAFT_STATE_CONDITIONS_FSM_CONDITION_H_
#define RAFT_STATE_CONDITIONS_FSM_CONDITION_H_

#include "base/json.h"
#include "raft/state/fsm.h"

#define CONDITIONS_MAX 1000 /* Active conditions of one resource. Further ones are refused. */

struct condition {
    struct slice key;     /* Distinguishes the conditions of one resource. It may be "". */
    struct slice details; /* A JSON object, as it was when the condition began. */
    int64_t since_ms;
};
/* The slices are valid until the next apply. @ret may be NULL. */
bool fsm_condition(const struct fsm *f, enum kind kind, struct slice name, struct slice key,
                   struct condition *ret);
/* In order of keys: for (struct condition c = {0}; fsm_condition_next(f, kind, name, &c);) */
bool fsm_condition_next(const struct fsm *f, enum kind kind, struct slice name,
                        struct condition *at);
/* Advances *@name and @at through the conditions of all resources of @kind. Both start as "". */
bool fsm_condition_next_of_kind(const struct fsm *f, enum kind kind, struct slice *name,
                                struct condition *at);

/* For the state machine. */
int fsm_condition_bind(void *head, struct slice key, struct slice value);
void fsm_condition_apply(struct fsm *f, const struct cmd_condition *c, struct fsm_result *ret);
/* For a condition whose end nobody reports: its event is emitted again after an hour. */
void fsm_condition_repeat(struct fsm *f, const struct cmd_condition *c, struct fsm_result *ret);
/* These two check nothing, and emit no event. */
void fsm_condition_put(struct fsm *f, const struct cmd_condition *c);
void fsm_condition_remove(struct fsm *f, enum kind kind, struct slice name, struct slice key);
void fsm_condition_drop(struct fsm *f, enum kind kind, struct slice name);

/* --- margins --- */

/* Margins: what the cluster reserves in addition for a provider's model, after one of its responses
 * cost more than was reserved. A margin is a condition of the provider. Its key is
 * the model, and its details are
 *
 *   {"provider": "p", "model": "m", "key": "ID", "margin": {"usd": "0.02", "tokens": "300"}}
 *
 * The command that raises it also names the `account` and the `overrun`, for the event. It only
 * grows, and ends MARGIN_LIFETIME_MS after it last did, with its provider, or by a reset. */
#define MARGIN_LIFETIME_MS (24ll * 3600 * 1000)
#define MARGIN_AMOUNT_MAX  ((i128)1000 * PUSD_PER_USD)

struct margin {
    struct slice provider, model;
    char key[NAME_BYTES_MAX + 1]; /* The id of the key whose request last raised it. */
    i128 amount[UNIT_N_];
    int64_t since_ms;
    /* Only in a command: the account whose reservation was exceeded, and by how much. */
    uint64_t acct;
    i128 overrun;
};

/* By provider and model: for (struct margin m = {0}; fsm_margin_next(f, &m);). The slices are valid
 * until the next apply. */
bool fsm_margin_next(const struct fsm *f, struct margin *at);
bool fsm_margin_get(const struct fsm *f, struct slice provider, struct slice model,
                    struct margin *ret);
uint64_t fsm_margin_stamp(const struct fsm *f); /* Changes whenever a margin does. */
/* Writes `provider`, `model`, `key` and `margin` into an open object. Thread: any. */
void fsm_margin_write(struct jsonw *w, const struct margin *m);
/* Returns the command that raises a margin to @m. It points into @m and @details. Thread: any. */
struct cmd fsm_margin_raise_cmd(const struct margin *m, struct buf *details);
/* An empty @model resets all margins of the provider. */
struct cmd fsm_margin_reset_cmd(struct slice provider, struct slice model);

/* For the state machine. */
void fsm_margin_apply(struct fsm *f, const struct cmd *c, struct fsm_result *ret);
void fsm_margin_sweep(struct fsm *f);

#endif /* RAFT_STATE_CONDITIONS_FSM_CONDITION_H_ */
