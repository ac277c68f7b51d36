/* Texts under guardrails, in any pieces: what is found is refused, replaced or counted. Only what
 * may still become something is held back, and the result is that of the whole text.
 * Thread: worker. */
#ifndef NODE_POLICY_GUARDRAILS_TEXT_H_
#define NODE_POLICY_GUARDRAILS_TEXT_H_

#include "base/buf.h"
#include "node/policy/guardrails/rules.h"

#define GUARD_RULES_MAX 32          /* Guardrails of one request. */
#define GUARD_HELD_MAX  (32u << 10) /* Bytes of one text that are held back. */

/* What a placeholder stands for. */
struct guard_mark {
    struct guard_mark *below[2]; /* A tree by the bits of the name's hash. */
    struct slice name, value;
};
/* What guardrails make of one request and its answer. */
struct guard_case {
    struct arena *arena;         /* Of the request. */
    struct hs_scratch **scratch; /* The worker's. */
    uint8_t key[32]; /* Placeholders are made with it: the same value has the same name. */
    struct guard_rules *rules[GUARD_RULES_MAX];
    size_t n_rules;
    struct guard_seen *seen;  /* The node's; NULL: every text is new. */
    struct guard_mark *marks; /* To be undone in the answer. */
    struct guard_mark *known; /* Of an answer: what its client will read in their place. */
    uint64_t chars[2];        /* Of all texts: input, output. */
    /* Why it may not pass; NULL: it may. */
    const struct guard_rules *by;
    const char *what;
    unsigned n_found;
};

struct guard_text;
/* @side: SPEC_ON_INPUT or SPEC_ON_OUTPUT. NULL: nothing checks it. */
struct guard_text *guard_text_new(struct guard_case *c, unsigned side);
/* One that puts values back. */
struct guard_text *guard_text_undo(struct guard_case *c);
/* Its texts are JSON themselves: a value that is put back is escaped once more. */
void guard_text_is_json(struct guard_text *t, bool json);
/* It is what the model says, not what it thinks or calls: a schema is for that. */
void guard_text_is_said(struct guard_text *t, bool said);
void guard_text_free(struct guard_text *t); /* NULL is fine. */
/* Appends what may go on. @end: nothing follows, and the next call begins another text. False: it
 * may not pass, c->by says why. */
bool guard_text_feed(struct guard_text *t, struct slice more, bool end, struct buf *out);

bool guard_text_has_schema(const struct guard_text *t);
/* An answer has ended without a text, which no schema allows. False: it may not pass. */
bool guard_text_nothing(struct guard_text *t);

/* A whole text that may have come before: what was found clean is not looked at again. */
bool guard_text_once(struct guard_text *t, struct slice text, struct buf *out);

#endif /* NODE_POLICY_GUARDRAILS_TEXT_H_ */
