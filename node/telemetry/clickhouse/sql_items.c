/* The version of a row is twice its revision, and one more once that has been superseded. */
#include "node/telemetry/clickhouse/sql_items.h"

#include <inttypes.h>

#include "node/telemetry/clickhouse/sql_operand.h"
#include "node/telemetry/model/joined.h"
#include "node/telemetry/store/coverage.h"

#define ITEMS_INSERT \
    "INSERT INTO " SQL_ITEMS_TABLE " (item_class, item, item_version, gone, expires, "
#define ITEMS_OF_SPANS "(kind BETWEEN 1 AND 10 OR kind >= 64)"
#define ITEMS_TRACE    "(team, " SQL_TRACE ")"

_Static_assert(ROW_TRACE == 10 && JOINED_SUMMARY == 74 && COVERAGE_UNKNOWN_US == 1,
               "The conditions name these values.");

static void items_within(const struct sql_change *c, const char *table, struct buf *out)
{
    buf_printf(out, " FROM %s WHERE seen_us BETWEEN %" PRIu64 " AND %" PRIu64, table, c->first_us,
               c->last_us);
}

static void items_changed(const struct sql_change *c, const char *table, struct buf *out)
{
    buf_printf(out, " FROM %s WHERE (%.*s)", table, SLICE_FMT(c->rows));
}

/* Selects all rows of the traces that have changed. */
static void items_touched(const struct sql_change *c, const char *table, struct buf *out)
{
    items_within(c, table, out);
    buf_add_str(out, " AND " ITEMS_TRACE " IN (SELECT team, " SQL_TRACE);
    items_changed(c, SQL_BOTH_TABLES, out);
    buf_add_str(out, " AND " ITEMS_OF_SPANS ")");
}

/* A mark has the user of one of its rows, so that it outlasts the erasure of anonymous ones. */
void sql_items_mark(const struct sql_change *c, struct buf *out)
{
    buf_add_str(
        out, ITEMS_INSERT
        "seen_us, team, trace, `user`, revision) SELECT " SQL_MARK
        ", cityHash64(team, own), toUInt64(toUnixTimestamp64Micro(now64(6))), 0, max(expires),"
        " max(seen_us), team, " SQL_TRACE " AS own, argMax(`user`, seen_us), max(revision)");
    if (c->is_erasure) {
        items_touched(c, SQL_TABLE, out);
    } else {
        items_changed(c, SQL_BOTH_TABLES, out);
    }
    buf_printf(out, " AND NOT (%.*s) AND " ITEMS_OF_SPANS " GROUP BY team, own",
               SLICE_FMT(c->erased));
    if (!c->is_erasure) { /* A request that has joined a trace is no item of its own. */
        buf_add_str(
            out,
            " UNION ALL SELECT " SQL_REQUEST ", cityHash64(team, request_id), 2 * revision, 1,"
            " expires + toUInt32(greatest(0, intDiv(toInt64(request_us - seen_us), 1000000)) + 1),"
            " request_us, team, '', '', revision");
        items_changed(c, SQL_JOINED_TABLE, out);
        buf_add_str(out, " AND request_id != ''");
    }
}

static void items_insert_whole(const char *version, struct buf *out)
{
    buf_add_str(out, ITEMS_INSERT);
    sql_names(false, out);
    buf_printf(out,
               "digest) SELECT multiIf(kind = 0, " SQL_REQUEST ", kind = 74, " SQL_SUMMARY
               ", " SQL_RECORD "), if(kind = 0, cityHash64(team, id), cityHash64(team, trace, id, "
               "kind)), %s, 0, expires, ",
               version);
    sql_names(false, out);
    buf_add_u8(out, '0');
}

void sql_items_copy(const struct sql_change *c, struct buf *out)
{
    items_insert_whole("2 * revision", out);
    items_changed(c, SQL_BOTH_TABLES, out);
    buf_printf(out, " AND (kind = 0 OR kind >= 64) AND NOT (%.*s)", SLICE_FMT(c->erased));
}

/* Selects the joined rows, of any trace, with a request that a changed trace has ever had. */
static void items_claims(const struct sql_change *c, struct buf *out)
{
    items_within(c, SQL_JOINED_TABLE, out);
    buf_add_str(out, " AND request_id IN (SELECT request_id");
    items_touched(c, SQL_JOINED_TABLE, out);
    buf_add_str(out, " AND request_id != '')");
}

