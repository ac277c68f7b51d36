/* What reaches the client of a response that fails. A customer pays for that, and for no more,
 * whatever the provider may bill us. One who hangs up pays as if nothing had failed.
 *
 * Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_DELIVERY_H_
#define NODE_PIPELINE_ATTEMPT_DELIVERY_H_

#include "node/gov/gov.h"

struct attempt;

struct attempt_delivery {
    size_t request_bytes;
    uint64_t paused_at_ms, paused_ms; /* The last pause for a slow client, and the earlier ones. */
    uint64_t text_bytes, audio_bytes; /* Output that has passed the relay by, as a WebSocket's. */
    bool is_stopped;                  /* A guardrail or a budget has ended the response. */
};

/* Whether a rate card or a balance bills the attempt, whose reservation must be open. */
bool delivery_is_for_customer(const struct attempt *a);
/* Lowers what a customer is charged for @actual, if the attempt has failed without their doing. */
void delivery_settle(struct attempt *a, struct gov_actual *actual);

#endif /* NODE_PIPELINE_ATTEMPT_DELIVERY_H_ */
