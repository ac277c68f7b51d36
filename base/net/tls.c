#include "base/net/tls.h"
#include "base/bundled/bundled.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/mem.h"
#include "base/net/tls_i.h"
#include "base/text/split.h"
#include "base/threads/fileread.h"

/* Forward secrecy and AEAD only; TLS 1.3 knows nothing else. */
#define TLS12_CIPHERS "ECDHE+AESGCM:ECDHE+CHACHA20"

/* What OpenSSL or the kernel says went wrong, the oldest cause first. */
static const char *tls_reason(void)
{
    unsigned long e = ERR_peek_error();
    const char *reason;

    if (ERR_SYSTEM_ERROR(e)) {
        return strerror(ERR_GET_REASON(e));
    }
    reason = ERR_reason_error_string(e);
    return reason != NULL ? reason : "unknown reason";
}

static int tls_fail_file(const char *file, const char *expected, struct errmsg *err)
{
    errmsg_set(err, "%s: expected %s: %s", file, expected, tls_reason());
    ERR_clear_error();
    return Q_EINVAL;
}

bool tls_cert_has_name(X509 *cert, const char *name)
{
    GENERAL_NAMES *names = X509_get_ext_d2i(cert, NID_subject_alt_name, NULL, NULL);
    struct slice want = slice_str(name);
    bool found = false;

    for (int i = 0; !found && i < sk_GENERAL_NAME_num(names); i++) {
        const GENERAL_NAME *have = sk_GENERAL_NAME_value(names, i);
        if (have->type == GEN_DNS) {
            found = slice_ieq(want, slice_of((const char *)ASN1_STRING_get0_data(have->d.dNSName),
                                             (size_t)ASN1_STRING_length(have->d.dNSName)));
        } else if (have->type == GEN_IPADD) {
            found = X509_check_ip_asc(cert, name, 0) == 1;
        }
    }
    GENERAL_NAMES_free(names);
    return found;
}

BIO *tls_read_file(const char *file)
{
    BIO *in = NULL;
    struct buf bytes;

    buf_init(&bytes, FILEREAD_BYTES_MAX);
    if (fileread_get(FILEREAD_CONTENTS, file, &bytes) != 0) {
        const int error = errno;
        ERR_raise(ERR_LIB_SYS, error);
        return NULL;
    }
    in = BIO_new(BIO_s_secmem()); /* It is wiped when it is freed. */
    ASSERT(in != NULL && (bytes.n == 0 || BIO_write(in, bytes.p, (int)bytes.n) == (int)bytes.n));
    (void)BIO_set_mem_eof_return(in, 0);
    mem_wipe(bytes.p, bytes.n);
    buf_deinit(&bytes);
    return in;
}

/* The end of the file is reported as a missing start line. Anything else is a damaged block. */
static bool tls_is_end_of_pem(void)
{
    const unsigned long e = ERR_peek_last_error();

    if (ERR_GET_LIB(e) != ERR_LIB_PEM || ERR_GET_REASON(e) != PEM_R_NO_START_LINE) {
        return false;
    }
    ERR_clear_error();
    return true;
}

static bool tls_use_chain(SSL_CTX *ssl, const char *file)
{
    BIO *in = tls_read_file(file);
    X509 *cert = in != NULL ? PEM_read_bio_X509_AUX(in, NULL, NULL, NULL) : NULL;
    bool ok = cert != NULL && SSL_CTX_use_certificate(ssl, cert) == 1;

    X509_free(cert);
    while (ok && (cert = PEM_read_bio_X509(in, NULL, NULL, NULL)) != NULL) {
        ok = SSL_CTX_add1_chain_cert(ssl, cert) == 1;
        X509_free(cert);
    }
    BIO_free(in);
    return ok && tls_is_end_of_pem();
}

/* The empty passphrase keeps OpenSSL from asking for one on the terminal. */
static bool tls_use_key(SSL_CTX *ssl, const char *file)
{
    BIO *in = tls_read_file(file);
    EVP_PKEY *key = in != NULL ? PEM_read_bio_PrivateKey(in, NULL, NULL, (char[]){""}) : NULL;
    const bool ok = key != NULL && SSL_CTX_use_PrivateKey(ssl, key) == 1;

    EVP_PKEY_free(key);
    BIO_free(in);
    return ok && SSL_CTX_check_private_key(ssl) == 1;
}

static int tls_load_identity(SSL_CTX *ssl, const struct tls_ctx_cfg *cfg, struct errmsg *err)
{
    if ((cfg->cert_file == NULL) != (cfg->key_file == NULL)) {
        errmsg_set(err, "%s: a certificate and its key must be set together",
                   cfg->cert_file != NULL ? cfg->cert_file : cfg->key_file);
        return Q_EINVAL;
    }
    if (cfg->cert_file == NULL) {
        if (cfg->server) {
            errmsg_set(err, "a TLS server needs a certificate and its key");
            return Q_EINVAL;
        }
        return 0;
    }
    if (!tls_use_chain(ssl, cfg->cert_file)) {
        return tls_fail_file(cfg->cert_file, "a certificate chain in PEM", err);
    }
    if (!tls_use_key(ssl, cfg->key_file)) {
        return tls_fail_file(cfg->key_file, "the private key of the certificate in PEM", err);
    }
    if (cfg->own_name != NULL && !tls_cert_has_name(SSL_CTX_get0_certificate(ssl), cfg->own_name)) {
        errmsg_set(err,
                   "%s: expected a certificate with DNS:%s among its alternative names, because "
                   "the certificate identifies the node",
                   cfg->cert_file, cfg->own_name);
        return Q_EINVAL;
    }
    return 0;
}

