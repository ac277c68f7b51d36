#include "node/llm/translate/fit/reasoning_native.h"

#include "base/text/split.h"
#include "node/llm/translate/core/verbatim.h"
#include "node/llm/translate/fit/fit_i.h"

/* Whether @request has the field of a "path" or "path=value". */
static bool controls_has(yyjson_val *request, struct slice member)
{
    struct slice path = split_next(&member, '=');
    yyjson_val *v = path.n > 0 ? request : NULL;

    while (path.n > 0) {
        const struct slice name = split_next(&path, '.');
        v = yyjson_obj_getn(v, name.p, name.n);
    }
    return v != NULL && !yyjson_is_null(v);
}

static bool controls_are_providers(yyjson_val *request, const struct model_profile *p)
{
    return controls_has(request, p->reasoning_on) || controls_has(request, p->reasoning_off) ||
           controls_has(request, p->budget_field) ||
           (!slice_eq(p->effort_field, SLICE("reasoning_effort")) &&
            controls_has(request, p->effort_field));
}

/* Reads OpenRouter's `reasoning` or Anthropic's `thinking`. Returns false if it has neither's
 * controls, and must then stay as it is. */
static bool controls_read_object(struct conv *c, yyjson_val *request, const char *name)
{
    yyjson_val *obj = yyjson_obj_get(request, name), *key, *v;
    size_t i, n, known = 0;

    yyjson_obj_foreach(obj, i, n, key, v)
    {
        const bool is_switch = yyjson_equals_str(key, "type") || yyjson_equals_str(key, "enabled");
        if (is_switch && (yyjson_is_false(v) || yyjson_equals_str(v, "disabled"))) {
            c->effort = CONV_EFFORT_NONE;
        } else if (is_switch && (yyjson_is_true(v) || yyjson_equals_str(v, "enabled") ||
                                 yyjson_equals_str(v, "adaptive"))) {
            c->thinking_auto = true;
        } else if (yyjson_equals_str(key, "effort") &&
                   conv_effort_of(json_slice(v)) != CONV_EFFORT_UNSET) {
            c->effort = conv_effort_of(json_slice(v));
        } else if ((yyjson_equals_str(key, "budget_tokens") ||
                    yyjson_equals_str(key, "max_tokens")) &&
                   conv_count(v) >= 0) {
            c->thinking = conv_count(v);
        } else {
            continue;
        }
        known++;
    }
    if (known > 0 && known < yyjson_obj_size(obj)) {
        conv_ignore(c, name);
    }
    return known > 0;
}

static bool controls_force_a_call(yyjson_val *request)
{
    yyjson_val *choice = yyjson_obj_get(request, "tool_choice");

    return yyjson_equals_str(choice, "required") || yyjson_obj_get(choice, "function") != NULL;
}

static void controls_set(yyjson_mut_doc *doc, struct reasoning_field field)
{
    yyjson_mut_val *obj = yyjson_mut_doc_get_root(doc);

    while (field.path.n > 0) {
        const struct slice name = split_next(&field.path, '.');
        yyjson_mut_val *v = yyjson_mut_obj_getn(obj, name.p, name.n);
        if (field.path.n == 0 || !yyjson_mut_is_obj(v)) {
            v = field.path.n > 0 ? yyjson_mut_obj(doc)
                                 : yyjson_mut_rawn(doc, field.json.p, field.json.n);
            (void)yyjson_mut_obj_put(obj, yyjson_mut_strn(doc, name.p, name.n), v);
        }
        obj = v;
    }
}

/* The members of a request that hold the usual controls. */
struct controls {
    bool effort, reasoning, thinking;
};

static void controls_write(struct fit *f, struct slice text, yyjson_doc *source,
                           struct controls read, struct buf *out)
{
    struct reasoning_field fields[REASONING_FIELDS_MAX];
    yyjson_mut_doc *doc = yyjson_doc_mut_copy(source, NULL);
    yyjson_mut_val *root = yyjson_mut_doc_get_root(doc);

    (void)yyjson_mut_obj_remove_key(root, read.effort ? "reasoning_effort" : NULL);
    (void)yyjson_mut_obj_remove_key(root, read.reasoning ? "reasoning" : NULL);
    (void)yyjson_mut_obj_remove_key(root, read.thinking ? "thinking" : NULL);
    for (size_t i = reasoning_fields(f->c, f->p, fields); i > 0; i--) { /* The first prevails. */
        controls_set(doc, fields[i - 1]);
    }
    verbatim_write(text, source, doc, out);
    yyjson_mut_doc_free(doc);
}

/* Returns whether it has written new settings. */
static bool controls_fit(struct fit *f, struct slice text, yyjson_doc *source, bool routed,
                         struct buf *out)
{
    yyjson_val *request = yyjson_doc_get_root(source);
    const enum conv_effort effort =
        conv_effort_of(json_slice(yyjson_obj_get(request, "reasoning_effort")));
    const struct model_profile *p = f->p;
    const bool accepted = (p->reasoning & PROFILE_BY_EFFORT) && fit_accepts_effort(p, (int)effort);
    const bool conflict = routed && !p->forced_with_reasoning && controls_force_a_call(request);
    struct controls read = {.effort = effort != CONV_EFFORT_UNSET};
    struct conv *c = f->c;

    if (controls_are_providers(request, p)) { /* The client knows the provider, so they decide. */
        if (!routed || !read.effort || accepted) {
            return false;
        }
        conv_ignore(c, "reasoning_effort");
        controls_write(f, text, source, read, out);
        return true;
    }
    read.reasoning = controls_read_object(c, request, "reasoning");
    read.thinking = controls_read_object(c, request, "thinking");
    c->effort = read.effort ? effort : c->effort;
    c->choice = conflict ? CONV_CHOICE_ANY : CONV_CHOICE_AUTO;
    if (!read.reasoning && !read.thinking) {
        const bool reasons = p->thinking != PROFILE_THINKING_OFF;
        const bool understood = accepted && p->effort_field.n == 0 && !conflict &&
                                (effort == CONV_EFFORT_NONE ? p->reasoning_off.n == 0
                                                            : reasons || p->reasoning_on.n == 0);
        if (read.effort ? understood : !conflict || p->thinking != PROFILE_THINKING_ON) {
            return false;
        }
    }
    (void)fit_reasoning(f);
    controls_write(f, text, source, read, out);
    return true;
}

const char *fit_native_reasoning(struct arena *a, struct slice settings,
                                 const struct translate_target *to, bool routed, struct buf *out)
{
    struct conv c;
    struct fit f = {
        .c = &c, .client = to->dialect, .dialect = to->dialect, .to = to, .p = to->profile};
    yyjson_doc *source;
    bool changed;

    if (json_parse_loose_raw(settings, &source) != 0) {
        return NULL;
    }
    conv_init(&c, a);
    changed = controls_fit(&f, settings, source, routed, out);
    yyjson_doc_free(source);
    return changed ? arena_strdup(a, slice_str(c.ignored)) : NULL;
}
