/* Google Cloud Model Armor. */
#include "base/text/percent.h"
#include "node/policy/guardrails/adapters/adapter_i.h"

#define ARMOR_BYTES_MAX 8000 /* Its filters skip a text that has too many tokens. */

static const char *armor_target(const struct adapter_part *p, struct slice base, struct arena *a)
{
    return arena_printf(a, "%s/%s:%s", adapter_path(a, base, "/v1"),
                        percent_encode_copy(a, p->check->id, "/-_").p,
                        adapter_is_input(p) ? "sanitizeUserPrompt" : "sanitizeModelResponse");
}

static void armor_write(const struct adapter_part *p, struct jsonw *w)
{
    jsonw_key(w, adapter_is_input(p) ? "userPromptData" : "modelResponseData");
    jsonw_obj(w);
    if (adapter_is_image(p)) {
        jsonw_key(w, "byteItem");
        jsonw_obj(w);
        jsonw_kstr(w, "byteDataType", "IMAGE");
        adapter_write_image_data(p, w, "byteData");
        jsonw_obj_end(w);
    } else {
        jsonw_kslice(w, "text", p->text);
    }
    jsonw_obj_end(w);
}

static bool armor_matches(yyjson_val *result)
{
    return slice_eq(adapter_str(result, "matchState"), SLICE("MATCH_FOUND"));
}

/* Only the filter for sensitive data has results of its own inside, one of which is a new text. */
static void armor_read_filter(const struct adapter_part *p, struct slice name, yyjson_val *filter,
                              struct adapter_verdict *v)
{
    yyjson_val *key, *result, *kind, *inner;
    size_t i, n, k, m;

    yyjson_obj_foreach(filter, i, n, key, result)
    {
        if (armor_matches(result)) {
            adapter_block(v, name);
        }
        yyjson_obj_foreach(result, k, m, kind, inner)
        {
            yyjson_val *text = yyjson_obj_get(yyjson_obj_get(inner, "data"), "text");
            if (armor_matches(inner) && yyjson_is_str(text) && !adapter_is_image(p)) {
                adapter_add_rewrite(&p->items[0], json_slice(text), v);
            } else if (armor_matches(inner)) {
                adapter_block(v, name);
            }
        }
    }
}

static void armor_read(const struct adapter_part *p, yyjson_val *root, struct adapter_verdict *v)
{
    yyjson_val *result = yyjson_obj_get(root, "sanitizationResult"), *name, *filter;
    yyjson_val *filters = yyjson_obj_get(result, "filterResults");
    struct slice state = adapter_str(result, "filterMatchState");
    bool matched = slice_eq(state, SLICE("MATCH_FOUND"));
    size_t i, n;

    yyjson_obj_foreach(matched ? filters : NULL, i, n, name, filter)
    {
        armor_read_filter(p, json_slice(name), filter, v);
    }
    if (matched && v->outcome != ADAPTER_BLOCK && v->n_spans == 0) {
        adapter_block(v, SLICE(""));
    }
    /* A filter that was skipped or has failed leaves the text unchecked. */
    if (v->outcome != ADAPTER_BLOCK && (matched || slice_eq(state, SLICE("NO_MATCH_FOUND"))) &&
        slice_eq(adapter_str(result, "invocationResult"), SLICE("SUCCESS"))) {
        v->outcome = ADAPTER_MODIFY;
    }
}

const struct adapter adapter_model_armor = {.reads = CONTENT_ALL,
                                            .flags = ADAPTER_EACH | ADAPTER_EDITS | ADAPTER_INLINE,
                                            .bytes_max = ARMOR_BYTES_MAX,
                                            .target = armor_target,
                                            .write = armor_write,
                                            .read = armor_read};
