/* Reads what a provider's refusal says about the request's output limit. Pure; fuzzed. */
#ifndef NODE_LLM_DIALECT_ERROR_LIMIT_H_
#define NODE_LLM_DIALECT_ERROR_LIMIT_H_

#include "node/llm/dialect/error_read.h"

/* Each member is in tokens, or 0 if it is not known. */
struct error_limit {
    int64_t next;    /* A lower limit that is worth trying. */
    int64_t window;  /* What the prompt and the output share. */
    int64_t ceiling; /* The highest limit that the model takes. */
};

/* The request had the limit @sent, which has been lowered @tries times. `next` is always below
 * @sent, and is 0 after a few tries. */
struct error_limit error_limit_read(const struct error_report *e, int64_t sent, unsigned tries);

#endif /* NODE_LLM_DIALECT_ERROR_LIMIT_H_ */
