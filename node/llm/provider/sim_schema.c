/* Generates a minimal value that satisfies a JSON Schema, for the simulator's tool arguments and
 * structured output. */
#include <stdlib.h>

#include "base/json.h"
#include "node/llm/provider/sim_i.h"

#define SCHEMA_DEPTH_MAX 8
#define SCHEMA_BYTES_MAX 65536

static void schema_value(struct jsonw *w, yyjson_val *schema, unsigned depth);

static void schema_object(struct jsonw *w, yyjson_val *schema, unsigned depth)
{
    yyjson_val *properties = yyjson_obj_get(schema, "properties"), *name;
    size_t i, n;

    jsonw_obj(w);
    yyjson_arr_foreach(yyjson_obj_get(schema, "required"), i, n, name)
    {
        if (yyjson_is_str(name)) {
            jsonw_key_slice(w, json_slice(name));
            schema_value(w, yyjson_obj_getn(properties, yyjson_get_str(name), yyjson_get_len(name)),
                         depth - 1);
        }
    }
    jsonw_obj_end(w);
}

static bool schema_given(struct jsonw *w, yyjson_val *v)
{
    size_t n = 0;
    char *json = v != NULL ? yyjson_val_write(v, 0, &n) : NULL;

    if (json != NULL) {
        jsonw_raw(w, slice_of(json, n));
    }
    free(json);
    return json != NULL;
}

static void schema_value(struct jsonw *w, yyjson_val *schema, unsigned depth)
{
    yyjson_val *type = yyjson_obj_get(schema, "type");
    struct slice is = json_slice(yyjson_is_arr(type) ? yyjson_arr_get_first(type) : type);

    if (schema_given(w, yyjson_arr_get_first(yyjson_obj_get(schema, "enum"))) ||
        schema_given(w, yyjson_obj_get(schema, "const"))) {
        return;
    }
    if (slice_eq(is, SLICE("string"))) {
        jsonw_str(w, "sim");
    } else if (slice_eq(is, SLICE("integer")) || slice_eq(is, SLICE("number"))) {
        jsonw_i64(w, 1);
    } else if (slice_eq(is, SLICE("boolean"))) {
        jsonw_bool(w, true);
    } else if (slice_eq(is, SLICE("array"))) {
        jsonw_raw(w, SLICE("[]"));
    } else if (slice_eq(is, SLICE("object")) && depth > 0) {
        schema_object(w, schema, depth);
    } else {
        jsonw_null(w);
    }
}

struct slice sim_schema(struct sim *s, yyjson_val *schema)
{
    struct slice text;
    struct jsonw w;
    struct buf b;

    buf_init(&b, SCHEMA_BYTES_MAX);
    jsonw_init(&w, &b);
    schema_object(&w, schema, SCHEMA_DEPTH_MAX);
    text = b.full ? SLICE("{}") : arena_slice(&s->arena, buf_slice(&b));
    buf_deinit(&b);
    return text;
}
