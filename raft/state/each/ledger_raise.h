/* A raise is one override for all values of a budget with `each`, also idle and new ones. It is
 * stored once, and each account reads it when it is opened, so no command visits the values.
 *
 * With a limit of 20 and a raise to 50, a value's own override of 80 holds, and so does a cut to 5.
 * One of 30 waits until the raise has ended. */
#ifndef RAFT_STATE_EACH_LEDGER_RAISE_H_
#define RAFT_STATE_EACH_LEDGER_RAISE_H_

#include "raft/state/ledger.h"

struct ledger_override {
    i128 limit;
    int64_t until_ms; /* 0: there is none. */
};

/* Returns the unit and limit of a value of @budget, whose spec is @b, that has no account yet. */
struct account_view ledger_raise_unused(const struct fsm *f, struct slice budget,
                                        const struct spec_budget *b);
/* Returns the limit of @a, and the end of the override or raise that it comes from. */
struct ledger_override ledger_raise_limit(const struct fsm *f, const struct ledger_account *a);
/* Returns the override of the whole of @budget, whose spec is @b. */
struct ledger_override ledger_raise_of(const struct fsm *f, struct slice budget,
                                       const struct spec_budget *b);
/* Whether that override ends, from LEVEL_GRANTS on, when the limit @was becomes @is. */
static inline bool ledger_raise_ends(struct ledger_override o, i128 was, i128 is)
{
    return was != is && o.until_ms > 0 && o.until_ms < FSM_TIME_MS_MAX && o.limit > was;
}
/* Sets or ends a raise. Returns false, and does nothing, if @c is no override of such a budget. */
bool ledger_raise_apply(struct fsm *f, const struct cmd *c, struct audit_view *audit,
                        struct fsm_result *ret);
/* Ends the raise of @name unless it still raises @b, which is NULL for a deleted budget. */
void ledger_raise_follow(struct fsm *f, struct slice name, const struct spec_budget *b);
/* The time was set back by @back_ms. Each raise keeps the time that it had left. */
void ledger_raise_rewind(struct fsm *f, int64_t back_ms);

#endif /* RAFT_STATE_EACH_LEDGER_RAISE_H_ */
