/* Reduces a JSON Schema to the subset that Anthropic's structured outputs accept. Objects are
 * closed, `oneOf` becomes `anyOf`, and numeric and length constraints are removed. Clients validate
 * those themselves. */
#include "base/mem.h"
#include "node/llm/translate/anthropic/anthropic.h"

static const char *const schema_unknown[] = {
    "minimum",   "maximum",  "exclusiveMinimum", "exclusiveMaximum", "multipleOf",   "minLength",
    "maxLength", "maxItems", "uniqueItems",      "minProperties",    "maxProperties"};

static void schema_close_object(yyjson_mut_doc *doc, yyjson_mut_val *v)
{
    yyjson_mut_val *type = yyjson_mut_obj_get(v, "type"),
                   *least = yyjson_mut_obj_get(v, "minItems");
    yyjson_mut_val *one = yyjson_mut_obj_remove_key(v, "oneOf");

    for (size_t i = 0; i < sizeof schema_unknown / sizeof schema_unknown[0]; i++) {
        (void)yyjson_mut_obj_remove_key(v, schema_unknown[i]);
    }
    if (one != NULL) {
        (void)yyjson_mut_obj_add_val(doc, v, "anyOf", one);
    }
    if (yyjson_mut_is_raw(least) && !yyjson_mut_equals_str(type, "object")) {
        const char *text = yyjson_mut_get_raw(least);
        if (yyjson_mut_get_len(least) != 1 || (text[0] != '0' && text[0] != '1')) {
            (void)yyjson_mut_obj_remove_key(v, "minItems");
        }
    }
    if (yyjson_mut_equals_str(type, "object")) {
        (void)yyjson_mut_obj_remove_key(v, "additionalProperties");
        (void)yyjson_mut_obj_add_bool(doc, v, "additionalProperties", false);
    }
}

/* @names is true if the keys of @v are schema keywords, not property names. JSON_DEPTH_MAX bounds
 * the recursion. */
static void schema_close(yyjson_mut_doc *doc, yyjson_mut_val *v, bool names)
{
    yyjson_mut_val *key, *child;
    size_t i, n;

    if (yyjson_mut_is_arr(v)) {
        yyjson_mut_arr_foreach(v, i, n, child)
        {
            schema_close(doc, child, true);
        }
        return;
    }
    if (!yyjson_mut_is_obj(v)) {
        return;
    }
    yyjson_mut_obj_foreach(v, i, n, key, child)
    {
        bool named = names && (yyjson_mut_equals_str(key, "properties") ||
                               yyjson_mut_equals_str(key, "$defs") ||
                               yyjson_mut_equals_str(key, "definitions"));
        if (!names ||
            (!yyjson_mut_equals_str(key, "enum") && !yyjson_mut_equals_str(key, "const") &&
             !yyjson_mut_equals_str(key, "default"))) {
            schema_close(doc, child, !named);
        }
    }
    if (names) {
        schema_close_object(doc, v);
    }
}

void anthropic_write_strict_schema(struct jsonw *w, const char *key, yyjson_val *schema)
{
    yyjson_mut_doc *doc = yyjson_mut_doc_new(NULL);
    yyjson_mut_val *root = yyjson_val_mut_copy(doc, schema);
    size_t n = 0;
    char *text;

    schema_close(doc, root, true);
    text = yyjson_mut_val_write(root, YYJSON_WRITE_ALLOW_INVALID_UNICODE, &n);
    jsonw_key(w, key);
    jsonw_raw(w, text != NULL ? slice_of(text, n) : SLICE("{}"));
    mem_free(text);
    yyjson_mut_doc_free(doc);
}
