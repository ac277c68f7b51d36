/* The report of what a key may use. Thread: worker. */
#ifndef NODE_ENDPOINTS_SYSTEM_QUOTA_H_
#define NODE_ENDPOINTS_SYSTEM_QUOTA_H_

#include "node/pipeline/request/req.h"

/* Writes what gov_quota_of() has found for the caller of @r. @truncated: more budgets apply. */
void quota_write(const struct req *r, const struct gov_quota_line *lines, size_t n, bool truncated,
                 struct buf *out);

#endif /* NODE_ENDPOINTS_SYSTEM_QUOTA_H_ */
