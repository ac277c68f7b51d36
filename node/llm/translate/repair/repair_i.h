/* Internal: what the files of a repair share. */
#ifndef NODE_LLM_TRANSLATE_REPAIR_REPAIR_I_H_
#define NODE_LLM_TRANSLATE_REPAIR_REPAIR_I_H_

#include "node/llm/translate/core/origin.h"
#include "node/llm/translate/repair/patch.h"
#include "node/llm/translate/repair/repair.h"

struct repair {
    struct conv *c;
    const struct conv *read;
    struct arena *arena;
    const struct translate_target *to;
    const struct format *format;
    enum dialect dialect;
    yyjson_val *request;
    struct slice json;    /* The request with the changes so far. */
    struct slice written; /* The fitted settings as the writer spells them; empty until needed. */
    bool drops_tools;     /* The tools that are not allowed go, and so does the list of the rest. */
};

/* These update r->json. */
void repair_settings(struct repair *r);
void repair_tools(struct repair *r);
void repair_messages(struct repair *r);

/* parts.c: returns the JSON of @p, a part in a message of @role. */
struct slice repair_part(struct repair *r, const struct conv_part *p, enum conv_role role);
/* Returns the content that the parts from @first up to @end make. It replaces @old, which may be
 * NULL, and has the same form if it can. */
struct slice repair_content(struct repair *r, const struct conv_part *first,
                            const struct conv_part *end, enum conv_role role, yyjson_val *old);

/* repair.c: returns the text of @old if it has the elements of @list, and otherwise a new list. */
struct slice repair_list(struct repair *r, const struct patch_list *list, yyjson_val *old);
/* Returns @object with the string @text at @path, unless that is what it @was. */
struct slice repair_string(struct repair *r, struct slice object, const char *path,
                           struct slice was, struct slice text);
/* Either schema may be NULL. */
bool repair_changes_schema(struct repair *r, yyjson_val *was, yyjson_val *schema);
/* Returns @object with or without a cache mark. */
struct slice repair_mark(struct repair *r, struct slice object, bool set, bool hour);

#endif /* NODE_LLM_TRANSLATE_REPAIR_REPAIR_I_H_ */
