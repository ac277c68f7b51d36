/* Follows the frame headers of a WebSocket's input, ahead of wslay, which looks at a frame's length
 * only once some of its payload has arrived. Does no I/O. */
#ifndef NODE_HTTP_SERVER_WS_GAUGE_H_
#define NODE_HTTP_SERVER_WS_GAUGE_H_

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct ws_gauge { /* Start with zeros and message_max. */
    uint64_t message_max;
    uint64_t message_bytes; /* What has arrived of the incomplete message. */
    uint64_t n_frames;      /* How many frames of it have arrived. */
    bool too_large;         /* A header has announced more than message_max. */
    /* The rest is private. */
    uint8_t head[14];
    size_t head_n;
    uint64_t payload_left;
};

/* Returns the memory of the incomplete message. wslay keeps each frame in blocks of its own. */
static inline uint64_t ws_gauge_held_bytes(const struct ws_gauge *g)
{
    return g->message_bytes + 96 * g->n_frames;
}

/* Returns how many of the @n bytes may be passed on: all, or those before the last byte of the
 * header that makes a message too large. */
size_t ws_gauge_feed(struct ws_gauge *g, const uint8_t *p, size_t n);

#endif /* NODE_HTTP_SERVER_WS_GAUGE_H_ */
