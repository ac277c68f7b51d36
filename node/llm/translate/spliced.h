/* Translates a large request without parsing or copying its long texts (core/splice.h).
 * Thread: any. */
#ifndef NODE_LLM_TRANSLATE_SPLICED_H_
#define NODE_LLM_TRANSLATE_SPLICED_H_

#include "node/llm/translate/core/splice.h"
#include "node/llm/translate/translate.h"

struct spliced_request {
    struct body_edit edit;        /* The caller initializes this with splice_init(). */
    struct translate *translator; /* NULL if the request is refused. */
    struct translate_error error;
};

/* Like translate_request(). On success, s->edit.out has the result, and is intact.
 * Returns false if more than @bytes_max would have to be parsed; it can then be called again. */
bool spliced_translate(struct spliced_request *s, struct arena *a, enum dialect from,
                       const struct translate_target *to, size_t bytes_max);

#endif /* NODE_LLM_TRANSLATE_SPLICED_H_ */
