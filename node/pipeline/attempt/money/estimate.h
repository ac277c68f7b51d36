/* The usage that a response probably had, if it has not reported one. It is priced like any other.
 *
 * An estimate goes by the request and by what was seen, and not by the reservation, so that a
 * budget does not change a bill. What the provider may have generated unseen is doubt (worst.h).
 * Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_MONEY_ESTIMATE_H_
#define NODE_PIPELINE_ATTEMPT_MONEY_ESTIMATE_H_

#include "node/pipeline/attempt/money/earlier_turn.h"

struct attempt_estimate {
    struct earlier_turn turn; /* This request, for the next one. */
    uint64_t stored_key;      /* Its key for one that names its response; or 0. */

    /* These are set by estimate_read_request(). Endpoints may then correct them. */
    bool is_read;
    bool refers;             /* As in struct chat_facts. */
    enum usage_tier tier;    /* The one that the request names. */
    uint64_t prompt, cached; /* In tokens; @cached is a part of @prompt. */
    uint64_t gauged;         /* The prompt's tokens without regard to the earlier turn. */
    uint64_t choices;

    const struct chat_usage *supplied; /* An endpoint's own estimate; or NULL. */
};

/* Keeps what an estimate needs of the request, once. This must happen before that is gone. */
void estimate_read_request(struct attempt *a);
/* The attempt, which has a @stored_key, has ended. */
void estimate_remember_stored(const struct attempt *a);
/* Estimates what the provider bills. */
void estimate_usage(struct attempt *a, struct chat_usage *ret);
/* Estimates what the client has received. Whatever is uncertain is decided in its favor. */
void estimate_delivered(struct attempt *a, struct chat_usage *ret);

#endif /* NODE_PIPELINE_ATTEMPT_MONEY_ESTIMATE_H_ */
