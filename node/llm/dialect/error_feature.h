/* Finds out whether an error names a feature that its request uses, such as a setting, tools or
 * images. That is evidence that the request's content is not the cause. Pure; fuzzed. */
#ifndef NODE_LLM_DIALECT_ERROR_FEATURE_H_
#define NODE_LLM_DIALECT_ERROR_FEATURE_H_

#include "base/body/body.h"
#include "node/llm/dialect/error_read.h"

enum error_feature {
    ERROR_FEATURE_NONE,
    ERROR_FEATURE_INVALID, /* The request uses it wrongly, so other targets will probably agree. */
    ERROR_FEATURE_MISSING  /* The target does not have it. */
};

/* @has_betas says whether the request's headers ask for beta features. */
enum error_feature error_feature_of(const struct error_report *e, struct body request,
                                    bool has_betas);
/* Whether @word, which lies within @text, is part of a quotation from @request. A filter may quote
 * the prompt, whose author must not be able to supply the evidence. */
bool error_quotes_request(struct slice text, struct slice word, struct body request);

#endif /* NODE_LLM_DIALECT_ERROR_FEATURE_H_ */
