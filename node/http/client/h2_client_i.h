/* Inside of the HTTP/2 client: h2_client.c is the connection, h2_call.c its calls. */
#ifndef NODE_HTTP_CLIENT_H2_CLIENT_I_H_
#define NODE_HTTP_CLIENT_H2_CLIENT_I_H_

#include <nghttp2/nghttp2.h>

#include "base/list.h"
#include "node/http/client/h2_client.h"

struct h2_client {
    nghttp2_session *ng;
    const struct h2_client_ops *ops;
    struct list calls;
    unsigned n_calls;
    struct block *block; /* Of the bytes being parsed. */
    struct chunkq out;
    size_t room;        /* Bytes that `out` may still take in this h2_client_send(). */
    unsigned n_control; /* Frames since the last one that brought an answer on. */
    bool settled, going, answered, flooded, calm;
    char why[160]; /* The first thing that was wrong with the connection. */
};

struct h2_call {
    struct list link;
    struct h2_client *client;
    void *owner; /* NULL: nobody waits for it any more. */
    int32_t id;
    struct arena *arena;
    struct headers headers;
    struct chunkq body; /* Of the request, not yet sent. */
    bool body_sent;     /* To the end. */
    int status;         /* Of the answer; 0 before :status. */
    bool head_done, ended;
    unsigned n_interim, n_headers;
    size_t head_bytes;
    bool was_reset;    /* By the other side. */
    int failed;        /* Our own verdict: Q_... */
    const char *wrong; /* ... and its sentence. */
};

struct h2_call *h2_call_of(struct h2_client *c, int32_t id); /* NULL: none. */
/* The stream is over, for better or worse; frees the call. */
void h2_call_close(struct h2_call *call, uint32_t code);
/* What we do not accept: resets the stream, and the call fails when that has been sent. */
void h2_call_refuse(struct h2_call *call, int failed, const char *why);
int h2_call_on_header(struct h2_call *call, struct slice name, struct slice value);
void h2_call_on_head_end(struct h2_call *call);
void h2_call_on_data(struct h2_call *call, const char *p, size_t n);
void h2_call_on_end(struct h2_call *call);
ssize_t h2_call_read(nghttp2_session *ng, int32_t id, uint8_t *buf, size_t cap, uint32_t *flags,
                     nghttp2_data_source *src, void *arg);

#endif /* NODE_HTTP_CLIENT_H2_CLIENT_I_H_ */
