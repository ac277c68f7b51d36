#include "node/telemetry/clickhouse/sql_filter.h"

#include <inttypes.h>

#include "node/telemetry/clickhouse/sql.h"
#include "node/telemetry/clickhouse/sql_readable.h"
#include "node/telemetry/model/joined.h"

/* The entry `x` of a list as operand_mixed() reads it, or NULL. */
#define SQL_MIXED_NUMBER                                            \
    "toDecimal128OrNull(multiIf(x = 'true', '1', x = 'false', '0'," \
    " match(x, '^-?[0-9]+([.][0-9]+)?([eE][-+]?[0-9]+)?$'), x, 'none'), 12)"

static const char *const sql_symbols[] = {"<", "<=", ">", ">="};

/* --- rows --- */

void sql_filter_from(const struct sql_scope *s, const char *table, struct buf *out)
{
    buf_printf(out, " FROM %s WHERE expires > now() AND seen_us BETWEEN %" PRIu64 " AND %" PRIu64,
               table, s->first_us, s->last_us);
    if (!s->all_teams) {
        buf_add_str(out, " AND team = ");
        sql_text(s->team, out);
    }
}

void sql_filter_items(const struct sql_scope *s, bool with_marks, struct buf *out)
{
    if (s->view == SQL_STORED) {
        sql_filter_from(s, SQL_TABLE " FINAL", out);
        buf_printf(out, " AND kind <= %d", (int)s->statement->kind);
    } else {
        sql_filter_from(s, SQL_ITEMS_TABLE " FINAL", out);
        buf_printf(out, " AND NOT gone AND item_class IN (" SQL_REQUEST ", %s%s)",
                   s->view == SQL_TRACES ? SQL_SUMMARY : SQL_RECORD,
                   with_marks ? ", " SQL_MARK : "");
    }
}

/* A request is a trace of its own also if no other request names its trace. */
void sql_filter_tangled(const struct sql_scope *s, struct buf *out)
{
    buf_add_str(out, "(item_class = " SQL_MARK);
    if (s->view == SQL_TRACES || s->statement->needs.needs_trace) {
        buf_add_str(out,
                    " OR item_class = " SQL_REQUEST " AND (team, trace) IN (SELECT team, trace");
        sql_filter_from(s, SQL_ITEMS_TABLE, out);
        buf_add_str(out, " AND item_class = " SQL_REQUEST
                         " AND trace != '' GROUP BY team, trace HAVING min(item) != max(item))");
    }
    buf_add_u8(out, ')');
}

/* --- terms --- */

/* A term on a list tests each entry, which is named `x`. */
static void sql_subject(const struct sql_scope *s, const struct predicate *p, struct buf *out)
{
    if (sql_operand_is_list(&p->operand)) {
        buf_add_u8(out, 'x');
    } else {
        sql_operand(s, &p->operand, out);
    }
}

struct sql_term {
    const struct sql_scope *scope;
    const struct predicate *predicate;
    struct buf *out;
};

static void sql_call(const struct sql_term *t, const char *before, const char *between,
                     struct slice text, const char *after)
{
    buf_add_str(t->out, before);
    sql_subject(t->scope, t->predicate, t->out);
    buf_add_str(t->out, between);
    sql_text(text, t->out);
    buf_add_str(t->out, after);
}

