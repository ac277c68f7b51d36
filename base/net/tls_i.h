/* Inside of TLS: contexts, the sessions a loop may resume, and one connection without its
 * socket. */
#ifndef BASE_NET_TLS_I_H_
#define BASE_NET_TLS_I_H_

#include <openssl/ssl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/net/tls.h"
#include "base/slice.h"

struct loop;
struct sessions;

#define TLS_ALPN_BYTES_MAX 255

#define TLS_TICKET_PERIOD_MS 3600000ull

struct ticket_key {
    unsigned char name[16], cipher[32], mac[32];
    uint64_t made_ms;
    bool is_set;
};
struct tickets {
    pthread_mutex_t lock;
    struct ticket_key current, previous;
    bool is_retired; /* Its keys were expired at UINT64_MAX, and no timer would wipe new ones. */
};

/* What OpenSSL allocates for a connection: with room for one record, and during the handshake. */
#define TLSIO_IDLE_BYTES      (32u << 10)
#define TLSIO_HANDSHAKE_BYTES (80u << 10)
/* It zeroes 4/3 of the length that a handshake message announces, which may be 128 KiB. */
#define TLSIO_MESSAGE_BYTES (172u << 10)

struct tls_ctx {
    atomic_uint refs;
    uint64_t id; /* Never used twice: part of the key of a session. */
    bool server;
    SSL_CTX *ssl;
    unsigned alpn_n;
    unsigned char alpn[TLS_ALPN_BYTES_MAX]; /* As on the wire: each name after its length. */
    struct tickets tickets;
};

void tickets_init(struct tls_ctx *c);
void tickets_deinit(struct tls_ctx *c);

/* A DNS name, without wildcards, or an IP address of its alternative names. */
bool tls_cert_has_name(X509 *cert, const char *name);
/* Reads @file into memory by base/threads/fileread.h. NULL leaves the reason in OpenSSL's error
 * queue. */
BIO *tls_read_file(const char *file);
/* "h2,http/1.1" as on the wire into @out[TLS_ALPN_BYTES_MAX]. */
[[nodiscard]] int tls_alpn_wire(const char *list, unsigned char *out, unsigned *ret_n,
                                struct errmsg *err);

/* A connection: ciphertext is given in, plain text comes out, and the other way round. It never
 * touches a socket.
 *
 *     in (borrowed) --BIO read--> SSL --tlsio_read()---> plain text
 *     out (loop's) <--BIO write-- SSL <--tlsio_write()-- plain text
 */
struct tlsio {
    SSL *ssl;
    struct tls_ctx *ctx;
    struct loop *loop;
    const char *in; /* Ciphertext to be read; whoever gave it keeps it alive while in_n > 0. */
    size_t in_n;
    struct buf *out;   /* Every call below may append to it. */
    char *session_key; /* NULL: not to be resumed. */
    char *peer_name;   /* NULL before it was asked for. */
    bool is_shaking;
};

/* @verify_name: what the peer's certificate must carry (client); NULL for a server. @host and
 * @port tell sessions apart. */
struct tlsio *tlsio_new(struct loop *l, struct tls_ctx *ctx, struct buf *out,
                        const char *verify_name, const char *host, uint16_t port);
void tlsio_free(struct tlsio *t);
/* Before the handshake of a client: offers @alpn instead of the context's protocols. */
void tlsio_offer(struct tlsio *t, const char *alpn);
/* 0: done; Q_EAGAIN: more ciphertext is needed; Q_ETLS: an alert is in out. */
[[nodiscard]] int tlsio_handshake(struct tlsio *t, struct errmsg *err);
bool tlsio_is_shaking(const struct tlsio *t); /* The handshake has begun, and is not complete. */
/* Whether a server has the beginning of one of the messages that may be large. */
bool tlsio_is_inside_message(const struct tlsio *t);
/* 0: *ret_n > 0 bytes; Q_EAGAIN; Q_EOF after close_notify; Q_ETLS. */
int tlsio_read(struct tlsio *t, char *p, size_t cap, size_t *ret_n, struct errmsg *err);
/* One record of @n <= 16384 bytes. 0 or Q_ETLS. */
[[nodiscard]] int tlsio_write(struct tlsio *t, const char *p, size_t n, struct errmsg *err);
/* Appends close_notify. */
void tlsio_shutdown(struct tlsio *t);
struct slice tlsio_alpn(const struct tlsio *t);
struct slice tlsio_peer_name(struct tlsio *t);
bool tlsio_peer_has_name(const struct tlsio *t, const char *name);

/* Tickets by key, a few each, used once. Belongs to a loop: no locks. */
void sessions_put(struct loop *l, const char *key, SSL_SESSION *taken);
SSL_SESSION *sessions_take(struct loop *l, const char *key); /* NULL: none. Given. */
void sessions_free(struct sessions *s);

/* Called by OpenSSL when a ticket arrives. 1: taken. */
int tlsio_on_new_session(SSL *ssl, SSL_SESSION *session);

#endif /* BASE_NET_TLS_I_H_ */
