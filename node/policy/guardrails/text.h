/* Runs one text, whole or in fragments, through a request's guardrails. A match blocks the text, is
 * redacted or is counted. Only bytes that could still become a match are held back, and the result
 * is the same as for the whole text. Thread: worker. */
#ifndef NODE_POLICY_GUARDRAILS_TEXT_H_
#define NODE_POLICY_GUARDRAILS_TEXT_H_

#include "base/buf.h"
#include "node/policy/guardrails/rules.h"

#define GUARD_RULES_MAX 32          /* The most guardrails on one request. */
#define GUARD_HELD_MAX  (32u << 10) /* The most bytes that a built-in detector holds back. */

/* A placeholder and the value that it replaces. */
struct guard_placeholder {
    struct guard_placeholder *children[2]; /* A binary tree, keyed by the hash of the name. */
    struct slice name, value;
};
/* The guardrail state of one request and its response. */
struct guard_context {
    struct arena *arena;         /* The request's arena. */
    struct hs_scratch **scratch; /* The worker's Vectorscan scratch space. */
    uint8_t key[32];             /* The hash key for placeholder names. */
    struct guard_rules *rules[GUARD_RULES_MAX];
    size_t n_rules;
    struct clean_cache *clean;              /* The node's cache of clean texts, or NULL. */
    struct guard_placeholder *placeholders; /* The placeholders to restore in the response. */
    struct guard_placeholder
        *known;        /* The placeholders that a schema check resolves before validating. */
    uint64_t chars[2]; /* Characters counted so far, in input and output. */
    /* The guardrail that blocked the request, or NULL, and what it found. */
    const struct guard_rules *blocked_by;
    const char *what;
    unsigned n_found;
};

struct guard_text;
/* @side is SPEC_ON_INPUT or SPEC_ON_OUTPUT. Returns NULL if no local check applies. */
struct guard_text *guard_text_new(struct guard_context *c, unsigned side);
/* Creates a text that replaces placeholders with their values and checks nothing. */
struct guard_text *guard_text_new_restorer(struct guard_context *c);
/* Marks the text as JSON, so that restored values are escaped and redacted numbers are quoted. */
void guard_text_set_json(struct guard_text *t, bool json);
/* Marks the text as message content, not reasoning or a tool call. Schemas apply only to
 * content. */
void guard_text_set_content(struct guard_text *t, bool is_content);
void guard_text_free(struct guard_text *t); /* NULL is fine. */
/* Appends to @out what may be forwarded. After @end, the next call starts a new text. Returns false
 * if the text is blocked; c->blocked_by is then the guardrail. */
bool guard_text_feed(struct guard_text *t, struct slice more, bool end, struct buf *out);

bool guard_text_has_schema(const struct guard_text *t);
/* Reports a response without text, which fails every schema. Returns false if that blocks it. */
bool guard_text_check_empty(struct guard_text *t);

/* Checks a whole text, and skips the scan if the text was found clean before. */
bool guard_text_check_cached(struct guard_text *t, struct slice text, struct buf *out);

#endif /* NODE_POLICY_GUARDRAILS_TEXT_H_ */
