/* Removes an element from a mutable JSON array during iteration. */
#ifndef BASE_JSON_ITER_H_
#define BASE_JSON_ITER_H_

#include "base/json.h"

/* Some versions of yyjson would otherwise skip the next element. */
static inline void json_iter_remove(yyjson_mut_arr_iter *it)
{
    (void)yyjson_mut_arr_iter_remove(it);
    it->cur = it->pre;
}

#endif /* BASE_JSON_ITER_H_ */
