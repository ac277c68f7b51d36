/* Identifies a conversation by how it begins, because every turn repeats the beginning.
 *
 * Only the text of the user's messages counts. The result therefore does not depend on the client's
 * API, the model, the tools, the system prompt, cache markers or Claude Code's billing header. A
 * long system prompt has an identity of its own. The work is bounded, however large the request is.
 * Thread: any. */
#ifndef NODE_LLM_BOUND_CONVERSATION_H_
#define NODE_LLM_BOUND_CONVERSATION_H_

#include "base/crypto.h"
#include "node/llm/dialect/dialect.h"

#define CONVERSATION_STEPS_MAX       32
#define CONVERSATION_STEP_BYTES      4096
#define CONVERSATION_CACHEABLE_BYTES 2048 /* About the shortest prompt that vendors cache. */
#define CONVERSATION_SYSTEM_BYTES    8192 /* A shorter system prompt is cheap to cache twice. */

/* The text is divided into steps. One ends at a reply, or after CONVERSATION_STEP_BYTES. */
struct conversation {
    size_t n;              /* 0 if the request has no text of the user's. */
    struct sip_id opening; /* Of the first step. It reveals nothing to those without the key. */
    uint64_t steps[CONVERSATION_STEPS_MAX]; /* Each is a hash of all text up to its end. */
    uint64_t first_turn;                    /* The last of them before a reply, or 0. */
    bool has_replies;                       /* A reply follows the opening. */
    bool ends_within_turn; /* The last step is the unfinished rest of a long turn. */
    size_t system_bytes;   /* Of the JSON of the system prompt before the opening. */
    /* A hash of its first step. It is 0 for a short one, or if only one step was asked for. */
    uint64_t system;
};

struct conversation_request {
    enum dialect dialect;
    struct body body;
    const uint8_t *key; /* SIP_KEY_BYTES that all nodes know, and no client. */
    struct slice owner; /* The same text has another identity for another owner. */
    size_t steps_max;   /* From 1 to CONVERSATION_STEPS_MAX. */
};

void conversation_read(const struct conversation_request *q, struct conversation *ret);

static inline bool conversation_is_cacheable(const struct chat_facts *f)
{
    return f->body_bytes >= CONVERSATION_CACHEABLE_BYTES;
}

#endif /* NODE_LLM_BOUND_CONVERSATION_H_ */
