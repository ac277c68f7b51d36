/* Recognizes a response in which a model has said nothing, and nothing explains why. Such a request
 * goes to another vendor, so every doubt counts against it: a member that is not known to be
 * boilerplate may be content, or the mark of a block. Pure; fuzzed. */
#ifndef NODE_LLM_DIALECT_EMPTY_H_
#define NODE_LLM_DIALECT_EMPTY_H_

#include <stdbool.h>

#include "base/slice.h"

enum empty_kind {
    EMPTY_NO,   /* It has content, or the mark of a block, a filter, a stop sequence or a limit. */
    EMPTY_TURN, /* It is a well-formed turn without content. */
    EMPTY_END_TURN, /* The same with `end_turn`, which Claude sends if it has nothing to add. */
    EMPTY_VOID      /* It has no turn at all, as with `"choices": []`. */
};

/* @text is a JSON response in any dialect, or with @is_stream the events of a stream so far. The
 * caller checks the usage. */
enum empty_kind empty_kind_of(struct slice text, bool is_stream);

#endif /* NODE_LLM_DIALECT_EMPTY_H_ */
