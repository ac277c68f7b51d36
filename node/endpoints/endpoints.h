/* The gateway's endpoints, as listed in endpoints.def. */
#ifndef NODE_ENDPOINTS_ENDPOINTS_H_
#define NODE_ENDPOINTS_ENDPOINTS_H_

#include "node/pipeline/request/endpoint.h"

/* The table for pipeline_init(). */
extern const struct endpoint endpoints_table[];

#endif /* NODE_ENDPOINTS_ENDPOINTS_H_ */
