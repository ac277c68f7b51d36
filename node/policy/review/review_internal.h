/* The state of a review: review.c runs its checks, and review_verdict.c reads their results. */
#ifndef NODE_POLICY_REVIEW_REVIEW_INTERNAL_H_
#define NODE_POLICY_REVIEW_REVIEW_INTERNAL_H_

#include "node/policy/guardrails/finding.h"
#include "node/policy/review/review_call.h"

/* One check of one guardrail. */
struct review_check {
    struct review *review;
    struct review_check *next;
    const struct guard_rules *rules;
    const struct spec_check *spec;
    struct content_item *items; /* What it has not seen before. */
    size_t n_items;
    struct review_call *calls;
    size_t n_calls, n_started, n_open;
    struct timer timer;
    bool over;
    bool lacks_label;    /* Its provider may not get the text. */
    const char *blocked; /* What it has refused, or NULL. */
    const char *failure; /* Why it has no verdict, or NULL. */
    const char *unread;  /* Why it has not checked an image, or NULL. */
};

struct review {
    struct review_query query;
    unsigned side;
    struct content content;
    uint32_t *n_open_items; /* See review_document.n_open. */
    struct buf edits;       /* Of struct edit, between review_end() and review_write_document(). */
    struct review_check *checks, **end;
    size_t n_open;
    struct review_call *reading; /* The call whose response the owner is reading, or NULL. */
    bool decided;
    struct loop_task task; /* Calls query.done(). */
};

static inline bool check_only_logs(const struct review_check *c)
{
    return c->spec->action == SPEC_GUARD_LOG;
}

static inline bool check_routes(const struct review_check *c)
{
    return (adapter_of(c->spec)->flags & ADAPTER_ROUTES) != 0;
}

static inline bool check_refuses(const struct review_check *c)
{
    return !check_only_logs(c) && (c->blocked != NULL || (c->failure != NULL && !c->spec->open));
}

static inline void check_report_skip(const struct review_check *c, enum coverage_reason why)
{
    const struct review_query *q = &c->review->query;

    if (q->skipped != NULL) {
        q->skipped(q->ask_arg, guard_rules_name(c->rules), why);
    }
}

static inline struct guard_match check_match(const struct review_check *c,
                                             enum spec_guard_action action, const char *what)
{
    return (struct guard_match){.rules = c->rules,
                                .check = c->spec,
                                .action = check_only_logs(c) ? SPEC_GUARD_LOG : action,
                                .side = c->review->side,
                                .what = what};
}

#endif /* NODE_POLICY_REVIEW_REVIEW_INTERNAL_H_ */
