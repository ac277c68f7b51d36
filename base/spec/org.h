#ifndef BASE_SPEC_ORG_H_
#define BASE_SPEC_ORG_H_

struct spec_org {
    char nothing; /* It has a name, which teams refer to. */
};

#ifdef SPEC_TABLES
static const struct field org_rows[] = {ANNOTATIONS_ROW(), MANAGED_BY_ROW};
static const struct field_table org_table = {
    .doc = "An organization: a group of teams that budgets and usage reports can cover together.",
    FIELD_ROWS(org_rows)};
#endif

#endif /* BASE_SPEC_ORG_H_ */
