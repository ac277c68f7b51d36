/* Writes a response that nests lists of any length, such as teams with their keys. A table
 * describes it, and a listing follows that table one resource at a time. */
#ifndef NODE_ADMIN_API_ADAPTER_OUTLINE_H_
#define NODE_ADMIN_API_ADAPTER_OUTLINE_H_

#include "node/admin/api/adapter/adapter.h"

/* One part of an object. An array of parts ends with a zeroed one. */
struct outline_part {
    /* Without `by`, this writes members. With it, it writes an element unless there are `parts`. */
    void (*write)(struct call *c, struct jsonw *w, const struct adapter_object *o);
    const char *name;                 /* Of a nested object or a list. */
    const struct outline_part *parts; /* Of that object, or of each element. */
    /* A list has the resources of `kind` whose annotation `by` is the id of the enclosing one.
     * With "", it has those that refer to that one. */
    enum kind kind;
    const char *by;
    bool (*filter)(struct call *c, const struct adapter_object *o);
    uint64_t page_size; /* The default, if the list has pages. */
};

/* Raft loop. Responds with @root for @o, or for everything if that has no id. */
void outline_respond(struct call *c, const struct outline_part *root,
                     const struct adapter_object *o);

#endif /* NODE_ADMIN_API_ADAPTER_OUTLINE_H_ */
