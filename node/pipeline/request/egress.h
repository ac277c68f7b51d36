/* Where the text of a request may go. Evaluators and experiments send a team's text with another
 * key, so the rules of that source hold besides the caller's. Thread: worker. */
#ifndef NODE_PIPELINE_REQUEST_EGRESS_H_
#define NODE_PIPELINE_REQUEST_EGRESS_H_

#include "node/pipeline/request/req.h"

/* Returns the labels that a provider needs to get any of the text, or NULL if there are none. */
const struct spec_labels *egress_labels(const struct req *r);
/* The same for only the source. */
const struct spec_labels *egress_source_labels(const struct req *r);
/* Whether content that @team records would be gone when the source's own is. */
bool egress_may_record(const struct req *r, const struct view_team *team);
/* Passes the source on to a subrequest with the headers @h. */
void egress_pass_on(const struct req *r, struct headers *h);

#endif /* NODE_PIPELINE_REQUEST_EGRESS_H_ */
