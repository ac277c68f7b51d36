/* The hidden field that separates what a team's admins may change from what an admin has set. Only
 * a resource that a team admin has written has it; node/admin/api/rights/admin_set.c has the rules.
 * It has no effect on a node, so no struct has a member for it. */
#ifndef BASE_SPEC_ADMIN_SET_H_
#define BASE_SPEC_ADMIN_SET_H_

#include "base/limits.h"
#include "base/spec/managed_by.h"

#define ADMIN_SET "admin_set"

#define ADMIN_SET_ROW \
    {ADMIN_SET, FIELD_TEXT, FIELD_HIDDEN, .max = SPEC_BYTES_MAX, .read = managed_by_read}

#endif /* BASE_SPEC_ADMIN_SET_H_ */
