#include "node/telemetry/formats/langfuse/langfuse_query.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/check.h"
#include "base/money.h"
#include "base/text/split.h"
#include "node/telemetry/formats/span.h"
#include "node/telemetry/formats/url_params.h"

#define QUERY_JSON_BYTES_MAX (1u << 20)
#define QUERY_CONDITIONS_MAX 64
#define QUERY_PARAMS_MAX     1000
/* Leaves out the gateway's requests that call neither a model nor a tool, such as a model list. */
#define QUERY_OBSERVED "not (kind=request type=span)"
/* Leaves out the traces that only such requests make up. A trace need not have observations. */
#define QUERY_TRACED "any(" QUERY_OBSERVED ") or spans=0 or name=*"

enum {
    SPANS = LANGFUSE_SPANS,
    TRACES = LANGFUSE_TRACES,
    SESSIONS = LANGFUSE_SESSIONS,
    SCORES = LANGFUSE_SCORES,
    EXPERIMENTS = LANGFUSE_EXPERIMENTS,
    ITEMS = LANGFUSE_ITEMS
};
static const struct langfuse_column query_columns[] = {
#define X(views, name, type, field) {views, name, LANGFUSE_##type, field},
#include "node/telemetry/formats/langfuse/columns.def"
#undef X
};

enum arity { NO_VALUE, ONE_VALUE, ANY_VALUE, EACH_VALUE };
static const struct query_operator {
    const char *name, *op;
    enum arity arity;
    bool negated;
} query_operators[] = {
    {"=", "eq", ONE_VALUE, false},
    {"<>", "eq", ONE_VALUE, true},
    {"!=", "eq", ONE_VALUE, true},
    {"<", "lt", ONE_VALUE, false},
    {"<=", "lte", ONE_VALUE, false},
    {">", "gt", ONE_VALUE, false},
    {">=", "gte", ONE_VALUE, false},
    {"contains", "contains", ONE_VALUE, false},
    {"does not contain", "contains", ONE_VALUE, true},
    {"starts with", "starts_with", ONE_VALUE, false},
    {"ends with", "ends_with", ONE_VALUE, false},
    {"matches", "icontains", ONE_VALUE, false},
    {"any of", "in", ANY_VALUE, false},
    {"none of", "in", ANY_VALUE, true},
    {"all of", "eq", EACH_VALUE, false},
    {"is null", "exists", NO_VALUE, true},
    {"is not null", "exists", NO_VALUE, false},
};

struct condition {
    const struct langfuse_column *column;
    struct slice operator_name, key;
    struct slice *values;
    size_t n;
    bool is_text; /* For a column that has both texts and numbers. */
};

const struct langfuse_column *langfuse_query_column(enum langfuse_view view, struct slice name)
{
    for (size_t i = 0; i < ARRAY_LEN(query_columns); i++) {
        const struct langfuse_column *c = &query_columns[i];
        if ((c->views & view) != 0 && slice_eq(name, slice_str(c->name))) {
            return c;
        }
    }
    return NULL;
}

struct slice langfuse_query_field(const struct langfuse_column *c)
{
    return slice_of(c->field, slice_find(slice_str(c->field), '|'));
}

void langfuse_query_fail(struct langfuse_query *q, const char *fmt, ...)
{
    va_list args;

    if (q->err.text[0] == 0) {
        va_start(args, fmt);
        (void)vsnprintf(q->err.text, sizeof q->err.text, fmt, args);
        va_end(args);
    }
}

/* --- values --- */

static struct slice query_cased(struct langfuse_query *q, struct slice v, char from, char to)
{
    char *text = arena_strdup(q->arena, v);

    for (size_t i = 0; i < v.n; i++) {
        text[i] = text[i] >= from && text[i] < from + 26 ? (char)(text[i] - from + to) : text[i];
    }
    return slice_of(text, v.n);
}

static void query_time(struct langfuse_query *q, const char *name, struct slice text,
                       struct slice *ret)
{
    uint64_t at_us;

    if (!url_params_time(q->arena, text, ret, &at_us)) {
        langfuse_query_fail(q, "%s: expected a time such as 2026-01-31T09:00:00Z.", name);
    }
}

