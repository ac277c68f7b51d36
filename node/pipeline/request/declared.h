/* The timeout that an SDK declares in its headers. It is no total: the client leaves once it has
 * received nothing for so long. So it bounds the gateway's own waits, and never ends a call.
 * Thread: worker. */
#ifndef NODE_PIPELINE_REQUEST_DECLARED_H_
#define NODE_PIPELINE_REQUEST_DECLARED_H_

#include "base/http/headers.h"

/* Returns 0 if the headers declare none, or zero, or what is no number. */
uint64_t declared_timeout_ms(const struct headers *h);

#endif /* NODE_PIPELINE_REQUEST_DECLARED_H_ */
