/* Percent-encoding (RFC 3986). The decoder is in base/crypto.h. */
#ifndef BASE_TEXT_PERCENT_H_
#define BASE_TEXT_PERCENT_H_

#include "base/arena.h"
#include "base/buf.h"

/* The punctuation that is safe in every part of a URL and in forms. SigV4 requires this set. */
#define PERCENT_UNRESERVED "-._~"

/* Appends @text. It encodes all but ASCII letters, digits and the characters in @keep. */
void percent_encode(struct buf *out, struct slice text, const char *keep);
/* The same into an arena. A zero byte follows the result. */
struct slice percent_encode_copy(struct arena *a, struct slice text, const char *keep);

/* Appends @text with every byte encoded, for binary values. */
enum percent_case { PERCENT_UPPER, PERCENT_LOWER };
void percent_encode_all(struct buf *out, struct slice text, enum percent_case digits);

/* Appends "name=value" to a form or query, after "&" unless @out is empty. */
void percent_add_param(struct buf *out, const char *name, struct slice value);

#endif /* BASE_TEXT_PERCENT_H_ */
