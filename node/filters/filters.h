/* The filters of the gateway, as listed in filters.def. */
#ifndef NODE_FILTERS_FILTERS_H_
#define NODE_FILTERS_FILTERS_H_

#include "node/pipeline/request/filter.h"

#define X(name) extern const struct filter name##_filter;
#include "node/filters/filters.def"
#undef X

/* The table for pipeline_init(). */
extern const struct filter *const filters_table[];

#endif /* NODE_FILTERS_FILTERS_H_ */
