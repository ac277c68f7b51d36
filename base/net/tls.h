/* TLS contexts: certificates, verification, ALPN. A context is immutable and shared by
 * reference; a reload makes a new one, and connections keep the one they began with. OpenSSL's
 * protocol code ends in base/net. */
#ifndef BASE_NET_TLS_H_
#define BASE_NET_TLS_H_

#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"
#include "base/slice.h"

struct tls_ctx;

struct tls_ctx_cfg {
    bool server;
    const char *cert_file, *key_file; /* PEM; both or none. */
    const char *
        /* Trust anchors; NULL: the system's (client) or no client certificates (server). */
        ca_file;
    const char *ca_pem;     /* A client's trust anchors as text, instead of @ca_file. */
    const char *own_name;   /* The certificate must carry it; NULL: it is not looked at. */
    bool require_peer_cert; /* Server: mutual TLS. */
    bool tls13_only;        /* Peer links. */
    const char *alpn;       /* Comma separated, in order of preference: "h2,http/1.1"; NULL none. */
};

/* One reference, the caller's. Errors name the file and what was expected. Thread: any;
 * references are atomic. */
int tls_ctx_new(const struct tls_ctx_cfg *cfg, struct tls_ctx **ret, struct errmsg *err);
/* A context for HTTP clients that trusts only @ca, which is PEM text or the name of a file. */
int tls_ctx_trusting(struct slice ca, struct tls_ctx **ret, struct errmsg *err);
bool tls_ca_is_pem(struct slice ca);
struct tls_ctx *tls_ctx_ref(struct tls_ctx *c);
void tls_ctx_unref(struct tls_ctx *c); /* NULL is fine. */
/* Wipes the ticket keys that are too old at the monotonic time @now_ms. Handshakes do that too, so
 * it is for an idle server. @c may be NULL. Thread: any. */
void tls_ctx_expire_tickets(struct tls_ctx *c, uint64_t now_ms);

#endif /* BASE_NET_TLS_H_ */
