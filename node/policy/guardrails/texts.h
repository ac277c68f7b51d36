/* All texts of a request, of an answer or of a stream of events, as a list for who looks at them
 * elsewhere; and back, when they come changed. */
#ifndef NODE_POLICY_GUARDRAILS_TEXTS_H_
#define NODE_POLICY_GUARDRAILS_TEXTS_H_

#include "base/arena.h"
#include "node/policy/guardrails/doc.h"

#define TEXTS_MAX 10000 /* More are refused. */

struct guard_texts {
    struct slice *of;  /* Those that are JSON, with their escapes decoded (escapes.h). */
    struct slice *raw; /* As they were written. */
    uint64_t *lines;   /* Which text of a stream it is. */
    size_t n;
};
/* DOC_EVENT: @doc is a whole stream. What stands there twice is told once. False: nobody can read
 * it. */
bool guard_texts_read(enum doc_kind kind, struct slice doc, struct arena *a,
                      struct guard_texts *ret);
/* @was, from the same document, with @now in their places. False: as it was. */
bool guard_texts_write(enum doc_kind kind, struct slice doc, const struct guard_texts *was,
                       const struct slice *now, struct buf *out);

#endif /* NODE_POLICY_GUARDRAILS_TEXTS_H_ */