/* Takes @in, which may be NULL. A server also names the anchors to its clients. */
static bool tls_add_anchors(SSL_CTX *ssl, BIO *in, bool is_server)
{
    STACK_OF(X509_INFO) *all = in != NULL ? PEM_X509_INFO_read_bio(in, NULL, NULL, NULL) : NULL;
    int n_added = 0;

    for (int i = 0; i < sk_X509_INFO_num(all); i++) {
        X509 *cert = sk_X509_INFO_value(all, i)->x509;
        n_added += cert != NULL && X509_STORE_add_cert(SSL_CTX_get_cert_store(ssl), cert) == 1 &&
                   (!is_server || SSL_CTX_add_client_CA(ssl, cert) == 1);
    }
    if (all != NULL && n_added == 0) {
        ERR_raise(ERR_LIB_X509, X509_R_NO_CERTIFICATE_OR_CRL_FOUND);
    }
    sk_X509_INFO_pop_free(all, X509_INFO_free);
    BIO_free(in);
    return n_added > 0;
}

/* What SSL_CTX_set_default_verify_paths() does, with the portable build's further places. As there,
 * no file need exist. */
static bool tls_add_system_anchors(SSL_CTX *ssl)
{
    const char *file;
    bool exists = false;

    for (size_t i = 0; !exists && (file = bundled_host_roots_file(i)) != NULL; i++) {
        int why = 0;
        if (!tls_add_anchors(ssl, tls_read_file(file), false) &&
            ERR_SYSTEM_ERROR(ERR_peek_error())) {
            why = ERR_GET_REASON(ERR_peek_error());
        }
        if (why == ETIMEDOUT) {
            return false;
        }
        exists = why != ENOENT && why != ENOTDIR;
        ERR_clear_error();
    }
    if (!exists && bundled_roots_apply() &&
        !tls_add_anchors(ssl, BIO_new_mem_buf(bundled_ca_roots.p, (int)bundled_ca_roots.n),
                         false)) {
        return false;
    }
    return SSL_CTX_set_default_verify_dir(ssl) == 1 && SSL_CTX_set_default_verify_store(ssl) == 1;
}

static int tls_load_trust(SSL_CTX *ssl, const struct tls_ctx_cfg *cfg, struct errmsg *err)
{
    if (cfg->ca_pem != NULL) {
        return tls_add_anchors(ssl, BIO_new_mem_buf(cfg->ca_pem, -1), false)
                   ? 0
                   : tls_fail_file("the text", "trust anchors in PEM", err);
    }
    if (cfg->ca_file == NULL) {
        if (cfg->server && cfg->require_peer_cert) {
            errmsg_set(err, "requiring client certificates needs a file of trust anchors");
            return Q_EINVAL;
        }
        if (!cfg->server && !tls_add_system_anchors(ssl)) {
            return tls_fail_file("the system's trust anchors", "certificates", err);
        }
        return 0;
    }
    return tls_add_anchors(ssl, tls_read_file(cfg->ca_file), cfg->server)
               ? 0
               : tls_fail_file(cfg->ca_file, "trust anchors in PEM", err);
}

/* "h2,http/1.1" -> "\2h2\10http/1.1" */
int tls_alpn_wire(const char *list, unsigned char *out, unsigned *ret_n, struct errmsg *err)
{
    unsigned n = 0;

    for (struct slice rest = slice_str(list); rest.n > 0;) {
        const struct slice name = split_next(&rest, ',');
        if (name.n == 0 || n + 1 + name.n > TLS_ALPN_BYTES_MAX) {
            errmsg_set(err, "ALPN '%s': expected names between commas, 254 bytes at most", list);
            return Q_EINVAL;
        }
        out[n] = (unsigned char)name.n;
        memcpy(out + n + 1, name.p, name.n);
        n += 1 + (unsigned)name.n;
    }
    *ret_n = n;
    return 0;
}

/* Ours is the order of preference. A client that shares no protocol with us is told so by an
 * alert. */
static int tls_on_alpn(SSL *ssl, const unsigned char **out, unsigned char *out_n,
                       const unsigned char *in, unsigned in_n, void *arg)
{
    const struct tls_ctx *c = arg;
    unsigned char *chosen;

    (void)ssl;
    if (SSL_select_next_proto(&chosen, out_n, c->alpn, c->alpn_n, in, in_n) !=
        OPENSSL_NPN_NEGOTIATED) {
        return SSL_TLSEXT_ERR_ALERT_FATAL;
    }
    *out = chosen;
    return SSL_TLSEXT_ERR_OK;
}

