#include "base/spec/schema_level.h"

#include <string.h>

/* What level 6 knows. This is history, so it never changes. */
#define OLD_PATTERNS_MAX 100
#define OLD_PLAIN                                                                          \
    "type enum const required uniqueItems $schema $id title description default examples " \
    "$comment deprecated readOnly writeOnly"
#define OLD_NUMBERS "minimum maximum exclusiveMinimum exclusiveMaximum multipleOf"
#define OLD_COUNTS  "minItems maxItems minProperties maxProperties minLength maxLength"
#define OLD_FORMATS "date-time date time duration email hostname ipv4 ipv6 uri uuid"

struct level_walk {
    yyjson_val *root;
    unsigned patterns;
};

static bool level_is_among(yyjson_val *word, const char *words)
{
    while (*words != 0) {
        size_t n = strcspn(words, " ");
        if (slice_eq(json_slice(word), slice_of(words, n))) {
            return true;
        }
        words += n + (words[n] != 0);
    }
    return false;
}

static bool level_is_old(struct level_walk *w, yyjson_val *schema);

static bool level_are_old(struct level_walk *w, yyjson_val *schemas)
{
    yyjson_val *key, *item;
    bool old = true;
    size_t i, n;

    yyjson_arr_foreach(schemas, i, n, item)
    {
        old = old && level_is_old(w, item);
    }
    yyjson_obj_foreach(schemas, i, n, key, item)
    {
        old = old && level_is_old(w, item);
    }
    return old;
}

static bool level_is_old_keyword(struct level_walk *w, yyjson_val *key, yyjson_val *v)
{
    struct slice text = json_slice(v);

    if (level_is_among(key, "items not additionalProperties")) {
        return level_is_old(w, v);
    }
    if (level_is_among(key, "anyOf oneOf allOf properties $defs definitions")) {
        return level_are_old(w, v);
    }
    if (level_is_among(key, OLD_COUNTS)) {
        return yyjson_is_raw(v) && strspn(yyjson_get_raw(v), "0123456789") == yyjson_get_len(v);
    }
    if (yyjson_equals_str(key, "$ref")) {
        return slice_starts(text, SLICE("#")) &&
               yyjson_ptr_getn(w->root, text.p + 1, text.n - 1) != NULL;
    }
    return level_is_among(key, OLD_PLAIN) ||
           (level_is_among(key, OLD_NUMBERS) && yyjson_is_raw(v)) ||
           (yyjson_equals_str(key, "format") && level_is_among(v, OLD_FORMATS)) ||
           (yyjson_equals_str(key, "pattern") && ++w->patterns <= OLD_PATTERNS_MAX &&
            slice_search(text, SLICE("\\u{")) == text.n &&
            slice_search(text, SLICE("\\p{")) == text.n);
}

static bool level_is_old(struct level_walk *w, yyjson_val *schema)
{
    bool old = yyjson_is_obj(schema) || yyjson_is_bool(schema);
    yyjson_val *key, *value;
    size_t i, n;

    yyjson_obj_foreach(schema, i, n, key, value)
    {
        old = old && level_is_old_keyword(w, key, value);
    }
    return old;
}

int schema_level(yyjson_val *schema)
{
    struct level_walk w = {.root = schema};

    return level_is_old(&w, schema) ? 6 : 7;
}
