#include "node/auth/sign.h"

#include <openssl/core_names.h>
#include <openssl/ecdsa.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/param_build.h>
#include <openssl/rsa.h>
#include <string.h>

#include "base/mem.h"

#define SIGN_RSA_BITS_MIN   2048
#define SIGN_RSA_BYTES_MAX  1024
#define SIGN_COORD_BYTES    32
#define SIGN_ES_DER_BYTES   80
#define SIGN_P256_KEY_BYTES (1 + 2 * SIGN_COORD_BYTES)

struct sign_key {
    EVP_PKEY *pkey;
    bool is_rsa;
};

/* Clears OpenSSL's error queue, where the TLS code would mistake a leftover error for its own. */
static struct sign_key *sign_key_new(EVP_PKEY *pkey, bool is_rsa)
{
    struct sign_key *k = NULL;

    ERR_clear_error();
    if (pkey != NULL) {
        k = mem_zalloc(sizeof *k);
        *k = (struct sign_key){pkey, is_rsa};
    }
    return k;
}

static EVP_PKEY *sign_make(const char *type, OSSL_PARAM_BLD *parts)
{
    OSSL_PARAM *params = OSSL_PARAM_BLD_to_param(parts);
    EVP_PKEY_CTX *c = EVP_PKEY_CTX_new_from_name(NULL, type, NULL), *check = NULL;
    EVP_PKEY *key = NULL;
    bool good = params != NULL && c != NULL && EVP_PKEY_fromdata_init(c) > 0 &&
                EVP_PKEY_fromdata(c, &key, EVP_PKEY_PUBLIC_KEY, params) > 0;

    if (good) {
        check = EVP_PKEY_CTX_new_from_pkey(NULL, key, NULL);
        good = check != NULL && EVP_PKEY_public_check(check) > 0;
    }
    if (!good) {
        EVP_PKEY_free(key);
        key = NULL;
    }
    EVP_PKEY_CTX_free(check);
    EVP_PKEY_CTX_free(c);
    OSSL_PARAM_free(params);
    return key;
}

struct sign_key *sign_key_rsa(struct slice modulus, struct slice exponent)
{
    OSSL_PARAM_BLD *parts;
    EVP_PKEY *key = NULL;
    BIGNUM *n, *e;

    if (modulus.n > SIGN_RSA_BYTES_MAX || exponent.n == 0 || exponent.n > 8) {
        return NULL;
    }
    parts = OSSL_PARAM_BLD_new();
    n = BN_bin2bn((const unsigned char *)modulus.p, (int)modulus.n, NULL);
    e = BN_bin2bn((const unsigned char *)exponent.p, (int)exponent.n, NULL);
    if (parts != NULL && n != NULL && e != NULL && BN_num_bits(n) >= SIGN_RSA_BITS_MIN &&
        OSSL_PARAM_BLD_push_BN(parts, OSSL_PKEY_PARAM_RSA_N, n) > 0 &&
        OSSL_PARAM_BLD_push_BN(parts, OSSL_PKEY_PARAM_RSA_E, e) > 0) {
        key = sign_make("RSA", parts);
    }
    BN_free(n);
    BN_free(e);
    OSSL_PARAM_BLD_free(parts);
    return sign_key_new(key, true);
}

struct sign_key *sign_key_p256(struct slice x, struct slice y)
{
    unsigned char point[SIGN_P256_KEY_BYTES] = {4}; /* The byte 4 marks an uncompressed point. */
    OSSL_PARAM_BLD *parts;
    EVP_PKEY *key = NULL;

    if (x.n != SIGN_COORD_BYTES || y.n != SIGN_COORD_BYTES) {
        return NULL;
    }
    memcpy(point + 1, x.p, SIGN_COORD_BYTES);
    memcpy(point + 1 + SIGN_COORD_BYTES, y.p, SIGN_COORD_BYTES);
    parts = OSSL_PARAM_BLD_new();
    if (parts != NULL &&
        OSSL_PARAM_BLD_push_utf8_string(parts, OSSL_PKEY_PARAM_GROUP_NAME, "prime256v1", 0) > 0 &&
        OSSL_PARAM_BLD_push_octet_string(parts, OSSL_PKEY_PARAM_PUB_KEY, point, sizeof point) > 0) {
        key = sign_make("EC", parts);
    }
    OSSL_PARAM_BLD_free(parts);
    return sign_key_new(key, false);
}

void sign_key_free(struct sign_key *k)
{
    if (k != NULL) {
        EVP_PKEY_free(k->pkey);
        mem_free(k);
    }
}

/* Converts raw r and s to the DER form that OpenSSL expects. Returns its length, or 0 on
 * failure. */
static size_t sign_es_der(struct slice raw, unsigned char der[SIGN_ES_DER_BYTES])
{
    const unsigned char *p = (const unsigned char *)raw.p;
    ECDSA_SIG *sig;
    BIGNUM *r, *s;
    int n = 0;

    if (raw.n != (size_t)2 * SIGN_COORD_BYTES) {
        return 0;
    }
    sig = ECDSA_SIG_new();
    r = BN_bin2bn(p, SIGN_COORD_BYTES, NULL);
    s = BN_bin2bn(p + SIGN_COORD_BYTES, SIGN_COORD_BYTES, NULL);
    if (sig != NULL && r != NULL && s != NULL && ECDSA_SIG_set0(sig, r, s) > 0) {
        n = i2d_ECDSA_SIG(sig, &der);
    } else {
        BN_free(r);
        BN_free(s);
    }
    ECDSA_SIG_free(sig);
    return n > 0 ? (size_t)n : 0;
}

bool sign_verify(const struct sign_key *k, enum sign_alg alg, struct slice text,
                 struct slice signature)
{
    unsigned char der[SIGN_ES_DER_BYTES];
    const unsigned char *sig = (const unsigned char *)signature.p;
    size_t n = signature.n;
    EVP_PKEY_CTX *how = NULL;
    EVP_MD_CTX *c;
    bool good;

    if (k->is_rsa == (alg == SIGN_ES256)) {
        return false;
    }
    if (alg == SIGN_ES256) {
        n = sign_es_der(signature, der);
        sig = der;
    }
    c = EVP_MD_CTX_new();
    good = n > 0 && c != NULL && EVP_DigestVerifyInit(c, &how, EVP_sha256(), NULL, k->pkey) > 0 &&
           (alg != SIGN_PS256 ||
            (EVP_PKEY_CTX_set_rsa_padding(how, RSA_PKCS1_PSS_PADDING) > 0 &&
             EVP_PKEY_CTX_set_rsa_pss_saltlen(how, RSA_PSS_SALTLEN_DIGEST) > 0)) &&
           EVP_DigestVerify(c, sig, n, (const unsigned char *)text.p, text.n) == 1;
    EVP_MD_CTX_free(c);
    ERR_clear_error();
    return good;
}
