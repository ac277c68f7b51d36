/* Splits a list such as "a,b" or "a=1&b=2" into its entries, without copying. */
#ifndef BASE_TEXT_SPLIT_H_
#define BASE_TEXT_SPLIT_H_

#include "base/slice.h"

/* Removes the first entry and its separator from @rest, and returns the entry as it is written. The
 * list has ended when @rest is empty, so a final separator starts no entry. */
static inline struct slice split_next(struct slice *rest, char separator)
{
    const struct slice entry = slice_of(rest->p, slice_find(*rest, separator));

    *rest = entry.n < rest->n ? slice_of(rest->p + entry.n + 1, rest->n - entry.n - 1) : SLICE("");
    return entry;
}

/* The same for lists that people write: it trims white space and skips empty entries. Returns false
 * if no entry is left. */
static inline bool split_next_trimmed(struct slice *rest, char separator, struct slice *ret)
{
    *ret = SLICE("");
    while (ret->n == 0 && rest->n > 0) {
        *ret = slice_trim(split_next(rest, separator));
    }
    return ret->n > 0;
}

#endif /* BASE_TEXT_SPLIT_H_ */