static void query_number(struct langfuse_query *q, const struct langfuse_column *c, struct slice v)
{
    const bool is_duration = c->type == LANGFUSE_DURATION;
    char text[AMOUNT_TEXT_BYTES];
    i128 number = 0;

    if (amount_parse_number(v, is_duration ? q->duration_decimals : 12, &number) != 0) {
        langfuse_query_fail(q, "%s: expected a number.", c->name);
    }
    (void)amount_text(number, is_duration ? 0 : 12, text);
    jsonw_raw(&q->w, slice_str(text));
}

static bool query_is_boolean(struct slice v)
{
    return slice_ieq(v, SLICE("true")) || slice_ieq(v, SLICE("false"));
}

static void query_boolean(struct langfuse_query *q, const struct langfuse_column *c, struct slice v)
{
    const bool yes = slice_ieq(v, SLICE("true"));

    if (!query_is_boolean(v)) {
        langfuse_query_fail(q, "%s: expected true or false.", c->name);
    }
    if (c->type == LANGFUSE_BOOL) {
        jsonw_bool(&q->w, yes);
    } else {
        jsonw_u64(&q->w, yes);
    }
}

static void query_value(struct langfuse_query *q, const struct condition *k, struct slice v)
{
    const struct langfuse_column *c = k->column;

    switch (c->type) {
    case LANGFUSE_WORD:
        jsonw_slice(&q->w, query_cased(q, v, 'A', 'a'));
        break;
    case LANGFUSE_UPPER:
        jsonw_slice(&q->w, query_cased(q, v, 'a', 'A'));
        break;
    case LANGFUSE_TIME:
        query_time(q, c->name, v, &v);
        jsonw_slice(&q->w, v);
        break;
    case LANGFUSE_TEXT:
    case LANGFUSE_LIST:
        jsonw_slice(&q->w, v);
        break;
    case LANGFUSE_BOOL:
    case LANGFUSE_FLAG:
        query_boolean(q, c, v);
        break;
    case LANGFUSE_NUMBER:
    case LANGFUSE_DURATION:
    case LANGFUSE_AMOUNT:
        query_number(q, c, v);
        break;
    case LANGFUSE_VALUE:
    case LANGFUSE_OBJECT:
    case LANGFUSE_SCORE:
        if (k->is_text || (c->type == LANGFUSE_OBJECT && query_is_boolean(v))) {
            jsonw_slice(&q->w, v);
        } else if (query_is_boolean(v)) {
            query_boolean(q, c, v);
        } else {
            query_number(q, c, v);
        }
        break;
    }
}

/* --- terms --- */

static void query_open(struct langfuse_query *q, const char *connective)
{
    jsonw_obj(&q->w);
    jsonw_key(&q->w, connective);
    jsonw_arr(&q->w);
}

static void query_close(struct langfuse_query *q)
{
    jsonw_arr_end(&q->w);
    jsonw_obj_end(&q->w);
}

static void query_compare(struct langfuse_query *q, const struct condition *k, struct slice field,
                          const struct query_operator *o)
{
    const bool is_list = o->arity == ANY_VALUE;

    jsonw_obj(&q->w);
    jsonw_kslice(&q->w, "field", field);
    jsonw_kstr(&q->w, "op", o->op);
    if (o->arity != NO_VALUE) {
        jsonw_key(&q->w, "value");
        if (is_list) {
            jsonw_arr(&q->w);
        }
        for (size_t i = 0; i < k->n; i++) {
            query_value(q, k, k->values[i]);
        }
        if (is_list) {
            jsonw_arr_end(&q->w);
        }
    }
    jsonw_obj_end(&q->w);
}

static void query_term(struct langfuse_query *q, const struct condition *k,
                       const struct query_operator *o)
{
    const struct slice field = langfuse_query_field(k->column);
    const char *other = k->column->field + field.n;

    if (k->column->type >= LANGFUSE_OBJECT) {
        query_compare(q, k,
                      slice_str(arena_printf(q->arena, "%s.%.*s", field.p, SLICE_FMT(k->key))), o);
    } else if (*other == 0) {
        query_compare(q, k, field, o);
    } else {
        query_open(q, "or");
        query_compare(q, k, field, o);
        query_open(q, "and");
        jsonw_str(&q->w, arena_printf(q->arena, "not %.*s=*", SLICE_FMT(field)));
        query_compare(q, k, slice_str(other + 1), o);
        query_close(q);
        query_close(q);
    }
}

