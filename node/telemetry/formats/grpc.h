/* gRPC message framing: a compression flag, a length and the message. Does no I/O. */
#ifndef NODE_TELEMETRY_FORMATS_GRPC_H_
#define NODE_TELEMETRY_FORMATS_GRPC_H_

#include <stdbool.h>

#include "base/buf.h"
#include "base/err.h"

/* Extracts a request's only message. Returns Q_EPROTO if it is truncated or there are several. */
int grpc_read(struct slice body, struct slice *ret, bool *ret_compressed);
void grpc_write(struct slice message, struct buf *out);
/* Maps an HTTP status to a gRPC status code. */
unsigned grpc_status(int http);

#endif /* NODE_TELEMETRY_FORMATS_GRPC_H_ */
