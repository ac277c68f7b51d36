/* Reports what a child key and its descendants have paid for. Thread: worker. */
#ifndef NODE_ENDPOINTS_SYSTEM_CHILD_PARTS_H_
#define NODE_ENDPOINTS_SYSTEM_CHILD_PARTS_H_

#include "node/pipeline/request/req.h"

/* @key is the API's description of a key that the caller may read. */
enum step_result child_parts_begin(struct req *r, struct slice key);

#endif /* NODE_ENDPOINTS_SYSTEM_CHILD_PARTS_H_ */
