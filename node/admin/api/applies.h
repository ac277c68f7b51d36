/* The budgets, limits and guardrails that apply to a team, key or user. Whether a rule matches is
 * decided by the code that admits requests. Thread: Raft loop, or the worker of a listing. */
#ifndef NODE_ADMIN_API_APPLIES_H_
#define NODE_ADMIN_API_APPLIES_H_

#include "node/admin/api/budgets.h"
#include "node/gov/view/view.h"

#define APPLIES_RULES_MAX 128 /* Of each kind. */

struct applies_rule {
    struct resource resource;
    struct spec spec;
    struct slice name, each; /* The name is PARENT/VALUE once the value of `each` is known. */
    bool is_partial;         /* It covers only some of the requests. */
    bool is_shown;           /* Otherwise the caller gets no more than a refusal would reveal. */
    /* Of a budget. One with `each` has no account without a value. */
    bool has_account, is_refusing;
    struct account_view account;
};

struct applies_rules {
    struct applies_rule *v[APPLIES_RULES_MAX];
    size_t n;
};

struct applies {
    const struct budget_report *report; /* It has the call and the state. */
    const struct view *view;
    struct arena *arena;
    struct view_key key;   /* Without an id, it stands for any key of the team. */
    struct slice team;     /* "" if there is none, or it is unknown. */
    struct spec_team spec; /* The team's. */
    bool has_ended_source; /* The key is a personal one, and that which it acts as has ended. */
    struct view_facts facts;
    struct strmap *partial; /* If set, it collects the partial rules, and the result lacks them. */
    /* The result. Budgets are tightest first. */
    struct applies_rules budgets, limits, guardrails;
    bool is_truncated;
    size_t n_considered;
};

static inline i128 applies_left(const struct account_view *a)
{
    return a->limit - a->posted - a->presumed;
}

/* Parses a stored resource into the arena. Returns false if there is none. */
bool applies_read(const struct applies *a, enum kind k, struct slice name, struct spec *ret);
/* Finds the budgets that cover all requests. A list of teams shares @partial, so that it parses the
 * other budgets of an org only once. */
void applies_find_budgets(struct applies *a, struct strmap *partial);
void applies_find(struct applies *a);
/* A personal_key_refuses_fn, whose argument is a struct budget_report. Thread: Raft loop. */
bool applies_key_is_refusing(void *report, struct slice id, struct slice person);

#endif /* NODE_ADMIN_API_APPLIES_H_ */
