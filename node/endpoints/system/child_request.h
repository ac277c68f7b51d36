/* The JSON body of a request that creates or tops up a child key. Does no I/O. */
#ifndef NODE_ENDPOINTS_SYSTEM_CHILD_REQUEST_H_
#define NODE_ENDPOINTS_SYSTEM_CHILD_REQUEST_H_

#include "base/arena.h"
#include "base/err.h"
#include "raft/state/child/child.h"

#define CHILD_REQUEST_ID_BYTES_MAX 128

struct child_request {
    i128 amount;
    int64_t lifetime_ms; /* 0 if absent. */
    struct child_terms terms;
    /* These need none of the budgets that each request reserves on. */
    i128 own_tool_allowance, allowance;
    bool has_can, has_depth;
    struct slice request_id;
    const char *param; /* After a failure: the member at fault, or NULL. */
};

/* @op is CHILD_CREATE or CHILD_TOP_UP. Texts are in @a. Returns Q_EINVAL with a sentence. */
int child_request_parse(struct slice body, enum child_op op, struct arena *a,
                        struct child_request *ret, struct errmsg *err);

#endif /* NODE_ENDPOINTS_SYSTEM_CHILD_REQUEST_H_ */
