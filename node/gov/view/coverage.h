/* A rule's coverage on this node: how many requests a budget, limit or guardrail has matched, and
 * how many of those it has skipped. Views share a rule's counters until that rule changes. The
 * values of `each` count for their rule, so traffic adds no memory. Thread: any, unless noted. */
#ifndef NODE_GOV_VIEW_COVERAGE_H_
#define NODE_GOV_VIEW_COVERAGE_H_

#include "node/gov/view/view.h"

enum coverage_reason {
    COVERAGE_APPLIED,
#define X(NAME, ...) COVERAGE_##NAME,
#include "node/gov/view/coverage.def"
#undef X
    COVERAGE_REASONS
};

/* A guardrail may refuse a request before it comes to budgets and limits, so each stage has its own
 * count of the requests in a scope. */
enum coverage_stage { COVERAGE_GUARDRAILS, COVERAGE_ADMISSION, COVERAGE_STAGES };

struct coverage_count {
    uint64_t n;
    int64_t last_ms;
};
struct coverage_figures {
    uint64_t revision, age_ms;
    uint64_t requests; /* In its scope, whether they have matched or not. */
    struct coverage_count matched, skipped[COVERAGE_REASONS];
    char unpriced[NAME_BYTES_MAX]; /* The latest model without a price, or "". */
};

/* @name may be that of a value. The result lives as long as @v, and is NULL if @v lacks it. */
struct rule_coverage *coverage_find(const struct view *v, enum kind k, struct slice name);
void coverage_read(const struct rule_coverage *c, struct coverage_figures *ret);

/* These count a request once, however often they are called. @n and @c may be NULL. */
void coverage_note(struct coverage_notes *n, struct rule_coverage *c, enum coverage_reason why);
/* The same, unless the rule has already applied to the request. */
void coverage_miss(struct coverage_notes *n, struct rule_coverage *c, enum coverage_reason why);
/* The same for COVERAGE_UNPRICED. */
void coverage_note_unpriced(struct coverage_notes *n, struct rule_coverage *c,
                            struct slice provider, struct slice model);
/* A request that has ended, and to which the rule had applied, was skipped after all. */
void coverage_note_late(struct rule_coverage *c, enum coverage_reason why, int64_t at_ms);
/* The budget or limit @b matches a request with the facts @f, which has notes. */
void coverage_match(const struct view_facts *f, const struct view_budget *b);
/* Counts a request of @k for the rules that it could have matched. */
void coverage_enter(struct coverage_notes *n, const struct view *v, const struct view_key *k,
                    enum coverage_stage stage);

/* Thread: raft. */
struct view_scope;
void coverage_init(struct view_scope *s);
/* Returns the counters of a rule, which start now unless it has them; NULL for a value. */
struct rule_coverage *coverage_add(struct view_scope *s, enum kind k, struct slice name,
                                   uint64_t revision, const struct spec_match *m);
void coverage_remove(struct view_scope *s, enum kind k, struct slice name);

#endif /* NODE_GOV_VIEW_COVERAGE_H_ */
