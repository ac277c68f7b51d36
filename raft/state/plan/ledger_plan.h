/* Grants and rollover (LEVEL_GRANTS). raft/LEDGER.md has the rules. Functions that take an account
 * or an open window change it, and the caller stores it. Thread: raft. */
#ifndef RAFT_STATE_PLAN_LEDGER_PLAN_H_
#define RAFT_STATE_PLAN_LEDGER_PLAN_H_

#include "raft/state/ledger.h"

#define LEDGER_GRANTS_MADE_MAX 64 /* Of one account, apart from those in its spec. */
#define LEDGER_GRANTS_MAX      (LEDGER_GRANTS_MADE_MAX + 2 * SPEC_GRANTS_MAX)

enum grant_source { GRANT_OPERATOR, GRANT_TRANSFER, GRANT_FILE }; /* The numbers are stored. */
struct ledger_grant {
    enum grant_source source;
    bool is_cut;     /* It is negative. */
    bool is_revoked; /* It has ended before its time. */
    i128 size;
    i128 spent;  /* In earlier windows. */
    i128 lapsed; /* What was unused at its end. */
    int64_t from_ms, until_ms;
    struct slice name; /* In the spec, or of the other budget of a transfer. */
    struct slice who, reason;
};
static inline i128 ledger_grant_left(const struct ledger_grant *g)
{
    return i128_max(0, g->size - g->spent - g->lapsed);
}

struct ledger_grants { /* Of one account, in the order of their ends. */
    size_t n;
    struct ledger_grant of[LEDGER_GRANTS_MAX];
};

/* --- ledger_grant_record.c --- */

int ledger_grant_bind(void *head, struct slice key, struct slice value);
/* Its texts are valid until the next write to the grants. Returns false beyond the last one. */
bool ledger_grant(const struct fsm *f, uint64_t acct, uint32_t i, struct ledger_grant *ret);
void ledger_grants_load(const struct fsm *f, const struct ledger_account *a,
                        struct ledger_grants *ret);
/* Replaces the stored grants of @a, without those that no longer matter. */
void ledger_grants_store(struct fsm *f, struct ledger_account *a, struct ledger_grants *all);
void ledger_grants_forget(struct fsm *f, uint64_t acct, uint32_t from);

/* --- ledger_plan.c: what time and spending do --- */

static inline bool ledger_has_plan(const struct ledger_account *a)
{
    return a->plan.rollover > 0 || a->plan.n_grants > 0;
}
/* Sets the limit of @w, the present window of @a, after a change of what it is made of. */
void ledger_plan_limit(const struct fsm *f, struct ledger_account *a, struct ledger_window *w);
/* Stores @all after a change, and makes @w follow. */
void ledger_plan_save(struct fsm *f, struct ledger_account *a, struct ledger_window *w,
                      struct ledger_grants *all);
/* An override holds until @until_ms, or none if that is 0. */
void ledger_override_set(struct fsm *f, struct ledger_at *at, i128 limit, int64_t until_ms);
/* Begins and ends grants that are due. @gone has just left a rolling window. */
void ledger_plan_review(struct fsm *f, struct ledger_account *a, i128 gone);
/* The present window was @was, and has become shorter. What its grants and its carry have paid of
 * @gone, which it no longer counts, is spent for good. */
void ledger_plan_shorten(struct fsm *f, struct ledger_account *a, const struct ledger_window *was,
                         i128 gone);
/* Settles the present window, which is over, and returns the carry of window @wid. */
i128 ledger_plan_close(struct fsm *f, struct ledger_account *a, uint32_t wid);
/* The sums of the ended window @w may have changed. Returns whether @a has changed too. */
bool ledger_plan_late(struct fsm *f, struct ledger_account *a, struct ledger_window *w);
/* @w has not ended after all, and the present window has taken over its spending. */
void ledger_plan_reopen(struct fsm *f, struct ledger_account *a, struct ledger_window *w);
/* Stores a correction of the closed window @w. It may write to the account. */
void ledger_history_amend(struct fsm *f, uint64_t acct, struct ledger_window *w);
/* Gives the copy @a the window and terms that opening it would. */
void ledger_plan_peek(const struct fsm *f, struct ledger_account *a, struct ledger_grants *ret);

/* --- ledger_plan_edit.c: what changes of budgets do --- */

/* Takes over the rollover and the grants of @b. */
void ledger_plan_declare(struct fsm *f, struct ledger_at *at, const struct spec_budget *b);
/* The budget @name was @old (revision 0: none), and has become @b (NULL: it is deleted). */
void ledger_plan_edited(struct fsm *f, const struct cmd *c, struct slice name,
                        const struct resource *old, const struct spec_budget *b);
/* Returns the revision that deleted the parent of @a, if @a has yet to follow that; otherwise 0. */
uint64_t ledger_plan_orphaned(const struct fsm *f, const struct ledger_account *a);
/* Ends the override, the rollover and the grants, except what was transferred away. */
void ledger_plan_end(struct ledger_account *a, struct ledger_grants *all);
void ledger_plan_forget_parent(struct fsm *f, struct slice name);
/* Brings a value of `each` up to date with its parent. An idle one gets a new number. */
void ledger_plan_follow_parent(struct fsm *f, struct slice name);
/* Returns whether the frozen account @a stays for its carry or its grants. It may have moved. */
bool ledger_plan_sweep(struct fsm *f, const struct ledger_account *a);
/* Two accounts turn out to be one person's. */
void ledger_plan_merge(struct fsm *f, uint64_t from, uint64_t to);

/* --- ledger_grant.c: what operators do --- */

/* Applies CMD_ADJUST_GRANT, or one side of CMD_ADJUST_TRANSFER. Returns the grant's end. */
int64_t ledger_grant_apply(struct fsm *f, struct ledger_at *at, const struct cmd *c,
                           struct fsm_result *ret);
/* Ends the grants that operators have made. */
void ledger_grant_clear(struct fsm *f, struct ledger_at *at);
/* Adds @g in its place. Returns false if there is no room. */
bool ledger_grants_add(struct ledger_grants *all, const struct ledger_grant *g);

#endif /* RAFT_STATE_PLAN_LEDGER_PLAN_H_ */
