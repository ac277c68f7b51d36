#include "node/telemetry/clickhouse/sql_operand.h"

#include "node/telemetry/clickhouse/sql.h"
#include "node/telemetry/model/joined.h"

#define SQL_PATH_DOTS_MAX 4 /* Each dot doubles the ways to read a path. */
#define SQL_NAME          "multiIf(trace_name != '', trace_name, name != '', name, model_asked)"
#define SQL_IS_CALL       "bitAnd(joined, 1) != 0"

_Static_assert(ROW_JOINED == 64 && JOINED_CALL == 1 && JOINED_TRACE_USER == 8 &&
                   JOINED_TRACE_SESSION == 16,
               "The formulas name these numbers.");

bool sql_operand_exists(const struct sql_scope *s, const struct operand *o)
{
    size_t n_dots = 0;

    for (size_t i = 0; i < o->key.n; i++) {
        n_dots += o->key.p[i] == '.';
    }
    return n_dots <= SQL_PATH_DOTS_MAX && o->field->how != HOW_SEARCH &&
           (s->view == SQL_STORED ? operand_is_local(o) : joined_has_operand(o));
}

static void sql_flag(unsigned flag, struct buf *out)
{
    buf_printf(out, "(bitAnd(flags, %u) != 0)", flag);
}

/* A request that is a trace of its own has the fields that summary_make() would give it. */
static void sql_member(const struct sql_scope *s, const struct operand *o, struct buf *out)
{
    const unsigned tag = o->field->tag;
    const bool is_trace = o->of_trace || s->view == SQL_TRACES;

    if (tag == QUERY_TAG_id && s->view != SQL_STORED && (is_trace || !s->as_span)) {
        buf_add_str(out, is_trace ? SQL_TRACE : "if(" SQL_IS_CALL ", request_id, id)");
        return;
    }
    buf_add_str(out, is_trace ? "if(kind = 0, " : "");
    if (is_trace && tag == QUERY_TAG_name) {
        buf_add_str(out, SQL_NAME);
    } else {
        sql_field(tag, out);
    }
    if (o->of_trace) {
        buf_printf(out, ", splitByChar('\\xff', of_trace)[%zu])", joined_trace_index(tag) + 1);
    } else if (is_trace) {
        buf_add_str(out, ", ");
        sql_field(tag, out);
        buf_add_u8(out, ')');
    }
}

static void sql_kind(const struct sql_scope *s, bool as_type, struct buf *out)
{
    const char *kind = s->as_span ? "(kind % 64)" : "if(" SQL_IS_CALL ", 0, kind % 64)";

    if (as_type) {
        buf_add_str(out, "multiIf(rpc_method != '', 'tool', ");
        sql_flag(ROW_CHAIN, out);
        buf_printf(out, ", 'chain', %s = 0 AND ", kind);
        sql_flag(ROW_EMBEDS, out);
        buf_printf(out, ", 'embedding', %s = 0 AND model = '' AND model_asked = '', 'span', ",
                   kind);
    }
    for (unsigned i = 0; i < ROW_TRACE; i++) {
        buf_printf(out, "%s'%s'", i == 0 ? "[" : ", ",
                   row_kind_text(as_type && i == ROW_REQUEST ? ROW_GENERATION : i));
    }
    buf_printf(out, "][%s + 1]%s", kind, as_type ? ")" : "");
}

/* --- JSON --- */

/* Writes the keys of the path, with a new one at each dot that has a bit in @splits. */
static void sql_path(struct slice path, unsigned splits, struct buf *out)
{
    size_t from = 0;

    for (size_t i = 0; i <= path.n; i++) {
        if (i == path.n || (path.p[i] == '.' && (splits & 1) != 0)) {
            buf_add_str(out, ", ");
            sql_text(slice_of(path.p + from, i - from), out);
            from = i + 1;
        }
        splits >>= i < path.n && path.p[i] == '.';
    }
}

