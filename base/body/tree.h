/* A parsed JSON text whose strings and numbers can be replaced in place. Later readers of the tree
 * see the edits, and writing it leaves all other bytes as they were.
 * Thread: any, one at a time. */
#ifndef BASE_BODY_TREE_H_
#define BASE_BODY_TREE_H_

#include "base/chunkq.h"
#include "base/json.h"

struct body_tree;

/* Both accept what json_parse_loose_raw() does, and return NULL for anything else. The first
 * borrows @json, and the second keeps a copy. */
struct body_tree *body_tree_parse(struct slice json);
struct body_tree *body_tree_parse_chunks(const struct chunkq *json);
/* These two accept NULL. */
void body_tree_free(struct body_tree *t);
yyjson_val *body_tree_root(const struct body_tree *t);
/* Returns the offset in the original text of a number, or of the inside of a string. */
size_t body_tree_offset(const struct body_tree *t, yyjson_val *v);

/* @v is a key, a string or a number. Its earlier text stays valid until the tree is freed. */
void body_tree_set_string(struct body_tree *t, yyjson_val *v, struct slice text);
void body_tree_set_number(struct body_tree *t, yyjson_val *v, uint64_t number);
/* Adds a null member to the root, an object with members. It appears only in the written text. */
void body_tree_add_null(struct body_tree *t, const char *key);
/* Returns the number of edits so far. */
size_t body_tree_edits(const struct body_tree *t);

/* Whether there are edits since the last body_tree_write(). */
bool body_tree_is_dirty(const struct body_tree *t);
/* Appends the text with all edits to @out. */
void body_tree_write(struct body_tree *t, struct buf *out);

#endif /* BASE_BODY_TREE_H_ */