/* Makes items again of the requests that are in no trace's newest revision any more. */
void sql_items_release(const struct sql_change *c, struct buf *out)
{
    items_insert_whole("2 * claimed + 1", out);
    buf_add_str(out, " FROM " SQL_TABLE
                     " AS stored INNER JOIN (SELECT request_id AS freed, request_us AS freed_us,"
                     " max(revision) AS claimed");
    if (c->is_erasure) {
        items_changed(c, SQL_JOINED_TABLE, out);
        buf_add_str(out, " GROUP BY freed, freed_us");
    } else {
        items_claims(c, out);
        buf_add_str(out, " GROUP BY freed, freed_us HAVING NOT max((team, trace, revision) IN"
                         " (SELECT team, trace, max(revision)");
        items_within(c, SQL_JOINED_TABLE, out);
        buf_add_str(out, " AND trace IN (SELECT trace");
        items_claims(c, out);
        buf_add_str(out, ") GROUP BY team, trace))");
    }
    buf_add_str(out, ") AS claims ON id = freed AND seen_us = freed_us WHERE kind = 0 AND seen_us "
                     "IN (SELECT request_us");
    items_touched(c, SQL_JOINED_TABLE, out);
    buf_printf(out, ") AND NOT (%.*s)", SLICE_FMT(c->erased));
}

/* Removes the marks and the earlier revisions of the traces whose newest revision is whole and has
 * all their spans. The spans themselves count as the revision 0. A trace up to @lost_us that has no
 * span left will get no other revision. */
void sql_items_settle(const struct sql_change *c, uint64_t lost_us, struct buf *out)
{
    buf_add_str(
        out, ITEMS_INSERT
        "seen_us, team) SELECT item_class, item, item_version + 1, 1, expires, seen_us, team"
        " FROM (SELECT item_class, item, item_version, expires, seen_us, team, revision, " SQL_TRACE
        " AS own");
    items_within(c, SQL_ITEMS_TABLE " FINAL", out);
    buf_add_str(out, " AND NOT gone AND item_class IN (" SQL_SUMMARY ", " SQL_RECORD ", " SQL_MARK
                     ")) AS items"
                     " INNER JOIN (SELECT team, own, max(revision) AS newest, max(arrival) AS "
                     "latest FROM (SELECT team, " SQL_TRACE
                     " AS own, revision, max(seen_us) AS arrival, uniqExactIf(id, kind % 64 "
                     "BETWEEN 1 AND 9) AS n_ids,"
                     " max(kind = 74 AND request_us != 1) AND uniqExact(id, kind) = max(n_spans) + "
                     "1");
    buf_printf(out, " AND NOT max(%.*s) AS is_whole", SLICE_FMT(c->erased));
    items_touched(c, "merge(currentDatabase(), '^quorate_(records|items)$')", out);
    buf_printf(
        out,
        " AND " ITEMS_OF_SPANS
        " AND expires > now() GROUP BY team, own, revision) GROUP BY team, own"
        " HAVING argMax(is_whole, revision) AND argMax(n_ids, revision) >= argMin(n_ids, revision)"
        " AND argMax(arrival, revision) >= argMin(arrival, revision)"
        " OR min(revision) > 0 AND latest <= %" PRIu64 ") AS settled USING (team, own)"
        " WHERE seen_us <= latest AND revision < newest + (item_class = " SQL_MARK ")",
        lost_us);
}

/* A receipt arrives in the year 2096, so that no retention removes it. */
void sql_items_sign(uint64_t receipt, uint64_t value, struct buf *out)
{
    buf_printf(out,
               ITEMS_INSERT "seen_us) SELECT " SQL_RECEIPT ", %" PRIu64 ", %" PRIu64
                            ", 1, 4000000000, 4000000000000000",
               receipt, value);
}

void sql_items_receipt(uint64_t receipt, struct buf *out)
{
    buf_printf(out,
               "assumeNotNull((SELECT max(item_version)" SQL_FROM_RECEIPTS " AND item = %" PRIu64
               "))",
               receipt);
}

struct slice sql_items_find_arrivals(struct slice times, struct arena *a)
{
    return slice_str(arena_printf(
        a,
        "SELECT count() FROM merge(currentDatabase(), '^quorate_(records|items)$')"
        " WHERE seen_us IN (%.*s) HAVING uniqExact(seen_us) = arrayUniq([%.*s]) FORMAT RowBinary",
        SLICE_FMT(times), SLICE_FMT(times)));
}

struct slice sql_items_sign_arrivals(struct slice times, struct arena *a)
{
    return slice_str(arena_printf(
        a, ITEMS_INSERT "seen_us) SELECT " SQL_RECEIPT ", 0, 2, 1, 4000000000, arrayJoin([%.*s])",
        SLICE_FMT(times)));
}
