/* Responses to OTLP over gRPC. The HTTP status is always 200, and the outcome is in the
 * trailers. */
#ifndef NODE_ENDPOINTS_OBSERVABILITY_OTLP_GRPC_H_
#define NODE_ENDPOINTS_OBSERVABILITY_OTLP_GRPC_H_

#include "node/pipeline/request/req.h"

bool otlp_is_grpc(const struct req *r);
/* Sends @message if @why is NULL, and otherwise the gRPC status for @http. */
void otlp_grpc_respond(struct req *r, int http, const char *why, struct slice message);
/* A handler's send_error(). */
bool otlp_grpc_send_error(struct req *r);

#endif /* NODE_ENDPOINTS_OBSERVABILITY_OTLP_GRPC_H_ */
