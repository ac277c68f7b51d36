/* The node that runs a query applies the whole filter again to what it has assembled. So a term
 * that SQL cannot express exactly, such as one on JSON, is compiled to a condition that lets more
 * rows pass, and never fewer. */
#include "node/telemetry/clickhouse/sql_query.h"

#include <inttypes.h>

#include "base/strmap.h"
#include "node/telemetry/clickhouse/sql.h"
#include "node/telemetry/clickhouse/sql_readable.h"

#define SQL_ERROR   "(status >= 400 OR code NOT IN ('', 'warning'))"
#define SQL_COST    "if(cost_pusd > 0, cost_pusd, estimated_pusd)"
#define SQL_GATEWAY "if(kind = 0 AND source = '', cost_pusd, 0)"
#define SQL_SPAN    "(team, " SQL_TRACE ", if(kind = 0, parent, id))"

/* --- fields --- */

static void sql_flag(unsigned flag, struct buf *out)
{
    buf_printf(out, "(bitAnd(flags, %u) != 0)", flag);
}

static void sql_kind(bool as_type, struct buf *out)
{
    if (as_type) {
        buf_add_str(out, "multiIf(rpc_method != '', 'tool', ");
        sql_flag(ROW_CHAIN, out);
        buf_add_str(out, ", 'chain', kind = 0 AND ");
        sql_flag(ROW_EMBEDS, out);
        buf_add_str(out, ", 'embedding', kind = 0 AND model = '' AND model_asked = '', 'span', ");
    }
    for (unsigned kind = 0; kind < ROW_TRACE; kind++) {
        buf_printf(out, "%s'%s'", kind == 0 ? "[" : ", ",
                   row_kind_text(as_type && kind == ROW_REQUEST ? ROW_GENERATION : kind));
    }
    buf_add_str(out, as_type ? "][kind + 1])" : "][kind + 1]");
}

static const char *sql_formula(const struct operand_field *f)
{
    switch ((int)f->how) {
    case HOW_TRACE:
        return "if(trace != '' OR kind != 0, trace, id)";
    case HOW_ENVIRONMENT:
        return "if(environment != '', environment, 'default')";
    case HOW_CHILD:
        return "splitByChar(':', splitByChar('/', child_path)[-1])[1]";
    case HOW_CHILD_ROOT:
        return "splitByChar(':', splitByChar('/', child_path)[1])[1]";
    case HOW_CHILD_ROOT_NAME:
        return "splitByChar(':', splitByChar('/', child_path)[1])[2]";
    case HOW_TOKENS:
        return "(input_tokens + output_tokens)";
    case HOW_COST:
        return SQL_COST;
    case HOW_GATEWAY_COST:
        return SQL_GATEWAY;
    case HOW_TRACED_COST:
        return "if(kind = 0 AND source = '' AND cost_pusd > 0, 0, " SQL_COST ")";
    case HOW_END:
        return "(" SQL_START " + total_us)";
    case HOW_HOUR:
        return "toUInt64(seen_us - seen_us % 3600000000)";
    case HOW_DAY:
        return "toUInt64(seen_us - seen_us % 86400000000)";
    case HOW_ERROR:
        return SQL_ERROR;
    case HOW_ROOT:
        return "(parent = '')";
    default:
        return f->tag == QUERY_TAG_at_us ? SQL_START : NULL;
    }
}

