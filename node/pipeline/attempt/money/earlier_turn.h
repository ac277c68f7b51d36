/* What a provider has reported for the latest request that began like a given one, from the same
 * key and user. It is soft state of a fixed size on this node, and only improves estimates.
 * Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_MONEY_EARLIER_TURN_H_
#define NODE_PIPELINE_ATTEMPT_MONEY_EARLIER_TURN_H_

#include "node/llm/dialect/usage.h"

struct attempt;

struct earlier_turn {
    uint64_t key, at_ms;
    uint64_t request_bytes;
    uint64_t tokens; /* Of the prompt. */
    uint64_t cached; /* How many of them the next turn is likely to read from the cache. */
    bool refers;     /* As in struct chat_facts. */
};

/* Describes the request of @a, without tokens. The key is 0 if it is not worth remembering. */
struct earlier_turn earlier_turn_of(const struct attempt *a);
void earlier_turn_put(struct earlier_turn t, const struct chat_usage *u);
/* Returns the turn before @t, which has no tokens if none is known. */
struct earlier_turn earlier_turn_get(const struct earlier_turn *t);
/* Returns the key of the turn that the provider stores under the row_response_key() @response. */
uint64_t earlier_turn_stored(const struct attempt *a, uint64_t response);

#endif /* NODE_PIPELINE_ATTEMPT_MONEY_EARLIER_TURN_H_ */
