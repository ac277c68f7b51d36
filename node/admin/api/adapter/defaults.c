/* Applies LiteLLM's defaults and upper bounds to the fields of a request. */
#include "base/clock.h"
#include "node/admin/api/adapter/adapter.h"

/* Returns the members of @group, or NULL. An admin may have written anything there, and a bound
 * that cannot be read must not be skipped. */
static yyjson_val *defaults_read(struct call *c, enum litellm_defaults group)
{
    const struct litellm_defaults_group *g = &litellm_defaults_groups[group];
    struct adapter_object team;
    yyjson_val *all, *name, *v;
    bool is_valid;
    size_t i, n;

    if (!adapter_find_any(c, KIND_TEAM, SLICE(LITELLM_DEFAULT_TEAM_ID), &team)) {
        (void)adapter_get(c, KIND_TEAM, team.name, &team); /* An admin has created it. */
    }
    all = adapter_parse(c, adapter_note(&team, g->annotation));
    is_valid = yyjson_is_obj(all) || adapter_note(&team, g->annotation).n == 0;
    yyjson_obj_foreach(all, i, n, name, v)
    {
        is_valid = is_valid && litellm_matches(g->fields, json_slice(name)) &&
                   litellm_default_is_valid(json_slice(name), v, field_text(v));
    }
    if (!is_valid) {
        adapter_fail(c, 400,
                     "The annotation %s of the team %.*s is invalid. An admin must set it to a "
                     "JSON object with values for some of: %s.",
                     g->annotation, SLICE_FMT(team.name), g->fields);
    }
    return is_valid ? all : NULL;
}

yyjson_val *defaults_fill(struct call *c, enum litellm_defaults group, yyjson_val *fields,
                          const char *keeps_null)
{
    yyjson_val *all = defaults_read(c, group), *name, *v;
    struct jsonw_object patch;
    size_t i, n;

    if (all == NULL) {
        return fields;
    }
    keeps_null = keeps_null != NULL ? keeps_null : litellm_defaults_groups[group].keeps_null;
    (void)jsonw_begin(&patch);
    yyjson_obj_foreach(all, i, n, name, v)
    {
        yyjson_val *given = yyjson_obj_get(fields, yyjson_get_str(name));
        const bool is_missing =
            given == NULL || (yyjson_is_null(given) ? !litellm_matches(keeps_null, json_slice(name))
                                                    : yyjson_get_len(given) == 0 &&
                                                          !yyjson_equals_str(name, "teams"));

        if (is_missing &&
            !(yyjson_equals_str(name, "duration") && litellm_text(fields, "expires").n > 0)) {
            jsonw_kraw(&patch.w, yyjson_get_str(name), adapter_json(c, v));
        }
    }
    return adapter_parse(c, adapter_merge(c, fields, jsonw_finish(&patch, &c->arena)));
}

/* What cannot be parsed counts as unlimited. */
static i128 defaults_measure(struct slice field, struct slice text)
{
    const i128 unlimited = (i128)1 << 126;
    uint64_t ms;
    i128 amount;

    if (slice_ends(field, SLICE("duration"))) {
        return litellm_duration_ms(text, &ms) && ms != UINT64_MAX ? (i128)ms : unlimited;
    }
    return amount_parse_number(text, 12, &amount) == 0 ? amount : unlimited;
}

/* Whether a null for @field would remove a limit that @key has. */
static bool defaults_lifts(struct call *c, const struct adapter_object *key, struct slice field)
{
    struct jsonw_object o;
    yyjson_val *now;

    adapter_write_key(c, jsonw_begin(&o), key);
    now = adapter_parse(c, jsonw_finish(&o, &c->arena));
    return !slice_eq(field, SLICE("budget_duration")) &&
           litellm_text(now, slice_eq(field, SLICE("duration")) ? "expires" : field.p).n > 0;
}

void defaults_check_key(struct call *c, const struct adapter_object *key, yyjson_val *fields)
{
    yyjson_val *bounds = defaults_read(c, LITELLM_KEY_BOUNDS), *name, *bound;
    const struct slice expires = litellm_text(fields, "expires");
    size_t i, n;

    yyjson_obj_foreach(bounds, i, n, name, bound)
    {
        const struct slice field = json_slice(name);
        yyjson_val *given = yyjson_obj_get(fields, field.p);
        struct slice text = field_text(given);
        i128 value = defaults_measure(field, text);
        int64_t ms;

        if (slice_eq(field, SLICE("duration")) && text.n == 0 && expires.n > 0) {
            text = expires;
            value =
                civil_parse_any(expires.p, &ms) == 0 ? ms - clock_expiry_ms(clock_system()) : value;
        }
        if (value > defaults_measure(field, field_text(bound)) &&
            (text.n > 0 || (given != NULL && key != NULL && defaults_lifts(c, key, field)))) {
            text = text.n > 0 ? text : SLICE("null");
            adapter_fail(c, 400,
                         "%s is over max limit set in config - user_value=%.*s; max_value=%.*s",
                         field.p, SLICE_FMT(text), SLICE_FMT(field_text(bound)));
        }
    }
}

yyjson_val *defaults_for_key(struct call *c, yyjson_val *fields)
{
    fields = defaults_fill(c, LITELLM_KEY_DEFAULTS, fields, NULL);
    fields = defaults_fill(c, LITELLM_KEY_BOUNDS, fields, NULL);
    defaults_check_key(c, NULL, fields);
    return fields;
}
