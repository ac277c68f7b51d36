#include "node/policy/prompts/transform.h"

#include "base/body/body.h"
#include "base/check.h"
#include "base/jsonw.h"
#include "node/llm/dialect/dialog.h"
#include "node/policy/prompts/param.h"

static bool transform_sets(const struct spec_transform *t, struct param_key meaning)
{
    for (size_t i = 0; i < t->set.n; i++) {
        if (param_matches(meaning, t->set.of[i].name)) {
            return true;
        }
    }
    return false;
}

static bool transform_replaces(const struct spec_transform *t, enum dialect d, struct slice key)
{
    return t->set.n > 0 && transform_sets(t, param_key(d, key));
}

static bool transform_has(const struct spec_members *list, struct slice key)
{
    for (size_t i = 0; i < list->n; i++) {
        if (slice_eq(key, list->of[i].name)) {
            return true;
        }
    }
    return false;
}

/* --- messages --- */

static bool transform_is_system(enum dialect d, const struct spec_said *m)
{
    return m->role == TRANSFORM_SYSTEM && (d == DIALECT_ANTHROPIC || d == DIALECT_GEMINI);
}

/* Writes one message, or with @system one item of the dialect's separate system prompt. */
static void transform_item(enum dialect d, const struct spec_said *m, bool system, struct jsonw *w)
{
    static const char *const roles[] = {"system", "user", "assistant"};

    if (!system) {
        const bool is_model = d == DIALECT_GEMINI && m->role != TRANSFORM_USER;
        dialog_write_message(w, d, is_model ? "model" : roles[m->role], m->content);
        return;
    }
    jsonw_obj(w);
    if (d == DIALECT_ANTHROPIC) {
        jsonw_kstr(w, "type", "text");
    }
    jsonw_kslice(w, "text", m->content);
    jsonw_obj_end(w);
}

static void transform_items(const struct spec_said_list *list, enum dialect d, bool system,
                            struct jsonw *w)
{
    for (size_t i = 0; i < list->n; i++) {
        if (transform_is_system(d, &list->of[i]) == system) {
            transform_item(d, &list->of[i], system, w);
        }
    }
}

/* Writes @original with the transform's messages around it. @original is a list, a single item,
 * null or absent. */
static void transform_list(const struct spec_transform *t, enum dialect d, bool system,
                           struct body original, struct jsonw *w)
{
    struct slice inner =
        body_is_given(original) ? body_text(original, BODY_WHOLE, NULL) : SLICE("");

    if (body_type(original) == BODY_ARRAY) {
        inner = slice_trim(slice_of(inner.p + 1, inner.n - 2));
    }
    jsonw_arr(w);
    transform_items(&t->prepend, d, system, w);
    if (body_type(original) == BODY_STRING) {
        jsonw_obj(w);
        jsonw_kstr(w, system ? "type" : "role", system ? "text" : "user");
        jsonw_kraw(w, system ? "text" : "content", inner);
        jsonw_obj_end(w);
    } else {
        jsonw_items(w, inner);
    }
    transform_items(&t->append, d, system, w);
    jsonw_arr_end(w);
}

static void transform_copy(const struct body_iter *member, struct jsonw *w)
{
    jsonw_key_raw(w, body_text(member->name, BODY_WHOLE, NULL));
    jsonw_raw(w, body_text(member->value, BODY_WHOLE, NULL));
}

/* Writes Gemini's system instruction, {"parts": [...]}. */
static void transform_instruction(const struct spec_transform *t, struct body original,
                                  struct jsonw *w)
{
    const bool is_object = body_type(original) == BODY_OBJECT;
    struct body parts = is_object ? (struct body){0} : original;
    struct body_iter it;

    jsonw_obj(w);
    for (body_iter_init(&it, original); is_object && body_next(&it);) {
        if (slice_eq(it.key, SLICE("parts"))) {
            parts = it.value;
        } else {
            transform_copy(&it, w);
        }
    }
    jsonw_key_slice(w, SLICE("parts"));
    transform_list(t, DIALECT_GEMINI, true, parts, w);
    jsonw_obj_end(w);
}

/* --- the body --- */

static void transform_system(const struct spec_transform *t, enum dialect d, struct body original,
                             struct jsonw *w)
{
    jsonw_key_slice(w, dialog_apis[d].system);
    if (d == DIALECT_GEMINI) {
        transform_instruction(t, original, w);
    } else {
        transform_list(t, d, true, original, w);
    }
}

static bool transform_has_messages(const struct spec_transform *t, enum dialect d, bool system)
{
    bool any = false;

    for (size_t i = 0; i < t->prepend.n + t->append.n; i++) {
        const struct spec_said *m =
            i < t->prepend.n ? &t->prepend.of[i] : &t->append.of[i - t->prepend.n];
        any = any || transform_is_system(d, m) == system;
    }
    return any;
}

static bool transform_is_native(enum dialect d, struct slice name)
{
    return slice_eq(param_name(d, name), name);
}

/* A list may name one parameter for several APIs. The name of this dialect wins, then the first. */
static bool transform_is_repeated(const struct spec_members *list, size_t i, enum dialect d)
{
    struct param_key meaning = param_key(d, list->of[i].name);
    bool is_native = transform_is_native(d, list->of[i].name);

    for (size_t k = 0; k < list->n; k++) {
        if (k != i && param_matches(meaning, list->of[k].name) &&
            (transform_is_native(d, list->of[k].name) != is_native ? !is_native : k < i)) {
            return true;
        }
    }
    return false;
}

