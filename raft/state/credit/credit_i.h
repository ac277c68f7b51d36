/* Prepaid credit inside the state machine. */
#ifndef RAFT_CREDIT_I_H_
#define RAFT_CREDIT_I_H_

#include "raft/state/credit/credit.h"
#include "raft/state/ledger.h"

/* credit_record.c. No slice that is passed may point into FSM_T_CREDIT. */
int credit_bind(void *head, struct slice key, struct slice value);
/* These add the numbers of @more. */
void credit_budget_add(struct fsm *f, const struct credit_budget *more);
void credit_month_add(struct fsm *f, struct slice name, const struct credit_month *more);
/* Numbers @e, dates it unless it has a date, and stores it in the open month. */
void credit_entry_add(struct fsm *f, struct slice name, const struct credit_entry *e);
void credit_customer_put(struct fsm *f, struct slice name, struct slice customer);
void credit_month_put(struct fsm *f, uint32_t month, int64_t end_ms);
void credit_month_rewind(struct fsm *f); /* Adds all later months to the present one. */
/* The last customer of @budget that was checked for idleness; "" to begin with the first. */
struct slice credit_sweep_get(const struct fsm *f, struct slice budget);
void credit_sweep_put(struct fsm *f, struct slice budget, struct slice name);
void credit_suspend(struct fsm *f); /* Does nothing unless there are accounts. */
void credit_resume(struct fsm *f);

/* credit_release.c */
int credit_claim_bind(struct slice key, struct slice value);
void credit_release_sweep(struct fsm *f);
/* Returns the presumed lease @l to its customer. With @is_waived, its journal bills nothing. */
void credit_release_lease(struct fsm *f, struct ledger_at *at, const struct ledger_lease *l,
                          bool is_waived);
/* A journal has left @amount unproved. Returns false if the budget keeps that presumed. */
bool credit_release_unproved(struct fsm *f, struct ledger_at *at, i128 amount);
/* Returns what was posted and never billed. */
void credit_release_posted(struct fsm *f, struct ledger_at *at, i128 amount);
/* Posts use whose lease has been released. credit_cover() books what the balance cannot pay. */
void credit_post_late(struct fsm *f, struct ledger_at *at, i128 amount);
/* Of released credit, a node has used @used, of which @waived is not billed, and not @unused. */
void credit_released_report(struct fsm *f, struct ledger_at *at, i128 used, i128 waived,
                            i128 unused);
/* Keeps a claim for the revoked lease @l, because its account @a is about to lose its number. */
void credit_claim_keep(struct fsm *f, const struct ledger_account *a, const struct ledger_lease *l);
/* Books what a resumed node reports of such a lease. */
void credit_claim_report(struct fsm *f, uint32_t node, uint32_t inc,
                         const struct cmd_sync_item *it);
/* Books what a journal proves of a released lease. Returns false if @told names none. */
bool credit_claim_prove(struct fsm *f, uint32_t node, uint32_t inc, const struct cmd_final *told);
/* No journal of @node can come any more. With @is_proved, what it has not named was unused. */
void credit_claims_end(struct fsm *f, uint32_t node, bool is_proved);
bool credit_has_claims(struct fsm *f, uint32_t node);
/* Before an account is saved: takes back late charges that its balance does not cover. */
void credit_cover(struct fsm *f, struct ledger_at *at);

/* credit_ledger.c */
struct slice credit_budget_of(struct slice account);
/* Returns Q_EINVAL if @b would cut a budget off from its accounts. */
int credit_budget_check(const struct fsm *f, struct slice name, const struct spec_budget *b,
                        struct errmsg *err);
/* Before a prepaid account is saved: keeps its month and its budget's totals up to date. */
void credit_follow(struct fsm *f, struct ledger_at *at);
/* Before it is saved: stores @e as the reason why an operator has changed the charges. */
void credit_correct(struct fsm *f, const struct ledger_at *at, struct credit_entry *e);
void credit_refused(struct fsm *f, const struct credit_cmd *c);
/* Whether no journal can change what is presumed of @a any more. */
bool credit_presumed_is_final(const struct fsm *f, const struct ledger_account *a);
/* Recomputes the budgets' totals and the accounts' sums. Q_ECORRUPT with a sentence. */
int credit_check(const struct fsm *f, struct errmsg *err);

/* credit_pending.c */
int credit_pending_bind(struct slice key, struct slice value);
/* The ledger has posted @pusd more for requests. */
void credit_pending_add(struct fsm *f, struct slice name, i128 pusd);
/* The account's lines have grown by @pusd. */
void credit_pending_bill(struct fsm *f, struct slice name, i128 pusd);
/* A job begins to hold @pusd, or ends if that is negative. */
void credit_pending_hold(struct fsm *f, struct slice name, i128 pusd);
void credit_pending_begin(struct fsm *f); /* The cluster has reached USAGE_PAYERS_LEVEL. */
/* Whether usage of that hour may come from a request that ended before then. */
bool credit_pending_began_after(const struct fsm *f, uint32_t hour);
void credit_pending_lines_expire(struct fsm *f, uint32_t month);
void credit_pending_sweep(struct fsm *f);

/* credit_apply.c */
void credit_apply(struct fsm *f, const struct cmd *c, struct fsm_result *ret);

#endif /* RAFT_CREDIT_I_H_ */
