/* Gauges how many tokens a request or a response probably has. The result is for estimates of cost,
 * and is no bound. Pure. */
#ifndef NODE_LLM_BOUND_GAUGE_H_
#define NODE_LLM_BOUND_GAUGE_H_

#include "base/body/body.h"

/* The size of an attachment says little about its tokens, so it counts as a small image. */
#define GAUGE_MEDIA_TOKENS 85

struct gauge {
    uint64_t tokens;
    /* The part that the conversation's earlier turn had too; 0 if there is no reply in it. */
    uint64_t repeated;
};

/* Unless @whole may have media, only its start is read, and stands for the rest. */
struct gauge gauge_body(struct body whole, bool may_have_media);

#endif /* NODE_LLM_BOUND_GAUGE_H_ */
