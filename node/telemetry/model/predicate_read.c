/* Builds a filter from JSON, and checks each term against the type of its field. */
#include <stdlib.h>

#include "base/check.h"
#include "node/telemetry/model/predicate.h"

#define SHOWN(s) (int)((s).n < 80 ? (s).n : 80), (s).p
#define TEXTUAL  (1u << OPERAND_TEXT | 1u << OPERAND_TEXTS | 1u << OPERAND_MIXED)
#define ORDERED                                                                                  \
    (1u << OPERAND_MIXED | 1u << OPERAND_COUNT | 1u << OPERAND_DURATION | 1u << OPERAND_AMOUNT | \
     1u << OPERAND_TIME)

static const struct term_op {
    const char *name;
    enum predicate_op op;
    unsigned types;
    bool negates, takes_list;
    bool star_before, star_after;
} term_ops[] = {
    {"eq", PREDICATE_IN, .types = ~0u},
    {"ne", PREDICATE_IN, ~0u, .negates = true},
    {"lt", PREDICATE_LT, .types = ORDERED},
    {"lte", PREDICATE_LTE, .types = ORDERED},
    {"gt", PREDICATE_GT, .types = ORDERED},
    {"gte", PREDICATE_GTE, .types = ORDERED},
    {"in", PREDICATE_IN, ~0u, .takes_list = true},
    {"not_in", PREDICATE_IN, ~0u, .negates = true, .takes_list = true},
    {"contains", PREDICATE_LIKE, TEXTUAL, .star_before = true, .star_after = true},
    {"starts_with", PREDICATE_LIKE, TEXTUAL, .star_after = true},
    {"ends_with", PREDICATE_LIKE, TEXTUAL, .star_before = true},
    {"icontains", PREDICATE_ICONTAINS, .types = TEXTUAL},
    {"like", PREDICATE_LIKE, .types = TEXTUAL},
    {"exists", PREDICATE_EXISTS, .types = ~0u},
};

void predicate_write_ops(enum operand_type type, struct jsonw *w)
{
    for (size_t i = 0; i < ARRAY_LEN(term_ops); i++) {
        if ((term_ops[i].types >> type & 1) != 0) {
            jsonw_str(w, term_ops[i].name);
        }
    }
}

struct slice predicate_field_name(struct slice name, enum query_source source)
{
    if (slice_eq(name, SLICE("errors")) && (source & FROM_CALLS) != 0) {
        return SLICE("error");
    }
    if (slice_eq(name, SLICE("min_ms"))) {
        return SLICE("latency");
    }
    return slice_eq(name, SLICE("min_cost")) ? SLICE("cost") : name;
}

bool predicate_operand(struct predicate_reader *r, struct slice name, enum query_source source,
                       struct operand *ret)
{
    if (r->find != NULL) {
        return r->find(r, name, ret);
    }
    if (operand_find(predicate_field_name(name, source), r->of_attempts ? FROM_ATTEMPTS : source,
                     ret, r->err) != 0) {
        return false;
    }
    if (r->as_charged) {
        operand_as_charged(ret);
    }
    ret->name = name;
    r->tags |= operand_tags(ret);
    r->reads_name = r->reads_name || slice_eq(name, SLICE("name"));
    r->needs_scores = r->needs_scores || ret->field->how == HOW_SCORE;
    r->needs_trace = r->needs_trace || ret->of_trace || ret->field->how == HOW_ORPHAN;
    return true;
}

/* A plain filter has passed the limits already, and has grown since. */
static size_t predicate_limit(const struct predicate_reader *r, size_t limit)
{
    return r->is_plain ? 4 * limit : limit;
}

struct predicate *predicate_node(struct predicate_reader *r, enum predicate_op op,
                                 enum query_source source, unsigned depth)
{
    struct predicate *p;

    if (depth > predicate_limit(r, PREDICATE_DEPTH_MAX)) {
        errmsg_set(r->err, "The filter is nested more than %d deep.", PREDICATE_DEPTH_MAX);
        return NULL;
    }
    if (op == PREDICATE_ANY && ((source & FROM_TOTALS) == 0 || r->n_anys == PREDICATE_ANY_MAX)) {
        errmsg_set(r->err, "any() applies to traces, sessions and users, at most %d times.",
                   PREDICATE_ANY_MAX);
        return NULL;
    }
    p = arena_alloc(r->arena, sizeof *p);
    *p = (struct predicate){.op = op, .source = source};
    if (op == PREDICATE_ANY) {
        p->any = 1ull << r->n_anys;
        r->anys[r->n_anys++] = p;
    }
    return p;
}

