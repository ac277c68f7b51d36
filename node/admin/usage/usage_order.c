#include "node/admin/usage/usage_order.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/mem.h"

static bool usage_order_sum(struct slice name, const struct usage_group *g, i128 *ret)
{
    const struct {
        const char *name;
        i128 value;
    } sums[] = {
        {"cost_usd", g->sums.cost_pusd},
        {"list_cost_usd", usage_sums_list(&g->sums)},
        {"charged_usd", usage_sums_charged(&g->sums)},
        {"flat_cost_usd", g->flat_pusd},
        {"requests", g->sums.requests},
        {"errors", g->sums.errors},
        {"input_tokens", g->sums.input_tokens},
        {"cached_tokens", g->sums.cached_tokens},
        {"output_tokens", g->sums.output_tokens},
        {"unconfirmed_usd", g->bound_pusd},
        {"unpriced_requests", g->unpriced},
        {"cache_write_tokens", g->sums.cache_write_tokens},
        {"cache_write_usd", g->sums.cache_write_pusd},
        {"tool_fees_usd", g->sums.tool_fees_pusd},
        {"traced_cost_usd", g->traced_pusd},
        {"corrections_usd", g->cost_corrections_pusd},
        {"corrected_cost_usd", g->sums.cost_pusd + g->cost_corrections_pusd},
        {"corrected_charged_usd", usage_sums_charged(&g->sums) + g->charged_corrections_pusd},
    };

    for (size_t i = 0; i < ARRAY_LEN(sums); i++) {
        if (slice_eq(name, slice_str(sums[i].name))) {
            *ret = sums[i].value;
            return true;
        }
    }
    return false;
}

bool usage_order_knows(struct slice name)
{
    i128 unused;

    return usage_order_sum(name, &(struct usage_group){.unpriced = 0}, &unused);
}

/* Each value in a key ends with a NUL. */
static struct slice usage_order_value(struct slice key, size_t dimension)
{
    struct slice value = slice_str(key.p);

    for (; dimension > 0; dimension--) {
        value = slice_next_str(value);
    }
    return value;
}

static int usage_order_compare(const void *x, const void *y)
{
    const struct usage_sorted *a = x, *b = y;
    const int order =
        a->number != b->number ? (a->number < b->number ? -1 : 1) : slice_cmp(a->text, b->text);

    return order == 0 ? slice_cmp(a->key, b->key) : (order < 0) == a->descending ? 1 : -1;
}

struct usage_sorted *usage_order_sort(const struct usage_found *f, const struct usage_order *order,
                                      size_t *ret_n)
{
    struct usage_sorted *list = mem_alloc((f->n + 1) * sizeof *list);
    struct usage_sorted s = {.key = SLICE(""), .text = SLICE(""), .descending = order->descending};
    size_t n = 0;
    bool end;

    while (n < f->n && usage_found_next(f, s.key, &s.key, &s.group, &end)) {
        if (!usage_order_sum(order->sum, &s.group, &s.number)) {
            s.text = usage_order_value(s.key, order->dimension);
        }
        list[n++] = s;
    }
    qsort(list, n, sizeof *list, usage_order_compare);
    *ret_n = n;
    return list;
}

void usage_order_keep(struct usage_found *f, const struct usage_order *order, size_t n)
{
    size_t n_all;
    struct usage_sorted *list = usage_order_sort(f, order, &n_all);
    struct table all = f->groups;

    table_init(&f->groups, all.type);
    for (f->n = 0; f->n < n && f->n < n_all; f->n++) {
        table_put(&f->groups, list[f->n].key,
                  slice_of((const char *)&list[f->n].group, sizeof list->group));
    }
    f->n_dropped += n_all - f->n;
    table_deinit(&all);
    mem_free(list);
}