/* Writes the value of a record's field, or the JSON that has its values. */
void sql_query_operand(const struct operand *o, struct buf *out)
{
    const enum operand_how how = o->field->how;

    if (sql_formula(o->field) != NULL) {
        buf_add_str(out, sql_formula(o->field));
    } else if (how == HOW_KIND || how == HOW_TYPE) {
        sql_kind(how == HOW_TYPE, out);
    } else if (how == HOW_LEVEL) {
        buf_add_str(out, "multiIf(" SQL_ERROR ", 'error', code != '', 'warning', ");
        sql_flag(ROW_DEBUG, out);
        buf_add_str(out, ", 'debug', 'default')");
    } else if (how == HOW_STREAM || how == HOW_PUBLIC) {
        sql_flag(how == HOW_STREAM ? ROW_STREAM : ROW_PUBLIC, out);
    } else if (how == HOW_CALLED || how == HOW_FAILED) {
        sql_flag(how == HOW_CALLED ? ROW_CALLED : ROW_FAILED, out);
    } else if (how == HOW_UNPRICED) {
        sql_flag(ROW_UNPRICED, out);
    } else if (how == HOW_CACHE_HIT) {
        sql_flag(ROW_CACHE_HIT, out);
    } else if (how == HOW_APP_ROOT) {
        buf_add_str(out, "(parent = '' OR ");
        sql_flag(ROW_APP_ROOT, out);
        buf_add_u8(out, ')');
    } else {
        sql_field(o->field->tag, out);
    }
}

/* --- filters --- */

static void sql_call(const char *before, const struct operand *o, const char *between,
                     struct slice text, const char *after, struct buf *out)
{
    buf_add_str(out, before);
    sql_query_operand(o, out);
    buf_add_str(out, between);
    sql_text(text, out);
    buf_add_str(out, after);
}

static void sql_number_term(const struct predicate *p, struct buf *out)
{
    static const char *const symbols[] = {"<", "<=", ">", ">="};
    char number[AMOUNT_TEXT_BYTES];

    buf_add_str(out, "toInt128(");
    sql_query_operand(&p->operand, out);
    if (p->op == PREDICATE_EXISTS) {
        buf_add_str(out, ") != 0");
    } else if (p->op != PREDICATE_IN) {
        buf_printf(out, ") %s toInt128('%s')", symbols[p->op - PREDICATE_LT],
                   amount_text(p->values->number, 0, number));
    } else {
        buf_add_str(out, ") IN (-1");
        for (const struct value *v = p->values; v < p->values + p->n_values; v++) {
            if (v->number >= 0 && v->number <= UINT64_MAX) {
                buf_printf(out, ", %" PRIu64, (uint64_t)v->number);
            }
        }
        buf_add_u8(out, ')');
    }
}

static void sql_like(const struct predicate *p, struct buf *out)
{
    const struct operand *o = &p->operand;

    if (p->n_values == 1) {
        sql_call("", o, " = ", p->values->text, "", out);
        return;
    }
    sql_call("", o, " != ", SLICE(""), "", out);
    for (size_t i = 0; i < p->n_values; i++) {
        if (p->values[i].text.n > 0) {
            sql_call(i == 0                 ? " AND startsWith("
                     : i + 1 == p->n_values ? " AND endsWith("
                                            : " AND 0 < position(",
                     o, ", ", p->values[i].text, ")", out);
        }
    }
}

static void sql_text_term(const struct predicate *p, struct buf *out)
{
    const struct operand *o = &p->operand;

    if (p->op == PREDICATE_LIKE) {
        sql_like(p, out);
    } else if (p->op == PREDICATE_ICONTAINS && p->values->text.n > 0) {
        sql_call("position(lower(", o, "), ", p->values->text, ") > 0", out);
    } else if (p->op != PREDICATE_IN) {
        sql_call("", o, " != ", SLICE(""), "", out);
    } else {
        sql_query_operand(o, out);
        for (size_t i = 0; i < p->n_values; i++) {
            buf_add_str(out, i == 0 ? " IN (" : ", ");
            sql_text(p->values[i].text, out);
        }
        buf_add_u8(out, ')');
    }
}

static void sql_search_term(const struct predicate *p, struct buf *out)
{
    const bool is_anywhere = p->operand.field->how == HOW_SEARCH;

    if (!sql_readable_takes(predicate_needle(p))) {
        buf_add_u8(out, '1');
        return;
    }
    buf_add_str(out, is_anywhere ? "arrayExists(one -> match(one" : "match(");
    if (!is_anywhere) {
        sql_query_operand(&p->operand, out);
    }
    buf_add_str(out, ", ");
    sql_readable(predicate_needle(p),
                 p->op == PREDICATE_LIKE ? READABLE_SAME_CASE : READABLE_ANY_CASE, out);
    if (is_anywhere) {
        buf_add_str(out, "), ");
        sql_texts(out);
    }
    buf_add_u8(out, ')');
}