/* --- values --- */

static const char *term_read_number(const struct predicate_reader *r, enum operand_type type,
                                    struct value *v)
{
    uint64_t us = 0;
    bool ok;

    if (type == OPERAND_TIME) {
        ok = calendar_read_time(r->calendar, v->text, &us);
        v->number = us;
        return ok ? NULL : "a time such as 2026-03-01T12:00:00Z, or an age such as 7d";
    }
    if (type == OPERAND_DURATION && v->type != VALUE_NUMBER) {
        ok = slice_eq(v->text, SLICE("0")) || calendar_read_duration(v->text, &us);
        v->number = us;
        return ok ? NULL : "a duration with a unit, such as 250ms or 1.5s";
    }
    *v = operand_mixed(v->text);
    if (type == OPERAND_BOOLEAN) {
        ok = v->type == VALUE_NUMBER && (v->number == 0 || v->number == OPERAND_ONE);
        v->number /= OPERAND_ONE;
        return ok ? NULL : "true or false";
    }
    ok = v->type == VALUE_NUMBER && v->text.p[0] != 't' && v->text.p[0] != 'f';
    if (type == OPERAND_AMOUNT || type == OPERAND_MIXED) {
        return ok ? NULL : "a number";
    }
    ok = ok && v->number % OPERAND_ONE == 0;
    v->number /= OPERAND_ONE;
    return ok ? NULL : "a whole number";
}

static struct slice term_lower(const struct predicate_reader *r, struct slice text)
{
    char *lower = arena_strdup(r->arena, text);

    for (size_t i = 0; i < text.n; i++) {
        lower[i] = (char)(lower[i] >= 'A' && lower[i] <= 'Z' ? lower[i] + 32 : lower[i]);
    }
    return slice_of(lower, text.n);
}

/* Returns NULL, or what was expected. */
static const char *term_read_value(const struct predicate_reader *r, const struct predicate *p,
                                   struct value *v)
{
    const struct operand_field *f = p->operand.field;
    const char *expected;
    enum row_kind kind;

    if (operand_is_number(&p->operand) || (p->op >= PREDICATE_LT && p->op <= PREDICATE_GTE)) {
        expected = term_read_number(r, f->type, v);
        v->type = VALUE_NUMBER;
        return expected;
    }
    *v = f->type == OPERAND_MIXED && p->op == PREDICATE_IN
             ? operand_mixed(v->text)
             : (struct value){.type = VALUE_TEXT, .text = v->text};
    if (f->how == HOW_KIND && p->op == PREDICATE_IN) {
        if (!row_kind_parse(v->text, &kind)) {
            return "a kind such as request, span, generation or tool";
        }
        v->text = slice_str(row_kind_text(kind));
    } else if (f->how == HOW_LEVEL || f->how == HOW_TYPE || p->op == PREDICATE_ICONTAINS) {
        v->text = term_lower(r, v->text); /* SDKs write levels and types in capitals. */
    }
    return NULL;
}

/* Splits a pattern at its stars. */
static void term_split(struct predicate_reader *r, struct predicate *p, const struct term_op *op)
{
    const struct slice text = p->values->text;
    const bool is_pattern = !op->star_before && !op->star_after;
    char *out = arena_alloc(r->arena, text.n + 1);
    size_t n = 3;

    for (size_t i = 0; i < text.n; i++) {
        n += is_pattern && text.p[i] == '*';
    }
    p->values = arena_alloc(r->arena, n * sizeof *p->values);
    for (size_t i = 0; i < n; i++) {
        p->values[i] = (struct value){.type = VALUE_TEXT, .text = slice_of(out, 0)};
    }
    n = op->star_before;
    for (size_t i = 0; i < text.n; i++) {
        if (is_pattern && text.p[i] == '*') {
            n++;
            p->values[n].text.p = out;
            continue;
        }
        i += is_pattern && text.p[i] == '\\' && i + 1 < text.n &&
             (text.p[i + 1] == '*' || text.p[i + 1] == '\\');
        *out++ = text.p[i];
        p->values[n].text.n++;
    }
    p->n_values = n + 1 + op->star_after;
}

static void term_prepare(struct predicate_reader *r, struct predicate *p, const struct term_op *op)
{
    if (p->op == PREDICATE_IN) {
        qsort(p->values, p->n_values, sizeof *p->values, predicate_order);
    } else if (p->op == PREDICATE_LIKE) {
        term_split(r, p, op);
    }
}