static const struct query_operator *query_operator(const struct condition *k)
{
    /* Only input and output match without regard to case. */
    const bool is_exact =
        k->column->type == LANGFUSE_OBJECT && slice_eq(k->operator_name, SLICE("matches"));

    for (size_t i = 0; i < ARRAY_LEN(query_operators); i++) {
        if (slice_eq(is_exact ? SLICE("contains") : k->operator_name,
                     slice_str(query_operators[i].name))) {
            return &query_operators[i];
        }
    }
    return NULL;
}

static void query_add(struct langfuse_query *q, const struct condition *k)
{
    const struct query_operator *o = query_operator(k);
    struct condition one = *k;

    if (o == NULL) {
        langfuse_query_fail(q, "%s: the operator \"%.*s\" is not supported.", k->column->name,
                            SLICE_FMT(k->operator_name));
    } else if (k->column->type >= LANGFUSE_OBJECT &&
               (k->key.n == 0 || slice_find(k->key, 0) < k->key.n)) {
        langfuse_query_fail(q, "%s: needs a filter with a key.", k->column->name);
    } else if (o->arity == ONE_VALUE && k->n != 1) {
        langfuse_query_fail(q, "%s: expected one value.", k->column->name);
    } else if (o->arity == EACH_VALUE) {
        for (one.n = 1; one.values < k->values + k->n; one.values++) {
            query_term(q, &one, o);
        }
    } else if (o->negated) {
        jsonw_obj(&q->w);
        jsonw_key(&q->w, "not");
        query_term(q, k, o);
        jsonw_obj_end(&q->w);
    } else {
        query_term(q, k, o);
    }
}

void langfuse_query_text(struct langfuse_query *q, const char *filter)
{
    jsonw_str(&q->w, filter);
}

void langfuse_query_is(struct langfuse_query *q, const char *field, struct slice value)
{
    jsonw_obj(&q->w);
    jsonw_kstr(&q->w, "field", field);
    jsonw_kstr(&q->w, "op", "eq");
    jsonw_kslice(&q->w, "value", value);
    jsonw_obj_end(&q->w);
}

void langfuse_query_in(struct langfuse_query *q, const char *field, const struct slice *values,
                       size_t n)
{
    jsonw_obj(&q->w);
    jsonw_kstr(&q->w, "field", field);
    jsonw_kstr(&q->w, "op", "in");
    jsonw_key(&q->w, "value");
    jsonw_arr(&q->w);
    for (size_t i = 0; i < n; i++) {
        jsonw_slice(&q->w, values[i]);
    }
    jsonw_arr_end(&q->w);
    jsonw_obj_end(&q->w);
}

/* --- the `filter` parameter --- */

static void query_take(struct langfuse_query *q, struct condition *k, yyjson_val *v)
{
    if (yyjson_is_bool(v)) {
        k->values[k->n++] = yyjson_is_true(v) ? SLICE("true") : SLICE("false");
    } else if (yyjson_is_str(v) || yyjson_is_raw(v)) {
        k->values[k->n++] = yyjson_is_str(v) ? json_slice(v) : span_number(v);
    } else if (v != NULL && !yyjson_is_null(v)) {
        langfuse_query_fail(q, "%s: expected a string, a number or a boolean.", k->column->name);
    }
}

static void query_condition(struct langfuse_query *q, yyjson_val *object)
{
    const struct slice name = json_slice(yyjson_obj_get(object, "column"));
    const struct slice type = json_slice(yyjson_obj_get(object, "type"));
    yyjson_val *value = yyjson_obj_get(object, "value"), *one;
    struct condition k = {
        .column = langfuse_query_column(q->view, name),
        .operator_name = json_slice(yyjson_obj_get(object, "operator")),
        .key = json_slice(yyjson_obj_get(object, "key")),
        .values = arena_alloc(q->arena, (yyjson_arr_size(value) + 1) * sizeof *k.values),
        .is_text = yyjson_is_str(yyjson_is_arr(value) ? yyjson_arr_get_first(value) : value) &&
                   !slice_starts(type, SLICE("number"))};
    size_t i, n;

    if (k.column == NULL) {
        langfuse_query_fail(q, "filter: the column \"%.*s\" is not supported here.",
                            SLICE_FMT(name));
        return;
    }
    if (!yyjson_is_arr(value)) {
        query_take(q, &k, value);
    }
    yyjson_arr_foreach(value, i, n, one)
    {
        query_take(q, &k, one);
    }
    q->filtered =
        slice_str(arena_printf(q->arena, "%.*s %s", SLICE_FMT(q->filtered), k.column->name));
    query_add(q, &k);
}

