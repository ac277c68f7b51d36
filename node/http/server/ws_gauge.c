/* RFC 6455, 5.2: FIN and the opcode, the mask bit and a length of 7, 16 or 64 bits, the mask. */
#include "node/http/server/ws_gauge.h"

static size_t gauge_length_end(const struct ws_gauge *g)
{
    unsigned length = g->head[1] & 0x7fu;

    return length == 127 ? 10 : length == 126 ? 4 : 2;
}

static bool gauge_has_head(const struct ws_gauge *g)
{
    return g->head_n >= 2 && g->head_n == gauge_length_end(g) + ((g->head[1] & 0x80) != 0 ? 4 : 0);
}

static bool gauge_is_data(const struct ws_gauge *g)
{
    return (g->head[0] & 0x08) == 0;
}

static void gauge_add_head(struct ws_gauge *g, uint8_t byte)
{
    g->head[g->head_n++] = byte;
    if (g->head_n < 2 || g->head_n != gauge_length_end(g)) {
        return;
    }
    g->payload_left = g->head_n == 2 ? g->head[1] & 0x7fu : 0;
    for (size_t i = 2; i < g->head_n; i++) {
        g->payload_left = g->payload_left << 8 | g->head[i];
    }
    g->too_large = gauge_is_data(g) && g->payload_left > g->message_max - g->message_bytes;
}

size_t ws_gauge_feed(struct ws_gauge *g, const uint8_t *p, size_t n)
{
    size_t at = 0;

    while (at < n && !g->too_large) {
        if (gauge_has_head(g)) {
            size_t some = n - at < g->payload_left ? n - at : (size_t)g->payload_left;
            g->message_bytes += gauge_is_data(g) ? some : 0;
            g->payload_left -= some;
            at += some;
        } else {
            gauge_add_head(g, p[at]);
            at += !g->too_large;
        }
        if (!g->too_large && gauge_has_head(g) && g->payload_left == 0) {
            g->n_frames += gauge_is_data(g);
            if (gauge_is_data(g) && (g->head[0] & 0x80) != 0) {
                g->message_bytes = g->n_frames = 0;
            }
            g->head_n = 0;
        }
    }
    return at;
}
