#include "node/telemetry/clickhouse/sql_query.h"

#include <inttypes.h>

#include "base/check.h"
#include "node/telemetry/clickhouse/sql.h"
#include "node/telemetry/clickhouse/sql_filter.h"
#include "node/telemetry/clickhouse/sql_groups.h"
#include "node/telemetry/formats/pairing.h"
#include "node/telemetry/model/assembly.h"
#include "node/telemetry/model/joined.h"

#define SQL_PERIOD_US  (2 * (uint64_t)PAIRING_SKEW_US)
#define SQL_LIST_BYTES (8u << 20)

struct sql_scope sql_query_scope(const struct statement *s)
{
    const enum sql_view view = s->source == FROM_RECORDS ? SQL_RECORDS : SQL_TRACES;

    return (struct sql_scope){.statement = s,
                              .view = s->source == FROM_REQUESTS ? SQL_STORED : view,
                              .all_teams = true,
                              .first_us = statement_first_arrival_us(s),
                              .last_us = UINT64_MAX};
}

/* Writes the FROM and WHERE for the rows that traces are made of. */
static void sql_stored(const struct sql_scope *s, struct buf *out)
{
    sql_filter_from(s, SQL_TABLE, out);
    buf_printf(out, " AND kind <= %d", s->view == SQL_STORED ? (int)s->statement->kind : ROW_TRACE);
}

/* --- seeds --- */

/* Writes the first two columns of a seed, for a row of which `tangled` and `marked` are known. */
static void sql_rank(const struct sql_scope *s, const struct sql_seeds *q, struct buf *out)
{
    const struct ordering *first = &s->statement->sort[0];
    const bool by_number = q->is_ranked && operand_is_number(&first->operand) &&
                           sql_operand_exists(s, &first->operand);
    const bool by_start = by_number && q->ranks_by_start && s->statement->driver == NULL;

    buf_printf(out,
               "toUInt64(%d AND (%d OR NOT tangled) AND NOT marked) AS ranked, if(ranked = 1, "
               "%s(toUInt64(",
               by_number, by_start, by_number && first->descends ? "bitNot" : "");
    if (by_number) {
        sql_operand(s, &first->operand, out);
    } else {
        buf_add_u8(out, '0');
    }
    buf_add_str(out, ")), bitNot(" SQL_START ")) AS place");
}

/* An item starts when one of its rows does, but a driver may match only another of them. */
static void sql_seed_rows(const struct sql_scope *s, const struct sql_seeds *q, struct buf *out)
{
    const struct statement *t = s->statement;
    struct sql_scope stored = *s;

    stored.view = SQL_STORED;
    buf_add_str(out, " AND (marked OR 1");
    if (q->since_us > 0) {
        buf_printf(out, " AND " SQL_START " >= %" PRIu64, q->since_us);
    }
    if (t->driver == NULL && t->n_terms == 0 && !q->only_tangled) {
        sql_filter_period(t, out); /* ClickHouse would plan `tangled` again for each mention. */
        buf_add_u8(out, ')');
        return;
    }
    buf_add_str(out, " AND (tangled");
    if (t->driver == NULL) {
        sql_filter_period(t, out);
    } else {
        buf_add_str(out, " AND ");
        sql_filter_term(&stored, t->driver, out);
    }
    if (!q->only_tangled && !q->all_tangled) {
        buf_add_str(out, " OR NOT tangled");
        sql_filter_period(t, out);
        sql_filter_terms(s, out);
    }
    buf_add_str(out, "))");
}

