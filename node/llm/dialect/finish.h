/* The meaning of the finish reasons that providers report in a response with status 200.
 * Translation, failover and the response cache all go by this one list. */
#ifndef NODE_LLM_DIALECT_FINISH_H_
#define NODE_LLM_DIALECT_FINISH_H_

#include "base/body/body.h"

enum finish_kind {
    FINISH_NONE, /* The reason is empty: generation has not finished. */
    FINISH_STOP,
    FINISH_SEQUENCE, /* A stop sequence matched. */
    FINISH_LENGTH,
    FINISH_TOOL_CALLS,
    FINISH_FILTERED, /* A content filter or the model refused. */
    FINISH_PAUSED,   /* The provider expects another request in order to continue. */
    FINISH_FAILED,   /* The response is unusable. */
    FINISH_UNKNOWN   /* The response is delivered as incomplete, and is not cached. */
};

/* Compatible servers pass on the names of other dialects, so any dialect's name is accepted, in
 * either case. */
enum finish_kind finish_classify(struct slice reason);
enum finish_kind finish_classify_value(struct body reason);
/* Returns the name of @kind in records, or NULL for FINISH_NONE. */
const char *finish_name(enum finish_kind kind);
/* Whether the JSON or the events in @text, which may be cut off, report a refusal. */
bool finish_is_filtered_in(struct slice text);

#endif /* NODE_LLM_DIALECT_FINISH_H_ */
