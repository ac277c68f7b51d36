/* Finds the files that a request attaches, in the forms of all dialects. */
#ifndef NODE_POLICY_GUARDRAILS_DOC_FILES_H_
#define NODE_POLICY_GUARDRAILS_DOC_FILES_H_

#include "base/json.h"
#include "node/llm/dialect/attachment.h"
#include "node/policy/guardrails/doc_fields.h"

struct doc_file {
    struct attachment content; /* It has no data unless the file is inline. */
    bool is_inline, is_url;    /* @is_url: the member is a `data:` URL, not just the data. */
    bool is_image;
    bool is_media; /* A provider may decode it as more than text, whatever its label says. */
};

/* Returns whether the string @text is a file, or names one that the provider will fetch. It is the
 * member @key of @o, and that is, or is listed in, the member @outer. */
bool doc_files_find(struct slice outer, const struct doc_labels *o, struct slice key,
                    struct slice text, struct doc_file *ret);
/* Appends what replaces the member if the text of @f becomes @text. */
void doc_files_write(const struct doc_file *f, struct slice text, struct attachment_encoding e,
                     struct buf *out);

#endif /* NODE_POLICY_GUARDRAILS_DOC_FILES_H_ */
