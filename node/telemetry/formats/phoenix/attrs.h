/* A span's attributes as Phoenix shows them. They are a sorted list of dotted keys, such as
 * "retrieval.documents.0.document.id", so everything below one key is a range of the list. Does no
 * I/O. */
#ifndef NODE_TELEMETRY_FORMATS_PHOENIX_ATTRS_H_
#define NODE_TELEMETRY_FORMATS_PHOENIX_ATTRS_H_

#include "base/arena.h"
#include "node/telemetry/store/row.h"

struct attr {
    struct slice key;
    struct slice json;
};
struct attrs {
    const struct attr *v;
    size_t n;
    size_t skip;         /* The length of the prefix that all keys share, with its dot. */
    struct slice shadow; /* For attrs_next(): the last name that had a value. */
};

/* How keys nest. Tables keep OpenInference's names, such as "llm.model_name", in one piece. */
enum attrs_style { ATTRS_NESTED, ATTRS_CONVENTIONS };

/* Whether a convention has dotted keys for the members of @v, the value of @key. */
bool attrs_is_nested(struct slice key, yyjson_val *v);
/* With @flat, every object is divided into dotted keys, as in Phoenix's lists of spans. */
struct attrs attrs_of_span(const struct row *r, bool flat, struct arena *a);
/* Moves the next member of @rest to @ret. Returns false at the end. */
bool attrs_next(struct attrs *rest, enum attrs_style style, struct slice *ret_name,
                struct attrs *ret);
/* Returns what is at or below the dotted @path; nothing if it is absent. */
struct attrs attrs_at(struct attrs all, struct slice path, struct arena *a);
/* Returns the value of a member, or "null" for an empty one. */
struct slice attrs_json(struct attrs member, enum attrs_style style, struct arena *a);
/* Whether @member is a list of objects, whose members are the indexes. */
bool attrs_is_list(struct attrs member);
struct slice attrs_quote(struct slice text, struct arena *a); /* Encodes a JSON string. */
struct slice attrs_text(yyjson_val *v, struct arena *a);      /* Encodes any value. */

#endif /* NODE_TELEMETRY_FORMATS_PHOENIX_ATTRS_H_ */
