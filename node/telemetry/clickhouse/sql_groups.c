/* A row of the response has the earliest start of its group, its keys, and for each measure:
 *
 *     count        the count
 *     distinct     an array of the values
 *     others       the count, sum, minimum and maximum
 *     percentile   those four, an array of values, and one of their counts, which is empty if the
 *                  values are exact
 *
 * The bucket follows from the start, so ClickHouse needs no time zone files of its own. */
#include "node/telemetry/clickhouse/sql_groups.h"

#include <inttypes.h>
#include <stdio.h>

#include "node/telemetry/clickhouse/rowbinary.h"
#include "node/telemetry/clickhouse/sql.h"
#include "node/telemetry/clickhouse/sql_filter.h"
#include "node/telemetry/model/sketch.h"

#define GROUPS_LAST_DAY 120000 /* Date32 ends soon after it, in the year 2299. */

/* Measures that share a cell have only one column. */
static bool groups_has_columns(const struct statement *s, size_t i)
{
    return s->measures[i].cell == i;
}

bool sql_groups_apply(const struct sql_scope *scope)
{
    const struct statement *s = scope->statement;
    bool does = s->has_groups && (s->source & (FROM_CALLS | FROM_TRACES)) != 0;

    for (size_t i = 0; i < s->n_terms; i++) {
        does = does && sql_filter_is_exact(scope, s->terms[i]);
    }
    for (size_t i = 0; i < s->n_group; i++) {
        does = does && sql_operand_exists(scope, &s->group[i]);
    }
    for (const struct measure *m = s->measures; m < s->measures + s->n_measures; m++) {
        does = does && (m->kind == MEASURE_COUNT ||
                        (sql_operand_exists(scope, &m->operand) &&
                         (m->kind == MEASURE_DISTINCT || operand_is_number(&m->operand))));
    }
    return does;
}

/* --- the statement --- */

void sql_groups_name(struct slice team, struct slice id, struct buf *list)
{
    struct buf name;

    buf_init(&name, team.n + id.n + 2);
    buf_add_slice(&name, team);
    buf_add_u8(&name, '/');
    buf_add_slice(&name, id);
    buf_add_str(list, ", ");
    sql_text(buf_slice(&name), list);
    buf_deinit(&name);
}

bool sql_groups_rows(const struct sql_scope *s, const struct sql_groups *q, struct buf *out)
{
    struct sql_scope before = *s;

    before.last_us = q->split_us - 1;
    sql_filter_items(&before, false, out);
    sql_filter_period(s->statement, out);
    sql_filter_terms(&before, out);
    if (q->excluded.n > 0) {
        buf_printf(out,
                   " AND concat(team, '/', " SQL_TRACE ") NOT IN ((''%.*s) AS excluded)"
                   " AND (kind != 0 OR concat(team, '/', id) NOT IN excluded)",
                   SLICE_FMT(q->excluded));
    }
    return sql_not_erased(q->erasures, q->erased_since_us, out);
}

void sql_groups_revised(const struct sql_scope *s, const struct sql_groups *q, uint64_t since_us,
                        struct buf *out)
{
    struct sql_scope since = *s;

    since.first_us = since_us;
    buf_add_str(out, "SELECT 1");
    sql_filter_from(&since, SQL_JOINED_TABLE, out);
    buf_printf(out,
               " AND request_us BETWEEN 1 AND %" PRIu64
               " AND concat(team, '/', trace) NOT IN (''%.*s) LIMIT 1 FORMAT RowBinary",
               q->split_us - 1, SLICE_FMT(q->excluded));
}

/* An item is in one group for each entry of a list, or else in the one without a value. */
static void groups_name_key(const struct sql_scope *s, size_t i, struct buf *out)
{
    const struct operand *o = &s->statement->group[i];

    if (sql_operand_is_list(o)) {
        buf_add_str(out, ", arrayJoin(emptyArrayToSingle(arrayDistinct(");
    } else {
        buf_add_str(out, operand_is_number(o) ? ", toUInt64(((" : ", toString(((");
    }
    sql_operand(s, o, out);
    buf_printf(out, "))) AS k%zu", i);
}

static void groups_name_value(const struct sql_scope *s, size_t i, struct buf *out)
{
    const struct measure *m = &s->statement->measures[i];

    buf_add_str(out, operand_is_number(&m->operand) ? ", toUInt64(" : ", (");
    (m->kind == MEASURE_SUM ? sql_operand_counted : sql_operand)(s, &m->operand, out);
    buf_printf(out, ") AS v%zu", i);
}

