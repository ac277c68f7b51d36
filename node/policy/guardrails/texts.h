/* Extracts all texts of a request, response or event stream as a list for an external guardrail,
 * and writes modified texts back. */
#ifndef NODE_POLICY_GUARDRAILS_TEXTS_H_
#define NODE_POLICY_GUARDRAILS_TEXTS_H_

#include "base/arena.h"
#include "node/policy/guardrails/doc.h"

#define TEXTS_MAX 10000 /* A document with more texts is rejected. */

struct guard_text_info {
    struct turns_place place;
    bool is_prose, is_json;
    bool in_call; /* It is, or is part of, the arguments of a tool call. */
};
struct guard_texts {
    struct guard_text_info *info;
    struct slice *of;   /* The texts; in those that are JSON, escapes are decoded (escapes.h). */
    struct slice *raw;  /* The texts as they were written. */
    uint64_t *text_ids; /* The id of each streamed text, or 0. */
    size_t n;
    struct body_tree *tree; /* Both are set by guard_texts_read_tree(). */
    bool definitions;
};
/* With DOC_EVENT, @doc is a whole stream, and text that later events repeat is listed once. Returns
 * false if @doc is invalid or exceeds a limit. */
bool guard_texts_read(enum doc_kind kind, struct slice doc, struct arena *a,
                      struct guard_texts *ret);
/* The same, with @tree as the parsed form of @doc unless it is NULL. guard_texts_write() then edits
 * @tree too. @definitions is as in struct doc_edit. */
bool guard_texts_read_tree(enum doc_kind kind, struct slice doc, struct body_tree *tree,
                           bool definitions, struct arena *a, struct guard_texts *ret);
/* Writes @doc with the texts @was, which were read from it, replaced by @now. Returns false if
 * nothing changed or the result cannot be written. */
bool guard_texts_write(enum doc_kind kind, struct slice doc, const struct guard_texts *was,
                       const struct slice *now, struct buf *out);

#endif /* NODE_POLICY_GUARDRAILS_TEXTS_H_ */
