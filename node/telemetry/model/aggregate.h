/* The groups of a query and their measures. Aggregates of disjoint items can be merged in any order
 * with the same result. Does no I/O. */
#ifndef NODE_TELEMETRY_MODEL_AGGREGATE_H_
#define NODE_TELEMETRY_MODEL_AGGREGATE_H_

#include "base/capacity/memory_budget.h"
#include "base/strmap.h"
#include "node/telemetry/model/statement.h"

#define AGGREGATE_BYTES_MAX memory_scaled(256u << 20)

struct aggregate_cell;
struct aggregate {
    const struct statement *statement;
    struct strmap groups; /* Maps an encoded key to its cells, one for each measure. */
    size_t bytes;         /* About how much memory it takes. */
    bool is_full;         /* Something was left out, because a limit was reached. */
    /* Internal. */
    struct arena arena;
    struct buf key;
    struct calendar_range same;
    int64_t bucket_us; /* The bucket of the times in `same`. */
};

void aggregate_init(struct aggregate *a, const struct statement *s);
void aggregate_deinit(struct aggregate *a);
/* Adds @e to each group that it belongs to. Returns the cells of the group if there is only one. */
struct aggregate_cell *aggregate_add(struct aggregate *a, const struct entity *e);
/* Adds @e to @cells, which aggregate_add() has returned for an item with the same keys. */
void aggregate_add_to(struct aggregate *a, struct aggregate_cell *cells, const struct entity *e);
int64_t aggregate_bucket(struct aggregate *a, uint64_t at_us);
void aggregate_write(const struct aggregate *a, struct buf *out);
/* Adds the output of aggregate_write(). Returns false if it is malformed. */
bool aggregate_merge(struct aggregate *a, struct slice written);

/* These add what another engine has aggregated, to the cell of the measure @i. */
struct aggregate_part {
    uint64_t n;
    i128 sum, min, max;
};
/* Returns the cells for an item with @keys that starts at @at_us, or NULL if @a is full. */
struct aggregate_cell *aggregate_find(struct aggregate *a, uint64_t at_us,
                                      const struct value *keys);
void aggregate_add_part(struct aggregate_cell *cells, size_t i, const struct aggregate_part *p);
/* Adds one of the values of a distinct count or percentile. @n is 0 for a single value, or else its
 * count in a histogram. */
void aggregate_add_value(struct aggregate *a, struct aggregate_cell *cells, size_t i,
                         const struct value *v, uint64_t n);

/* Sets the groups and the total of @ret, which are valid as long as @a is. */
void aggregate_finish(struct aggregate *a, struct result *ret);

#endif /* NODE_TELEMETRY_MODEL_AGGREGATE_H_ */