static int tls_set_alpn(struct tls_ctx *c, const struct tls_ctx_cfg *cfg, struct errmsg *err)
{
    int rv;

    if (cfg->alpn == NULL) {
        return 0;
    }
    rv = tls_alpn_wire(cfg->alpn, c->alpn, &c->alpn_n, err);
    if (rv != 0) {
        return rv;
    }
    if (cfg->server) {
        SSL_CTX_set_alpn_select_cb(c->ssl, tls_on_alpn, c);
        return 0;
    }
    rv = SSL_CTX_set_alpn_protos(c->ssl, c->alpn, c->alpn_n);
    ASSERT(rv == 0);
    return 0;
}

static void tls_set_options(SSL_CTX *ssl, const struct tls_ctx_cfg *cfg)
{
    int rv =
        (int)SSL_CTX_set_min_proto_version(ssl, cfg->tls13_only ? TLS1_3_VERSION : TLS1_2_VERSION);

    ASSERT(rv == 1);
    rv = SSL_CTX_set_cipher_list(ssl, TLS12_CIPHERS);
    ASSERT(rv == 1);
    (void)SSL_CTX_set_options(ssl, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION |
                                       SSL_OP_PRIORITIZE_CHACHA | SSL_OP_CIPHER_SERVER_PREFERENCE);
    (void)SSL_CTX_set_mode(ssl, SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
    if (!cfg->tls13_only) { /* Idle connections hold no record buffers; peers' are few and busy. */
        (void)SSL_CTX_set_mode(ssl, SSL_MODE_RELEASE_BUFFERS);
    }
    if (!cfg->server) {
        SSL_CTX_set_verify(ssl, SSL_VERIFY_PEER, NULL);
        (void)SSL_CTX_set_session_cache_mode(ssl,
                                             SSL_SESS_CACHE_CLIENT | SSL_SESS_CACHE_NO_INTERNAL);
        SSL_CTX_sess_set_new_cb(ssl, tlsio_on_new_session);
        return;
    }
    (void)SSL_CTX_set_session_cache_mode(ssl, SSL_SESS_CACHE_OFF); /* Tickets need no memory. */
    if (cfg->ca_file != NULL) {
        /* A ticket would carry the identity past the check of the certificate: none are given. */
        (void)SSL_CTX_set_options(ssl, SSL_OP_NO_TICKET);
        (void)SSL_CTX_set_num_tickets(ssl, 0);
        SSL_CTX_set_verify(
            ssl, SSL_VERIFY_PEER | (cfg->require_peer_cert ? SSL_VERIFY_FAIL_IF_NO_PEER_CERT : 0),
            NULL);
    }
}

int tls_ctx_new(const struct tls_ctx_cfg *cfg, struct tls_ctx **ret, struct errmsg *err)
{
    static _Atomic uint64_t last_id;
    struct tls_ctx *c = mem_zalloc(sizeof *c);
    int rv;

    atomic_init(&c->refs, 1);
    c->id = atomic_fetch_add_explicit(&last_id, 1, memory_order_relaxed) + 1;
    c->server = cfg->server;
    c->ssl = SSL_CTX_new(cfg->server ? TLS_server_method() : TLS_client_method());
    ASSERT(c->ssl != NULL); /* Only out of memory or a broken installation. */
    ERR_clear_error();
    tls_set_options(c->ssl, cfg);
    tickets_init(c);
    rv = tls_load_identity(c->ssl, cfg, err);
    rv = rv != 0 ? rv : tls_load_trust(c->ssl, cfg, err);
    rv = rv != 0 ? rv : tls_set_alpn(c, cfg, err);
    if (rv != 0) {
        tls_ctx_unref(c);
        return rv;
    }
    *ret = c;
    return 0;
}

bool tls_ca_is_pem(struct slice ca)
{
    return slice_search(ca, SLICE("-----BEGIN ")) < ca.n;
}

int tls_ctx_trusting(struct slice ca, struct tls_ctx **ret, struct errmsg *err)
{
    char *text = mem_strndup(ca.p, ca.n);
    const struct tls_ctx_cfg cfg = {.ca_file = tls_ca_is_pem(ca) ? NULL : text,
                                    .ca_pem = tls_ca_is_pem(ca) ? text : NULL,
                                    .alpn = "h2,http/1.1"};
    const int rv = tls_ctx_new(&cfg, ret, err);

    mem_free(text);
    return rv;
}

struct tls_ctx *tls_ctx_ref(struct tls_ctx *c)
{
    (void)atomic_fetch_add_explicit(&c->refs, 1, memory_order_relaxed);
    return c;
}

void tls_ctx_unref(struct tls_ctx *c)
{
    if (c == NULL || atomic_fetch_sub_explicit(&c->refs, 1, memory_order_acq_rel) != 1) {
        return;
    }
    SSL_CTX_free(c->ssl);
    tickets_deinit(c);
    mem_free(c);
}
