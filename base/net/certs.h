/* An authority of one's own and a certificate that it signs: what a node alone on a machine needs
 * to speak TLS as all others do (quorated --dev). */
#ifndef BASE_NET_CERTS_H_
#define BASE_NET_CERTS_H_

#include "base/buf.h"
#include "base/err.h"

struct certs { /* PEM. */
    struct buf ca, ca_key;
    struct buf cert, key; /* For DNS:@name, localhost and 127.0.0.1; server and client. */
};
/* P-256, ten years. Q_ETLS with what OpenSSL says; nothing to free then. Thread: any. */
[[nodiscard]] int certs_make(const char *name, struct certs *ret, struct errmsg *err);
void certs_deinit(struct certs *c); /* The keys are wiped. */

/* The Unix times at which the first and the last certificate of a PEM file expire. Both are 0 if
 * @file is NULL or has no certificate. */
struct certs_expiry {
    int64_t first_s, last_s;
};
struct certs_expiry certs_expiry(const char *file);

/* Fails with the reason if a peer that trusts @ca_file would now refuse the chain in @file from a
 * TLS client, or with @is_server also from a TLS server. */
[[nodiscard]] int certs_verify(const char *file, const char *ca_file, bool is_server,
                               struct errmsg *err);
/* Whether the first certificate of @file has @name among its alternative names. */
bool certs_have_name(const char *file, const char *name);

#endif /* BASE_NET_CERTS_H_ */
