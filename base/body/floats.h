/* Reads the long lists of numbers in a body, such as embeddings, in one pass and without a tree.
 * Thread: any. */
#ifndef BASE_BODY_FLOATS_H_
#define BASE_BODY_FLOATS_H_

#include "base/body/body.h"

/* Appends the value of @it, which must be contiguous, to @out as little-endian 32-bit floats, and
 * passes over it. Returns false unless it is a valid list of numbers. */
bool body_iter_floats(struct body_iter *it, struct buf *out);
/* Tells @outer that @inner has visited all of its value, so that it need not pass over that. */
void body_iter_leave(const struct body_iter *inner, struct body_iter *outer);

#endif /* BASE_BODY_FLOATS_H_ */
