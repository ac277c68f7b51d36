/* The order of a spec's members. Quorate's own fields are sorted, so that equal specs have equal
 * text. A user's own JSON (FIELD_VERBATIM) stays as it was written, because a model answers in the
 * order of a schema. Numbers must have been parsed as raw text. Pure. */
#ifndef BASE_SPEC_ORDER_H_
#define BASE_SPEC_ORDER_H_

#include "base/spec/spec.h"

/* Writes @v, the member @name of an object of @t. It must pass spec_shallow(). Without @t,
 * everything is sorted. Returns whether it has users' JSON. */
bool order_write(struct jsonw *w, const struct field_table *t, struct slice name, yyjson_val *v);

/* Writes the stored form of @spec, which has no credentials. @old is the parsed form of @stored,
 * or NULL. */
void order_store(struct jsonw *w, enum kind kind, yyjson_val *spec, struct slice stored,
                 yyjson_val *old);
/* Whether the users' JSON in @stored is as it was written. Versions up to 0.5.0 sorted it, so a
 * write that differs from theirs only in order may be the same file, and changes nothing. */
bool order_is_known(struct slice stored);

/* Whether both are equal, and have their members in the same order. Either may be NULL. */
bool order_equal(yyjson_val *a, yyjson_val *b);

/* Applies a merge patch (RFC 7396). The members of an object keep their places, unless the patch
 * names all of them. */
yyjson_mut_val *order_merge(yyjson_mut_doc *doc, yyjson_val *target, yyjson_val *patch);

#endif /* BASE_SPEC_ORDER_H_ */
