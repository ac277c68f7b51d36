/* Builds the SQL statements for ClickHouse. The columns are the fields of row.def. Every byte of a
 * string is written as \xHH, so that no value can escape its literal. Does no I/O. */
#ifndef NODE_TELEMETRY_CLICKHOUSE_SQL_H_
#define NODE_TELEMETRY_CLICKHOUSE_SQL_H_

#include "node/telemetry/store/erasures.h"
#include "node/telemetry/store/query.h"
#include "node/telemetry/store/retention.h"

/* Joined rows repeat the usage of others. They have a table of their own with the same columns, so
 * that users' own sums over the first count nothing twice. */
#define SQL_TABLE        "quorate_records"
#define SQL_JOINED_TABLE "quorate_joined"
#define SQL_BOTH_TABLES  "merge(currentDatabase(), '^quorate_(records|joined)$')"

void sql_create(const char *table, struct buf *out);
void sql_extend(const char *table, struct buf *out); /* Adds the columns that an older one lacks. */
void sql_insert(const char *table, struct buf *out); /* rowbinary_write() must follow. */
/* Recomputes the expiry of existing rows under @rules, and removes foreign lists from them. */
void sql_retain(const char *table, const struct retention *rules, uint64_t keep_ms,
                struct buf *out);
void sql_list(const struct query *q, struct buf *out); /* rowbinary_list() reads the result. */

/* Returns how long rows, or their @content, are retained under @rule, which may be NULL. */
uint64_t sql_keep_s(const struct retention_rule *rule, uint64_t keep_ms, bool content);

/* Deletes what some of the erasures after the number @after cover. Returns the last of them. */
uint64_t sql_erase(const char *table, struct erasures *erasures, uint64_t after, struct buf *out);

/* --- parts of statements --- */

/* Writes " AND " and the condition that no erasure since @since_us covers the row. Returns false if
 * there are too many. */
bool sql_not_erased(struct erasures *erasures, uint64_t since_us, struct buf *out);

#define SQL_KEY "seen_us, id, trace, digest" /* Deduplicates the copies from two nodes. */

void sql_text(struct slice v, struct buf *out); /* Writes a literal. */
void sql_field(unsigned tag, struct buf *out);
void sql_texts(struct buf *out); /* Writes an array of all text columns. */
/* Selects every column, with those not in @tags empty, so that all results have one layout. */
void sql_select(row_tags tags, struct buf *out);

#endif /* NODE_TELEMETRY_CLICKHOUSE_SQL_H_ */
