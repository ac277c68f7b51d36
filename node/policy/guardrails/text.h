/* Runs one text, whole or in fragments, through a request's guardrails. A match blocks the text, is
 * redacted or is counted. Only bytes that could still become a match are held back, and the result
 * is the same as for the whole text. Thread: worker. */
#ifndef NODE_POLICY_GUARDRAILS_TEXT_H_
#define NODE_POLICY_GUARDRAILS_TEXT_H_

#include "base/buf.h"
#include "base/chunkq.h"
#include "node/policy/guardrails/quotes.h"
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
    struct arena *arena;         /* The request's, or that of a job on another thread. */
    struct hs_scratch **scratch; /* The current thread's Vectorscan scratch space. */
    uint8_t key[32];             /* The hash key for placeholder names. */
    struct guard_rules *rules[GUARD_RULES_MAX];
    size_t n_rules;
    bool has_media;            /* The request is known to have more than text. */
    uint32_t passed_files;     /* A bit for each of `rules` that has let a file pass unread. */
    struct clean_cache *clean; /* The node's cache of clean texts, or NULL. */
    struct guard_placeholder *placeholders; /* The placeholders to restore in the response. */
    struct guard_placeholder
        *known;        /* The placeholders that a schema check resolves before validating. */
    uint64_t chars[2]; /* Characters counted so far, in input and output. */
    /* The guardrail that blocked the request, or NULL, and what it found. */
    const struct guard_rules *blocked_by;
    const struct spec_check *blocked_check;
    const char *what;
    bool lacks_label; /* Its check may not get the text, so a retry cannot help. */
    unsigned n_found, n_redacted;
    unsigned n_removed;               /* Blocked texts that were removed from earlier turns. */
    struct guard_finding *findings;   /* See finding.h. */
    const char *where;                /* The field that is being checked, or NULL. */
    bool repeats;                     /* The text has been seen before, so it is not counted. */
    const struct spec_transform *own; /* The messages that the route has added, or NULL. */
    /* While a response is checked: the client's request, or NULL, and its example addresses. */
    const struct chunkq *request;
    struct guard_placeholder *examples;
};

/* Something that a check has found. */
struct guard_match {
    const struct guard_rules *rules;
    const struct spec_check *check;
    enum spec_guard_action action;
    unsigned side;
    const char *what; /* Its kind, such as "email". It must outlive the context. */
    size_t from, to;
};

/* Whether the route itself has added @text to the request. Such a text never blocks it. */
bool guard_text_is_own(const struct guard_context *c, struct slice text);

/* Whether a guardrail of @c checks the input and has `check_definitions`. */
bool guard_text_checks_definitions(const struct guard_context *c);

struct doc_text;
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
/* Turns on the checks whose roles and turns cover @next, a text of a request. */
void guard_text_select(struct guard_text *t, const struct doc_text *next);
bool guard_text_needs_places(const struct guard_text *t); /* Whether doc_text.place matters. */
uint64_t guard_text_rules_id(const struct guard_text *t); /* Of the guardrails that it applies. */
bool guard_text_only_logs(const struct guard_text *t);
void guard_text_free(struct guard_text *t); /* NULL is fine. */
/* Appends to @out what may be forwarded. After @end, the next call starts a new text. Returns false
 * if the text is blocked; c->blocked_by is then the guardrail. */
bool guard_text_feed(struct guard_text *t, struct slice more, bool end, struct buf *out);

/* Reports the values in @text to @cb, without acting on them. It is called between texts. */
typedef void (*guard_probe_cb)(void *arg, const struct guard_match *m);
void guard_text_probe(struct guard_text *t, struct slice text, guard_probe_cb cb, void *arg);

bool guard_text_has_schema(const struct guard_text *t);
/* Reports a response without text, which fails every schema. Returns false if that blocks it. */
bool guard_text_check_empty(struct guard_text *t);

/* Checks a whole text, and skips the scan if the text was found clean before. */
bool guard_text_check_cached(struct guard_text *t, struct slice text, struct buf *out);

#endif /* NODE_POLICY_GUARDRAILS_TEXT_H_ */
