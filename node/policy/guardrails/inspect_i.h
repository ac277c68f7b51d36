/* What the inspection of requests and of responses share. */
#ifndef NODE_POLICY_GUARDRAILS_INSPECT_I_H_
#define NODE_POLICY_GUARDRAILS_INSPECT_I_H_

#include "node/llm/dialect/dialect.h"
#include "node/policy/guardrails/doc.h"
#include "node/policy/guardrails/text.h"

#define INSPECT_BYTES_MAX (64u << 20)

/* What inspect_request_traced() needs and reports for a text with placeholders. */
struct inspect_trace {
    struct slice gaps;   /* Of struct doc_gap. */
    struct buf found_at; /* Of size_t: the offsets of the texts in which something was found. */
    bool complete;       /* Every text was checked. */
};
int inspect_request_traced(struct guard_context *c, struct slice body, struct buf *out,
                           char where[64], struct inspect_trace *trace);
/* Whether the verdict on a message of a request can depend on the contents of the others. */
bool inspect_needs_whole(const struct guard_context *c);

/* Whether @t is JSON, such as the arguments of a tool call. */
bool inspect_is_json(const struct doc_text *t);
/* Some values are recognizable only by their name, as in {"password": "x"}. A value that passed on
 * its own, and is now at the end of @out, is checked again with its name in front. */
bool inspect_with_name(struct guard_context *c, struct guard_text *text, const struct doc_text *t,
                       struct buf *out);

#define INSPECT_HEAD_TEXT_BYTES 256
/* The members that every OpenAI chunk repeats. */
struct inspect_head {
    char id[INSPECT_HEAD_TEXT_BYTES], model[INSPECT_HEAD_TEXT_BYTES];
    uint64_t created;
    bool has_created;
};
/* inspect_delta.c: appends an event in which @rest continues the text whose last fragment was @t.
 * It is not for the Responses API. */
void inspect_write_delta(const struct inspect_head *head, const struct doc_text *t,
                         struct slice rest, struct buf *out);

#endif /* NODE_POLICY_GUARDRAILS_INSPECT_I_H_ */
