#include "base/json_index.h"

void json_index(yyjson_val *obj, struct strmap *ret)
{
    yyjson_val *key, *value;
    size_t i, n;

    strmap_init(ret);
    yyjson_obj_foreach(obj, i, n, key, value)
    {
        if (strmap_get(ret, json_slice(key)) == NULL) {
            (void)strmap_put(ret, json_slice(key), value);
        }
    }
}

/* JSON_DEPTH_MAX bounds the recursion. */
bool json_equals(yyjson_val *a, yyjson_val *b)
{
    yyjson_arr_iter others = yyjson_arr_iter_with(b);
    yyjson_val *key, *value;
    struct strmap members;
    bool is_equal;
    size_t i, n;

    if (!yyjson_is_ctn(a) || !yyjson_is_ctn(b)) {
        return yyjson_equals(a, b);
    }
    is_equal = yyjson_get_type(a) == yyjson_get_type(b) && yyjson_get_len(a) == yyjson_get_len(b);
    yyjson_arr_foreach(a, i, n, value)
    {
        is_equal = is_equal && json_equals(value, yyjson_arr_iter_next(&others));
    }
    json_index(is_equal ? b : NULL, &members);
    yyjson_obj_foreach(a, i, n, key, value)
    {
        is_equal = is_equal && json_equals(value, strmap_get(&members, json_slice(key)));
    }
    strmap_deinit(&members);
    return is_equal;
}
