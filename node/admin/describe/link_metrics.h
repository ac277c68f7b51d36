/* The metric that names the links that have failed. */
#ifndef NODE_ADMIN_DESCRIBE_LINK_METRICS_H_
#define NODE_ADMIN_DESCRIBE_LINK_METRICS_H_

#include <stdbool.h>

#include "base/buf.h"

void link_metrics_print(struct slice node, struct slice peer, bool is_first, struct buf *out);

#endif /* NODE_ADMIN_DESCRIBE_LINK_METRICS_H_ */
