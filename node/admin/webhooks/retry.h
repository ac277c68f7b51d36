/* What a receiver's response means for the audit entries that it was sent. Pure.
 *
 * OTLP allows a retry only without a response, or after 429, 502, 503 or 504. We depart from that,
 * because an expired credential or a backend's passing 500 must not lose an audit entry. Only a
 * status that blames the data is final. */
#ifndef NODE_ADMIN_WEBHOOKS_RETRY_H_
#define NODE_ADMIN_WEBHOOKS_RETRY_H_

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"

enum retry_step {
    RETRY_DELIVERED,
    RETRY_REFUSED, /* The receiver will never take these entries. */
    RETRY_LATER    /* Send them again after a backoff. */
};

struct retry { /* Initially zero. */
    unsigned n_too_large;
};

/* @status is 0 if there was no response. */
enum retry_step retry_judge(struct retry *r, bool is_otlp, int status);
/* Returns how many records an OTLP response with a partial success has rejected. */
uint64_t retry_count_rejected(struct slice response);

#endif /* NODE_ADMIN_WEBHOOKS_RETRY_H_ */
