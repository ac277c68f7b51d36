/* The field tables of base/spec as data, from which the dashboard builds its forms. Unlike JSON
 * Schema, this keeps the kind that a name refers to and the conditions under which a field
 * applies. */
#ifndef NODE_ADMIN_DESCRIBE_FORMS_H_
#define NODE_ADMIN_DESCRIBE_FORMS_H_

#include "base/buf.h"

/* Writes {"kinds": [...], "vendors": [...], "feature_level": @level}; docs/reference/admin-api.md
 * describes the members. */
void forms_write(struct buf *out, uint32_t level);

#endif /* NODE_ADMIN_DESCRIBE_FORMS_H_ */