/* Names the zone's offset at the row's start, and the number of its bucket on the local clock. */
static void groups_name_bucket(const struct calendar *c, struct buf *out)
{
    buf_add_str(out, ", toInt64(intDiv(began, 1000000)) AS began_s, CAST([-9223372036854775807");
    for (size_t i = 0; i < c->zone.n; i++) {
        buf_printf(out, ", %" PRId64, c->zone.changes[i].at_s);
    }
    buf_printf(out, "], 'Array(Int64)') AS changes, CAST([%" PRId32, c->zone.first_offset_s);
    for (size_t i = 0; i < c->zone.n; i++) {
        buf_printf(out, ", %" PRId32, c->zone.changes[i].offset_s);
    }
    buf_add_str(out,
                "], 'Array(Int64)') AS offsets,"
                " transform(roundDown(began_s, changes), changes, offsets, toInt64(0)) AS shift");
    /* Weeks count from the Monday before 1970. */
    buf_printf(out, ", intDiv(began_s + shift + 259200, %" PRId64 ") AS part",
               c->months > 0 ? 86400 : c->seconds);
    if (c->months > 0) {
        buf_printf(
            out,
            ", if(part < %d, -toInt64(toYYYYMM(toDate32('1969-12-29') + part)), part) AS bucket",
            GROUPS_LAST_DAY);
    } else {
        buf_add_str(out, ", part AS bucket");
    }
}

/* The histogram keeps one bit more than a sketch, in case log2() rounds up. */
static void groups_select_values(size_t i, const char *counts, struct buf *out)
{
    buf_printf(
        out,
        ", if(n%zu <= %d, groupArrayIf(%d)(v%zu, %s), (sumMapIf([bitShiftLeft(bitShiftRight("
        "v%zu, toUInt8(greatest(0, floor(log2(greatest(v%zu, 1))) - 8)) AS cut%zu), cut%zu)],"
        " [toUInt64(1)], %s) AS histogram%zu).1), if(n%zu <= %d, [], histogram%zu.2)",
        i, SKETCH_EXACT, SKETCH_EXACT, i, counts, i, i, i, i, counts, i, i, SKETCH_EXACT, i);
}

static void groups_select_measure(const struct measure *m, size_t i, struct buf *out)
{
    const char *applies = m->skips_own ? "NOT own_call" : "1";
    char counts[64]; /* The condition that it applies to the row, and that the row has a value. */

    if (m->kind == MEASURE_COUNT) {
        buf_printf(out, ", countIf(%s)", applies);
        return;
    }
    if (sql_operand_is_list(&m->operand)) {
        buf_printf(out, ", groupUniqArrayArray(arrayFilter(one -> %s, v%zu))", applies, i);
        return;
    }
    (void)snprintf(counts, sizeof counts, "%s", applies);
    if (!operand_is_number(&m->operand) || m->operand.field->how == HOW_OPTIONAL) {
        (void)snprintf(counts, sizeof counts, "%s AND v%zu != %s", applies, i,
                       operand_is_number(&m->operand) ? "0" : "''");
    }
    if (m->kind == MEASURE_DISTINCT) {
        buf_printf(out, ", groupUniqArrayIf(v%zu, %s)", i, counts);
        return;
    }
    buf_printf(
        out, ", countIf(%s) AS n%zu, sumIf(toUInt128(v%zu), %s), minIf(v%zu, %s), maxIf(v%zu, %s)",
        counts, i, i, counts, i, counts, i, counts);
    if (m->kind == MEASURE_PERCENTILE) {
        groups_select_values(i, counts, out);
    }
}

bool sql_groups(const struct sql_scope *s, const struct sql_groups *q, struct buf *out)
{
    const struct statement *t = s->statement;
    bool fits;

    buf_add_str(out, "WITH " SQL_START " AS began, " SQL_OWN_CALL " AS own_call");
    if (calendar_has_buckets(&t->calendar)) {
        groups_name_bucket(&t->calendar, out);
    }
    for (size_t i = 0; i < t->n_measures; i++) {
        if (t->measures[i].kind != MEASURE_COUNT && groups_has_columns(t, i)) {
            groups_name_value(s, i, out);
        }
    }
    buf_add_str(out, " SELECT min(began)");
    for (size_t i = 0; i < t->n_group; i++) {
        groups_name_key(s, i, out);
    }
    for (size_t i = 0; i < t->n_measures; i++) {
        if (groups_has_columns(t, i)) {
            groups_select_measure(&t->measures[i], i, out);
        }
    }
    fits = sql_groups_rows(s, q, out);
    buf_add_str(out, calendar_has_buckets(&t->calendar) ? " GROUP BY shift, bucket" : "");
    for (size_t i = 0; i < t->n_group; i++) {
        buf_printf(out, "%s k%zu", i > 0 || calendar_has_buckets(&t->calendar) ? "," : " GROUP BY",
                   i);
    }
    buf_add_str(out, " FORMAT RowBinary");
    return fits;
}

