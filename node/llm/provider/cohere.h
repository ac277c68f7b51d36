/* Adapts Cohere's Chat API (v2) to OpenAI's Chat Completions. Requests differ mainly in field
 * names, while responses have a different shape. The module does no I/O and is fuzzed. */
#ifndef NODE_LLM_PROVIDER_COHERE_H_
#define NODE_LLM_PROVIDER_COHERE_H_

#include "base/http/sse.h"

/* Fields that have no equivalent but affect the response are left in for Cohere to reject. */
void cohere_request(struct slice openai, struct buf *out);

struct cohere { /* The state of one response. */
    bool stream;
    struct slice model; /* The caller owns it. */
    int64_t created_s;
    char id[64];
    struct sse events;
    struct buf whole;
    struct buf *out;
};
void cohere_init(struct cohere *c, bool stream, struct slice model, int64_t now_s);
void cohere_deinit(struct cohere *c);
/* Both append the OpenAI form of the response to @out. They return Q_ETOOBIG if it is too large, or
 * Q_EPROTO if it is not a Cohere response. */
int cohere_feed(struct cohere *c, struct slice bytes, struct buf *out);
int cohere_end(struct cohere *c, struct buf *out);

#endif /* NODE_LLM_PROVIDER_COHERE_H_ */
