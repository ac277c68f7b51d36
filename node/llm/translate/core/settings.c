/* Reads the settings that several dialects spell alike. */
#include <stdlib.h>

#include "base/check.h"
#include "node/llm/translate/core/take.h"

#define STOPS_MAX         64
#define QUOTED_NUMBER_MAX 32

int settings_number(struct conv *c, yyjson_val *v, const char *field, struct slice *ret)
{
    const struct slice quoted = json_slice(take_value(c, v));

    /* Google's APIs also accept a number as a string. */
    if (c->snake_case && quoted.n > 0 && quoted.n <= QUOTED_NUMBER_MAX) {
        v = conv_parse(c, quoted);
    }
    *ret = conv_number(c, v);
    return ret->n > 0 ? 0 : conv_invalid(c, "a number", "%s", field);
}

int settings_count(struct conv *c, yyjson_val *v, const char *field, int64_t *ret)
{
    *ret = conv_count(take_value(c, v));
    return *ret >= 0 ? 0 : conv_invalid(c, "a whole number", "%s", field);
}

int settings_stops(struct conv *c, yyjson_val *list, const char *field)
{
    yyjson_val *one;
    size_t i, n;

    if (!(yyjson_is_arr(list) || yyjson_is_str(list)) || yyjson_arr_size(list) > STOPS_MAX) {
        return conv_invalid(c, "a list of at most 64 strings", "%s", field);
    }
    c->stops = arena_alloc(c->arena, STOPS_MAX * sizeof *c->stops);
    CONV_FOREACH (list, i, n, one) {
        if (!yyjson_is_str(one)) {
            c->n_stops = 0;
            return conv_invalid(c, "a string", "%s[%zu]", field, i);
        }
        c->stops[c->n_stops++] = json_slice(take_value(c, one));
    }
    return 0;
}

void settings_cache(struct conv *c, yyjson_val *obj, bool *breakpoint, bool *is_long)
{
    yyjson_val *control = take_peek(c, obj, "cache_control");
    yyjson_val *openai = take_peek(c, obj, "prompt_cache_breakpoint");

    if (yyjson_is_obj(control)) {
        *breakpoint = true;
        *is_long = take_word(c, control, "ttl", "1h") || *is_long;
        (void)take_word(c, control, "ttl", "5m");
        (void)take_word(c, control, "type", "ephemeral");
    }
    if (yyjson_is_obj(openai)) {
        *breakpoint = true;
        c->billing.breakpoints = true;
        *is_long = take_word(c, openai, "ttl", "12h") || *is_long;
        (void)take_word(c, openai, "ttl", "30m");
        (void)take_word(c, openai, "mode", "explicit");
    }
}

int settings_thinking(struct conv *c, yyjson_val *v)
{
    if (take_word(c, v, "type", "disabled")) {
        if (c->origin != NULL) {
            c->thinking = 0; /* The effort stays in the request, so it must be read too. */
        } else {
            c->effort = CONV_EFFORT_NONE;
        }
        return 0;
    }
    if (c->origin == NULL && take_word(c, v, "type", "between_tools")) {
        c->thinking_between_tools = true;
        return 0;
    }
    c->thinking = take_count(c, v, "budget_tokens");
    if (take_word(c, v, "type", "enabled") || take_word(c, v, "type", "adaptive")) {
        c->thinking_auto = c->thinking < 0;
    }
    (void)take_word(c, v, "display", "summarized"); /* Reasoning is always returned. */
    return 0;
}

int settings_modalities(struct conv *c, yyjson_val *list, const char *field)
{
    bool text = false, image = false;
    yyjson_val *one;
    size_t i, n;

    if (!yyjson_is_arr(take_value(c, list)) && !yyjson_is_str(list)) {
        return conv_invalid(c, "a list", "%s", field);
    }
    CONV_FOREACH (list, i, n, one) {
        if (slice_ieq(json_slice(one), SLICE("text"))) {
            text = true;
        } else if (slice_ieq(json_slice(one), SLICE("image"))) {
            image = true;
        } else {
            return conv_refuse(c, field, "only text and images are translated from its API");
        }
    }
    if (image) {
        c->modalities = text ? CONV_MODALITIES_BOTH : CONV_MODALITIES_IMAGE;
        c->modalities_field = field;
    }
    return 0;
}

