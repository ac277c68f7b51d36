/* Accounts for every member of a request. A reader gets each value through a take_*() function,
 * which marks it as consumed only if it has the expected type. take_request() then reports or
 * refuses whatever is left, at any depth. Forgetting a member can therefore not drop it silently.
 *
 * All functions accept a NULL or non-object @obj. A member that is null counts as absent. Those
 * that run for every message are inline, so that the compiler measures their keys. */
#ifndef NODE_LLM_TRANSLATE_CORE_TAKE_H_
#define NODE_LLM_TRANSLATE_CORE_TAKE_H_

#include "node/llm/translate/core/conv.h"

/* Runs @read on @request, the root of its document, and then deals with the rest. */
int take_request(struct conv *c, yyjson_val *request, int (*read)(struct conv *c, yyjson_val *v));

/* Returns a member without consuming it. From then on, the members of @obj are reported one by one
 * instead of @obj as a whole. */
yyjson_val *take_peek_slice(struct conv *c, yyjson_val *obj, struct slice key);
static inline yyjson_val *take_peek(struct conv *c, yyjson_val *obj, const char *key)
{
    return take_peek_slice(c, obj, slice_str(key));
}
/* Consumes @v with everything in it, and returns it. It accepts NULL. */
yyjson_val *take_value(struct conv *c, yyjson_val *v);

/* These consume a member of the expected type. Otherwise they return NULL, "", false or -1. */
yyjson_val *take_typed(struct conv *c, yyjson_val *obj, struct slice key, yyjson_type type);
static inline yyjson_val *take_any(struct conv *c, yyjson_val *obj, const char *key)
{
    return take_value(c, take_peek(c, obj, key));
}
static inline yyjson_val *take_object(struct conv *c, yyjson_val *obj, const char *key)
{
    return take_typed(c, obj, slice_str(key), YYJSON_TYPE_OBJ);
}
static inline yyjson_val *take_list(struct conv *c, yyjson_val *obj, const char *key)
{
    return take_typed(c, obj, slice_str(key), YYJSON_TYPE_ARR);
}
static inline struct slice take_str(struct conv *c, yyjson_val *obj, const char *key)
{
    return json_slice(take_typed(c, obj, slice_str(key), YYJSON_TYPE_STR));
}
static inline bool take_flag(struct conv *c, yyjson_val *obj, const char *key)
{
    return yyjson_is_true(take_typed(c, obj, slice_str(key), YYJSON_TYPE_BOOL));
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
/* Reads "low" or "high". "medium" is the default, for which it returns an empty slice. */
struct slice settings_level(struct conv *c, yyjson_val *obj, const char *key);
/* Removes the tools that are not named, so that the provider never sees them. Sorts @names. */
void settings_allow_tools(struct conv *c, struct slice *names, size_t n);
/* Refuses @p. On a lenient route it becomes a blank text, which no writer sends. */
int settings_refuse_part(struct conv *c, struct conv_part *p, const char *why);
int settings_refuse_file_id(struct conv *c, struct conv_part *p);

#endif /* NODE_LLM_TRANSLATE_CORE_TAKE_H_ */
