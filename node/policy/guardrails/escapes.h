/* Decodes JSON escapes inside a text, such as tool arguments, where any character may be written as
 * \uXXXX and a slash as \/. Checks read the decoded text, but what passes is copied from the
 * original. Quotes and backslashes decode to \" and \\, so that strings still end in the same
 * place. Does no I/O. */
#ifndef NODE_POLICY_GUARDRAILS_ESCAPES_H_
#define NODE_POLICY_GUARDRAILS_ESCAPES_H_

#include "base/buf.h"

struct escapes {
    struct buf raw;    /* The original text. */
    size_t decoded;    /* Bytes of `raw` decoded; the rest is an incomplete escape. */
    size_t raw_at, at; /* The copy position, in `raw` and in the decoded text. */
    bool on;           /* False until decoding is first needed; no other field is set then. */
};

/* Returns false if decoding cannot change @more, whatever follows it. */
bool escapes_may_begin(struct slice more);
/* Decodes @more and appends it to @text. The caller has finished with @text before @at. */
void escapes_decode(struct escapes *e, struct slice more, bool end, struct buf *text, size_t at);
/* Appends the original spelling of [@from, @to) of the decoded text. Ranges must be in ascending
 * order. An escape is copied with its first decoded byte. */
void escapes_copy(struct escapes *e, size_t from, size_t to, struct buf *out);
/* Discards the text before decoded offset @at, which becomes offset @now. */
void escapes_shift(struct escapes *e, size_t at, size_t now);
void escapes_deinit(struct escapes *e); /* @e can then be reused for another text. */

/* Decodes a whole JSON text. Control characters stay escaped, so that it remains the same JSON. */
void escapes_decode_json(struct slice json, struct buf *out);

#endif /* NODE_POLICY_GUARDRAILS_ESCAPES_H_ */
