/* Classifies the finish reasons that providers report in a response with status 200. Some of them
 * mean that generation failed. Translation turns those into errors, and the response cache does not
 * store them. */
#ifndef NODE_LLM_DIALECT_FINISH_H_
#define NODE_LLM_DIALECT_FINISH_H_

#include "base/slice.h"

/* The response field that holds the reason. Each has its own set of values. */
enum finish_field {
    FINISH_FIELD_OPENAI, /* `finish_reason` in Chat Completions. */
    FINISH_FIELD_GEMINI, /* `finishReason` in generateContent. */
    FINISH_FIELD_BEDROCK /* `stopReason` in Converse. */
};

enum finish_outcome {
    FINISH_NORMAL,    /* Includes length limits, content filters and unknown reasons. */
    FINISH_UNCERTAIN, /* The provider gave no cause. The response is delivered but not cached. */
    FINISH_FAILED     /* The response is incomplete or unusable. */
};

enum finish_outcome finish_classify(enum finish_field field, struct slice reason);

#endif /* NODE_LLM_DIALECT_FINISH_H_ */
