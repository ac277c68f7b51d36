/* What each prepaid account was charged for, by model. These lines are its bill: a month's charges
 * (credit.h) grow with them, and by nothing else. A team's user whom a rate card bills in arrears
 * has the same lines, and no balance.
 *
 * Usage names the accounts that pay for it, and goes into the month in which it is reported. */
#ifndef RAFT_STATE_MONTH_MONTH_ACCOUNT_H_
#define RAFT_STATE_MONTH_MONTH_ACCOUNT_H_

#include "raft/state/months/month.h"

#define MONTH_ACCOUNT_LINES_MAX 64    /* Further models of that account and month are "other". */
#define MONTH_CUSTOMERS_MAX     10000 /* Of a team and month, beside its `user` resources. */

/* The budget @name has become @b, or has been deleted if that is NULL. */
void month_account_follow(struct fsm *f, struct slice name, const struct spec_budget *b);
void month_account_book(struct fsm *f, const struct usage_cell *c, const struct month_line *use);
/* The present month has gone back. Moves the credit and the lines of later months into it. */
void month_account_rewind(struct fsm *f);

/* Returns the account of a @user who is billed in arrears. No budget can have such a name. */
struct slice month_account_of_user(struct arena *a, struct slice team, struct slice user);
/* Moves *@user to the next one of @team who has lines in @month. Begin with "". */
bool month_account_user_next(const struct fsm *f, uint32_t month, struct slice team,
                             struct slice *user);
bool month_account_has_lines(const struct fsm *f, uint32_t month, struct slice account);

/* Stores the lines of an account in order of use and model, and returns their number. */
size_t month_account_lines(const struct fsm *f, uint32_t month, struct slice account,
                           struct month_line ret[MONTH_ACCOUNT_LINES_MAX + 1]);
i128 month_account_charged(const struct fsm *f, uint32_t month, struct slice account);
/* Returns the oldest prepaid budget that covered exactly @team in @month, or "". */
struct slice month_account_of_team(const struct fsm *f, uint32_t month, struct slice team);
/* Moves *@team to the next one by name that has ever had such a budget. Begin with "". */
bool month_account_team_next(const struct fsm *f, struct slice *team);

#endif /* RAFT_STATE_MONTH_MONTH_ACCOUNT_H_ */
