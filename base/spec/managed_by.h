/* The field that says whose files declare a resource, for `quoratectl apply --prune`. Every kind
 * that operators write has it. It has no effect on a node, so no struct has a member for it. */
#ifndef BASE_SPEC_MANAGED_BY_H_
#define BASE_SPEC_MANAGED_BY_H_

#include "base/spec/field.h"

#define MANAGED_BY           "managed_by"
#define MANAGED_BY_BYTES_MAX 255

#ifdef SPEC_TABLES
static void managed_by_read(struct field_reader *r, const struct field_at *at,
                            const struct field *f, yyjson_val *v, void *to)
{
    struct slice unused;

    (void)to;
    field_value(r, at, f, v, &unused);
}

#define MANAGED_BY_ROW                                                             \
    {MANAGED_BY, FIELD_TEXT, .max = MANAGED_BY_BYTES_MAX, .read = managed_by_read, \
     .doc = "The owner whose `apply --prune` deletes it when it "                  \
            "leaves their files. Empty: none."}
#endif

#endif /* BASE_SPEC_MANAGED_BY_H_ */
