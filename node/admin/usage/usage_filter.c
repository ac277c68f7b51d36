#include "node/admin/usage/usage_filter.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/text/filter_list.h"

struct filter_reader {
    struct predicate_reader terms;
    struct usage_filter *filter;
};

static size_t filter_index(const struct usage_filter *f, struct slice name)
{
    size_t i = 0;

    while (i < f->n_names && !slice_eq(f->names[i], name)) {
        i++;
    }
    return i;
}

/* Every dimension is read as the id of a row, which filter_test() sets for each term. */
static bool filter_find(struct predicate_reader *terms, struct slice name, struct operand *ret)
{
    struct usage_filter *f = CONTAINER_OF(terms, struct filter_reader, terms)->filter;
    const size_t i = filter_index(f, name);

    if (i == USAGE_FILTER_NAMES) {
        errmsg_set(terms->err, "The filter reads more than %d dimensions.", USAGE_FILTER_NAMES);
        return false;
    }
    f->names[i] = name;
    f->n_names += i == f->n_names;
    (void)operand_find(SLICE("id"), FROM_AUTHORED, ret, NULL);
    ret->name = name;
    return true;
}

static struct predicate *filter_read_entry(struct predicate_reader *r, struct filter_entry e)
{
    struct operand o;

    if (e.name.n == 0) {
        return predicate_read_text(r, e.value, FROM_AUTHORED, 0);
    }
    return filter_find(r, e.name, &o) ? predicate_equals(r, &o, FROM_AUTHORED, e.value) : NULL;
}

int usage_filter_read(struct slice list, struct arena *a, struct usage_filter *ret,
                      struct errmsg *err)
{
    struct filter_reader r = {{.arena = a, .err = err, .find = filter_find}, ret};
    struct filter_entry entry;
    struct predicate **end;

    *ret = (struct usage_filter){.root = predicate_node(&r.terms, PREDICATE_AND, FROM_AUTHORED, 0)};
    for (end = &ret->root->first; filter_list_next(&list, &entry); end = &(*end)->next) {
        *end = filter_read_entry(&r.terms, entry);
        if (*end == NULL) {
            return Q_EINVAL;
        }
    }
    return 0;
}

static void filter_resolve(struct predicate *p, struct usage_scan *scan)
{
    for (struct predicate *c = p->first; c != NULL; c = c->next) {
        filter_resolve(c, scan);
    }
    if (p->op == PREDICATE_IN && slice_eq(p->operand.name, SLICE("user"))) {
        for (size_t i = 0; i < p->n_values; i++) {
            p->values[i].text = usage_scan_user(scan, p->values[i].text);
        }
        qsort(p->values, p->n_values, sizeof *p->values, predicate_order);
    }
}

void usage_filter_resolve(struct usage_filter *f, struct usage_scan *scan)
{
    filter_resolve(f->root, scan);
}

static bool filter_names_model(const struct predicate *p, const struct entity *e)
{
    bool does = p->op == PREDICATE_IN && slice_eq(p->operand.name, SLICE("model")) &&
                predicate_matches(p, e);

    for (const struct predicate *c = p->first; c != NULL && !does; c = c->next) {
        does = filter_names_model(c, e);
    }
    return does;
}

bool usage_filter_names_model(const struct usage_filter *f, struct slice name)
{
    return filter_names_model(f->root, &(struct entity){.item.row.id = name});
}

/* A term on an @unknown dimension is whatever helps the row to match: @hope, which `not` flips. */
static bool filter_test(const struct usage_filter *f, const struct predicate *p,
                        const struct slice *values, unsigned unknown, bool hope, struct entity *e)
{
    const struct predicate *c = p->first;

    if (p->op > PREDICATE_ANY) {
        const size_t i = filter_index(f, p->operand.name);

        e->item.row.id = values[i];
        return (unknown >> i & 1) != 0 ? hope : predicate_matches(p, e);
    }
    if (p->op == PREDICATE_NOT) {
        return !filter_test(f, c, values, unknown, !hope, e);
    }
    while (c != NULL && filter_test(f, c, values, unknown, hope, e) == (p->op == PREDICATE_AND)) {
        c = c->next;
    }
    return (c == NULL) == (p->op == PREDICATE_AND);
}

bool usage_filter_may_match(const struct usage_filter *f, const struct slice *values,
                            unsigned unknown)
{
    return f->n_names == 0 ||
           filter_test(f, f->root, values, unknown, true, &(struct entity){.any = 0});
}
