/* The metric that names the links that have failed. */
#ifndef NODE_ADMIN_DESCRIBE_LINK_METRICS_H_
#define NODE_ADMIN_DESCRIBE_LINK_METRICS_H_

#include "base/buf.h"

void link_metrics_print_head(struct buf *out);
void link_metrics_print(struct slice node, struct slice peer, struct buf *out);

#endif /* NODE_ADMIN_DESCRIBE_LINK_METRICS_H_ */
