/* Keeps the client's spelling of the JSON values that an edit does not change. */
#ifndef NODE_LLM_TRANSLATE_CORE_VERBATIM_H_
#define NODE_LLM_TRANSLATE_CORE_VERBATIM_H_

#include "base/arena.h"
#include "base/json.h"

/* Returns the bytes of each value in @text, by its distance from @root. @root must have been parsed
 * from @text, with raw numbers. */
struct slice *verbatim_spans(struct arena *a, struct slice text, yyjson_val *root);
/* Appends @edited, a changed copy of @source, to @out. After that, it can only be freed. */
void verbatim_write(struct slice text, yyjson_doc *source, yyjson_mut_doc *edited, struct buf *out);

#endif /* NODE_LLM_TRANSLATE_CORE_VERBATIM_H_ */
