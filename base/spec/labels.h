/* What is true of a target (zdr, no_training, its region), and what a team or key asks of all that
 * answer it. */
#ifndef BASE_SPEC_LABELS_H_
#define BASE_SPEC_LABELS_H_

#include "base/spec/field.h"

struct spec_labels {
    struct slice *of;
    size_t n;
};
#define LABELS_MAX 16

/* A list of names into the member that the row is of. "region." is not for labels: there is a field
 * for it. */
void labels_read(struct field_reader *r, const struct field_at *at, const struct field *f,
                 yyjson_val *v, void *to);
/* The same of what is asked: also patterns ("region.eu-*"). */
void labels_read_wanted(struct field_reader *r, const struct field_at *at, const struct field *f,
                        yyjson_val *v, void *to);
/* The first of @wanted that neither @region nor one of the labels @a and @b meets; "": all are met.
 */
struct slice labels_lacking(const struct spec_labels *wanted, struct slice region,
                            const struct spec_labels *a, const struct spec_labels *b);

#define LABELS_ROW(type, text)               \
    {"labels",                               \
     FIELD_LIST,                             \
     .read = labels_read,                    \
     FIELD_AT(type, labels),                 \
     .item = &label,                         \
     .values = "a list of at most 16 names", \
     .doc = text}
#define LABELS_WANTED_ROW(type)                                                       \
    {"require_targets",                                                               \
     FIELD_LIST,                                                                      \
     .read = labels_read_wanted,                                                      \
     FIELD_AT(type, require),                                                         \
     .item = &label,                                                                  \
     .values = "a list of at most 16 labels, or region.<r>",                          \
     .doc = "Labels that a target must have to serve these requests, such as zdr or " \
            "region.eu-* for data residency."}

/* Whether a team's @residency lets a node in @region store its data. */
static inline bool spec_labels_has_region(const struct spec_labels *residency, struct slice region)
{
    bool has = residency->n == 0;

    for (size_t i = 0; i < residency->n; i++) {
        has = has || slice_glob(residency->of[i], region);
    }
    return has;
}

#ifdef SPEC_TABLES
static const struct field label = {"", FIELD_TEXT, FIELD_FILLED, 0, 64, .values = "a name"};
#endif

#endif /* BASE_SPEC_LABELS_H_ */
