/* Tells the request's miss_watch where an attempt went, what it read from the provider's prompt
 * cache, and what it paid for the rest. Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_CACHE_FACTS_H_
#define NODE_PIPELINE_ATTEMPT_CACHE_FACTS_H_

#include "node/pipeline/attempt/attempt.h"

/* A smaller request is far below the vendors' minimums, and has little to lose elsewhere. */
#define CACHE_FACTS_BYTES_MIN 1024

void cache_facts_start(struct attempt *a);

/* The head of a response has arrived. */
static inline void cache_facts_on_head(struct attempt *a)
{
    if (a->req != NULL && a->req->body.data.n_bytes >= CACHE_FACTS_BYTES_MIN) {
        cache_facts_start(a);
    }
}

/* The response is complete, and has reported @u. The request must have a watch. */
void cache_facts_on_usage(struct attempt *a, const struct chat_usage *u);

#endif /* NODE_PIPELINE_ATTEMPT_CACHE_FACTS_H_ */
