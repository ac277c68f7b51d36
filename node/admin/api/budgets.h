/* What the routes that read a budget share with those that correct one. */
#ifndef NODE_ADMIN_API_BUDGETS_H_
#define NODE_ADMIN_API_BUDGETS_H_

#include "base/jsonw.h"
#include "base/strmap.h"
#include "raft/state/approvals/budget_step.h"

struct call;

/* Raft loop: responds with 404, and asks for a value if @name is a budget with `each`. */
void budgets_not_found(struct call *c, struct slice name);
/* Parses the budget @b, and returns whether it has `each`. */
bool budgets_has_each(struct call *c, const struct resource *b, struct spec *ret);
/* Raft loop. Returns what the caller may add to their budget @b after a fresh login. */
struct self_budget;
struct budget_step budgets_own_step(const struct call *c, const struct self_budget *b);

/* --- for budgets_own.c --- */

struct budget_report { /* The state of one call. */
    struct call *call;
    const struct fsm *fsm;
    struct strmap left;    /* By name: what was left when the budget was last exhausted. */
    struct strmap changed; /* By name: when it was last adjusted or overridden. */
};

void budgets_report_begin(struct budget_report *r, struct call *c);
void budgets_report_end(struct budget_report *r);
void budgets_time(struct jsonw *w, const char *key, int64_t ms);
void budgets_amount(struct jsonw *w, const char *key, i128 v, enum unit u);
/* Writes what @a may spend, and what that is made of. */
void budgets_write_limit(const struct account_view *a, struct jsonw *w);
uint64_t budgets_percent(const struct account_view *a);
bool budgets_is_refusing(const struct budget_report *r, const struct account_view *a);
/* Writes that and its reason. @a is NULL for a budget that has no account yet. */
void budgets_write_refusal(const struct budget_report *r, const struct account_view *a,
                           struct jsonw *w);
/* Writes `state`, which is what lists and pages show. Without @shows_amounts it reveals no more
 * than a refusal would. */
void budgets_write_state(const struct budget_report *r, const struct account_view *a,
                         bool is_refusing, bool shows_amounts, struct jsonw *w);
int64_t budgets_changed_ms(const struct budget_report *r, const struct account_view *a);
void budgets_follow(struct account_view *a, const struct spec_budget *spec);

#endif /* NODE_ADMIN_API_BUDGETS_H_ */
