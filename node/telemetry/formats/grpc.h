/* gRPC's own frame around a message: packed or not, the length, the message. Pure. */
#ifndef NODE_TELEMETRY_FORMATS_GRPC_H_
#define NODE_TELEMETRY_FORMATS_GRPC_H_

#include <stdbool.h>

#include "base/buf.h"
#include "base/err.h"

/* The only message of a request. Q_EPROTO: it is cut, or there are several. */
int grpc_read(struct slice body, struct slice *ret, bool *ret_packed);
void grpc_write(struct slice message, struct buf *out);
/* gRPC's word for an HTTP status. */
unsigned grpc_status(int http);

#endif /* NODE_TELEMETRY_FORMATS_GRPC_H_ */
