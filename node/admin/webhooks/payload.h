/* An event in the formats of Slack, Microsoft Teams and PagerDuty. */
#ifndef NODE_ADMIN_WEBHOOKS_PAYLOAD_H_
#define NODE_ADMIN_WEBHOOKS_PAYLOAD_H_

#include "base/buf.h"
#include "base/spec/spec.h"

#define PAYLOAD_PAGERDUTY_URL       "https://events.pagerduty.com/v2/enqueue"
#define PAYLOAD_PAGERDUTY_KEY_BYTES 32

struct payload_receiver {
    enum webhook_format format;
    struct slice key; /* PagerDuty's integration key. */
    struct slice cluster;
};
/* @event is what event_json() wrote. */
void payload_write(const struct payload_receiver *to, struct slice event, struct buf *out);
/* Returns the status that a response stands for. Teams' connectors report errors with 200. */
int payload_status(int status, struct slice body);

#endif /* NODE_ADMIN_WEBHOOKS_PAYLOAD_H_ */
