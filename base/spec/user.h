#ifndef BASE_SPEC_USER_H_
#define BASE_SPEC_USER_H_

#include "base/spec/field.h"

struct spec_user {
    struct slice team; /* "" none */
};

#ifdef SPEC_TABLES
static const struct field user_rows[] = {
    {"team", FIELD_NAME, FIELD_AT(spec_user, team), .of = KIND_TEAM,
     .doc = "The team that the user's keys belong to."},
    ANNOTATIONS_ROW(),
    MANAGED_BY_ROW,
};
static const struct field_table user_table = {
    .doc = "A person or service whose keys are tracked separately within a team.",
    FIELD_ROWS(user_rows)};
#endif

#endif /* BASE_SPEC_USER_H_ */
