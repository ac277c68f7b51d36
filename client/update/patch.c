#include "client/update/patch.h"

#include "base/spec/order.h"

static bool patch_is_same(yyjson_mut_val *a, yyjson_mut_val *b)
{
    yyjson_doc *x = yyjson_mut_val_imut_copy(a, NULL), *y = yyjson_mut_val_imut_copy(b, NULL);
    const bool is = order_equal(yyjson_doc_get_root(x), yyjson_doc_get_root(y));

    yyjson_doc_free(x);
    yyjson_doc_free(y);
    return is;
}

/* A removed member becomes a copy of @removed in @target, or is removed there if that is NULL. */
static void patch_walk(yyjson_mut_doc *doc, yyjson_mut_val *was, yyjson_mut_val *is,
                       yyjson_mut_val *target, yyjson_mut_val *removed)
{
    yyjson_mut_val *key, *value;
    size_t i, n;

    yyjson_mut_obj_foreach(was, i, n, key, value)
    {
        if (yyjson_mut_obj_getn(is, yyjson_mut_get_str(key), yyjson_mut_get_len(key)) == NULL) {
            (void)yyjson_mut_obj_put(target, yyjson_mut_val_mut_copy(doc, key),
                                     yyjson_mut_val_mut_copy(doc, removed));
        }
    }
    yyjson_mut_obj_foreach(is, i, n, key, value)
    {
        const struct slice name = slice_of(yyjson_mut_get_str(key), yyjson_mut_get_len(key));
        yyjson_mut_val *old = yyjson_mut_obj_getn(was, name.p, name.n), *changed = value;
        if (patch_is_same(old, value)) {
            continue;
        }
        if (yyjson_mut_is_obj(old) && yyjson_mut_is_obj(value)) {
            changed = yyjson_mut_obj_getn(target, name.p, name.n);
            changed = yyjson_mut_is_obj(changed) ? changed : yyjson_mut_obj(doc);
            patch_walk(doc, old, value, changed, removed);
            changed = yyjson_mut_equals(changed, value) ? value : changed; /* For its order. */
        }
        (void)yyjson_mut_obj_put(target, yyjson_mut_val_mut_copy(doc, key),
                                 yyjson_mut_val_mut_copy(doc, changed));
    }
}

yyjson_mut_val *patch_between(yyjson_mut_doc *doc, yyjson_mut_val *was, yyjson_mut_val *is)
{
    yyjson_mut_val *patch = yyjson_mut_obj(doc);

    patch_walk(doc, was, is, patch, yyjson_mut_null(doc));
    return patch;
}

void patch_replay(yyjson_mut_doc *doc, yyjson_mut_val *was, yyjson_mut_val *is,
                  yyjson_mut_val *target)
{
    patch_walk(doc, was, is, target, NULL);
}
