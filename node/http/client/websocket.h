/* A WebSocket client (RFC 6455) for providers. Each WebSocket has its own connection, outside the
 * pools; wslay does the framing.
 *
 * on_head is called once. After status 101, on_message is called for each text message. on_close is
 * called once, unless websocket_close() comes first. No callback runs from within a websocket_*()
 * call. Thread: worker. */
#ifndef NODE_HTTP_CLIENT_WEBSOCKET_H_
#define NODE_HTTP_CLIENT_WEBSOCKET_H_

#include "node/http/client/fetch.h"

struct websocket;
struct websocket_ops {
    /* Unless the status is 101, the owner must call websocket_close(). */
    void (*on_head)(void *owner, int status, const struct headers *h);
    void (*on_message)(void *owner, struct slice text);
    void (*on_drain)(void *owner);
    /* The WebSocket is freed after this call. */
    void (*on_close)(void *owner, int status, const char *why);
};
/* Uses the origin, target, headers and connect_ms of @q. Returns NULL if there is no trust
 * store. */
struct websocket *websocket_open(struct upstream *u, const struct fetch_request *q,
                                 const struct websocket_ops *ops, void *owner);
void websocket_send(struct websocket *w, struct slice text);
size_t websocket_unsent(const struct websocket *w);
void websocket_pause(struct websocket *w, bool paused);
void websocket_close(struct websocket *w);

#endif /* NODE_HTTP_CLIENT_WEBSOCKET_H_ */
