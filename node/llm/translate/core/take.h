/* Accounts for every member of a request. A reader gets each value through a take_*() function,
 * which marks it as consumed only if it has the expected type. take_request() then reports or
 * refuses whatever is left, at any depth. Forgetting a member can therefore not drop it silently.
 *
 * All functions accept a NULL or non-object @obj. A member that is null counts as absent. Those
 * that run for every message are inline, so that their keys are compared as constants. */
#ifndef NODE_LLM_TRANSLATE_CORE_TAKE_H_
#define NODE_LLM_TRANSLATE_CORE_TAKE_H_

#include "base/check.h"
#include "node/llm/translate/core/conv.h"
#include "node/llm/translate/core/origin.h"

/* Runs @read on @request, the root of its document, and then deals with the rest. */
int take_request(struct conv *c, yyjson_val *request, int (*read)(struct conv *c, yyjson_val *v));

/* These are internal. */
#define TAKE_INLINE inline __attribute__((always_inline))
enum take_mark { TAKE_UNREAD, TAKE_OPENED, TAKE_CONSUMED };
yyjson_val *take_snake_case(yyjson_val *obj, struct slice key);
static inline uint8_t *take_mark(const struct conv *c, const yyjson_val *v)
{
    size_t at = (size_t)(v - c->request);

    ASSERT(at < c->n_marks);
    return &c->marks[at];
}

/* Returns a member without consuming it. From then on, the members of @obj are reported one by one
 * instead of @obj as a whole. */
static TAKE_INLINE yyjson_val *take_peek(struct conv *c, yyjson_val *obj, const char *key)
{
    yyjson_val *v;

    if (!yyjson_is_obj(obj)) {
        return NULL;
    }
    if (*take_mark(c, obj) == TAKE_UNREAD) {
        *take_mark(c, obj) = TAKE_OPENED;
    }
    v = yyjson_obj_get(obj, key);
    if (v == NULL && c->snake_case) {
        v = take_snake_case(obj, slice_str(key));
    }
    return yyjson_is_null(v) ? NULL : v;
}

/* Consumes @v with everything in it, and returns it. It accepts NULL. */
static inline yyjson_val *take_value(struct conv *c, yyjson_val *v)
{
    if (v != NULL) {
        *take_mark(c, v) = TAKE_CONSUMED;
    }
    return v;
}

/* These consume a member of the expected type. Otherwise they return NULL, "", false or -1. */
static TAKE_INLINE yyjson_val *take_typed(struct conv *c, yyjson_val *obj, const char *key,
                                          yyjson_type type)
{
    yyjson_val *v = take_peek(c, obj, key);

    return yyjson_get_type(v) == type ? take_value(c, v) : NULL;
}
static TAKE_INLINE yyjson_val *take_any(struct conv *c, yyjson_val *obj, const char *key)
{
    return take_value(c, take_peek(c, obj, key));
}
static inline yyjson_val *take_object(struct conv *c, yyjson_val *obj, const char *key)
{
    return take_typed(c, obj, key, YYJSON_TYPE_OBJ);
}
static inline yyjson_val *take_list(struct conv *c, yyjson_val *obj, const char *key)
{
    return take_typed(c, obj, key, YYJSON_TYPE_ARR);
}
static TAKE_INLINE struct slice take_str(struct conv *c, yyjson_val *obj, const char *key)
{
    return json_slice(take_typed(c, obj, key, YYJSON_TYPE_STR));
}
static TAKE_INLINE bool take_flag(struct conv *c, yyjson_val *obj, const char *key)
{
    return yyjson_is_true(take_typed(c, obj, key, YYJSON_TYPE_BOOL));
}
int64_t take_count(struct conv *c, yyjson_val *obj, const char *key);

/* These consume a member only if it has the given value, such as one value of an enum or a default
 * that changes nothing. */
bool take_word(struct conv *c, yyjson_val *obj, const char *key, const char *word);
bool take_bool(struct conv *c, yyjson_val *obj, const char *key, bool value);

/* Makes the string @v the text of @p. Returns false if @v is not a string. All message text passes
 * through here. */
bool take_text(struct conv *c, struct conv_part *p, yyjson_val *v);

/* A row of a table of members. @read is called if the member is present, and must consume it. */
struct take_member {
    const char *name;
    int (*read)(struct conv *c, yyjson_val *v);
};
/* Reads the members of @obj in the order of @rows, up to the first error. */
int take_members(struct conv *c, yyjson_val *obj, const struct take_member *rows, size_t n);

/* --- settings.c: settings that several dialects spell alike. @field names them in errors. --- */

int settings_number(struct conv *c, yyjson_val *v, const char *field, struct slice *ret);
int settings_count(struct conv *c, yyjson_val *v, const char *field, int64_t *ret);
int settings_stops(struct conv *c, yyjson_val *list, const char *field);
/* Reads a list of output modalities, in any case. */
int settings_modalities(struct conv *c, yyjson_val *list, const char *field);
/* Reads OpenRouter's `image_config`. */
int settings_image_config(struct conv *c, yyjson_val *config);
/* Reads `cache_control` or `prompt_cache_breakpoint` of @obj. It never clears the flags. */
void settings_cache(struct conv *c, yyjson_val *obj, bool *breakpoint, bool *is_long);
/* Reads Anthropic's `thinking`, which clients of other dialects send too. */
int settings_thinking(struct conv *c, yyjson_val *v);
/* Reads the safety settings that other gateways accept at the top level of any dialect. */
void settings_safety(struct conv *c, yyjson_val *request);
/* Whether a list of Gemini's safety settings blocks anything, rather than only turning filters
 * off. */
bool settings_block_content(yyjson_val *list);
void settings_location(struct conv *c, yyjson_val *location);
/* Reads the `effort` of @obj, a setting within the history. A repair leaves it alone. */
int settings_late_effort(struct conv *c, yyjson_val *obj, size_t at, const char *member);
/* Call this after the request's own settings have been read. */
void settings_apply_late_effort(struct conv *c);
/* Reads "low" or "high". "medium" is the default, for which it returns an empty slice. */
struct slice settings_level(struct conv *c, yyjson_val *obj, const char *key);
/* Removes the tools that are not named, so that the provider never sees them. Sorts @names. */
void settings_allow_tools(struct conv *c, struct slice *names, size_t n);
/* Refuses @p. On a lenient route it becomes a blank text, which no writer sends. */
int settings_refuse_part(struct conv *c, struct conv_part *p, const char *why);
int settings_refuse_file_id(struct conv *c, struct conv_part *p);

#endif /* NODE_LLM_TRANSLATE_CORE_TAKE_H_ */
