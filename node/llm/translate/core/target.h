/* Describes the provider and model that a request is translated for. */
#ifndef NODE_LLM_TRANSLATE_CORE_TARGET_H_
#define NODE_LLM_TRANSLATE_CORE_TARGET_H_

#include "node/llm/dialect/dialect.h"

/* What the request writer needs to know about the target. */
struct translate_target {
    enum dialect dialect;
    struct slice model;
    int64_t max_output; /* The default for dialects that require an output limit. */
    bool stream;        /* The client asked for a stream in its URL path. */
    bool lenient;       /* Drop unsupported fields instead of rejecting the request. */
    bool replays;       /* The provider wants earlier reasoning sent back as plain text. */
    bool no_signatures; /* The provider rejects Google's tool call signatures. */
    unsigned tools_max; /* 0 means unlimited. */
    bool top_k;         /* The provider accepts `top_k` although its dialect lacks it. */
    bool counts;        /* The request counts prompt tokens instead of generating. */
};

#endif /* NODE_LLM_TRANSLATE_CORE_TARGET_H_ */
