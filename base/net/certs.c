#include "base/net/certs.h"

#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <time.h>

#include "base/crypto.h"
#include "base/mem.h"
#include "base/net/tls_i.h"

#define CERTS_DAYS      3650
#define CERTS_EARLY_S   3600 /* Another clock may be behind. */
#define CERTS_PEM_BYTES 8192

struct certs_ext {
    int nid;
    const char *value;
};
static const struct certs_ext certs_ca_exts[] = {
    {NID_basic_constraints, "critical,CA:TRUE"},
    {NID_key_usage, "critical,keyCertSign,cRLSign"},
    {NID_subject_key_identifier, "hash"},
    {0, NULL},
};

static bool certs_add_exts(X509 *cert, X509 *issuer, const struct certs_ext *exts)
{
    X509V3_CTX ctx;

    X509V3_set_ctx_nodb(&ctx);
    X509V3_set_ctx(&ctx, issuer, cert, NULL, NULL, 0);
    for (; exts->value != NULL; exts++) {
        X509_EXTENSION *ext = X509V3_EXT_conf_nid(NULL, &ctx, exts->nid, exts->value);
        bool added = ext != NULL && X509_add_ext(cert, ext, -1) == 1;
        X509_EXTENSION_free(ext);
        if (!added) {
            return false;
        }
    }
    return true;
}

static bool certs_set_facts(X509 *cert, const char *name, EVP_PKEY *key)
{
    uint64_t serial;

    crypto_random(&serial, sizeof serial);
    return X509_set_version(cert, X509_VERSION_3) == 1 &&
           ASN1_INTEGER_set_uint64(X509_get_serialNumber(cert), serial >> 1 | 1) == 1 &&
           X509_gmtime_adj(X509_getm_notBefore(cert), -CERTS_EARLY_S) != NULL &&
           X509_time_adj_ex(X509_getm_notAfter(cert), CERTS_DAYS, 0, NULL) != NULL &&
           X509_NAME_add_entry_by_txt(X509_get_subject_name(cert), "CN", MBSTRING_UTF8,
                                      (const unsigned char *)name, -1, -1, 0) == 1 &&
           X509_set_pubkey(cert, key) == 1;
}

/* @issuer NULL: signed by its own @key. NULL: OpenSSL knows why. */
static X509 *certs_sign(const char *name, EVP_PKEY *key, X509 *issuer, EVP_PKEY *issuer_key,
                        const struct certs_ext *exts)
{
    X509 *cert = X509_new(), *by = issuer != NULL ? issuer : cert;

    if (cert != NULL && certs_set_facts(cert, name, key) &&
        X509_set_issuer_name(cert, X509_get_subject_name(by)) == 1 &&
        certs_add_exts(cert, by, exts) && X509_sign(cert, issuer_key, EVP_sha256()) > 0) {
        return cert;
    }
    X509_free(cert);
    return NULL;
}

/* Either @cert or @key. */
static bool certs_pem(struct buf *out, X509 *cert, EVP_PKEY *key)
{
    BIO *bio = BIO_new(BIO_s_secmem());
    char *p = NULL;
    bool ok = bio != NULL && (cert != NULL ? PEM_write_bio_X509(bio, cert)
                                           : PEM_write_bio_PKCS8PrivateKey(bio, key, NULL, NULL, 0,
                                                                           NULL, NULL)) == 1;

    if (ok) {
        long n = BIO_get_mem_data(bio, &p);
        buf_add(out, p, (size_t)n);
    }
    BIO_free(bio);
    return ok && !out->full;
}

int certs_make(const char *name, struct certs *ret, struct errmsg *err)
{
    char names[512];
    const struct certs_ext exts[] = {
        {NID_basic_constraints, "critical,CA:FALSE"},
        {NID_subject_alt_name, names},
        {NID_ext_key_usage, "serverAuth,clientAuth"},
        {NID_authority_key_identifier, "keyid"},
        {0, NULL},
    };
    EVP_PKEY *ca_key = EVP_EC_gen("P-256"), *key = EVP_EC_gen("P-256");
    X509 *ca = NULL, *cert = NULL;
    struct certs c;
    bool ok;

    (void)snprintf(names, sizeof names, "DNS:%s,DNS:localhost,IP:127.0.0.1", name);
    buf_init(&c.ca, CERTS_PEM_BYTES);
    buf_init(&c.ca_key, CERTS_PEM_BYTES);
    buf_init(&c.cert, CERTS_PEM_BYTES);
    buf_init(&c.key, CERTS_PEM_BYTES);
    if (ca_key != NULL && key != NULL) {
        ca = certs_sign("quorate authority", ca_key, NULL, ca_key, certs_ca_exts);
    }
    if (ca != NULL) {
        cert = certs_sign(name, key, ca, ca_key, exts);
    }
    ok = cert != NULL && certs_pem(&c.ca, ca, NULL) && certs_pem(&c.ca_key, NULL, ca_key) &&
         certs_pem(&c.cert, cert, NULL) && certs_pem(&c.key, NULL, key);
    X509_free(cert);
    X509_free(ca);
    EVP_PKEY_free(key);
    EVP_PKEY_free(ca_key);
    if (!ok) {
        const char *why = ERR_reason_error_string(ERR_peek_error());
        errmsg_set(err, "cannot create a certificate: %s", why != NULL ? why : "unknown reason");
        ERR_clear_error();
        certs_deinit(&c);
        return Q_ETLS;
    }
    *ret = c;
    return 0;
}

