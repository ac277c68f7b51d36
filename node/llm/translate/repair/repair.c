#include "node/llm/translate/repair/repair.h"

#include "node/llm/translate/repair/repair_i.h"

struct slice repair_list(struct repair *r, const struct patch_list *list, yyjson_val *old)
{
    bool is_same = conv_list_size(old) == list->n;
    yyjson_val *one;
    size_t i, n;

    CONV_FOREACH (old, i, n, one) {
        is_same = is_same && slice_eq(list->items[i], origin_text(r->c, one));
    }
    if (!is_same) {
        return patch_join(r->arena, list);
    }
    return origin_text(r->c, yyjson_is_null(old) ? NULL : old);
}

struct slice repair_string(struct repair *r, struct slice object, const char *path,
                           struct slice was, struct slice text)
{
    if (slice_eq(was, text)) {
        return object;
    }
    return patch_set(r->arena, object, path, patch_string(r->arena, text));
}

bool repair_changes_schema(struct repair *r, yyjson_val *was, yyjson_val *schema)
{
    return was != schema && (was == NULL || schema == NULL ||
                             !slice_eq(conv_json(r->c, was), conv_json(r->c, schema)));
}

struct slice repair_mark(struct repair *r, struct slice object, bool set, bool hour)
{
    if (!set) {
        object = patch_set(r->arena, object, "cache_control", SLICE(""));
        return patch_set(r->arena, object, "prompt_cache_breakpoint", SLICE(""));
    }
    if (r->c->billing.breakpoints) {
        object = patch_word(r->arena, object, "prompt_cache_breakpoint.mode", "explicit");
        return patch_word(r->arena, object, "prompt_cache_breakpoint.ttl", hour ? "12h" : "");
    }
    object = patch_word(r->arena, object, "cache_control.type", "ephemeral");
    return patch_word(r->arena, object, "cache_control.ttl", hour ? "1h" : "");
}

/* A translated response has the gateway's IDs, so nothing could refer to the provider's copy. */
static void repair_storage(struct repair *r)
{
    const struct model_profile *p = r->to->profile;
    bool lacks_reasoning = p->reasoning != 0 || p->thinking != PROFILE_THINKING_OFF;
    struct patch_list include = {0};
    yyjson_val *one;
    size_t i, n;

    r->json = patch_set(r->arena, r->json, "store", SLICE("false"));
    CONV_FOREACH (yyjson_obj_get(r->request, "include"), i, n, one) {
        lacks_reasoning = lacks_reasoning && !yyjson_equals_str(one, "reasoning.encrypted_content");
        patch_add(r->arena, &include, origin_text(r->c, one));
    }
    if (lacks_reasoning) {
        patch_add(r->arena, &include, patch_string(r->arena, SLICE("reasoning.encrypted_content")));
        r->json = patch_set(r->arena, r->json, "include", patch_join(r->arena, &include));
    }
}

struct slice repair_write(struct conv *c, const struct conv *read, const struct format *format,
                          bool is_translated)
{
    const struct origin *o = c->origin;
    struct repair r = {.c = c,
                       .read = read,
                       .arena = c->arena,
                       .to = o->to,
                       .format = format,
                       .dialect = o->to->dialect,
                       .request = (yyjson_val *)(uintptr_t)c->request,
                       .json = o->text};

    /* The list of allowed tools cannot stay if their names or the choice may have changed. */
    r.drops_tools =
        o->limits_tools && ((is_translated && origin_repairs(c, FIT_TOOLS | FIT_TOOL_TYPES)) ||
                            c->choice != read->choice || c->schema_as_tool);
    repair_settings(&r);
    if (r.to->repairs != FIT_SETTINGS) {
        repair_tools(&r);
        repair_messages(&r);
    }
    if (is_translated && r.dialect == DIALECT_RESPONSES) {
        repair_storage(&r);
    }
    return r.json;
}
