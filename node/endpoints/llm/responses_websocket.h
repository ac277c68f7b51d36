/* The Responses API over WebSocket, as Codex uses it. Each `response.create` message becomes a POST
 * to the same path.
 *
 * A message can continue an earlier response and carry only the new input. The gateway remembers
 * conversations for the lifetime of the connection, up to a limit, so any provider can serve them
 * and nothing is stored. A client that names a forgotten one gets `previous_response_not_found` and
 * sends everything again.
 * Thread: worker. */
#ifndef NODE_ENDPOINTS_LLM_RESPONSES_WEBSOCKET_H_
#define NODE_ENDPOINTS_LLM_RESPONSES_WEBSOCKET_H_

#include "node/http/server/ws_session.h"
#include "node/pipeline/request/req.h"

extern const struct ws_ops responses_websocket_ops;
/* Returns the state of a new connection, for those operations. */
void *responses_websocket_new(struct req_worker *w);
/* A handler's accepts(): whether the request asks for a WebSocket. */
bool responses_websocket_is_upgrade(const struct req_worker *w, const struct exchange_request *q);

#endif /* NODE_ENDPOINTS_LLM_RESPONSES_WEBSOCKET_H_ */
