/* The statements that keep the table of finished rows; see the README. Any node may run them at any
 * time and more than once, because a row's version follows from its revision. Does no I/O. */
#ifndef NODE_TELEMETRY_CLICKHOUSE_SQL_ITEMS_H_
#define NODE_TELEMETRY_CLICKHOUSE_SQL_ITEMS_H_

#include "node/telemetry/clickhouse/sql.h"

/* Receipts are numbers that only grow. Each node has one, besides these. */
#define SQL_RECEIPT_MIGRATED 0 /* When the last complete migration began. */
#define SQL_RECEIPT_MUTATED  1 /* When rows were last deleted on purpose. */
#define SQL_RECEIPT_TURN     2 /* When a node last took the turn to delete erased rows. */
#define SQL_RECEIPT_STARTED  3 /* The last erasure whose mutations have been started. */
#define SQL_RECEIPT_MARKED   4 /* The last erasure whose traces have been marked. */
#define SQL_FROM_RECEIPTS \
    " FROM " SQL_ITEMS_TABLE " WHERE item_class = " SQL_RECEIPT " AND seen_us = 4000000000000000"

struct sql_change {
    struct slice rows;          /* A condition on the rows of the other two tables. */
    uint64_t first_us, last_us; /* All rows of their traces arrived in this period. */
    bool is_erasure;            /* They are about to be deleted. Otherwise they are new. */
    /* A condition on the rows that await their deletion. A copy would escape its mutation. */
    struct slice erased;
};

/* These run in this order. An erasure needs only the first and the third. */
void sql_items_mark(const struct sql_change *c, struct buf *out);
void sql_items_copy(const struct sql_change *c, struct buf *out);
void sql_items_release(const struct sql_change *c, struct buf *out);
void sql_items_settle(const struct sql_change *c, uint64_t lost_us, struct buf *out);

void sql_items_sign(uint64_t receipt, uint64_t value, struct buf *out);
void sql_items_receipt(uint64_t receipt, struct buf *out); /* Writes an expression. */
/* The first selects something if rows have arrived at all the @times, a list of numbers. After the
 * second, it does so even when those rows have been erased. */
struct slice sql_items_find_arrivals(struct slice times, struct arena *a);
struct slice sql_items_sign_arrivals(struct slice times, struct arena *a);

#endif /* NODE_TELEMETRY_CLICKHOUSE_SQL_ITEMS_H_ */
