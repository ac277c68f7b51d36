#include "node/telemetry/clickhouse/sql_owners.h"

#include <inttypes.h>

#include "node/telemetry/clickhouse/sql.h"
#include "node/telemetry/clickhouse/sql_filter.h"

#define SQL_OWNERS_LISTED 20000 /* With more that the query has read, all are returned. */

bool sql_owners_apply(const struct sql_scope *s)
{
    const struct predicate_reader *needs = &s->statement->needs;
    bool does = (s->statement->source & FROM_OWNERS) != 0;

    for (size_t i = 0; i < needs->n_anys && does; i++) {
        does =
            needs->anys[i]->source == FROM_TRACES || sql_filter_is_exact(s, needs->anys[i]->first);
    }
    return does;
}

/* Returns the first sort key as a formula of the columns, whose names follow enum owner_number; or
 * NULL. */
static const char *owners_order(const struct operand *o)
{
    switch ((int)o->field->how) {
    case HOW_COST:
        return "o3";
    case HOW_LIST_COST:
        return "o8";
    case HOW_CHARGED:
        return "o9";
    case HOW_GATEWAY_COST:
        return "o4";
    case HOW_TOKENS:
        return "o0 + o1";
    case HOW_TRACES:
        return "o5";
    case HOW_SPANS:
        return "o6";
    case HOW_ERRORS:
        return "o7";
    case HOW_END:
        return "o11";
    default:
        return o->field->tag == QUERY_TAG_at_us ? "o10" : NULL;
    }
}

/* Without a filter, a page has only the first owners and those that the query has read. */
static void owners_limit(const struct statement *s, const struct owners *read, struct buf *out)
{
    const struct strmap_entry *e;

    if (s->has_groups || s->wants_total || s->n_terms > 0 || s->after.n > 0 ||
        owners_order(&s->sort[0].operand) == NULL || read->all.n_live > SQL_OWNERS_LISTED) {
        return;
    }
    buf_add_str(out, " ORDER BY concat(team, '/', owner) IN (''");
    for (size_t at = 0; (e = strmap_next(&read->all, &at)) != NULL;) {
        const struct owner *o = e->value;

        sql_groups_name(o->team, o->id, out);
    }
    buf_printf(out, ") DESC, %s %s LIMIT %zu WITH TIES", owners_order(&s->sort[0].operand),
               s->sort[0].descends ? "DESC" : "ASC", read->all.n_live + s->offset + s->limit + 1);
}

bool sql_owners(const struct sql_scope *s, const struct sql_groups *q, const struct owners *read,
                struct buf *out)
{
    static const char *const texts[OWNER_TEXTS] = {"`user`", "environment", "project"};
    static const char *const sums[OWNER_AT] = {
        "input_tokens",   "output_tokens", "cached_tokens", SQL_COST,
        SQL_GATEWAY_COST, (SQL_N_TRACES),  SQL_SPANS,       (SQL_N_TRACES " * " SQL_ERRORS),
        (SQL_LIST_COST),  (SQL_CHARGED)};
    const struct statement *t = s->statement;
    bool fits;

    buf_printf(out, "WITH " SQL_START " AS began SELECT team, toString(%s) AS owner",
               t->source == FROM_SESSIONS ? "session" : "`user`");
    for (size_t i = 0; i < OWNER_TEXTS; i++) {
        if (i == 0 && t->source != FROM_SESSIONS) { /* Comparing tuples is slow. */
            buf_add_str(out, ", owner");
        } else {
            buf_printf(out, ", argMinIf(%s, (began, %s), %s != '')", texts[i], texts[i], texts[i]);
        }
    }
    for (size_t i = 0; i < OWNER_AT; i++) {
        buf_printf(out, ", toUInt64(least(sum(toUInt128(%s)), %" PRIu64 ")) AS o%zu", sums[i],
                   UINT64_MAX, i);
    }
    buf_add_str(
        out,
        ", min(began) AS o10, max(began + total_us) AS o11, max(seen_us), groupBitOr(toUInt64(0");
    for (size_t i = 0; i < t->needs.n_anys; i++) {
        if (t->needs.anys[i]->source == t->source) {
            buf_printf(out, " + toUInt64(%" PRIu64 ") * ", t->needs.anys[i]->any);
            sql_filter_term(s, t->needs.anys[i]->first, out);
        }
    }
    buf_add_str(out, "))");
    for (size_t i = 0; i < OWNER_TEXTS; i++) {
        buf_printf(out, ", minIf(began, %s != '')", texts[i]);
    }
    fits = sql_groups_rows(s, q, out);
    buf_add_str(out, " AND owner != '' GROUP BY team, owner");
    owners_limit(t, read, out);
    buf_add_str(out, " FORMAT RowBinary");
    return fits;
}