/* Writes the value at the operand's path. As in operand.c, longer keys come first. ClickHouse
 * spells 1.0 as 1, so a number is looked up again in the text. */
static void sql_json_at(const struct sql_scope *s, const struct operand *o, struct buf *out)
{
    unsigned n_dots = 0;
    struct slice last = o->key;

    for (size_t dot; (dot = slice_find(last, '.')) < last.n; n_dots++) {
        last = slice_of(last.p + dot + 1, last.n - dot - 1);
    }
    buf_add_str(out, "arrayMap((raw, spelled) -> if(ifNull(toFloat64OrNull(raw) = "
                     "toFloat64OrNull(spelled), 0), spelled, raw),"
                     " [arrayFirst(one -> one != '', [");
    for (unsigned i = 0; i < 1u << n_dots; i++) {
        unsigned splits = 0;

        for (unsigned bit = 0; bit < n_dots; bit++) {
            splits |= (i >> (n_dots - 1 - bit) & 1) << bit;
        }
        buf_add_str(out, i == 0 ? "JSONExtractRaw(" : ", JSONExtractRaw(");
        sql_member(s, o, out);
        sql_path(o->key, splits, out);
        buf_add_u8(out, ')');
    }
    buf_add_str(out, "])], [extract(splitByString(concat(");
    sql_text(last, out);
    buf_add_str(out, ", '\":'), ");
    sql_member(s, o, out);
    buf_add_str(out, ")[2], '^ *(-?[0-9][-+.0-9eE]*)')])");
}

static void sql_json_values(const struct sql_scope *s, const struct operand *o, struct buf *out)
{
    buf_add_str(out, "arrayFilter(one -> one != '', ");
    if (o->field->how == HOW_KEYS) {
        buf_add_str(out, "JSONExtractKeys(");
        sql_member(s, o, out);
        buf_add_str(out, "))");
        return;
    }
    buf_add_str(out, "arrayMap(one -> multiIf(startsWith(one, '\"'), JSONExtractString(one), one = "
                     "'null', '', one),"
                     " arrayFlatten(arrayMap(one -> if(startsWith(one, '['), "
                     "JSONExtractArrayRaw(one), [one]), ");
    if (o->field->how == HOW_PATH) {
        sql_json_at(s, o, out);
    } else {
        buf_add_u8(out, '[');
        sql_member(s, o, out);
        buf_add_u8(out, ']');
    }
    buf_add_str(out, "))))");
}

/* --- fields --- */

static const char *sql_formula(const struct operand_field *f)
{
    switch ((int)f->how) {
    case HOW_TRACE:
        return "if(trace != '' OR kind != 0, trace, id)";
    case HOW_OWN:
        return f->tag == QUERY_TAG_user ? "if(bitAnd(joined, 8) = 0, `user`, '')"
                                        : "if(bitAnd(joined, 16) = 0, session, '')";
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
        return SQL_GATEWAY_COST;
    case HOW_GATEWAY_CHARGED:
        return "toUInt64(" SQL_GATEWAY_COST " + markup_pusd)";
    case HOW_LIST_COST:
        return SQL_LIST_COST;
    case HOW_CHARGED:
        return SQL_CHARGED;
    case HOW_TRACED_COST:
        return "toUInt64(" SQL_COST " - " SQL_GATEWAY_COST ")";
    case HOW_CACHE_SAVINGS:
        return "toUInt64(saved_pusd - saved_markup_pusd)";
    case HOW_CACHE_LOSS:
        return "toUInt64(`position` - miss_markup_pusd)";
    case HOW_PAID_TWICE:
        return "toUInt64(twice_pusd - twice_markup_pusd)";
    case HOW_END:
        return "(" SQL_START " + total_us)";
    case HOW_HOUR:
        return "toUInt64(seen_us - seen_us % 3600000000)";
    case HOW_DAY:
        return "toUInt64(seen_us - seen_us % 86400000000)";
    case HOW_ROOT:
        return "(parent = '')";
    case HOW_ORPHAN:
        return "if(kind = 0, parent != '', bitAnd(joined, 2) != 0)";
    case HOW_TRACES:
        return SQL_N_TRACES;
    case HOW_SPANS:
        return SQL_SPANS;
    case HOW_ERRORS:
        return SQL_ERRORS;
    default:
        return f->tag == QUERY_TAG_at_us ? SQL_START : NULL;
    }
}

