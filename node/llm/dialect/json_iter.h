/* Removes an element from a mutable JSON array during iteration. */
#ifndef NODE_LLM_DIALECT_JSON_ITER_H_
#define NODE_LLM_DIALECT_JSON_ITER_H_

#include "base/json.h"

/* Some versions of yyjson would otherwise skip the next element. */
static inline void json_iter_remove(yyjson_mut_arr_iter *it)
{
    (void)yyjson_mut_arr_iter_remove(it);
    it->cur = it->pre;
}

#endif /* NODE_LLM_DIALECT_JSON_ITER_H_ */
