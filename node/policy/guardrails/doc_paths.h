/* Where the events of each dialect carry the fragments of a streamed text. A string anywhere else
 * is a whole value, whatever its member is called. */
#ifndef NODE_POLICY_GUARDRAILS_DOC_PATHS_H_
#define NODE_POLICY_GUARDRAILS_DOC_PATHS_H_

#include "node/llm/dialect/dialect.h"

#define DOC_PATH_BYTES  96         /* This is more than the longest path has. */
#define DOC_ANY_DIALECT DIALECT_N_ /* No path means different things in two dialects. */

struct doc_path {
    enum dialect dialect;
    struct slice path;  /* Keys joined by dots. The key of an array is followed by []. */
    struct slice text;  /* Clients join the fragments at all paths that agree in this. */
    bool may_be_signed; /* A signature of the text can follow it. */
};

/* Returns NULL unless a string at @path is a fragment. */
const struct doc_path *doc_path_find(enum dialect d, struct slice path);

#endif /* NODE_POLICY_GUARDRAILS_DOC_PATHS_H_ */
