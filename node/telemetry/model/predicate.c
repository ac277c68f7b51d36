/* Evaluates a filter. node/telemetry/clickhouse/sql_query.c must give the same results. */
#include "node/telemetry/model/predicate.h"

#include <stdlib.h>

#include "base/mem.h"
#include "node/telemetry/store/readable.h"

int predicate_order(const void *a, const void *b)
{
    const struct value *x = a, *y = b;

    if (x->type != y->type) {
        return x->type == VALUE_NUMBER ? -1 : 1;
    }
    return x->type == VALUE_NUMBER ? (x->number > y->number) - (x->number < y->number)
                                   : slice_cmp(x->text, y->text);
}

static bool predicate_like(const struct predicate *p, struct slice text)
{
    const struct slice first = p->values[0].text, last = p->values[p->n_values - 1].text;

    if (p->n_values == 1) {
        return slice_eq(text, first);
    }
    if (text.n == 0 || text.n < first.n + last.n || !slice_starts(text, first) ||
        !slice_ends(text, last)) {
        return false;
    }
    text = slice_of(text.p + first.n, text.n - first.n - last.n);
    for (size_t i = 1; i + 1 < p->n_values; i++) {
        const struct slice part = p->values[i].text;
        size_t at = part.n > 0 ? slice_search(text, part) : 0;

        if (part.n > text.n - at) {
            return false;
        }
        text = slice_of(text.p + at + part.n, text.n - at - part.n);
    }
    return true;
}

/* @lower is in lower case. Searching a folded copy keeps the time linear. */
static bool predicate_icontains(struct slice text, struct slice lower)
{
    char small[256], *folded;
    bool found;

    if (text.n == 0 || text.n < lower.n) {
        return false;
    }
    folded = text.n <= sizeof small ? small : mem_alloc(text.n);
    for (size_t i = 0; i < text.n; i++) {
        folded[i] = (char)(text.p[i] >= 'A' && text.p[i] <= 'Z' ? text.p[i] + 32 : text.p[i]);
    }
    found = lower.n == 0 || slice_search(slice_of(folded, text.n), lower) < text.n;
    if (folded != small) {
        mem_free(folded);
    }
    return found;
}

struct slice predicate_needle(const struct predicate *p)
{
    const bool is_contains = p->op == PREDICATE_LIKE && p->n_values == 3 &&
                             p->values[0].text.n + p->values[2].text.n == 0;
    const struct operand_field *f = p->operand.field;

    if ((!is_contains && p->op != PREDICATE_ICONTAINS) ||
        (f->how != HOW_SEARCH &&
         (f->how != HOW_MEMBER ||
          (ROW_TAG_BIT(f->tag) & (OPERAND_CONTENT | OPERAND_PREVIEWS)) == 0))) {
        return SLICE("");
    }
    return p->values[is_contains ? 1 : 0].text;
}

static bool predicate_test(const struct predicate *p, const struct value *v)
{
    const struct slice needle = predicate_needle(p);

    if (needle.n > 0) {
        return readable_contains(v->text, needle,
                                 p->op == PREDICATE_LIKE ? READABLE_SAME_CASE : READABLE_ANY_CASE);
    }
    switch ((int)p->op) {
    case PREDICATE_IN:
        return p->n_values == 1
                   ? predicate_order(v, p->values) == 0
                   : bsearch(v, p->values, p->n_values, sizeof *v, predicate_order) != NULL;
    case PREDICATE_LT:
        return v->type == VALUE_NUMBER && v->number < p->values->number;
    case PREDICATE_LTE:
        return v->type == VALUE_NUMBER && v->number <= p->values->number;
    case PREDICATE_GT:
        return v->type == VALUE_NUMBER && v->number > p->values->number;
    case PREDICATE_GTE:
        return v->type == VALUE_NUMBER && v->number >= p->values->number;
    case PREDICATE_LIKE:
        return predicate_like(p, v->text);
    case PREDICATE_ICONTAINS:
        return predicate_icontains(v->text, p->values->text);
    default:
        return v->text.n > 0 || v->number != 0;
    }
}

static bool predicate_term_matches(const struct predicate *p, const struct entity *e)
{
    const struct operand *o = &p->operand;
    struct operand_values values;
    bool matches = false;

    if (operand_is_number(o)) {
        return predicate_test(
            p, &(struct value){.type = VALUE_NUMBER, .number = operand_number(o, e)});
    }
    if (o->field->type == OPERAND_TEXT) {
        return predicate_test(p, &(struct value){.type = VALUE_TEXT, .text = operand_text(o, e)});
    }
    operand_values(o, e, &values);
    for (size_t i = 0; i < values.n && !matches; i++) {
        matches = predicate_test(p, &values.v[i]);
    }
    operand_values_end(&values);
    return matches;
}

bool predicate_matches(const struct predicate *p, const struct entity *e)
{
    const struct predicate *c = p->first;

    switch ((int)p->op) {
    case PREDICATE_AND:
    case PREDICATE_OR:
        while (c != NULL && predicate_matches(c, e) == (p->op == PREDICATE_AND)) {
            c = c->next;
        }
        return (c == NULL) == (p->op == PREDICATE_AND);
    case PREDICATE_NOT:
        return !predicate_matches(c, e);
    case PREDICATE_ANY:
        return (e->any & p->any) != 0;
    default:
        return predicate_term_matches(p, e);
    }
}

row_tags predicate_tags(const struct predicate *p)
{
    row_tags tags = p->op > PREDICATE_ANY ? operand_tags(&p->operand) : 0;

    for (const struct predicate *c = p->first; c != NULL; c = c->next) {
        tags |= predicate_tags(c);
    }
    return tags;
}

bool predicate_is_local(const struct predicate *p)
{
    bool is = p->op > PREDICATE_ANY ? operand_is_local(&p->operand) : p->op != PREDICATE_ANY;

    for (const struct predicate *c = p->first; c != NULL && is; c = c->next) {
        is = predicate_is_local(c);
    }
    return is;
}
