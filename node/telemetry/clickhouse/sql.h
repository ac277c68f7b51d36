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
#define SQL_ITEMS_TABLE  "quorate_items"
/* The values of its `item_class`. */
#define SQL_SUMMARY "0"
#define SQL_REQUEST "1"
#define SQL_RECORD  "2"
#define SQL_MARK    "3" /* The trace is pending. */
#define SQL_RECEIPT "4"
/* sql_extend() adds the other columns. */
#define SQL_CREATE_ITEMS                                                                           \
    "CREATE TABLE IF NOT EXISTS " SQL_ITEMS_TABLE                                                  \
    " (item_class UInt8, seen_us UInt64, item UInt64,"                                             \
    " item_version UInt64, gone UInt8, expires DateTime, content_expires DateTime, digest UInt64)" \
    " ENGINE = ReplacingMergeTree(item_version) PARTITION BY intDiv(seen_us, 86400000000)"         \
    " ORDER BY (item_class, seen_us, item) TTL expires"

enum sql_probed {                     /* The numbers in the response to sql_probe(). */
                  SQL_PROBE_TABLES,   /* How many of the three can be used. */
                  SQL_PROBE_STANDARD, /* The first has the engine that sql_create() gives it. */
                  SQL_PROBE_QUORUM,   /* It is replicated, and the server can count a majority. */
                  SQL_PROBE_NEWEST,   /* The last arrival up to @until_us. */
                  SQL_PROBE_N_
};
void sql_probe(uint64_t until_us, struct buf *out);
void sql_create(const char *table, struct buf *out);
void sql_extend(const char *table, struct buf *out); /* Adds the columns that an older one lacks. */
void sql_insert(const char *table, struct buf *out); /* rowbinary_write() must follow. */
/* Recomputes the expiry of existing rows under @rules, and removes foreign lists from them. */
void sql_retain(const char *table, const struct retention *rules, uint64_t keep_ms,
                struct buf *out);
/* Adds a command to that ALTER, which does what row_content_strip() does to new rows. */
void sql_content_strip(const struct retention *rules, struct buf *out);
/* rowbinary_list() reads the result. It may have more rows than @targets names. */
void sql_list(const struct query *q, struct query_targets targets, struct buf *out);

/* Returns how long rows, or their @content, are retained under @rule, which may be NULL. */
uint64_t sql_keep_s(const struct retention_rule *rule, uint64_t keep_ms, bool content);

/* --- parts of statements --- */

/* Writes the condition that some of the erasures after the number @after, up to @until, cover the
 * row. Returns the last of them. With @hashes, it has no names, because ClickHouse keeps the text
 * of a mutation. */
uint64_t sql_erased(struct erasures *erasures, uint64_t after, uint64_t until, bool hashes,
                    struct buf *out);
/* Writes " AND " and the condition that no erasure since @since_us covers the row. Returns false if
 * there are too many. */
bool sql_not_erased(struct erasures *erasures, uint64_t since_us, struct buf *out);

#define SQL_KEY "seen_us, id, trace, digest" /* Deduplicates the copies from two nodes. */

void sql_text(struct slice v, struct buf *out);     /* Writes a literal. */
void sql_names(bool with_content, struct buf *out); /* Of the columns, each with a comma. */
void sql_fields(row_tags tags, struct buf *out);    /* The names of some, between commas. */
void sql_field(unsigned tag, struct buf *out);
void sql_texts(struct buf *out); /* Writes all text columns as one text. */
/* Selects every column, with those not in @tags empty, so that all results have one layout. */
void sql_select(row_tags tags, struct buf *out);

#endif /* NODE_TELEMETRY_CLICKHOUSE_SQL_H_ */
