/* Tells the request's miss_watch what each kind of token has cost, so that the cost can be divided
 * among the request's parts (node/telemetry/parts). Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_PART_FACTS_H_
#define NODE_PIPELINE_ATTEMPT_PART_FACTS_H_

#include "node/pipeline/attempt/attempt.h"
#include "node/pipeline/request/record/miss_watch.h"

/* A request with fewer costs too little to be read only for this. */
#define PART_FACTS_TOKENS_MIN 256

/* Keeps what the division needs of the request, before the attempt lets go of it. */
void part_facts_begin(struct attempt *a);
void part_facts_note(struct attempt *a, const struct chat_usage *u, const struct bound *cost);

/* The response is complete, has reported @u, and is settled at @cost. */
static inline void part_facts_on_usage(struct attempt *a, const struct chat_usage *u,
                                       const struct bound *cost)
{
    if (u->input_tokens + u->output_tokens >= PART_FACTS_TOKENS_MIN ||
        (a->req != NULL && a->req->log.watch != NULL && a->req->log.watch->is_settled)) {
        part_facts_note(a, u, cost);
    }
}

#endif /* NODE_PIPELINE_ATTEMPT_PART_FACTS_H_ */
