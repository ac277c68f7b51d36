#include "node/policy/guardrails/same.h"

#include <stdlib.h>

#include "base/err.h"
#include "base/mem.h"

#define SAME_DEPTH_MAX 64

struct same_item {
    uint64_t hash;
    yyjson_val *v;
};

/* False: it is too deep. */
static bool same_hash(yyjson_val *v, unsigned depth, uint64_t *ret)
{
    uint64_t sum = yyjson_get_type(v), one = 0;
    yyjson_val *key, *item;
    double number;
    size_t i, n;

    if (depth > SAME_DEPTH_MAX) {
        return false;
    }
    if (yyjson_is_str(v)) {
        sum = slice_hash(json_slice(v), sum);
    } else if (yyjson_is_num(v)) {
        number = yyjson_get_num(v) + 0.0; /* No -0. */
        sum = slice_hash(slice_of((const char *)&number, sizeof number), sum);
    } else if (yyjson_is_bool(v)) {
        sum += yyjson_get_bool(v) ? 100 : 200;
    }
    yyjson_arr_foreach(v, i, n, item)
    {
        if (!same_hash(item, depth + 1, &one)) {
            return false;
        }
        sum = sum * 0x9e3779b97f4a7c15u + one;
    }
    yyjson_obj_foreach(v, i, n, key, item)
    {
        if (!same_hash(item, depth + 1, &one)) {
            return false;
        }
        sum += slice_hash(json_slice(key), one);
    }
    *ret = sum;
    return true;
}

static bool same_lists(yyjson_val *a, yyjson_val *b)
{
    yyjson_val *other = yyjson_arr_get_first(b), *item;
    size_t i, n;

    yyjson_arr_foreach(a, i, n, item)
    {
        if (!same_values(item, other)) {
            return false;
        }
        other = unsafe_yyjson_get_next(other);
    }
    return true;
}

static bool same_maps(yyjson_val *a, yyjson_val *b)
{
    yyjson_val *key, *item, *other;
    size_t i, n;

    yyjson_obj_foreach(a, i, n, key, item)
    {
        other = yyjson_obj_getn(b, yyjson_get_str(key), yyjson_get_len(key));
        if (other == NULL || !same_values(item, other)) {
            return false;
        }
    }
    return true;
}

bool same_values(yyjson_val *a, yyjson_val *b)
{
    if (yyjson_get_type(a) != yyjson_get_type(b)) {
        return false;
    }
    if (yyjson_is_num(a) && (yyjson_is_real(a) || yyjson_is_real(b))) {
        return yyjson_get_num(a) == yyjson_get_num(b);
    }
    if (!yyjson_is_ctn(a)) {
        return yyjson_equals(a, b);
    }
    return yyjson_get_len(a) == yyjson_get_len(b) &&
           (yyjson_is_arr(a) ? same_lists(a, b) : same_maps(a, b));
}

static int same_order(const void *a, const void *b)
{
    const struct same_item *x = a, *y = b;

    return (x->hash > y->hash) - (x->hash < y->hash);
}

int same_twice(yyjson_val *list)
{
    size_t i, n, all = yyjson_arr_size(list);
    struct same_item *items = mem_alloc((all + 1) * sizeof *items);
    yyjson_val *item;
    int rv = 0;

    yyjson_arr_foreach(list, i, n, item)
    {
        items[i].v = item;
        rv = same_hash(item, 0, &items[i].hash) ? rv : Q_ETOOBIG;
    }
    if (rv == 0 && all > 1) {
        qsort(items, all, sizeof *items, same_order);
    }
    for (i = 1; i < all && rv == 0; i++) {
        rv = items[i].hash == items[i - 1].hash && same_values(items[i].v, items[i - 1].v);
    }
    mem_free(items);
    return rv;
}
