/* Applies guardrails to a request body and to a response in the client's dialect, either a whole
 * document or an event stream. In a stream, only the undecided tail of each text is held back. It
 * is released with the next event, or in a synthesized event before the text ends. The same code
 * restores redacted values. Thread: worker. */
#ifndef NODE_POLICY_GUARDRAILS_FLOW_H_
#define NODE_POLICY_GUARDRAILS_FLOW_H_

#include "base/chunkq.h"
#include "node/llm/dialect/dialect.h"
#include "node/policy/guardrails/text.h"

/* Checks the texts of a request. If any is changed, the new body is appended to @out. Returns
 * Q_EPERM if the request is blocked; c->by is then the guardrail and @where the location. */
int guard_request(struct guard_case *c, struct slice body, struct buf *out, char where[64]);

struct guard_flow;
/* With @restore, replaces placeholders with their values and checks nothing. Returns NULL if there
 * is nothing to do. */
struct guard_flow *guard_flow_new(struct guard_case *c, enum dialect d, bool restore);
void guard_flow_free(struct guard_flow *f); /* NULL is fine. */
/* Replaces the stream bytes in @q with those that may be forwarded. Returns Q_EPERM if the response
 * is blocked, or Q_EPROTO if it is not a valid event stream. */
int guard_flow_feed(struct guard_flow *f, struct chunkq *q, bool end);
/* Does the same for a complete JSON document. */
int guard_flow_whole(struct guard_flow *f, struct chunkq *doc);

#endif /* NODE_POLICY_GUARDRAILS_FLOW_H_ */