static const struct term_op *term_find_op(struct predicate_reader *r, const struct operand *o,
                                          struct slice name, size_t n)
{
    for (const struct term_op *op = term_ops; op < term_ops + ARRAY_LEN(term_ops); op++) {
        if (!slice_eq(name, slice_str(op->name))) {
            continue;
        }
        if ((op->types >> o->field->type & 1) == 0) {
            errmsg_set(r->err, "%.*s has the type %s, to which `%s` does not apply.",
                       SHOWN(o->name), operand_type_name(o->field->type), op->name);
        } else if (!op->takes_list && n != (op->op != PREDICATE_EXISTS)) {
            errmsg_set(r->err, "%.*s: `%s` takes %s value.", SHOWN(o->name), op->name,
                       op->op == PREDICATE_EXISTS ? "no" : "one");
        } else if (++r->n_terms > predicate_limit(r, PREDICATE_TERMS_MAX)) {
            errmsg_set(r->err, "The filter has more than %d terms.", PREDICATE_TERMS_MAX);
        } else {
            return op;
        }
        return NULL;
    }
    errmsg_set(r->err, "%.*s: there is no operator \"%.*s\". Try eq, in, gte or contains.",
               SHOWN(o->name), SHOWN(name));
    return NULL;
}

static struct predicate *term_new(struct predicate_reader *r, const struct operand *o,
                                  const struct term_op *op, struct value *values, size_t n)
{
    struct predicate *p = arena_alloc(r->arena, sizeof *p);

    *p = (struct predicate){.op = op->op,
                            .operand = *o,
                            .values = values,
                            .n_values = n,
                            .written = {op->op == PREDICATE_IN ? "in" : op->name,
                                        arena_dup(r->arena, values, n * sizeof *values), n}};
    for (size_t i = 0; i < n; i++) {
        const struct slice text = values[i].text;
        const char *expected = term_read_value(r, p, &values[i]);

        if (expected != NULL) {
            errmsg_set(r->err, "%.*s: expected %s, not \"%.*s\".", SHOWN(o->name), expected,
                       SHOWN(text));
            return NULL;
        }
    }
    term_prepare(r, p, op);
    return p;
}

/* As in budgets, `model` matches the model that was served or the name that was asked for. An empty
 * value still means that none was served. */
static struct predicate *term_add_asked(struct predicate_reader *r, struct predicate *served,
                                        const struct term_op *op)
{
    struct value *values = arena_alloc(r->arena, (served->written.n + 1) * sizeof *values);
    struct predicate *either;
    struct operand asked;
    size_t n = 0;

    for (size_t i = 0; i < served->written.n; i++) {
        values[n] = served->written.v[i];
        n += values[n].text.n > 0;
    }
    if (n == 0) {
        return served;
    }
    (void)predicate_operand(r, SLICE("model_asked"), FROM_RECORDS, &asked);
    either = predicate_node(r, PREDICATE_OR, FROM_RECORDS, 0);
    either->first = served;
    served->next = term_new(r, &asked, op, values, n);
    return either;
}

/* Turns "min_ms=N" and "min_cost=N" into comparisons. Returns NULL for any other operator. */
static const struct term_op *term_as_minimum(struct predicate_reader *r, const struct operand *o,
                                             const struct term_op *op, struct value *v, size_t n)
{
    if (op->op != PREDICATE_IN || op->takes_list || op->negates) {
        errmsg_set(r->err, "%.*s takes only `=` and one value. Compare `%s` instead.",
                   SHOWN(o->name), o->field->name);
        return NULL;
    }
    if (o->field->type == OPERAND_DURATION) {
        *v =
            (struct value){.type = VALUE_TEXT,
                           .text = slice_str(arena_printf(r->arena, "%.*sms", SLICE_FMT(v->text)))};
    }
    r->n_terms--;
    return term_find_op(r, o, SLICE("gte"), n);
}

struct predicate *predicate_term(struct predicate_reader *r, const struct operand *o,
                                 enum query_source source, struct slice op, struct value *values,
                                 size_t n)
{
    const struct term_op *found = term_find_op(r, o, op, n);
    struct predicate *p, *negation;

    if (found != NULL && slice_starts(o->name, SLICE("min_"))) {
        found = term_as_minimum(r, o, found, values, n);
    }
    p = found != NULL ? term_new(r, o, found, values, n) : NULL;
    if (p == NULL) {
        return NULL;
    }
    p->operand.name = predicate_field_name(o->name, source);
    if (slice_eq(o->name, SLICE("model")) && (source & FROM_CALLS) != 0 && !r->is_plain) {
        r->names_model = true;
        p = term_add_asked(r, p, found);
    }
    if (!found->negates) {
        return p;
    }
    negation = predicate_node(r, PREDICATE_NOT, FROM_RECORDS, 0);
    negation->first = p;
    return negation;
}

