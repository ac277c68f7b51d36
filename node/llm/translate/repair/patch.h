/* Changes single members and elements of JSON text. All other values keep their bytes, and a text
 * in which nothing changes is returned as it is. Results lie in the arena.
 *
 * A path such as "generationConfig.topP" also matches keys in snake_case, which Google accepts. */
#ifndef NODE_LLM_TRANSLATE_REPAIR_PATCH_H_
#define NODE_LLM_TRANSLATE_REPAIR_PATCH_H_

#include "base/arena.h"

/* Returns the JSON at @path in @object. It is empty if the member is absent or null. */
struct slice patch_get(struct slice object, const char *path);
/* Returns @object with @json at @path. An empty @json removes the member, and the objects on the
 * path that have no other. */
struct slice patch_set(struct arena *a, struct slice object, const char *path, struct slice json);
/* The same for the string @word. */
struct slice patch_word(struct arena *a, struct slice object, const char *path, const char *word);
/* Returns @text as a JSON string. */
struct slice patch_string(struct arena *a, struct slice text);

/* The elements of a new list. It starts zeroed. */
struct patch_list {
    struct slice *items;
    size_t n, cap;
};

void patch_add(struct arena *a, struct patch_list *list, struct slice json);
struct slice patch_join(struct arena *a, const struct patch_list *list);

#endif /* NODE_LLM_TRANSLATE_REPAIR_PATCH_H_ */
