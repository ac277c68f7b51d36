/* Converts Google's OpenAPI-style schemas (uppercase types, `nullable`, counts as strings) to JSON
 * Schema. */
#include "base/mem.h"
#include "node/llm/translate/gemini/gemini.h"

static const char *const schema_dropped[] = {"nullable", "propertyOrdering", "property_ordering",
                                             "example"};
static const char *const schema_counts[] = {"minItems",  "maxItems",      "minLength",
                                            "maxLength", "minProperties", "maxProperties"};

/* Turns "STRING" into "string", or into ["string", "null"] if it is nullable. */
static void schema_type(yyjson_mut_doc *doc, yyjson_mut_val *v)
{
    yyjson_mut_val *type = yyjson_mut_obj_get(v, "type"), *list;
    bool nullable = yyjson_mut_is_true(yyjson_mut_obj_get(v, "nullable"));
    char name[16];
    size_t n = yyjson_mut_get_len(type);

    if (!yyjson_mut_is_str(type) || n >= sizeof name) {
        return;
    }
    for (size_t i = 0; i < n; i++) {
        char c = yyjson_mut_get_str(type)[i];
        name[i] = (char)(c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : c);
    }
    (void)yyjson_mut_obj_remove_key(v, "type");
    if (nullable) {
        list = yyjson_mut_arr(doc);
        (void)yyjson_mut_arr_add_strncpy(doc, list, name, n);
        (void)yyjson_mut_arr_add_str(doc, list, "null");
        (void)yyjson_mut_obj_add_val(doc, v, "type", list);
    } else {
        (void)yyjson_mut_obj_add_val(doc, v, "type", yyjson_mut_strncpy(doc, name, n));
    }
}

static void schema_object(yyjson_mut_doc *doc, yyjson_mut_val *v)
{
    schema_type(doc, v);
    for (size_t i = 0; i < sizeof schema_dropped / sizeof schema_dropped[0]; i++) {
        (void)yyjson_mut_obj_remove_key(v, schema_dropped[i]);
    }
    for (size_t i = 0; i < sizeof schema_counts / sizeof schema_counts[0]; i++) {
        yyjson_mut_val *count = yyjson_mut_obj_get(v, schema_counts[i]);
        uint64_t n;
        if (yyjson_mut_is_str(count) &&
            scan_u64(slice_of(yyjson_mut_get_str(count), yyjson_mut_get_len(count)), INT64_MAX,
                     &n) == 0) {
            (void)yyjson_mut_set_uint(count, n);
        }
    }
}

/* @names is true if the keys of @v are schema keywords, not property names. JSON_DEPTH_MAX bounds
 * the recursion. */
static void schema_convert(yyjson_mut_doc *doc, yyjson_mut_val *v, bool names)
{
    yyjson_mut_val *key, *child;
    size_t i, n;

    if (yyjson_mut_is_arr(v)) {
        yyjson_mut_arr_foreach(v, i, n, child)
        {
            schema_convert(doc, child, true);
        }
    }
    if (!yyjson_mut_is_obj(v)) {
        return;
    }
    yyjson_mut_obj_foreach(v, i, n, key, child)
    {
        if (!names ||
            (!yyjson_mut_equals_str(key, "enum") && !yyjson_mut_equals_str(key, "default"))) {
            schema_convert(doc, child, !(names && yyjson_mut_equals_str(key, "properties")));
        }
    }
    if (names) {
        schema_object(doc, v);
    }
}

yyjson_val *gemini_read_schema(struct conv *c, yyjson_val *schema)
{
    yyjson_mut_doc *doc = yyjson_mut_doc_new(NULL);
    yyjson_mut_val *root = yyjson_val_mut_copy(doc, schema);
    const yyjson_read_flag raw = YYJSON_READ_NUMBER_AS_RAW | YYJSON_READ_ALLOW_INVALID_UNICODE;
    yyjson_doc *ret;
    yyjson_alc alc;
    size_t n = 0, room;
    char *text;

    schema_convert(doc, root, true);
    text = yyjson_mut_val_write(root, YYJSON_WRITE_ALLOW_INVALID_UNICODE, &n);
    yyjson_mut_doc_free(doc);
    room = yyjson_read_max_memory_usage(n, raw);
    (void)yyjson_alc_pool_init(&alc, arena_alloc(c->arena, room), room);
    ret = yyjson_read_opts(text, n, raw, &alc, NULL);
    mem_free(text);
    return yyjson_doc_get_root(ret);
}