/* A text in JSON appears there as it is, unless the JSON has an escape. */
static void sql_json_term(const struct predicate *p, struct buf *out)
{
    const struct operand *o = &p->operand;

    sql_call("", o, " != ", SLICE(""), "", out);
    if (p->op == PREDICATE_IN && p->n_values == 1 && p->values->type == VALUE_TEXT &&
        p->values->text.n > 0 && strchr("{[", p->values->text.p[0]) == NULL) {
        sql_call(" AND (position(", o, ", ", p->values->text, ") > 0", out);
        sql_call(" OR position(", o, ", ", SLICE("\\"), ") > 0)", out);
    }
}

bool sql_query_has_operand(const struct operand *o)
{
    return operand_is_local(o) && (operand_is_number(o) || o->field->type == OPERAND_TEXT);
}

/* The parts of a pattern may overlap or be out of order in what sql_like() lets pass. */
static bool sql_term_is_exact(const struct predicate *p)
{
    size_t n_parts = 0;

    for (size_t i = 0; p->op == PREDICATE_LIKE && i < p->n_values; i++) {
        n_parts += p->values[i].text.n > 0;
    }
    return n_parts <= 1 &&
           (predicate_needle(p).n == 0 || sql_readable_takes(predicate_needle(p))) &&
           sql_query_has_operand(&p->operand);
}

static bool sql_is_exact(const struct predicate *p)
{
    bool is = p->op <= PREDICATE_ANY || sql_term_is_exact(p);

    for (const struct predicate *c = p->first; c != NULL && is; c = c->next) {
        is = sql_is_exact(c);
    }
    return is;
}

bool sql_query_has_filter(const struct statement *s)
{
    bool has = s->n_local == s->n_terms;

    for (size_t i = 0; i < s->n_terms && has; i++) {
        has = sql_is_exact(s->terms[i]);
    }
    return has;
}

/* With @widens, writes a condition that is true at least where @p is; otherwise at most there. */
static void sql_predicate(const struct predicate *p, bool widens, struct buf *out)
{
    buf_add_u8(out, '(');
    if (p->op == PREDICATE_AND || p->op == PREDICATE_OR) {
        buf_add_str(out, p->op == PREDICATE_AND ? "1" : "0");
        for (const struct predicate *c = p->first; c != NULL; c = c->next) {
            buf_add_str(out, p->op == PREDICATE_AND ? " AND " : " OR ");
            sql_predicate(c, widens, out);
        }
    } else if (p->op == PREDICATE_NOT) {
        buf_add_str(out, "NOT ");
        sql_predicate(p->first, !widens, out);
    } else if ((p->op == PREDICATE_IN && p->n_values == 0) || (!widens && !sql_term_is_exact(p))) {
        buf_add_u8(out, '0');
    } else if (p->operand.field->how == HOW_SEARCH || predicate_needle(p).n > 0) {
        sql_search_term(p, out);
    } else if (operand_is_number(&p->operand)) {
        sql_number_term(p, out);
    } else if (p->operand.field->type == OPERAND_TEXT) {
        sql_text_term(p, out);
    } else {
        sql_json_term(p, out);
    }
    buf_add_u8(out, ')');
}

/* --- statements --- */

static void sql_within(const struct sql_scope *s, enum row_kind last, struct buf *out)
{
    buf_printf(out, " WHERE expires > now() AND kind <= %d",
               (int)(s->statement->source == FROM_REQUESTS ? s->statement->kind : last));
    if (!s->all_teams) {
        buf_add_str(out, " AND team = ");
        sql_text(s->team, out);
    }
}

