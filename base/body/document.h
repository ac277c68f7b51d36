/* A complete JSON response that several filters read and edit in turn. It is parsed when the first
 * of them needs a tree, and written only if one has changed that.
 * Thread: any, one at a time. Changing the bytes needs the thread that may release their blocks. */
#ifndef BASE_BODY_DOCUMENT_H_
#define BASE_BODY_DOCUMENT_H_

#include "base/body/tree.h"

struct body_document {
    struct chunkq *bytes; /* They lack the tree's edits until body_document_write(). */

    struct body_tree *tree_;
    bool is_parsed_; /* If tree_ is NULL all the same, the bytes are not JSON. */
};

static inline struct body_document body_document_of(struct chunkq *bytes)
{
    return (struct body_document){.bytes = bytes};
}
/* Frees the tree and its unwritten edits. @d remains usable, so this also follows any direct change
 * to the bytes. Accepts a zeroed @d. */
void body_document_reset(struct body_document *d);

/* Both return NULL if the bytes are not JSON. */
struct body_tree *body_document_tree(struct body_document *d);
yyjson_val *body_document_root(struct body_document *d);
static inline bool body_document_is_parsed(const struct body_document *d)
{
    return d->is_parsed_;
}

/* Brings the bytes up to date with the tree, which stays valid. */
void body_document_write(struct body_document *d);
/* Replaces the whole document, which ends the life of its tree. */
void body_document_replace(struct body_document *d, struct slice json);

#endif /* BASE_BODY_DOCUMENT_H_ */
