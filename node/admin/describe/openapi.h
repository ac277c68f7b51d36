/* The OpenAPI 3.1 description of the admin API. Routes come from their rows, and the schemas of
 * resources from base/spec. */
#ifndef NODE_ADMIN_DESCRIBE_OPENAPI_H_
#define NODE_ADMIN_DESCRIBE_OPENAPI_H_

#include "base/buf.h"
#include "node/admin/input/row.h"

void openapi_write(const struct api_row *routes, size_t n, const char *version, struct buf *out);

#endif /* NODE_ADMIN_DESCRIBE_OPENAPI_H_ */
