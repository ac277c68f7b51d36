/* Chooses the error that the client gets if no target serves its request. That is the last one,
 * unless an earlier one is more useful: a closed account must not hide a 429 that SDKs retry, or an
 * overflow after which an agent compacts. Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_FAILOVER_BEST_ERROR_H_
#define NODE_PIPELINE_ATTEMPT_FAILOVER_BEST_ERROR_H_

#include "node/pipeline/attempt/attempt.h"

enum best_error_kind {
    /* The gateway has not sent the request, */
    BEST_ERROR_UNUSABLE, /* because the target can never serve it, */
    BEST_ERROR_SKIPPED,  /* or may not get it, */
    BEST_ERROR_LIMITED,  /* or for another reason, such as a budget. */

    BEST_ERROR_ACCOUNT, /* A known error says that the account or the model is out of service. */
    BEST_ERROR_CLOSED,  /* The target rejects everything as invalid. */
    BEST_ERROR_FEATURE, /* It lacks a feature. */
    BEST_ERROR_INVALID, /* It blames the request. */
    BEST_ERROR_OTHER    /* An outage, a rate limit, an overflow or a filter. */
};

/* Whether the client would get an earlier error instead of one of @kind. */
bool best_error_outranks(struct call *call, enum best_error_kind kind);
/* Offers @e, which the provider of @a has caused. If the error response @body can be forwarded, the
 * client would get that instead. It may be empty. */
void best_error_offer(struct attempt *a, enum best_error_kind kind, const struct req_error *e,
                      struct slice body);
/* Offers call->last_error at the end of an attempt, unless the attempt has offered it. */
void best_error_offer_last(struct call *call, bool was_sent);
/* Returns the error to fail the request with, or NULL after it has sent a provider's response. */
const struct req_error *best_error_respond(struct call *call);

#endif /* NODE_PIPELINE_ATTEMPT_FAILOVER_BEST_ERROR_H_ */
