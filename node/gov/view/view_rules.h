/* The budgets and limits of an attempt as the operator wrote them, for a caller that keeps its own
 * accounts. It does not matter which values of `each` exist. Thread: any. */
#ifndef NODE_GOV_VIEW_VIEW_RULES_H_
#define NODE_GOV_VIEW_VIEW_RULES_H_

#include "node/gov/view/view.h"

struct view_rule {
    const struct view_budget *of;
    enum kind owner;    /* A budget or limit, or the provider or model whose rates these are. */
    struct slice value; /* Of `each`, or "". */
    struct permit *const *permits; /* Of a limit without `each`. */
    size_t n_permits;
    const struct view_budget *of_team; /* With `each: team`: the team's own, or NULL. */
};
struct view_rules {
    struct view_rule v[PATH_BUDGETS_MAX + VIEW_EACH_MAX];
    size_t n;
};

/* @kind is KIND_BUDGET or KIND_LIMIT. Returns false if too many match. */
bool view_rules_find(const struct view *v, const struct view_key *k, const struct view_facts *f,
                     struct slice provider, struct slice model, enum kind kind,
                     struct view_rules *ret);

/* Replaces each rule with `each: team` by the team's own, which has its exception. */
void view_rules_take_teams(struct view_rules *rules);

/* Calls @each with the name of every budget or limit of such requests, whatever their model, and of
 * those that name their user in another team. Returns false if there are more. */
bool view_rules_each(const struct view *v, const struct view_key *k, const struct view_facts *f,
                     enum kind kind, void (*each)(void *arg, enum kind kind, struct slice name),
                     void *arg);
/* Whether the budget, limit or guardrail @rule covers such requests, whatever their model. @team is
 * the key's or NULL; a view lacks teams without keys. *@ret_value is that of `each`, or "". */
bool view_rule_matches(const struct view *v, const struct view_key *k, const struct view_team *team,
                       const struct view_facts *f, enum kind kind, const struct spec_budget *rule,
                       struct slice *ret_value);

static inline void view_path_clear(struct view_path *p)
{
    p->has_stand_in = false;
    p->n = p->n_hard = 0;
    p->hard_usd = p->hard_bounds = false;
}

/* Notes what @b, which has joined @p, requires of a request. */
static inline void view_path_count(struct view_path *p, const struct view_budget *b)
{
    p->has_stand_in = p->has_stand_in || view_is_stand_in(b);
    if (b->spec.mode == SPEC_MODE_HARD) {
        p->n_hard++;
        p->hard_usd = p->hard_usd || b->spec.unit == UNIT_USD;
        p->hard_bounds = p->hard_bounds || b->spec.unit != UNIT_REQUESTS;
    }
}

static inline void view_path_append(struct view_path *p, const struct view_budget *b)
{
    p->budgets[p->n++] = b;
    view_path_count(p, b);
}

/* Whether requests go to the cheaper route of @b, of which @left remains. */
static inline bool view_rules_is_near_end(const struct spec_budget *b, i128 left)
{
    return left * 100 <= b->limit * (100 - b->near_end.at);
}

/* Returns the most that one request may hold of @b, whose limit is now @limit. */
static inline i128 view_rules_share(const struct spec_budget *b, i128 limit)
{
    return b->share_millionth > 0 ? limit * b->share_millionth / 1000000 : limit;
}

#endif /* NODE_GOV_VIEW_VIEW_RULES_H_ */
