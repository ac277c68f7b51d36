/* JSON within a text, such as a tool's arguments, may spell any character as \uXXXX and a slash as
 * \/. A check reads the decoded text; what it lets pass is copied from the written one. Quotes and
 * backslashes are decoded to \" and \\, so that strings end where they did. Pure. */
#ifndef NODE_POLICY_GUARDRAILS_ESCAPES_H_
#define NODE_POLICY_GUARDRAILS_ESCAPES_H_

#include "base/buf.h"

struct escapes {
    struct buf raw;    /* As it was written. */
    size_t decoded;    /* Of `raw`; what follows is an escape that has not come whole. */
    size_t raw_at, at; /* One place, in `raw` and in the decoded text: so far it has been copied. */
    bool on;           /* False: there was no need so far, and nothing else is set. */
};

/* False: decoding would change nothing of @more, whatever follows it. */
bool escapes_may_begin(struct slice more);
/* Appends @more to @text, decoded. Of @text all before @at is done with. */
void escapes_decode(struct escapes *e, struct slice more, bool end, struct buf *text, size_t at);
/* Appends [@from, @to) of the decoded text as it was written; only ever forwards. An escape goes
 * with its first decoded byte. */
void escapes_copy(struct escapes *e, size_t from, size_t to, struct buf *out);
/* The decoded text is done with up to @at, which is called @now from here on. */
void escapes_shift(struct escapes *e, size_t at, size_t now);
void escapes_deinit(struct escapes *e); /* It may be used again, for another text. */

/* A whole JSON text, which stays the same JSON: control characters keep their escapes. */
void escapes_decode_json(struct slice json, struct buf *out);

#endif /* NODE_POLICY_GUARDRAILS_ESCAPES_H_ */