static void sql_number_term(const struct sql_scope *s, const struct predicate *p, struct buf *out)
{
    char number[AMOUNT_TEXT_BYTES];

    buf_add_str(out, "toInt128(");
    sql_operand(s, &p->operand, out);
    if (p->op == PREDICATE_EXISTS) {
        buf_add_str(out, ") != 0");
    } else if (p->op != PREDICATE_IN) {
        buf_printf(out, ") %s toInt128('%s')", sql_symbols[p->op - PREDICATE_LT],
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

static void sql_like(const struct sql_term *t)
{
    const struct predicate *p = t->predicate;

    if (p->n_values == 1) {
        sql_call(t, "", " = ", p->values->text, "");
        return;
    }
    sql_call(t, "", " != ", SLICE(""), "");
    for (size_t i = 0; i < p->n_values; i++) {
        const char *inner = i + 1 == p->n_values ? " AND endsWith(" : " AND 0 < position(";

        if (p->values[i].text.n > 0) {
            sql_call(t, i == 0 ? " AND startsWith(" : inner, ", ", p->values[i].text, ")");
        }
    }
}

/* The values are ordered, with the numbers first. */
static void sql_in(const struct sql_term *t)
{
    const struct predicate *p = t->predicate;
    char number[AMOUNT_TEXT_BYTES];
    size_t i = 0;

    for (; i < p->n_values && p->values[i].type == VALUE_NUMBER; i++) {
        buf_printf(t->out, "%stoDecimal128OrZero('%s', 12)", i == 0 ? "has([" : ", ",
                   amount_text(p->values[i].number, OPERAND_DECIMALS, number));
    }
    buf_add_str(t->out, i > 0 ? "], " SQL_MIXED_NUMBER ")" : "0");
    for (const size_t first = i; i < p->n_values; i++) {
        if (i == first) {
            sql_call(t, " OR ", " IN (", p->values[i].text, "");
        } else {
            buf_add_str(t->out, ", ");
            sql_text(p->values[i].text, t->out);
        }
        buf_add_str(t->out, i + 1 == p->n_values ? ")" : "");
    }
}

static void sql_text_term(const struct sql_term *t)
{
    const struct predicate *p = t->predicate;
    char number[AMOUNT_TEXT_BYTES];

    if (p->op == PREDICATE_LIKE) {
        sql_like(t);
    } else if (p->op == PREDICATE_ICONTAINS && p->values->text.n > 0) {
        sql_call(t, "position(lower(", "), ", p->values->text, ") > 0");
    } else if (p->op == PREDICATE_IN) {
        sql_in(t);
    } else if (p->op >= PREDICATE_LT && p->op <= PREDICATE_GTE) {
        buf_printf(t->out, "ifNull(" SQL_MIXED_NUMBER " %s toDecimal128OrZero('%s', 12), 0)",
                   sql_symbols[p->op - PREDICATE_LT],
                   amount_text(p->values->number, OPERAND_DECIMALS, number));
    } else {
        sql_call(t, "", " != ", SLICE(""), "");
    }
}

/* One match() for a whole row is several times as fast as one for each column. It can also match
 * across two columns, but a search in all of them is never exact, so the node checks the result. */
static void sql_search_term(const struct sql_scope *s, const struct predicate *p, struct buf *out)
{
    if (!sql_readable_takes(predicate_needle(p))) {
        buf_add_u8(out, '1');
        return;
    }
    buf_add_str(out, "match(");
    if (p->operand.field->how == HOW_SEARCH) {
        sql_texts(out);
    } else {
        sql_operand(s, &p->operand, out);
    }
    buf_add_str(out, ", ");
    sql_readable(predicate_needle(p),
                 p->op == PREDICATE_LIKE ? READABLE_SAME_CASE : READABLE_ANY_CASE, out);
    buf_add_u8(out, ')');
}

/* Records lack content, so they pass if a stored row of their trace does, or one of its requests.
 * The join finds both in one scan, and holds only the hits in memory. */
static void sql_sieve(const struct sql_scope *s, const struct predicate *p, struct buf *out)
{
    struct sql_scope stored = *s;

    stored.view = SQL_STORED;
    buf_add_str(out, "(team, " SQL_TRACE ") IN (SELECT hit_team, "
                     "arrayJoin([hit_trace, ifNull(call_trace, '')]) "
                     "FROM (SELECT team, request_id, " SQL_TRACE " AS call_trace");
    sql_filter_from(s, SQL_JOINED_TABLE, out);
    buf_add_str(out,
                " AND request_id != '') AS calls ALL RIGHT JOIN (SELECT DISTINCT team AS hit_team, "
                "if(kind = 0, id, '') AS hit_id, " SQL_TRACE " AS hit_trace");
    sql_filter_from(s, SQL_TABLE, out);
    buf_printf(out, " AND kind <= %d AND ", ROW_TRACE);
    sql_filter_term(&stored, p, out);
    buf_add_str(out, ") AS hits ON calls.team = hits.hit_team AND calls.request_id = hits.hit_id)");
}

/* Of a trace's records, those with the lowest of these may be its root; see summary_root(). */
#define SQL_ROOT_RANK "multiIf(parent = '', 0, bitAnd(joined, 2) != 0, 1, 2)"
_Static_assert(JOINED_ORPHAN == 2 && JOINED_ABRIDGED == 32, "The statements have these numbers.");

static void sql_current_records(const struct sql_scope *s, struct buf *out)
{
    sql_filter_from(s, SQL_ITEMS_TABLE " FINAL", out);
    buf_add_str(out, " AND NOT gone AND item_class = " SQL_RECORD);
}

/* A trace has the texts of its summary, of its own row, and of its root and that root's request.
 * Hits in other spans must not pass, or the node would read all their traces in vain. Only the
 * messages that an abridged summary lacks can be in any span. The first digit of a key tells
 * whether it stands for a request that has joined no trace. */
static void sql_trace_sieve(const struct sql_scope *s, const struct predicate *p, struct buf *out)
{
    struct sql_scope stored = *s;

    stored.view = SQL_STORED;
    buf_add_str(out, "(team, concat(if(kind = 0, '1', '0'), " SQL_TRACE ")) IN (SELECT hit_team, "
                     "arrayJoin([hit_key, ifNull(root_key, '')]) FROM (SELECT team AS root_team, "
                     "arrayJoin([request_id, concat(" SQL_TRACE ", '/', id)]) AS root_id, "
                     "concat('0', " SQL_TRACE ") AS root_key");
    sql_current_records(s, out);
    buf_add_str(out, " AND (team, trace, " SQL_ROOT_RANK
                     ") IN (SELECT team, trace, min(" SQL_ROOT_RANK ")");
    sql_current_records(s, out);
    buf_printf(out,
               " GROUP BY team, trace)) AS roots ALL RIGHT JOIN (SELECT DISTINCT team AS hit_team, "
               "if(kind = 0, id, concat(" SQL_TRACE ", '/', id)) AS hit_id, "
               "multiIf(kind = 0, concat('1', " SQL_TRACE "), kind >= %d OR trace_meta != '' AND "
               "(team, trace) IN (SELECT team, trace",
               ROW_TRACE);
    sql_filter_from(s, SQL_ITEMS_TABLE, out);
    buf_add_str(out, " AND item_class = " SQL_SUMMARY " AND bitAnd(joined, 32) != 0), "
                     "concat('0', " SQL_TRACE "), '') AS hit_key");
    sql_filter_from(s, SQL_BOTH_TABLES, out);
    buf_printf(out, " AND (kind <= %d OR kind = %d) AND ", ROW_TRACE, JOINED_SUMMARY);
    sql_filter_term(&stored, p, out);
    buf_add_str(out,
                ") AS hits ON roots.root_team = hits.hit_team AND roots.root_id = hits.hit_id)");
}

static void sql_leaf(const struct sql_scope *s, const struct predicate *p, struct buf *out)
{
    const struct operand *o = &p->operand;

    if (s->view != SQL_STORED && joined_is_sieve(p)) {
        (s->view == SQL_TRACES ? sql_trace_sieve : sql_sieve)(s, p, out);
    } else if (s->view == SQL_STORED && !o->of_trace &&
               (o->field->how == HOW_SEARCH || predicate_needle(p).n > 0)) {
        sql_search_term(s, p, out);
    } else if (!sql_operand_exists(s, o)) {
        buf_add_u8(out, '1');
    } else if (operand_is_number(o)) {
        sql_number_term(s, p, out);
    } else if (sql_operand_is_list(o)) {
        buf_add_str(out, "arrayExists(x -> ");
        sql_text_term(&(struct sql_term){s, p, out});
        buf_add_str(out, ", ");
        sql_operand(s, o, out);
        buf_add_u8(out, ')');
    } else {
        sql_text_term(&(struct sql_term){s, p, out});
    }
}

/* --- trees --- */

static struct sql_scope sql_members(const struct sql_scope *s)
{
    struct sql_scope members = *s;

    members.view = SQL_RECORDS;
    return members;
}

/* The parts of a pattern may overlap or be out of order in what sql_like() lets pass. */
static bool sql_leaf_is_exact(const struct sql_scope *s, const struct predicate *p)
{
    size_t n_parts = 0;

    for (size_t i = 0; p->op == PREDICATE_LIKE && i < p->n_values; i++) {
        n_parts += p->values[i].text.n > 0;
    }
    return n_parts <= 1 && sql_operand_exists(s, &p->operand) &&
           (predicate_needle(p).n == 0 || sql_readable_takes(predicate_needle(p)));
}

bool sql_filter_is_exact(const struct sql_scope *s, const struct predicate *p)
{
    const struct sql_scope inner = p->op == PREDICATE_ANY ? sql_members(s) : *s;
    bool is = p->op <= PREDICATE_ANY || sql_leaf_is_exact(s, p);

    for (const struct predicate *c = p->first; c != NULL && is; c = c->next) {
        is = sql_filter_is_exact(&inner, c);
    }
    return is;
}

/* With @widens, writes a condition that is true at least where @p is; otherwise at most there. */
static void sql_predicate(const struct sql_scope *s, const struct predicate *p, bool widens,
                          struct buf *out)
{
    const struct sql_scope members = sql_members(s);

    buf_add_u8(out, '(');
    if (p->op == PREDICATE_AND || p->op == PREDICATE_OR) {
        buf_add_str(out, p->op == PREDICATE_AND ? "1" : "0");
        for (const struct predicate *c = p->first; c != NULL; c = c->next) {
            buf_add_str(out, p->op == PREDICATE_AND ? " AND " : " OR ");
            sql_predicate(s, c, widens, out);
        }
    } else if (p->op == PREDICATE_NOT) {
        buf_add_str(out, "NOT ");
        sql_predicate(s, p->first, !widens, out);
    } else if (p->op == PREDICATE_ANY) {
        buf_add_str(out, "(team, " SQL_TRACE ") IN (SELECT team, " SQL_TRACE);
        sql_filter_items(&members, false, out);
        buf_add_str(out, " AND ");
        sql_predicate(&members, p->first, widens, out);
        buf_add_u8(out, ')');
    } else if ((p->op == PREDICATE_IN && p->n_values == 0) ||
               (!widens && !sql_leaf_is_exact(s, p))) {
        buf_add_u8(out, '0');
    } else {
        sql_leaf(s, p, out);
    }
    buf_add_u8(out, ')');
}

void sql_filter_term(const struct sql_scope *s, const struct predicate *p, struct buf *out)
{
    sql_predicate(s, p, true, out);
}

void sql_filter_period(const struct statement *s, struct buf *out)
{
    if (s->since_us > 0) {
        buf_printf(out, " AND " SQL_START " >= %" PRIu64, s->since_us);
    }
    if (s->until_us < UINT64_MAX) {
        buf_printf(out, " AND " SQL_START " < %" PRIu64, s->until_us);
    }
}

void sql_filter_terms(const struct sql_scope *s, struct buf *out)
{
    const struct statement *t = s->statement;
    const bool of_owners = (t->source & FROM_OWNERS) != 0;

    for (size_t i = 0; i < (of_owners ? t->driver != NULL : t->n_terms); i++) {
        buf_add_str(out, " AND ");
        sql_filter_term(s, of_owners ? t->driver : t->terms[i], out);
    }
}