void langfuse_query_conditions(struct langfuse_query *q, yyjson_val *list)
{
    yyjson_val *one;
    size_t i, n;

    if (!yyjson_is_arr(list) || yyjson_arr_size(list) > QUERY_CONDITIONS_MAX) {
        langfuse_query_fail(q, "filter: expected a JSON array of at most %d conditions.",
                            QUERY_CONDITIONS_MAX);
        return;
    }
    yyjson_arr_foreach(list, i, n, one)
    {
        query_condition(q, one);
    }
}

static void query_filter(struct langfuse_query *q, struct slice json)
{
    yyjson_doc *doc = NULL;
    const int rv = json_parse_raw_numbers(json, &doc, NULL);

    langfuse_query_conditions(q, rv == 0 ? yyjson_doc_get_root(doc) : NULL);
    if (rv == 0) {
        yyjson_doc_free(doc);
    }
}

/* --- the other parameters --- */

/* A text with commas also stands for itself, because a name may contain one. */
static void query_split(struct langfuse_query *q, struct condition *k)
{
    const bool keeps_whole = k->column->type == LANGFUSE_TEXT;
    const struct condition given = *k;
    size_t room = 1;

    for (size_t i = 0; i < given.n; i++) {
        room += given.values[i].n + 2;
    }
    k->values = arena_alloc(q->arena, room * sizeof *k->values);
    k->n = 0;
    for (size_t i = 0; i < given.n; i++) {
        struct slice rest = given.values[i];
        if (keeps_whole && slice_find(rest, ',') < rest.n) {
            k->values[k->n++] = rest;
        }
        for (struct slice part; split_next_trimmed(&rest, ',', &part);) {
            k->values[k->n++] = part;
        }
    }
}

/* Returns the column of a parameter that is not simply named after it, and sets its operator. */
static struct slice query_alias(struct slice name, struct condition *k)
{
    static const char *const aliases[][3] = {{"scoreIds", "id", "any of"},
                                             {"valueMin", "value", ">="},
                                             {"valueMax", "value", "<="},
                                             {"tags", "tags", "all of"},
                                             {"traceTags", "traceTags", "all of"}};

    for (size_t i = 0; i < ARRAY_LEN(aliases); i++) {
        if (slice_eq(name, slice_str(aliases[i][0]))) {
            k->operator_name = slice_str(aliases[i][2]);
            return slice_str(aliases[i][1]);
        }
    }
    k->operator_name = SLICE("any of");
    return name;
}

static void query_param(struct langfuse_query *q, const struct url_params *all, struct slice name,
                        bool commas)
{
    const struct slice operator_name = url_params_get(all, SLICE("operator"));
    struct condition k = {.is_text = false};

    k.column = langfuse_query_column(q->view, query_alias(name, &k));
    if (k.column == NULL) {
        langfuse_query_fail(q, "The parameter \"%.*s\" is not supported here.", SLICE_FMT(name));
        return;
    }
    k.n = url_params_all(all, name, q->arena, &k.values);
    if (commas || slice_eq(name, SLICE("scoreIds"))) {
        query_split(q, &k);
    }
    if (slice_eq(name, SLICE("value"))) {
        k.is_text = slice_ieq(url_params_get(all, SLICE("dataType")), SLICE("CATEGORICAL"));
        k.operator_name = operator_name.n > 0 ? operator_name : k.operator_name;
    }
    if (k.n == 1 && slice_eq(k.operator_name, SLICE("any of"))) {
        k.operator_name = SLICE("=");
    }
    if (url_params_is_listed(q->filtered, slice_str(k.column->name))) {
        return;
    }
    if (k.n == 0 && slice_eq(name, SLICE("parentObservationId"))) {
        langfuse_query_text(q, "not parent=*");
    } else if (k.n > 0) {
        query_add(q, &k);
    }
}