/* --- the response --- */

static bool groups_read_value(struct slice *rest, const struct operand *o, struct value *ret)
{
    uint64_t number;

    *ret = (struct value){.type = VALUE_TEXT};
    if (!operand_is_number(o)) {
        const bool ok = row_text(rest, &ret->text);

        ret->type = ret->text.n == 0 && sql_operand_is_list(o) ? VALUE_NULL : VALUE_TEXT;
        return ok;
    }
    if (!row_numbers(rest, &number, 1)) {
        return false;
    }
    ret->type = number == 0 && o->field->how == HOW_OPTIONAL ? VALUE_NULL : VALUE_NUMBER;
    ret->number = number;
    return true;
}

static bool groups_read_distinct(struct slice *rest, struct aggregate *a,
                                 struct aggregate_cell *cells, size_t i)
{
    struct value v;
    uint64_t n;
    bool ok = row_varint(rest, &n);

    for (; ok && n > 0; n--) {
        ok = groups_read_value(rest, &a->statement->measures[i].operand, &v);
        if (ok) {
            aggregate_add_value(a, cells, i, &v, 0);
        }
    }
    return ok;
}

static bool groups_read_array(struct slice *rest, struct slice *ret)
{
    uint64_t n;

    if (!row_varint(rest, &n) || n > rest->n / sizeof n) {
        return false;
    }
    *ret = slice_of(rest->p, n * sizeof n);
    *rest = slice_of(rest->p + ret->n, rest->n - ret->n);
    return true;
}

static bool groups_read_percentile(struct slice *rest, struct aggregate *a,
                                   struct aggregate_cell *cells, size_t i)
{
    struct slice values, counts;
    uint64_t v, n = 0;

    if (!groups_read_array(rest, &values) || !groups_read_array(rest, &counts)) {
        return false;
    }
    while (row_numbers(&values, &v, 1)) {
        (void)row_numbers(&counts, &n, 1);
        aggregate_add_value(a, cells, i, &(struct value){.type = VALUE_NUMBER, .number = v}, n);
    }
    return true;
}

static bool groups_read_measure(struct slice *rest, struct aggregate *a,
                                struct aggregate_cell *cells, size_t i)
{
    const enum measure_kind kind = a->statement->measures[i].kind;
    struct aggregate_part p = {.n = 0};
    uint64_t range[2] = {0};

    if (kind == MEASURE_DISTINCT) {
        return groups_read_distinct(rest, a, cells, i);
    }
    if (!row_numbers(rest, &p.n, 1) ||
        (kind != MEASURE_COUNT &&
         (!sketch_read_number(rest, &p.sum) || !row_numbers(rest, range, 2)))) {
        return false;
    }
    p.min = range[0];
    p.max = range[1];
    aggregate_add_part(cells, i, &p);
    return kind != MEASURE_PERCENTILE || groups_read_percentile(rest, a, cells, i);
}

bool sql_groups_read(struct slice response, struct aggregate *a)
{
    const struct statement *s = a->statement;
    struct value keys[STATEMENT_GROUP_MAX];
    struct aggregate_cell *cells;
    uint64_t at_us;
    bool ok = true;

    while (ok && response.n > 0) {
        ok = row_numbers(&response, &at_us, 1);
        for (size_t i = 0; ok && i < s->n_group; i++) {
            ok = groups_read_value(&response, &s->group[i], &keys[i]);
        }
        cells = ok ? aggregate_find(a, at_us, keys) : NULL;
        if (cells == NULL) {
            return ok; /* The aggregate knows that it is full. */
        }
        for (size_t i = 0; ok && i < s->n_measures; i++) {
            ok = !groups_has_columns(s, i) || groups_read_measure(&response, a, cells, i);
        }
    }
    return ok;
}