void certs_deinit(struct certs *c)
{
    struct buf *all[] = {&c->ca, &c->ca_key, &c->cert, &c->key};

    for (size_t i = 0; i < sizeof all / sizeof *all; i++) {
        if (all[i]->p != NULL) {
            mem_wipe(all[i]->p, all[i]->n);
        }
        buf_deinit(all[i]);
    }
}

/* The result is empty if @file is NULL or cannot be read. */
static STACK_OF(X509) * certs_read(const char *file)
{
    BIO *in = file != NULL ? tls_read_file(file) : NULL;
    STACK_OF(X509) *all = sk_X509_new_null();
    X509 *cert;

    while (in != NULL && (cert = PEM_read_bio_X509_AUX(in, NULL, NULL, NULL)) != NULL) {
        if (sk_X509_push(all, cert) <= 0) {
            X509_free(cert);
        }
    }
    BIO_free(in);
    ERR_clear_error(); /* The end of the file counts as an error. */
    return all;
}

struct certs_expiry certs_expiry(const char *file)
{
    STACK_OF(X509) *all = certs_read(file);
    struct certs_expiry e = {0, 0};
    struct tm end;

    for (int i = 0; i < sk_X509_num(all); i++) {
        if (ASN1_TIME_to_tm(X509_get0_notAfter(sk_X509_value(all, i)), &end) == 1) {
            const int64_t end_s = timegm(&end);
            e.first_s = e.first_s == 0 || end_s < e.first_s ? end_s : e.first_s;
            e.last_s = end_s > e.last_s ? end_s : e.last_s;
        }
    }
    sk_X509_pop_free(all, X509_free);
    return e;
}

/* Returns NULL if @chain is accepted for @purpose, and otherwise why it is not. */
static const char *certs_fault(STACK_OF(X509) * chain, X509_STORE *trusted, int purpose)
{
    X509_STORE_CTX *ctx = X509_STORE_CTX_new();
    const bool ok = ctx != NULL &&
                    X509_STORE_CTX_init(ctx, trusted, sk_X509_value(chain, 0), chain) == 1 &&
                    X509_STORE_CTX_set_purpose(ctx, purpose) == 1 && X509_verify_cert(ctx) == 1;
    const int code = ctx != NULL ? X509_STORE_CTX_get_error(ctx) : X509_V_ERR_OUT_OF_MEM;

    X509_STORE_CTX_free(ctx);
    return ok ? NULL : X509_verify_cert_error_string(code);
}

static bool certs_trust(X509_STORE *store, const char *file)
{
    STACK_OF(X509) *all = certs_read(file);
    bool ok = sk_X509_num(all) > 0;

    for (int i = 0; ok && i < sk_X509_num(all); i++) {
        ok = X509_STORE_add_cert(store, sk_X509_value(all, i)) == 1;
    }
    sk_X509_pop_free(all, X509_free);
    return ok;
}

int certs_verify(const char *file, const char *ca_file, bool is_server, struct errmsg *err)
{
    STACK_OF(X509) *chain = certs_read(file);
    X509_STORE *trusted = X509_STORE_new();
    const char *fault;

    if (sk_X509_num(chain) <= 0) {
        fault = "it cannot be read, or has no certificate in PEM";
    } else if (trusted == NULL || !certs_trust(trusted, ca_file)) {
        fault = "the CA's file cannot be read, or has no certificate in PEM";
    } else {
        fault = certs_fault(chain, trusted, X509_PURPOSE_SSL_CLIENT);
        if (fault == NULL && is_server) {
            fault = certs_fault(chain, trusted, X509_PURPOSE_SSL_SERVER);
        }
    }
    if (fault != NULL) {
        errmsg_set(err, "%s is not accepted with the CA in %s: %s", file, ca_file, fault);
    }
    X509_STORE_free(trusted);
    sk_X509_pop_free(chain, X509_free);
    ERR_clear_error();
    return fault != NULL ? Q_ETLS : 0;
}

bool certs_have_name(const char *file, const char *name)
{
    STACK_OF(X509) *chain = certs_read(file);
    const bool found = sk_X509_num(chain) > 0 && tls_cert_has_name(sk_X509_value(chain, 0), name);

    sk_X509_pop_free(chain, X509_free);
    return found;
}
