/* Splits a filter such as "team=search,status>=500,model=(a,b)", as --filter takes it. An entry is
 * NAME=VALUE, whose value may contain spaces, or else a text of the query language. */
#ifndef BASE_TEXT_FILTER_LIST_H_
#define BASE_TEXT_FILTER_LIST_H_

#include "base/slice.h"

struct filter_entry {
    struct slice name; /* "" if `value` is a text of the query language. */
    struct slice value;
};

/* Consumes the next entry of @rest. Returns false if there is none. */
bool filter_list_next(struct slice *rest, struct filter_entry *ret);

#endif /* BASE_TEXT_FILTER_LIST_H_ */
