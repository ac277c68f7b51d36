/* Compiles the statements by which the archive takes part in a query like a node. Does no I/O. */
#ifndef NODE_TELEMETRY_CLICKHOUSE_SQL_QUERY_H_
#define NODE_TELEMETRY_CLICKHOUSE_SQL_QUERY_H_

#include "node/telemetry/clickhouse/sql_operand.h"

/* A row of sql_query_seeds(), in the order of its columns. See struct seed in scan_call.h. */
struct sql_seed {
    uint64_t is_ranked, lead;
    uint64_t first_us; /* No row of the trace arrived earlier. */
    struct slice team, trace;
};
struct sql_seeds {
    bool is_ranked, ranks_by_start;
    const struct sql_seed *after; /* NULL for the first ones. */
    size_t limit;
    bool all_tangled;   /* The finished rows cannot be used. */
    bool only_tangled;  /* sql_groups() counts the others. */
    bool is_rough;      /* Any request that names a trace is tangled, which saves a subquery. */
    uint64_t since_us;  /* Items that start earlier are left out. */
    uint64_t listed_us; /* If not 0, the items since then have been listed already. */
};

/* Returns the scope of @s for all teams, from which the caller may go on. */
struct sql_scope sql_query_scope(const struct statement *s);
void sql_query_seeds(const struct sql_scope *s, const struct sql_seeds *q, struct buf *out);
/* Selects seeds for the pending traces with a mark in the scope's period, with the
 * complement of that time as their lead. */
void sql_query_pending(const struct sql_scope *s, size_t limit, struct buf *out);
/* These select the fields in @tags, in the layout of sql_list(), and skip the first @offset rows.
 * @traces is an array of struct slice. @rows are from row_add(). What is selected arrived in the
 * scope's period. */
void sql_query_traces(const struct sql_scope *s, const struct buf *traces, row_tags tags,
                      size_t offset, struct buf *out);
void sql_query_partners(const struct sql_scope *s, struct slice rows, row_tags tags, size_t offset,
                        struct buf *out);
/* Selects JOINED_SUMMARY_TAGS and then the previews, for the revisions of those @traces that are
 * neither pending nor named by a further request. */
void sql_query_summaries(const struct sql_scope *s, const struct buf *traces, struct buf *out);

#endif /* NODE_TELEMETRY_CLICKHOUSE_SQL_QUERY_H_ */
