/* Names and texts that people and tools attach to a resource. Only LiteLLM's ids have an effect on
 * requests: they say whose a key, budget or limit is. */
#ifndef BASE_SPEC_ANNOTATIONS_H_
#define BASE_SPEC_ANNOTATIONS_H_

#include "base/spec/pairs.h"

#define ANNOTATIONS           "annotations"
#define ANNOTATIONS_MAX       32
#define ANNOTATIONS_BYTES_MAX (16u << 10) /* All names and texts of one resource together. */

#define ANNOTATION_ID    "litellm/id"
#define ANNOTATION_RULE  "litellm/owner"
#define ANNOTATION_USER  "litellm/user_id"
#define ANNOTATION_EMAIL "litellm/user_email"

struct spec_annotations {
    struct spec_kv *of;
    size_t n;
};

/* Returns the text of the annotation @name, or "". */
struct slice annotations_get(const struct spec_annotations *a, const char *name);
/* Validates the field. It is kept only if the row names a member, which must not be the first. */
void annotations_read_field(struct field_reader *r, const struct field_at *at,
                            const struct field *f, yyjson_val *v, void *to);

#define ANNOTATIONS_ROW(...)                                                             \
    {ANNOTATIONS,                                                                        \
     FIELD_MAP,                                                                          \
     .read = annotations_read_field,                                                     \
     .values = "at most 32 names with texts, 16 KiB in all",                             \
     .doc = "Notes for people and tools, such as an id in another system. They are not " \
            "secret, and only LiteLLM's ids have any effect.",                           \
     __VA_ARGS__}

#endif /* BASE_SPEC_ANNOTATIONS_H_ */