int settings_image_config(struct conv *c, yyjson_val *config)
{
    c->aspect_ratio = take_str(c, config, "aspect_ratio");
    c->image_size = take_str(c, config, "image_size");
    return 0;
}

void settings_safety(struct conv *c, yyjson_val *request)
{
    /* This is where Google's own OpenAI-compatible endpoint expects its settings. */
    yyjson_val *google = take_peek(c, take_peek(c, request, "extra_body"), "google");
    yyjson_val *list = take_list(c, request, "safety_settings");

    list = list != NULL ? list : take_list(c, request, "safetySettings");
    list = list != NULL ? list : take_list(c, google, "safety_settings");
    c->safety_settings = yyjson_arr_size(list) > 0 ? list : NULL;
    c->guardrail_config = take_object(c, request, "guardrailConfig");
    c->moderation = take_object(c, request, "moderation");
}

bool settings_block_content(yyjson_val *list)
{
    yyjson_val *one;
    size_t i, n;

    yyjson_arr_foreach(list, i, n, one)
    {
        struct slice threshold = json_slice(yyjson_obj_get(one, "threshold"));
        if (!slice_ieq(threshold, SLICE("BLOCK_NONE")) && !slice_ieq(threshold, SLICE("OFF")) &&
            !slice_ieq(threshold, SLICE("HARM_BLOCK_THRESHOLD_UNSPECIFIED"))) {
            return true;
        }
    }
    return !yyjson_is_arr(list);
}

void settings_location(struct conv *c, yyjson_val *location)
{
    static const char *const names[] = {"city", "region", "country", "timezone"};

    c->search.user_location = yyjson_is_obj(location) ? location : NULL;
    (void)take_word(c, location, "type", "approximate");
    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        (void)take_str(c, location, names[i]);
    }
}

struct slice settings_level(struct conv *c, yyjson_val *obj, const char *key)
{
    (void)take_word(c, obj, key, "medium");
    return take_word(c, obj, key, "low")    ? SLICE("low")
           : take_word(c, obj, key, "high") ? SLICE("high")
                                            : SLICE("");
}

static int settings_name_order(const void *a, const void *b)
{
    return slice_cmp(*(const struct slice *)a, *(const struct slice *)b);
}

static bool settings_has_name(const struct slice *names, size_t n, struct slice name)
{
    return name.n > 0 && bsearch(&name, names, n, sizeof *names, settings_name_order) != NULL;
}

void settings_allow_tools(struct conv *c, struct slice *names, size_t n)
{
    struct conv_tool **at = &c->tools;

    if (c->origin != NULL) {
        c->origin->limits_tools = true;
    }
    qsort(names, n, sizeof *names, settings_name_order);
    while (*at != NULL) {
        if (settings_has_name(names, n, (*at)->name) ||
            settings_has_name(names, n, (*at)->local_name) ||
            settings_has_name(names, n, (*at)->group)) {
            at = &(*at)->next;
        } else if (c->origin != NULL) {
            (*at)->removed = true;
            at = &(*at)->next;
        } else {
            conv_withhold_tool(c, at);
        }
    }
    c->last_tool = at;
}

int settings_refuse_part(struct conv *c, struct conv_part *p, const char *why)
{
    p->kind = CONV_TEXT;
    p->text = SLICE("");
    p->parts = NULL;
    return conv_refuse_part(c, p, why);
}

int settings_refuse_file_id(struct conv *c, struct conv_part *p)
{
    return settings_refuse_part(
        c, p, "a file_id works only with the provider that stores the file; send the file inline");
}

int settings_late_effort(struct conv *c, yyjson_val *obj, size_t at, const char *member)
{
    yyjson_val *effort = c->origin == NULL ? take_any(c, obj, "effort") : NULL;

    if (effort == NULL) {
        return 0;
    }
    c->late_effort = conv_effort_of(json_slice(effort));
    return c->late_effort != CONV_EFFORT_UNSET
               ? 0
               : conv_invalid(c, "an effort such as low, medium or high", "%s[%zu].%s.effort",
                              c->turns_name, at, member);
}

void settings_apply_late_effort(struct conv *c)
{
    c->effort = c->late_effort != CONV_EFFORT_UNSET ? c->late_effort : c->effort;
}
