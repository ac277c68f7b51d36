/* An answer under guardrails, in the client's dialect: a whole document, or a stream of events. Of
 * a stream only the open end of each text is held back; it goes on with the next event, or in one
 * of its own before the text ends. The same puts back what placeholders stand for.
 * Thread: worker. */
#ifndef NODE_POLICY_GUARDRAILS_FLOW_H_
#define NODE_POLICY_GUARDRAILS_FLOW_H_

#include "base/chunkq.h"
#include "node/llm/dialect/dialect.h"
#include "node/policy/guardrails/text.h"

/* Texts of a request; @body becomes the new one. Q_EPERM: it may not pass, c->by says why, and
 * @where which part of it. */
int guard_request(struct guard_case *c, struct slice body, struct buf *out, char where[64]);

struct guard_flow;
/* @undo: values are put back, nothing is checked. NULL: there is nothing to do. */
struct guard_flow *guard_flow_new(struct guard_case *c, enum dialect d, bool undo);
void guard_flow_free(struct guard_flow *f); /* NULL is fine. */
/* What has come of a stream becomes what may go on. Q_EPERM: it may not pass; Q_EPROTO: it is no
 * stream of events. */
int guard_flow_feed(struct guard_flow *f, struct chunkq *q, bool end);
/* The same of a whole document. */
int guard_flow_whole(struct guard_flow *f, struct chunkq *doc);

#endif /* NODE_POLICY_GUARDRAILS_FLOW_H_ */