static bool query_period(struct langfuse_query *q, const struct url_param *p)
{
    const bool is_from = url_params_is_listed(SLICE("fromTimestamp fromStartTime"), p->name);
    const bool is_to = url_params_is_listed(SLICE("toTimestamp toStartTime"), p->name);

    if ((is_from || is_to) && p->value.n > 0) {
        query_time(q, arena_strdup(q->arena, p->name), p->value, is_from ? &q->since : &q->until);
    }
    return is_from || is_to;
}

void langfuse_query_params(struct langfuse_query *q, struct slice url_query, const char *others,
                           bool commas)
{
    const struct url_params all = url_params_read(url_query, q->arena);
    const struct slice filter = url_params_get(&all, SLICE("filter"));

    if (all.n > QUERY_PARAMS_MAX) {
        langfuse_query_fail(q, "Expected at most %d parameters.", QUERY_PARAMS_MAX);
        return;
    }
    if (filter.n > 0) {
        query_filter(q, filter);
    }
    for (size_t i = 0; i < all.n && q->err.text[0] == 0; i++) {
        const struct url_param *p = &all.v[i];
        const bool is_single = slice_eq(p->name, SLICE("filter")) || query_period(q, p) ||
                               (q->view == LANGFUSE_SCORES && slice_eq(p->name, SLICE("operator")));

        if (is_single && p->is_repeat) {
            langfuse_query_fail(q, "%.*s: may be given only once.", SLICE_FMT(p->name));
        } else if (!is_single && !p->is_repeat &&
                   !url_params_is_listed(slice_str(others), p->name)) {
            query_param(q, &all, p->name, commas);
        }
    }
    if (url_params_get(&all, SLICE("operator")).n > 0 &&
        url_params_get(&all, SLICE("value")).n == 0) {
        langfuse_query_fail(q, "operator: needs a value.");
    }
}

/* --- the whole query --- */

void langfuse_query_begin(struct langfuse_query *q, enum langfuse_view view, struct arena *a)
{
    *q = (struct langfuse_query){
        .arena = a, .view = view, .duration_decimals = 6, .filtered = SLICE("")};
    buf_init(&q->out, QUERY_JSON_BYTES_MAX);
    jsonw_init(&q->w, &q->out);
    jsonw_obj(&q->w);
    jsonw_kstr(&q->w, "from",
               view == LANGFUSE_TRACES     ? "traces"
               : view == LANGFUSE_SESSIONS ? "sessions"
               : view == LANGFUSE_SCORES   ? "scores"
                                           : "records");
    jsonw_key(&q->w, "filter");
    jsonw_arr(&q->w);
    if (view == LANGFUSE_EXPERIMENTS || view == LANGFUSE_ITEMS) {
        langfuse_query_text(q, "experiment=*");
    } else if (view == LANGFUSE_SPANS || view == LANGFUSE_TRACES) {
        langfuse_query_text(q, view == LANGFUSE_SPANS ? QUERY_OBSERVED : QUERY_TRACED);
    }
}

void langfuse_query_members(struct langfuse_query *q)
{
    jsonw_arr_end(&q->w);
    if (q->since.n > 0) {
        jsonw_kslice(&q->w, "since", q->since);
    }
    if (q->until.n > 0) {
        jsonw_kslice(&q->w, "until", q->until);
    }
}

void langfuse_query_words(struct langfuse_query *q, const char *key, const char *words)
{
    struct slice rest = slice_str(words);

    jsonw_key(&q->w, key);
    jsonw_arr(&q->w);
    while (rest.n > 0) {
        const struct slice word = scan_word(&rest);
        if (word.n > 0) {
            jsonw_slice(&q->w, word);
        }
    }
    jsonw_arr_end(&q->w);
}

struct slice langfuse_query_end(struct langfuse_query *q)
{
    struct slice json;

    jsonw_obj_end(&q->w);
    if (q->out.full) {
        langfuse_query_fail(q, "The query is too long.");
    }
    json = q->err.text[0] == 0 ? arena_slice(q->arena, buf_slice(&q->out)) : SLICE("");
    buf_deinit(&q->out);
    return json;
}