/* --- JSON --- */

static bool tree_scalar(yyjson_val *v, struct value *ret)
{
    *ret = (struct value){.type = yyjson_is_raw(v) ? VALUE_NUMBER : VALUE_TEXT};
    ret->text = yyjson_is_raw(v)     ? slice_of(yyjson_get_raw(v), yyjson_get_len(v))
                : yyjson_is_true(v)  ? SLICE("true")
                : yyjson_is_false(v) ? SLICE("false")
                                     : json_slice(v);
    return yyjson_is_raw(v) || yyjson_is_str(v) || yyjson_is_bool(v);
}

static struct predicate *tree_term(struct predicate_reader *r, yyjson_val *v,
                                   enum query_source source)
{
    yyjson_val *op = yyjson_obj_get(v, "op"), *value = yyjson_obj_get(v, "value"), *entry;
    size_t i, n = yyjson_is_arr(value) ? yyjson_arr_size(value) : value != NULL;
    struct value *values;
    struct operand o;
    bool ok = true;

    if (!predicate_operand(r, json_slice(yyjson_obj_get(v, "field")), source, &o)) {
        return NULL;
    }
    if (op == NULL || yyjson_obj_size(v) != 2u + (value != NULL) || n > PREDICATE_VALUES_MAX) {
        errmsg_set(r->err, "%.*s: a term has field, op and value, with at most %d values.",
                   SHOWN(o.name), PREDICATE_VALUES_MAX);
        return NULL;
    }
    values = arena_alloc(r->arena, (n + 1) * sizeof *values);
    if (yyjson_is_arr(value)) {
        yyjson_arr_foreach(value, i, n, entry)
        {
            ok = ok && tree_scalar(entry, &values[i]);
        }
    } else {
        ok = value != NULL ? tree_scalar(value, values) : slice_eq(json_slice(op), SLICE("exists"));
    }
    if (!ok) {
        errmsg_set(r->err, "%.*s: expected a text, a number or a boolean as the value.",
                   SHOWN(o.name));
        return NULL;
    }
    return predicate_term(r, &o, source, json_slice(op), values, n);
}

static struct predicate *tree_list(struct predicate_reader *r, enum predicate_op op,
                                   yyjson_val *list, enum query_source source, unsigned depth)
{
    struct predicate *p = predicate_node(r, op, source, depth), **end;
    yyjson_val *entry;
    size_t i, n;

    if (p == NULL) {
        return NULL;
    }
    if (yyjson_arr_size(list) > PREDICATE_TERMS_MAX ||
        (yyjson_arr_size(list) == 0 && ++r->n_terms > predicate_limit(r, PREDICATE_TERMS_MAX))) {
        errmsg_set(r->err, "The filter has more than %d terms.", PREDICATE_TERMS_MAX);
        return NULL;
    }
    end = &p->first;
    yyjson_arr_foreach(list, i, n, entry)
    {
        *end = predicate_read(r, entry, source, depth + 1);
        if (*end == NULL) {
            return NULL;
        }
        end = &(*end)->next;
    }
    return p;
}

struct predicate *predicate_read(struct predicate_reader *r, yyjson_val *v,
                                 enum query_source source, unsigned depth)
{
    static const char *const names[] = {"and", "or", "not", "any"};
    struct predicate *p;

    if (yyjson_is_str(v)) {
        return predicate_read_text(r, json_slice(v), source, depth);
    }
    if (yyjson_is_arr(v)) {
        return tree_list(r, PREDICATE_AND, v, source, depth);
    }
    if (yyjson_obj_get(v, "field") != NULL) {
        return tree_term(r, v, source);
    }
    for (enum predicate_op op = 0; op <= PREDICATE_ANY && yyjson_obj_size(v) == 1; op++) {
        yyjson_val *inner = yyjson_obj_get(v, names[op]);

        if (op <= PREDICATE_OR && yyjson_is_arr(inner)) {
            return tree_list(r, op, inner, source, depth);
        }
        if (op > PREDICATE_OR && inner != NULL) {
            p = predicate_node(r, op, source, depth);
            source = op == PREDICATE_ANY ? predicate_members(source) : source;
            if (p != NULL) {
                p->first = predicate_read(r, inner, source, depth + 1);
            }
            return p != NULL && p->first != NULL ? p : NULL;
        }
    }
    errmsg_set(r->err, "A filter is a text, a list, {field, op, value}, or an object with only one "
                       "of and, or, not and any.");
    return NULL;
}
