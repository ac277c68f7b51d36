/* The usual hour of each group of an alert, from the last week of its measure. For a sum it is
 * the busiest hour without earlier runaways, and otherwise the median. The median of this time of
 * day applies if it is higher, which allows for nightly jobs. Does no I/O. */
#ifndef NODE_ADMIN_ALERTS_USUAL_H_
#define NODE_ADMIN_ALERTS_USUAL_H_

#include "node/admin/alerts/rule.h"

struct usual {                /* It starts as zero. */
    struct usual_cell *cells; /* One for each group and hour while loading, then for each group. */
    size_t n;
    int64_t hour;       /* For which it holds, counted from 1970. */
    int age, span;      /* The hours that the next query reads; `span` is 0 once it is loaded. */
    int64_t expires_ms; /* When it must be loaded again. */
    bool is_partial;
};

/* Writes the next query and returns true, unless @u is ready for a window that ends at @now_ms. */
bool usual_query(struct usual *u, const struct rule *r, int64_t now_ms, struct buf *out);
/* Takes the result of that query. */
void usual_add(struct usual *u, const struct rule *r, const struct result *result, int64_t now_ms);
/* Gets the usual value of @g in the alert's window. Returns false if that is unknown. */
bool usual_get(const struct usual *u, const struct rule *r, const struct result_group *g,
               i128 *ret);
void usual_clear(struct usual *u);

#endif /* NODE_ADMIN_ALERTS_USUAL_H_ */
