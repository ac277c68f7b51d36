/* Shorthands for the JSON writer in base/json.h, and ways to add to JSON that it has written. */
#ifndef BASE_JSONW_H_
#define BASE_JSONW_H_

#include "base/arena.h"
#include "base/json.h"

/* Starts a writer on @out, and opens an object. */
void jsonw_init_obj(struct jsonw *w, struct buf *out);

/* These write a key, and then open an object, open an array, or add JSON as the value. */
static JSONW_INLINE void jsonw_kobj(struct jsonw *w, const char *key)
{
    jsonw_key(w, key);
    jsonw_obj(w);
}
static JSONW_INLINE void jsonw_karr(struct jsonw *w, const char *key)
{
    jsonw_key(w, key);
    jsonw_arr(w);
}
static JSONW_INLINE void jsonw_kraw(struct jsonw *w, const char *key, struct slice json)
{
    jsonw_key(w, key);
    jsonw_raw(w, json);
}

/* Writes a key, and an array of @n strings as its value. */
void jsonw_kslices(struct jsonw *w, const char *key, const struct slice *of, size_t n);
/* Writes a key that is a JSON string already, so that it keeps its spelling. */
void jsonw_key_raw(struct jsonw *w, struct slice json);
/* Writes the string @prefix, which must need no escapes, followed by @bytes in base64. */
void jsonw_base64(struct jsonw *w, const char *prefix, struct slice bytes);
/* Writes a value of a parsed document, or null if @v is NULL. */
void jsonw_val(struct jsonw *w, const yyjson_val *v);
/* Adds members or elements that are JSON already, with commas between them. There may be none. */
void jsonw_items(struct jsonw *w, struct slice items);
/* Opens the object or array again that the output ends with, so that it can get more items. */
void jsonw_reopen(struct jsonw *w);
/* Starts a writer inside an object or array that an earlier writer has left open. */
void jsonw_resume(struct jsonw *w, struct buf *out, bool has_items);

/* An object that is written into an arena. It must not be moved between these calls. */
struct jsonw_object {
    struct jsonw w;
    struct buf text;
};
/* Opens the object, and returns the writer for its members. */
struct jsonw *jsonw_begin(struct jsonw_object *o);
/* Closes it, and returns its text with a zero byte after it. */
struct slice jsonw_finish(struct jsonw_object *o, struct arena *a);
/* The same without the braces, for jsonw_items(). */
struct slice jsonw_finish_members(struct jsonw_object *o, struct arena *a);
/* Returns an object with one member, whose value is a string. A zero byte follows it. */
struct slice jsonw_single(struct arena *a, const char *key, struct slice value);
/* Returns an array of @items, as jsonw_items() takes them. */
struct slice jsonw_array_of(struct arena *a, struct slice items);

#endif /* BASE_JSONW_H_ */
