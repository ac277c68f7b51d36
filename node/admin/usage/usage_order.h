/* Sorts the groups of a usage report by one of its columns. */
#ifndef NODE_ADMIN_USAGE_USAGE_ORDER_H_
#define NODE_ADMIN_USAGE_USAGE_ORDER_H_

#include "node/admin/usage/usage_found.h"

struct usage_order {
    bool descending;
    struct slice sum; /* The name of a sum, or "" to sort by a dimension. */
    size_t dimension; /* Its position in a group's key. */
};
struct usage_sorted {
    struct slice key; /* Valid as long as the result. */
    struct usage_group group;
    i128 number; /* The rest is internal. */
    struct slice text;
    bool descending;
};

/* Returns whether a row has a sum called @name, such as "cost_usd". */
bool usage_order_knows(struct slice name);
/* Returns all groups of @f in order. Ties go by their keys. Free the array with mem_free(). */
struct usage_sorted *usage_order_sort(const struct usage_found *f, const struct usage_order *order,
                                      size_t *ret_n);
/* Drops all groups but the first @n in that order. The total stays. */
void usage_order_keep(struct usage_found *f, const struct usage_order *order, size_t n);

#endif /* NODE_ADMIN_USAGE_USAGE_ORDER_H_ */