void sql_query_seeds(const struct sql_scope *s, const struct sql_seeds *q, struct buf *out)
{
    const bool of_items = s->view != SQL_STORED && !q->all_tangled;
    struct sql_scope period = *s;

    if (q->all_tangled && statement_is_lookup(s->statement)) {
        period.first_us = 0;
    } else if (q->since_us > s->first_us + STATEMENT_EARLY_US) {
        period.first_us = q->since_us - STATEMENT_EARLY_US;
    }
    if (of_items) {
        buf_add_str(out, "WITH item_class = " SQL_MARK " AS marked, ");
        if (q->is_rough) {
            buf_add_str(out, "(marked OR item_class = " SQL_REQUEST " AND trace != '')");
        } else {
            sql_filter_tangled(&period, out);
        }
    } else {
        buf_printf(out, "WITH 0 AS marked, %d", q->all_tangled);
    }
    buf_add_str(out, " AS tangled SELECT ");
    sql_rank(s, q, out);
    buf_printf(out, ", %s AS first_us, team, " SQL_TRACE " AS seed",
               q->all_tangled || q->only_tangled
                   ? "toUInt64(0)"
                   : "multiIf(kind = 74, request_us, kind = 0 AND trace = '', seen_us, 0)");
    if (of_items) {
        sql_filter_items(&period, true, out);
        buf_add_str(out,
                    q->only_tangled ? " AND item_class IN (" SQL_REQUEST ", " SQL_MARK ")" : "");
    } else {
        sql_stored(&period, out);
    }
    if (q->listed_us > 0 && joined_sieve(s->statement) != NULL) {
        /* Without older items, this constant saves a second scan of the same text. */
        buf_add_str(out, " AND (SELECT count() FROM (SELECT 1");
        sql_filter_from(s, of_items ? SQL_ITEMS_TABLE : SQL_TABLE, out);
        buf_printf(out, " AND least(seen_us, " SQL_START ") < %" PRIu64 " LIMIT 1)) > 0",
                   q->listed_us);
    }
    sql_seed_rows(&period, q, out);
    if (q->after != NULL) {
        buf_printf(out, " AND (ranked, place, team, seed) > (%" PRIu64 ", %" PRIu64 ", ",
                   q->after->is_ranked, q->after->lead);
        sql_text(q->after->team, out);
        buf_add_str(out, ", ");
        sql_text(q->after->trace, out);
        buf_add_u8(out, ')');
    }
    /* The planner of 26.9 can fail on a column that is computed after the sort. */
    buf_printf(out, " ORDER BY ranked, place, team, seed, first_us LIMIT %zu FORMAT RowBinary",
               q->limit);
}

void sql_query_pending(const struct sql_scope *s, size_t limit, struct buf *out)
{
    buf_add_str(out, "SELECT toUInt64(0), bitNot(max(seen_us)) AS place, toUInt64(0) AS first_us, "
                     "team, trace AS seed");
    sql_filter_from(s, SQL_ITEMS_TABLE " FINAL", out);
    buf_add_str(out, " AND item_class = " SQL_MARK " AND NOT gone");
    buf_printf(out, " GROUP BY team, seed ORDER BY place LIMIT %zu FORMAT RowBinary", limit);
}

/* --- rows --- */

static void sql_in_order(size_t offset, struct buf *out)
{
    buf_printf(
        out, " ORDER BY " SQL_KEY " LIMIT 1 BY " SQL_KEY " LIMIT %zu, 1000000000 FORMAT RowBinary",
        offset);
}

static void sql_wanted(const struct buf *traces, struct buf *out)
{
    const struct slice *v = (const struct slice *)(const void *)traces->p;

    for (size_t i = 0; i < traces->n / sizeof *v; i++) {
        buf_add_str(out, i == 0 ? "WITH (" : ", ");
        sql_text(v[i], out);
    }
    buf_add_str(out, ") AS wanted ");
}

/* The summaries lie side by side among the finished rows, but only joined rows have previews. */
void sql_query_summaries(const struct sql_scope *s, const struct buf *traces, struct buf *out)
{
    sql_wanted(traces, out);
    buf_add_str(out, "SELECT ");
    sql_fields(JOINED_SUMMARY_TAGS, out);
    buf_printf(out,
               ", arrayFirst(p -> p.1 = (team, trace, revision), (SELECT groupArray(((team, trace, "
               "revision),"
               " (input_preview, output_preview))) FROM " SQL_JOINED_TABLE
               " PREWHERE kind = 74 AND trace IN wanted"
               " WHERE seen_us >= %" PRIu64 " AND content_expires > now())).2",
               s->first_us);
    sql_filter_from(s, SQL_ITEMS_TABLE, out);
    buf_printf(out,
               " AND item_class = " SQL_SUMMARY
               " AND trace IN wanted AND trace NOT IN (SELECT trace FROM " SQL_ITEMS_TABLE
               " FINAL WHERE item_class IN (" SQL_REQUEST ", " SQL_MARK ") AND seen_us >= %" PRIu64
               " AND trace IN wanted) FORMAT RowBinary",
               s->first_us);
}

void sql_query_traces(const struct sql_scope *s, const struct buf *traces, row_tags tags,
                      size_t offset, struct buf *out)
{
    sql_wanted(traces, out);
    sql_select(tags, out);
    sql_stored(s, out);
    buf_add_str(out, " AND (trace IN wanted OR (trace = '' AND id IN wanted))");
    sql_in_order(offset, out);
}

enum { PARTNER_TOKENS, PARTNER_TIMES, PARTNER_RESPONSES, PARTNER_IDS, PARTNER_LISTS };
struct sql_partners { /* The entries of each list begin with whether the partner is a request. */
    struct buf lists[PARTNER_LISTS];
    struct keyset listed;
};

/* Takes back the entry that begins at @at if it is there already. */
static void partners_keep_once(struct sql_partners *p, struct buf *list, size_t at)
{
    if (!keyset_add(&p->listed, slice_hash(slice_of(list->p + at, list->n - at),
                                           (uint64_t)(list - p->lists)))) {
        list->n = at;
    }
}

