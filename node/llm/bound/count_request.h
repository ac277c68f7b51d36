/* Asks a provider's token counter about the prompt of a model request. Pure. */
#ifndef NODE_LLM_BOUND_COUNT_REQUEST_H_
#define NODE_LLM_BOUND_COUNT_REQUEST_H_

#include "node/llm/dialect/dialect.h"

/* Vendors call their counts estimates that can be off by a small amount. */
#define COUNT_MARGIN_PERCENT 5
#define COUNT_MARGIN_TOKENS  512
/* An option that is left out, such as a schema for the response, may come with instructions. */
#define COUNT_OPTION_TOKENS 512

struct jsonw;

struct count_target {
    enum dialect dialect;
    struct slice model;
    bool vertex;
};

/* Writes the counter's request for the model request @body. Returns a bound on the tokens of what
 * had to be left out, or -1 if @body cannot be read or no count of it would be a bound. */
int64_t count_request_write(const struct count_target *to, struct slice body, struct buf *out);
/* The same for a Chat Completions @body, and the counter of the vendor's other API. */
int64_t count_request_write_chat(const struct count_target *to, struct slice body, struct buf *out);
/* The part of that which writes the conversation. */
int64_t count_chat_write(enum dialect to, struct yyjson_val *request, struct jsonw *w);
/* Returns the count in the counter's response, or -1. */
int64_t count_response_parse(struct slice body);
/* Returns @tokens plus the margin. */
int64_t count_with_margin(int64_t tokens);

#endif /* NODE_LLM_BOUND_COUNT_REQUEST_H_ */
