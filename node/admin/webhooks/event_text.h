/* An event in words, for people. */
#ifndef NODE_ADMIN_WEBHOOKS_EVENT_TEXT_H_
#define NODE_ADMIN_WEBHOOKS_EVENT_TEXT_H_

#include "base/buf.h"
#include "base/json.h"

/* @event is what event_json() wrote. The result holds users' text, which is not escaped. */
void event_text(yyjson_val *event, struct buf *out);

#endif /* NODE_ADMIN_WEBHOOKS_EVENT_TEXT_H_ */
