/* A WebSocket that we open (RFC 6455; wslay does the framing), on a connection of its own.
 *
 * on_head once; after a 101, on_message for each; on_close once, unless websocket_close() comes
 * first. Nothing is called from inside a websocket_... call. Thread: worker. */
#ifndef NODE_HTTP_CLIENT_WEBSOCKET_H_
#define NODE_HTTP_CLIENT_WEBSOCKET_H_

#include "node/http/client/fetch.h"

struct websocket;
struct websocket_ops {
    void (*on_head)(void *owner, int status, const struct headers *h); /* Not 101: close it. */
    void (*on_message)(void *owner, struct slice text);
    void (*on_drain)(void *owner);
    void (*on_close)(void *owner, int status, const char *why); /* It is gone. */
};
/* Takes origin, target, headers and connect_ms of @q. NULL: there is no trust store. */
struct websocket *websocket_open(struct upstream *u, const struct fetch_request *q,
                                 const struct websocket_ops *ops, void *owner);
void websocket_send(struct websocket *w, struct slice text);
size_t websocket_unsent(const struct websocket *w);
void websocket_pause(struct websocket *w, bool paused);
void websocket_close(struct websocket *w);

#endif /* NODE_HTTP_CLIENT_WEBSOCKET_H_ */