/* Returns whether the request still has the parameter @name after `set` and `drop`. */
static bool transform_is_given(const struct spec_transform *t, enum dialect d, struct body object,
                               struct slice name)
{
    struct param_key meaning = param_key(d, name);
    struct slice own = param_name(d, name);
    bool found = transform_sets(t, meaning);
    struct body_iter it;

    for (body_iter_init(&it, object); !found && body_next(&it);) {
        found =
            slice_eq(it.key, own) || (param_matches(meaning, it.key) &&
                                      !transform_has(&t->drop, it.key) && body_is_given(it.value));
    }
    return found;
}

static void transform_add(const struct spec_member *m, enum dialect d, struct jsonw *w)
{
    struct slice name = param_name(d, m->name);
    /* Only OpenAI takes a single stop sequence without a list. */
    const bool wrap = slice_eq(m->name, SLICE("stop")) && !slice_eq(name, m->name) &&
                      body_type(body_of_text(m->json)) == BODY_STRING;

    jsonw_key_slice(w, name);
    if (wrap) {
        jsonw_arr(w);
    }
    jsonw_raw(w, m->json);
    if (wrap) {
        jsonw_arr_end(w);
    }
}

/* Adds the parameters of `set` and `default` that belong into @object: the body, or with @nested
 * its `generationConfig`. */
static void transform_parameters(const struct spec_transform *t, enum dialect d, bool nested,
                                 struct body object, struct jsonw *w)
{
    for (size_t i = 0; i < t->set.n; i++) {
        if (param_is_nested(d, t->set.of[i].name) == nested &&
            !transform_is_repeated(&t->set, i, d)) {
            transform_add(&t->set.of[i], d, w);
        }
    }
    for (size_t i = 0; i < t->otherwise.n; i++) {
        const struct spec_member *m = &t->otherwise.of[i];
        if (param_is_nested(d, m->name) == nested && !transform_is_repeated(&t->otherwise, i, d) &&
            !transform_is_given(t, d, object, m->name)) {
            transform_add(m, d, w);
        }
    }
}

static bool transform_has_nested(const struct spec_members *list, enum dialect d)
{
    for (size_t i = 0; i < list->n; i++) {
        if (param_is_nested(d, list->of[i].name)) {
            return true;
        }
    }
    return false;
}

/* Copies the Gemini request @body with the parameters applied to its `generationConfig`. */
static void transform_config(const struct spec_transform *t, struct body body, struct jsonw *w)
{
    const enum dialect d = DIALECT_GEMINI;
    const struct param_key name = param_key(d, SLICE("generationConfig"));
    struct body config = {0};
    struct body_iter it;

    jsonw_obj(w);
    for (body_iter_init(&it, body); body_next(&it);) {
        if (!param_matches(name, it.key)) {
            transform_copy(&it, w);
        } else if (body_type(it.value) == BODY_OBJECT) {
            config = it.value;
        }
    }
    jsonw_key_slice(w, name.name);
    jsonw_obj(w);
    for (body_iter_init(&it, config); body_next(&it);) {
        if (!transform_replaces(t, d, it.key)) {
            transform_copy(&it, w);
        }
    }
    transform_parameters(t, d, true, config, w);
    jsonw_obj_end(w);
    jsonw_obj_end(w);
}

static void transform_outer(const struct spec_transform *t, enum dialect d, bool bare,
                            struct body body, struct jsonw *w)
{
    const struct dialog_api *n = &dialog_apis[d];
    bool add_messages = !bare && transform_has_messages(t, d, false);
    bool add_system = !bare && transform_has_messages(t, d, true);
    struct body_iter it;

    jsonw_obj(w);
    for (body_iter_init(&it, body); body_next(&it);) {
        const struct body original = it.value;
        if (add_messages && slice_eq(it.key, n->messages)) {
            jsonw_key_slice(w, n->messages);
            transform_list(t, d, false, original, w);
            add_messages = false;
        } else if (add_system && it.key.n > 0 &&
                   (slice_eq(it.key, n->system) || slice_eq(it.key, n->system_alias))) {
            transform_system(t, d, original, w);
            add_system = false;
        } else if (!transform_has(&t->drop, it.key) && !transform_replaces(t, d, it.key)) {
            transform_copy(&it, w);
        }
    }
    if (add_messages) {
        jsonw_key_slice(w, n->messages);
        transform_list(t, d, false, (struct body){0}, w);
    }
    if (add_system) {
        transform_system(t, d, (struct body){0}, w);
    }
    transform_parameters(t, d, false, body, w);
    jsonw_obj_end(w);
}

void transform_body(const struct spec_transform *t, enum dialect d, bool bare, struct slice body,
                    struct buf *out)
{
    struct jsonw w, outer_w;
    struct buf outer;

    jsonw_init(&w, out);
    if (!transform_has_nested(&t->set, d) && !transform_has_nested(&t->otherwise, d)) {
        transform_outer(t, d, bare, body_of_text(body), &w);
        return;
    }
    buf_init(&outer, out->cap);
    jsonw_init(&outer_w, &outer);
    transform_outer(t, d, bare, body_of_text(body), &outer_w);
    if (outer.full) {
        out->full = true;
    } else {
        transform_config(t, body_of_text(buf_slice(&outer)), &w);
    }
    buf_deinit(&outer);
}