static void sql_from(const struct sql_scope *s, enum row_kind last, struct buf *out)
{
    buf_add_str(out, " FROM " SQL_TABLE);
    sql_within(s, last, out);
}

/* This lets the primary key skip the parts that are too old. */
static void sql_recent(const struct statement *s, struct buf *out)
{
    buf_printf(out, " AND seen_us >= %" PRIu64, statement_first_arrival_us(s));
}

static void sql_period(const struct statement *s, struct buf *out)
{
    sql_recent(s, out);
    buf_printf(out, " AND " SQL_START " >= %" PRIu64 " AND " SQL_START " < %" PRIu64, s->since_us,
               s->until_us);
}

void sql_query_matching(const struct sql_scope *s, struct buf *out)
{
    buf_add_str(out, " FROM " SQL_TABLE " FINAL");
    sql_within(s, ROW_TRACE - 1, out);
    sql_period(s->statement, out);
    for (size_t i = 0; i < s->statement->n_terms; i++) {
        buf_add_str(out, " AND ");
        sql_predicate(s->statement->terms[i], true, out);
    }
}

/* See model/tangle.h. Any call of a team that has both requests and spans counts as tangled. */
static void sql_tangled(const struct sql_scope *s, struct buf *out)
{
    buf_add_str(out,
                "(" SQL_SPAN " IN (SELECT team, " SQL_TRACE " AS t, if(kind = 0, parent, id) AS i");
    sql_from(s, ROW_TRACE - 1, out);
    sql_recent(s->statement, out);
    buf_printf(out,
               " AND i != '' GROUP BY team, t, i HAVING uniqExact(seen_us, id, digest) > 1)"
               " OR (kind IN (0, %d, %d) AND team IN (SELECT team",
               ROW_GENERATION, ROW_EMBEDDING);
    sql_from(s, ROW_TRACE - 1, out);
    sql_recent(s->statement, out);
    buf_printf(out, " GROUP BY team HAVING min(kind) = 0 AND max(kind IN (%d, %d)))))",
               ROW_GENERATION, ROW_EMBEDDING);
}

/* See `split_us` in struct sql_seeds. A span without a start is an update, and a parent with usage
 * may repeat that of its children. */
static void sql_remainder(const struct sql_scope *s, uint64_t split_us, struct buf *out)
{
    const struct statement *t = s->statement;

    buf_printf(out, " AND (seen_us >= %" PRIu64, split_us);
    if (t->source == FROM_RECORDS) {
        buf_add_str(out, " OR ((tangled OR at_us = 0");
        if (statement_sums_span_usage(t)) {
            buf_add_str(out, " OR (kind != 0 AND greatest(input_tokens, output_tokens,"
                             " cached_tokens, cost_pusd, estimated_pusd) > 0"
                             " AND (team, trace, id) IN (SELECT team, trace, parent");
            sql_from(s, ROW_TRACE - 1, out);
            sql_recent(t, out);
            buf_add_str(out, " AND parent != ''))");
        }
        buf_add_u8(out, ')');
        sql_period(t, out);
        buf_add_u8(out, ')');
    }
    buf_add_u8(out, ')');
}

/* Writes the first two columns of a seed, for a row of which `tangled` is known. */
static void sql_rank(const struct statement *s, const struct sql_seeds *q, struct buf *out)
{
    const struct ordering *first = &s->sort[0];
    const bool by_start = q->is_ranked && q->ranks_by_start && s->driver == NULL;
    const bool by_number = q->is_ranked && (s->source & FROM_CALLS) != 0 &&
                           operand_is_number(&first->operand) && operand_is_local(&first->operand);

    buf_printf(out, "toUInt64(%s) AS ranked, if(ranked = 1, %s(toUInt64(",
               by_start    ? "1"
               : by_number ? "NOT tangled"
                           : "0",
               (by_start || by_number) && first->descends ? "bitNot" : "");
    if (by_start || by_number) {
        sql_query_operand(&first->operand, out);
    } else {
        buf_add_u8(out, '0');
    }
    buf_add_str(out, ")), bitNot(" SQL_START ")) AS place");
}