static void partners_add_periods(struct sql_partners *p, const struct row *r, uint64_t time_us,
                                 struct buf *list)
{
    const bool has_tokens = list == &p->lists[PARTNER_TOKENS];
    const uint64_t first_us = time_us > PAIRING_SKEW_US ? time_us - PAIRING_SKEW_US : 0;

    for (uint64_t period = first_us / SQL_PERIOD_US, n = 0; n < 2; n++) {
        const size_t at = list->n;

        buf_printf(list, ", (%d, %" PRIu64, r->kind != ROW_REQUEST, period + n);
        if (has_tokens) {
            buf_printf(list, ", %" PRIu64 ", %" PRIu64, r->input_tokens, r->output_tokens);
        }
        buf_add_u8(list, ')');
        partners_keep_once(p, list, at);
    }
}

/* Must find at least what tangle_is_partner() does. */
static void partners_add(void *arg, const struct row *r)
{
    struct sql_partners *p = arg;
    const bool is_span = r->kind != ROW_REQUEST;
    const struct slice id = is_span ? r->request_id : r->id;

    if (is_span && !pairing_is_call(r)) {
        return;
    }
    if (pairing_has_tokens(r)) {
        partners_add_periods(p, r, r->at_us, &p->lists[PARTNER_TOKENS]);
        partners_add_periods(p, r, tangle_end_us(r), &p->lists[PARTNER_TOKENS]);
    }
    if (!pairing_has_tokens(r) || !is_span) {
        partners_add_periods(p, r, r->at_us, &p->lists[PARTNER_TIMES]);
        partners_add_periods(p, r, tangle_end_us(r), &p->lists[PARTNER_TIMES]);
    }
    if (r->response_key != 0) {
        buf_printf(&p->lists[PARTNER_RESPONSES], ", (%d, %" PRIu64 ")", is_span, r->response_key);
    }
    if (id.n > 0) {
        sql_groups_name(slice_str(is_span ? "1" : "0"), id, &p->lists[PARTNER_IDS]);
    }
}

void sql_query_partners(const struct sql_scope *s, struct slice rows, row_tags tags, size_t offset,
                        struct buf *out)
{
    static const char *const tests[] = {
        "(kind = 0, began, input_tokens, output_tokens) IN tokens",
        " OR (kind = 0, ended, input_tokens, output_tokens) IN tokens",
        " OR ((kind = 0 OR input_tokens + output_tokens = 0) AND (kind = 0, began) IN times)",
        " OR ((kind = 0 OR input_tokens + output_tokens = 0) AND (kind = 0, ended) IN times)",
        " OR (kind = 0, response_key) IN responses",
        " OR if(kind = 0, concat('1/', id), concat('0/', request_id)) IN ids"};
    /* ClickHouse casts a string to tuples over ten times as fast as it analyzes their literals. */
    static const char *const around[PARTNER_LISTS][2] = {
        {", CAST('[(2, 0, 0, 0)", "]', 'Array(Tuple(UInt8, UInt64, UInt64, UInt64))') AS tokens"},
        {", CAST('[(2, 0)", "]', 'Array(Tuple(UInt8, UInt64))') AS times"},
        {", CAST('[(2, 0)", "]', 'Array(Tuple(UInt8, UInt64))') AS responses"},
        {", ('', ''", ") AS ids"}};
    struct sql_partners p = {.listed.n = 0};

    for (size_t i = 0; i < PARTNER_LISTS; i++) {
        buf_init(&p.lists[i], SQL_LIST_BYTES);
    }
    assembly_each(rows, partners_add, &p);
    buf_printf(out,
               "WITH intDiv(" SQL_START ", %" PRIu64
               ") AS began, intDiv(if(end_us > 0, end_us, " SQL_START " + total_us), %" PRIu64
               ") AS ended",
               SQL_PERIOD_US, SQL_PERIOD_US);
    for (size_t i = 0; i < PARTNER_LISTS; i++) {
        buf_add_str(out, around[i][0]);
        buf_add_slice(out, buf_slice(&p.lists[i]));
        buf_add_str(out, around[i][1]);
        out->full = out->full || p.lists[i].full;
        buf_deinit(&p.lists[i]);
    }
    keyset_clear(&p.listed);
    buf_add_u8(out, ' ');
    sql_select(tags, out);
    sql_stored(s, out);
    buf_printf(out, " AND kind IN (0, %d, %d) AND (", ROW_GENERATION, ROW_EMBEDDING);
    for (size_t i = 0; i < ARRAY_LEN(tests); i++) {
        buf_add_str(out, tests[i]);
    }
    buf_add_u8(out, ')');
    sql_in_order(offset, out);
}
