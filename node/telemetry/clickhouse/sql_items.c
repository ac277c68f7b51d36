#include "node/telemetry/clickhouse/sql_items.h"

#include <inttypes.h>

#include "node/telemetry/clickhouse/sql.h"
#include "node/telemetry/model/joined.h"

_Static_assert(ROW_TRACE == 10 && JOINED_SUMMARY == 74, "The conditions name these kinds.");

void sql_items_where(const struct sql_scope *s, struct buf *out)
{
    buf_printf(out, " WHERE expires > now() AND seen_us BETWEEN %" PRIu64 " AND %" PRIu64,
               s->first_us, s->last_us);
    if (!s->all_teams) {
        buf_add_str(out, " AND team = ");
        sql_text(s->team, out);
    }
}

/* Writes the team, id and newest revision of the traces with spans for which @having holds. The
 * spans themselves count as the revision 0. The table has each once, unlike the nodes, so they are
 * compared by their number and their last arrival instead of the span sum. */
static void items_traces(const struct sql_scope *s, const char *columns, const char *having,
                         struct buf *out)
{
    buf_printf(out,
               "(SELECT %s FROM (SELECT team, " SQL_TRACE
               " AS own_trace, revision, max(seen_us) AS arrival,"
               " uniqExactIf(id, kind %% 64 BETWEEN 1 AND 9) AS n_ids,"
               " max(kind) = 74 AND uniqExact(id, kind) = max(n_spans) + 1 AS is_whole "
               "FROM " SQL_BOTH_TABLES,
               columns);
    sql_items_where(s, out);
    buf_printf(
        out,
        " AND (kind BETWEEN 1 AND 10 OR (kind >= 64 AND revision <= %" PRIu64 "))"
        " GROUP BY team, own_trace, revision) GROUP BY team, own_trace HAVING min(revision) = 0 AND"
        " %s (argMax(is_whole, revision) AND argMax(n_ids, revision) = argMin(n_ids, revision)"
        " AND argMax(arrival, revision) >= argMin(arrival, revision)))",
        s->now_us, having);
}

static void items_current(const struct sql_scope *s, struct buf *out)
{
    buf_add_str(out, "(team, " SQL_TRACE ", revision) IN ");
    items_traces(s, "team, own_trace, max(revision)", "", out);
}

void sql_items_pending(const struct sql_scope *s, struct buf *out)
{
    buf_add_str(out, "(team, " SQL_TRACE ") IN ");
    items_traces(s, "team, own_trace", "NOT", out);
}

static void items_unclaimed(const struct sql_scope *s, struct buf *out)
{
    buf_add_str(out,
                "kind = 0 AND (team, id) NOT IN (SELECT team, request_id FROM " SQL_BOTH_TABLES);
    sql_items_where(s, out);
    buf_add_str(out, " AND kind >= 64 AND request_id != '' AND ");
    items_current(s, out);
    buf_add_u8(out, ')');
}

/* A request is a trace of its own also if no other row names its trace. */
static void items_alone(const struct sql_scope *s, struct buf *out)
{
    buf_add_str(out, "(team, trace) NOT IN (SELECT team, trace FROM " SQL_TABLE);
    sql_items_where(s, out);
    buf_add_str(
        out,
        " AND kind <= 10 AND trace != '' GROUP BY team, trace HAVING uniqExact(id, kind) > 1)");
}

static bool items_read_trace(const struct sql_scope *s)
{
    return s->view == SQL_TRACES || s->statement->needs.needs_trace;
}

void sql_items_whole(const struct sql_scope *s, struct buf *out)
{
    if (s->view == SQL_STORED) {
        buf_printf(out, "kind <= %d", (int)s->statement->kind);
        return;
    }
    buf_add_str(out, s->view == SQL_TRACES ? "((kind = 74 AND " : "((kind BETWEEN 64 AND 73 AND ");
    items_current(s, out);
    buf_add_str(out, ") OR (");
    items_unclaimed(s, out);
    if (items_read_trace(s)) {
        buf_add_str(out, " AND ");
        items_alone(s, out);
    }
    buf_add_str(out, "))");
}

void sql_items_tangled(const struct sql_scope *s, struct buf *out)
{
    if (s->view == SQL_STORED) {
        buf_add_u8(out, '0');
        return;
    }
    buf_add_str(out, "((kind <= 10 AND ");
    sql_items_pending(s, out);
    if (items_read_trace(s)) {
        buf_add_str(out, ") OR (");
        items_unclaimed(s, out);
        buf_add_str(out, " AND NOT ");
        items_alone(s, out);
    }
    buf_add_str(out, "))");
}
