/* Fits a conversation to what one model accepts, as its profile describes it. This is the only step
 * between a reader and a writer. Each change is lossless, reported (conv_ignore) or refused, and
 * the writer then writes everything that is left.
 *
 * After fitting, the reasoning fields mean exactly what is to be sent: `effort` an effort level,
 * `thinking` a budget, and `thinking_auto` that the reasoning is wanted, in an amount that the
 * model chooses unless the other two limit it. */
#ifndef NODE_LLM_TRANSLATE_FIT_FIT_H_
#define NODE_LLM_TRANSLATE_FIT_FIT_H_

#include "node/llm/translate/core/format.h"

/* What the translation of the response must undo. It lives in the conversation's arena. */
struct fit_result {
    struct translate_alias *aliases; /* Sorted by the provider's name. */
    size_t n_aliases;
    bool schema_wrapped; /* The structured output is the member SCHEMA_MEMBER of an object. */
    struct stops *stops; /* The stop sequences that the gateway must enforce. */
    struct text_call *text_call; /* It is set if the text stands for a forced tool call. */
    struct translate_billing billing;
};

/* @to must have a profile. On Q_EINVAL, c->error has the reason. */
int fit_request(struct conv *c, enum dialect client, const struct translate_target *to,
                struct fit_result *ret);

#endif /* NODE_LLM_TRANSLATE_FIT_FIT_H_ */