static unsigned sql_flag_of(enum operand_how how)
{
    switch ((int)how) {
    case HOW_STREAM:
        return ROW_STREAM;
    case HOW_PUBLIC:
        return ROW_PUBLIC;
    case HOW_CALLED:
        return ROW_CALLED;
    case HOW_FAILED:
        return ROW_FAILED;
    case HOW_UNPRICED:
        return ROW_UNPRICED;
    case HOW_USER_INFERRED:
        return ROW_USER_COUNTED;
    case HOW_CACHE_HIT:
        return ROW_CACHE_HIT;
    default:
        return 0;
    }
}

void sql_operand(const struct sql_scope *s, const struct operand *o, struct buf *out)
{
    const enum operand_how how = o->field->how;

    if (sql_formula(o->field) != NULL) {
        buf_add_str(out, sql_formula(o->field));
    } else if (sql_flag_of(how) != 0) {
        sql_flag(sql_flag_of(how), out);
    } else if (operand_mark(o) != 0) {
        buf_printf(out, "(bitAnd(marks, %u) != 0)", operand_mark(o));
    } else if (sql_operand_is_list(o)) {
        sql_json_values(s, o, out);
    } else if (how == HOW_KIND || how == HOW_TYPE) {
        sql_kind(s, how == HOW_TYPE, out);
    } else if (how == HOW_ERROR) {
        buf_printf(out, "(n_errors > 0 OR (" SQL_ERROR " AND NOT %s))",
                   o->of_trace || s->view == SQL_TRACES ? "0" : SQL_OWN_CALL);
    } else if (how == HOW_LEVEL) {
        buf_printf(out,
                   "multiIf(n_errors > 0 OR " SQL_ERROR
                   ", 'error', %s, 'default', code != '', 'warning', ",
                   s->view == SQL_TRACES ? "kind = 0" : "0");
        sql_flag(ROW_DEBUG, out);
        buf_add_str(out, ", 'debug', 'default')");
    } else if (how == HOW_UNCHARGED) {
        buf_add_str(out, "(toInt64(markup_pusd) <= 0 AND ");
        sql_flag(ROW_UNPRICED, out);
        buf_add_u8(out, ')');
    } else if (how == HOW_APP_ROOT) {
        buf_add_str(out, "(parent = '' OR ");
        sql_flag(ROW_APP_ROOT, out);
        buf_add_u8(out, ')');
    } else if (how == HOW_ENVIRONMENT) {
        buf_add_str(out, "ifNull(nullIf(");
        sql_member(s, o, out);
        buf_add_str(out, ", ''), 'default')");
    } else {
        sql_member(s, o, out);
    }
}

void sql_operand_counted(const struct sql_scope *s, const struct operand *o, struct buf *out)
{
    const unsigned tag = o->field->tag;

    sql_operand(s, o, out);
    if (s->view != SQL_RECORDS || !operand_is_usage(o)) {
        return;
    }
    if (tag == QUERY_TAG_input_tokens) {
        buf_add_str(out, o->field->how == HOW_TOKENS ? " - repeated_input - repeated_output"
                                                     : " - repeated_input");
    } else if (tag == QUERY_TAG_output_tokens) {
        buf_add_str(out, " - repeated_output");
    } else {
        buf_add_str(out,
                    tag == QUERY_TAG_cached_tokens ? " - repeated_cached" : " - repeated_pusd");
    }
}
