/* Cohere's Chat API (v2) as a form of OpenAI's chat completions: messages and tools are alike, some
 * members have other names, and answers have another shape. Pure; fuzzed. */
#ifndef NODE_LLM_PROVIDER_COHERE_H_
#define NODE_LLM_PROVIDER_COHERE_H_

#include "base/http/sse.h"

/* What has no counterpart and would change the answer stays, for Cohere to refuse. */
void cohere_request(struct slice openai, struct buf *out);

struct cohere { /* An answer on its way. */
    bool stream;
    struct slice model; /* Borrowed. */
    int64_t created_s;
    char id[64];
    struct sse events;
    struct buf whole;
    struct buf *out;
};
void cohere_init(struct cohere *c, bool stream, struct slice model, int64_t now_s);
void cohere_deinit(struct cohere *c);
/* Both append what OpenAI would have sent. Q_ETOOBIG; Q_EPROTO: it is no answer of Cohere's. */
int cohere_feed(struct cohere *c, struct slice bytes, struct buf *out);
int cohere_end(struct cohere *c, struct buf *out);

#endif /* NODE_LLM_PROVIDER_COHERE_H_ */
