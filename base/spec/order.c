#include "base/spec/order.h"

#include "base/jsonw.h"
#include "base/mem.h"

/* This ends a stored spec whose order is known. Unlike a field, it needs no feature level: older
 * nodes read past it, and drop it exactly when they sort the spec again. */
#define ORDER_MARK " "

static bool order_write_sorted(struct jsonw *w, const struct field_table *t, yyjson_val *obj)
{
    struct spec_pair *pairs = mem_alloc((yyjson_obj_size(obj) + 1) * sizeof *pairs);
    yyjson_val *key, *value;
    bool has_verbatim = false;
    size_t i, n;

    yyjson_obj_foreach(obj, i, n, key, value)
    {
        spec_pair_insert(pairs, i, (struct spec_pair){json_slice(key), value});
    }
    jsonw_obj(w);
    for (i = 0; i < n; i++) {
        jsonw_key_slice(w, pairs[i].key);
        has_verbatim |= order_write(w, t, pairs[i].key, pairs[i].value);
    }
    jsonw_obj_end(w);
    mem_free(pairs);
    return has_verbatim;
}

bool order_write(struct jsonw *w, const struct field_table *t, struct slice name, yyjson_val *v)
{
    const struct field *f = t != NULL && yyjson_is_ctn(v) ? field_find(t, name) : NULL;
    bool has_verbatim = f != NULL && (f->flags & FIELD_VERBATIM) != 0;
    yyjson_val *item;
    size_t i, n;

    if (has_verbatim) {
        jsonw_val(w, v);
    } else if (yyjson_is_obj(v)) {
        f = f != NULL && f->item != NULL ? f->item : f;
        /* The table goes on below a map, because a prompt's versions have the prompt's fields. */
        has_verbatim = order_write_sorted(w, f != NULL && f->table != NULL ? f->table : t, v);
    } else if (yyjson_is_arr(v)) {
        jsonw_arr(w);
        yyjson_arr_foreach(v, i, n, item)
        {
            has_verbatim |= order_write(w, t, name, item);
        }
        jsonw_arr_end(w);
    } else if (yyjson_is_str(v)) {
        jsonw_slice(w, json_slice(v));
    } else if (yyjson_is_raw(v)) {
        jsonw_raw(w, slice_of(yyjson_get_raw(v), yyjson_get_len(v)));
    } else if (yyjson_is_bool(v)) {
        jsonw_bool(w, yyjson_get_bool(v));
    } else {
        jsonw_null(w);
    }
    return has_verbatim;
}

bool order_is_known(struct slice stored)
{
    return slice_ends(stored, SLICE(ORDER_MARK));
}

void order_store(struct jsonw *w, enum kind kind, yyjson_val *spec, struct slice stored,
                 yyjson_val *old)
{
    const bool stays_sorted = !order_is_known(stored) &&
                              (kind == KIND_PROMPT ? yyjson_equals(yyjson_obj_get(spec, "version"),
                                                                   yyjson_obj_get(old, "version"))
                                                   : yyjson_equals(spec, old));

    if (order_write_sorted(w, stays_sorted ? NULL : kind_table(kind), spec)) {
        buf_add_str(w->out, ORDER_MARK);
    }
}

/* A document holds its keys and values in one array, in the order of the text. */
bool order_equal(yyjson_val *a, yyjson_val *b)
{
    if (a == NULL || b == NULL) {
        return a == b;
    }
    for (const yyjson_val *end = unsafe_yyjson_get_next(a); a < end; a++, b++) {
        if (yyjson_is_ctn(a) ? a->tag != b->tag : !yyjson_equals(a, b)) {
            return false;
        }
    }
    return true;
}

static yyjson_val *order_member(yyjson_val *obj, yyjson_val *key)
{
    return yyjson_obj_getn(obj, yyjson_get_str(key), yyjson_get_len(key));
}

yyjson_mut_val *order_merge(yyjson_mut_doc *doc, yyjson_val *target, yyjson_val *patch)
{
    yyjson_val *key, *value, *placed = NULL;
    yyjson_mut_val *merged;
    size_t i, n;

    if (!yyjson_is_obj(patch)) {
        return yyjson_val_mut_copy(doc, patch != NULL ? patch : target);
    }
    merged = yyjson_mut_obj(doc);
    yyjson_obj_foreach(target, i, n, key, value)
    {
        placed = placed != NULL || order_member(patch, key) == NULL ? target : NULL;
    }
    yyjson_obj_foreach(placed, i, n, key, value)
    {
        yyjson_val *change = order_member(patch, key);
        if (!yyjson_is_null(change)) {
            (void)yyjson_mut_obj_add(merged, yyjson_val_mut_copy(doc, key),
                                     order_merge(doc, value, change));
        }
    }
    yyjson_obj_foreach(patch, i, n, key, value)
    {
        if (!yyjson_is_null(value) && order_member(placed, key) == NULL) {
            (void)yyjson_mut_obj_add(merged, yyjson_val_mut_copy(doc, key),
                                     order_merge(doc, order_member(target, key), value));
        }
    }
    return merged;
}