void sql_query_seeds(const struct sql_scope *s, const struct sql_seeds *q, struct buf *out)
{
    const struct statement *t = s->statement;
    const bool all = (q->all_tangled && q->split_us == 0) || (t->source & FROM_TOTALS) != 0;

    buf_add_str(out, "WITH ");
    if (all || t->source == FROM_REQUESTS) {
        buf_add_str(out, all ? "1" : "0");
    } else {
        sql_tangled(s, out);
    }
    buf_add_str(out, " AS tangled SELECT DISTINCT ");
    sql_rank(t, q, out);
    buf_add_str(out, ", team, " SQL_TRACE " AS seed");
    sql_from(s, t->source == FROM_RECORDS ? ROW_TRACE - 1 : ROW_TRACE, out);
    if (q->split_us > 0) {
        sql_remainder(s, q->split_us, out);
    } else if (all && t->driver != NULL) {
        buf_add_str(out, " AND ");
        sql_predicate(t->driver, true, out);
    } else {
        sql_period(t, out);
    }
    for (size_t i = 0; i < t->n_local && !all; i++) {
        buf_add_str(out, " AND (tangled OR ");
        sql_predicate(t->terms[i], true, out);
        buf_add_u8(out, ')');
    }
    if (q->after != NULL) {
        buf_printf(out, " AND (ranked, place, team, seed) > (%" PRIu64 ", %" PRIu64 ", ",
                   q->after->is_ranked, q->after->lead);
        sql_text(q->after->team, out);
        buf_add_str(out, ", ");
        sql_text(q->after->trace, out);
        buf_add_u8(out, ')');
    }
    buf_printf(out, " ORDER BY ranked, place, team, seed LIMIT %zu FORMAT RowBinary", q->limit);
}

static void sql_in_order(size_t offset, struct buf *out)
{
    buf_printf(
        out, " ORDER BY " SQL_KEY " LIMIT 1 BY " SQL_KEY " LIMIT %zu, 1000000000 FORMAT RowBinary",
        offset);
}

void sql_query_traces(const struct sql_scope *s, const struct buf *traces, row_tags tags,
                      size_t offset, struct buf *out)
{
    const struct slice *v = (const struct slice *)(const void *)traces->p;

    for (size_t i = 0; i < traces->n / sizeof *v; i++) {
        buf_add_str(out, i == 0 ? "WITH (" : ", ");
        sql_text(v[i], out);
    }
    buf_add_str(out, ") AS wanted ");
    sql_select(tags, out);
    sql_from(s, ROW_TRACE, out);
    buf_add_str(out, " AND (trace IN wanted OR (trace = '' AND id IN wanted))");
    sql_in_order(offset, out);
}

void sql_query_partners(const struct sql_scope *s, struct slice rows, uint64_t since_us,
                        uint64_t until_us, row_tags tags, size_t offset, struct buf *out)
{
    struct strmap listed;
    struct slice bytes;
    struct row r;

    sql_select(tags, out);
    sql_from(s, ROW_EMBEDDING, out);
    buf_printf(out,
               " AND kind != %d AND seen_us BETWEEN %" PRIu64 " AND %" PRIu64
               " AND (kind = 0, input_tokens, output_tokens) IN ((2, 0, 0)",
               ROW_SPAN, since_us, until_us);
    strmap_init(&listed);
    while (row_next(&rows, &bytes) == 1 && row_read(bytes, &r) == 0) {
        const uint64_t v[] = {r.kind != ROW_REQUEST, r.input_tokens, r.output_tokens};

        if (v[1] > 0 && strmap_put(&listed, slice_of((const char *)v, sizeof v), out) == NULL) {
            buf_printf(out, ", (%" PRIu64 ", %" PRIu64 ", %" PRIu64 ")", v[0], v[1], v[2]);
        }
    }
    strmap_deinit(&listed);
    buf_add_u8(out, ')');
    sql_in_order(offset, out);
}
