/* What a node has seen of each client's traffic to a model, so that it adds only cache marks that
 * pay. A write costs a quarter more than plain input and a read saves nine tenths, so a mark pays
 * if about one in four is read; at the one-hour price, one in two.
 *
 * It holds sizes and keyed hashes, in tables of a fixed size. What is evicted is learned again.
 * The caller supplies the time and the lock. */
#ifndef NODE_LLM_TRANSLATE_FIT_CACHE_HISTORY_H_
#define NODE_LLM_TRANSLATE_FIT_CACHE_HISTORY_H_

#include "node/llm/translate/fit/cache.h"

#define CACHE_HISTORY_CLIENTS 1024
#define CACHE_HISTORY_PROMPTS 16384
#define CACHE_UNREAD_MAX      8

/* All zeros is the empty history. */
struct cache_history {
    struct cache_client {
        uint64_t id, used_ms;
        /* The bytes of first turns, and of those that came back in a second turn. Behind a load
         * balancer each node sees an even sample of both, so nodes need not share them. */
        uint64_t opened_bytes, continued_bytes;
        uint64_t unread_since_ms;
        uint32_t n_opened;
        uint32_t n_unread; /* Consecutive responses that read too little to pay for their write. */
    } clients[CACHE_HISTORY_CLIENTS];
    struct cache_prompt {
        uint64_t id, until_ms;
    } prompts[CACHE_HISTORY_PROMPTS];
};

struct cache_request {
    uint64_t client; /* A hash of the key, the target, and whether there are tools. */
    uint64_t now_ms;
    uint32_t ttl_s; /* Of the marks. */
};

/* Counts a request, and returns whether its last message is likely to be read again. */
bool cache_history_continues(struct cache_history *h, const struct cache_request *q,
                             const struct cache_shape *s);
/* Counts the response to a request that the gateway has marked. */
void cache_history_on_usage(struct cache_history *h, const struct cache_request *q,
                            uint64_t read_tokens, uint64_t write_tokens);
/* Whether the client's marks have been expiring unread. */
bool cache_history_is_wasteful(struct cache_history *h, const struct cache_request *q);
/* Notes the prefixes of a wasteful client's prompt, and returns those of @marks that would read one
 * that an earlier request had. If that would have paid for the rest, it returns all @marks, and the
 * client is no longer wasteful. */
unsigned cache_history_limit(struct cache_history *h, const struct cache_request *q,
                             const struct cache_prefixes *p, unsigned marks);
/* Notes a request. Returns true if its earlier messages have just come with another question: they
 * are then examples, and no conversation. */
bool cache_history_has_examples(struct cache_history *h, const struct cache_request *q,
                                const struct cache_examples *e);

#endif /* NODE_LLM_TRANSLATE_FIT_CACHE_HISTORY_H_ */
