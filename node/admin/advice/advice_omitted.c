#include "node/admin/advice/advice_omitted.h"

#include "base/json.h"

#define OMITTED_NAMED_MAX 10

static const struct omitted_field {
    enum kind kind;
    const char *name;
} omitted_fields[] = {{KIND_TEAM, "protect_records"},
                      {KIND_TEAM, "models"},
                      {KIND_TEAM, "max_output_tokens"},
                      {KIND_TEAM, "object_owner"},
                      {KIND_PROMPT, "labels"}};

enum omitted_state { OMITTED_ABSENT, OMITTED_OFF, OMITTED_ON };

static enum omitted_state omitted_read(struct slice spec, const char *field)
{
    enum omitted_state state = OMITTED_ABSENT;
    yyjson_doc *doc = NULL;
    yyjson_val *v;

    (void)json_parse_raw_numbers(spec, &doc, NULL);
    v = yyjson_obj_get(yyjson_doc_get_root(doc), field);
    if (v != NULL) {
        const bool is_off = yyjson_is_false(v) || yyjson_is_null(v) ||
                            (yyjson_is_obj(v) && yyjson_obj_size(v) == 0);
        state = is_off ? OMITTED_OFF : OMITTED_ON;
    }
    yyjson_doc_free(doc);
    return state;
}

struct slice advice_omitted(const struct fsm *before, const struct cmd_resource_op *ops, size_t n,
                            struct arena *a)
{
    const char *list = "";
    size_t found = 0;

    for (const struct cmd_resource_op *op = ops; op < ops + n; op++) {
        for (size_t i = 0; i < ARRAY_LEN(omitted_fields) && !op->is_delete; i++) {
            const char *field = omitted_fields[i].name;
            struct resource old;
            if (omitted_fields[i].kind == op->kind && fsm_get(before, op->kind, op->name, &old) &&
                omitted_read(old.spec, field) == OMITTED_ON &&
                omitted_read(op->spec, field) == OMITTED_ABSENT && found++ < OMITTED_NAMED_MAX) {
                list = arena_printf(a, "%s%s%s of %s %.*s", list, found > 1 ? ", " : "", field,
                                    kind_name(op->kind), SLICE_FMT(op->name));
            }
        }
    }
    if (found == 0) {
        return SLICE("");
    }
    return slice_str(arena_printf(a, "a spec replaces the stored one, so this removes %s%s", list,
                                  found > OMITTED_NAMED_MAX ? ", and more" : ""));
}
