/* Compiles a statement of node/telemetry/model to the SQL that makes the archive take part in a
 * query as a node does. Does no I/O. */
#ifndef NODE_TELEMETRY_CLICKHOUSE_SQL_QUERY_H_
#define NODE_TELEMETRY_CLICKHOUSE_SQL_QUERY_H_

#include "node/telemetry/model/statement.h"

struct sql_scope {
    const struct statement *statement;
    bool all_teams;
    struct slice team;
};
/* A row of sql_query_seeds(), in the order of its columns. See struct seed in scan_call.h. */
struct sql_seed {
    uint64_t is_ranked, lead;
    struct slice team, trace;
};
struct sql_seeds {
    bool all_tangled, is_ranked, ranks_by_start;
    const struct sql_seed *after; /* NULL for the first ones. */
    size_t limit;
    /* If not 0, the seeds are only for what sql_groups() cannot count: the rows that arrived from
     * this time on, and those that may be a part of a record or repeat usage. */
    uint64_t split_us;
};

void sql_query_seeds(const struct sql_scope *s, const struct sql_seeds *q, struct buf *out);
/* These select the fields in @tags, in the layout of sql_list(), and skip the first @offset rows.
 * @traces is an array of struct slice. @rows are from row_add(), and their partners arrived from
 * @since_us to @until_us. */
void sql_query_traces(const struct sql_scope *s, const struct buf *traces, row_tags tags,
                      size_t offset, struct buf *out);
void sql_query_partners(const struct sql_scope *s, struct slice rows, uint64_t since_us,
                        uint64_t until_us, row_tags tags, size_t offset, struct buf *out);

/* --- parts of statements --- */

#define SQL_START "if(at_us > 0, at_us, seen_us)"
#define SQL_TRACE "if(trace != '', trace, id)"

void sql_query_operand(const struct operand *o, struct buf *out);
/* Returns whether SQL has the field's value, which is one text or one number. */
bool sql_query_has_operand(const struct operand *o);
bool sql_query_has_filter(const struct statement *s); /* Whether SQL can apply all of it. */
/* Writes the FROM and WHERE for the matching rows, each of them once. */
void sql_query_matching(const struct sql_scope *s, struct buf *out);

#endif /* NODE_TELEMETRY_CLICKHOUSE_SQL_QUERY_H_ */
