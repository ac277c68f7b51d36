/* Decides whether a request that a provider has refused may be sent again.
 *
 * A refusal can be a filter's block in words that nobody has listed, and the content must then
 * reach no other vendor. So a request moves on only with evidence that its content is not the
 * cause: a known error (errors.def), an error that names one of its features (error_feature.h), or
 * a target that also rejects a probe (probe.h). Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_FAILOVER_REJECTION_H_
#define NODE_PIPELINE_ATTEMPT_FAILOVER_REJECTION_H_

#include "node/pipeline/attempt/failover/best_error.h"

/* The first refusal after which a call has moved on. It lives in the request's arena. */
struct rejection {
    const struct candidate *candidate; /* In the call's plan. */
    struct credential *credential;     /* NULL if no credential is to blame. */
    struct health_record *health;      /* NULL if the target's health is not affected. */
    enum best_error_kind kind;
    int status;

    const struct candidate *latest; /* The last target that has refused the call, or NULL. */
    /* The first that has blamed the request, or NULL. If another agrees, no third is tried. */
    const struct candidate *accuser;
};

/* How much a candidate has in common with the one that has rejected the request. Less is better. */
enum rejection_likeness { LIKE_NOTHING, LIKE_VENDOR_AND_MODEL, LIKE_PROVIDER, LIKE_TARGET };

/* Sets a->upstream.evidence from the error in a->upstream, without a probe. */
void rejection_judge(struct attempt *a);
/* Probes the target if that can change the outcome, and then calls @done, possibly at once. */
void rejection_confirm(struct attempt *a, void (*done)(struct attempt *a));
/* Whether the provider may have run tools of its own before it filtered the response. */
bool rejection_has_hosted_tools(const struct attempt *a);
/* Whether the request has hosted tools that do more than search. */
bool rejection_has_acting_tools(const struct attempt *a);
/* Whether the error is a 404 without a body, with which edge servers lose single requests. */
bool rejection_is_lost(const struct attempt *a);
/* Whether the error reads like that of a hosted tool that does more than search. */
bool rejection_may_be_from_tool(const struct attempt *a);
/* Whether `rejected: refuse` applies to the error. */
bool rejection_is_final(const struct attempt *a);
enum best_error_kind rejection_kind(const struct attempt *a);
/* Whether the call's current candidate has refused it. */
bool rejection_is_current(const struct call *call);
enum rejection_likeness rejection_likeness(const struct call *call, const struct candidate *c);
/* @a has served a request that was refused before. */
void rejection_on_success(struct attempt *a);

/* --- rejection_event.c --- */

/* Counts that success, and emits route.target_rejecting if it keeps happening. */
void rejection_event_note(struct attempt *a, const struct rejection *first);

#endif /* NODE_PIPELINE_ATTEMPT_FAILOVER_REJECTION_H_ */
