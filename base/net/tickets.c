/* The keys of a TLS server's session tickets (RFC 5077). Whoever has such a key can decrypt the
 * recorded TLS 1.2 sessions whose tickets it protects, so no key lasts. The current key makes
 * tickets for one period. It then opens them for one more, and is wiped. All loops share the keys.
 */
#include <openssl/core_names.h>
#include <openssl/rand.h>
#include <string.h>

#include "base/check.h"
#include "base/mem.h"
#include "base/net/loop.h"
#include "base/net/tls_i.h"

enum tickets_verdict { TICKETS_ERROR = -1, TICKETS_UNKNOWN, TICKETS_OK, TICKETS_RENEW };

static void tickets_expire_locked(struct tickets *t, uint64_t now_ms)
{
    if (t->current.is_set && now_ms >= t->current.made_ms + TLS_TICKET_PERIOD_MS) {
        t->previous = t->current;
        mem_wipe(&t->current, sizeof t->current);
    }
    if (t->previous.is_set && now_ms >= t->previous.made_ms + 2 * TLS_TICKET_PERIOD_MS) {
        mem_wipe(&t->previous, sizeof t->previous);
    }
}

void tls_ctx_expire_tickets(struct tls_ctx *c, uint64_t now_ms)
{
    if (c != NULL) {
        (void)pthread_mutex_lock(&c->tickets.lock);
        tickets_expire_locked(&c->tickets, now_ms);
        c->tickets.is_retired = c->tickets.is_retired || now_ms == UINT64_MAX;
        (void)pthread_mutex_unlock(&c->tickets.lock);
    }
}

static bool tickets_make_key(struct ticket_key *k, uint64_t now_ms)
{
    k->made_ms = now_ms;
    k->is_set = RAND_bytes(k->name, sizeof k->name) == 1 &&
                RAND_priv_bytes(k->cipher, sizeof k->cipher) == 1 &&
                RAND_priv_bytes(k->mac, sizeof k->mac) == 1;
    return k->is_set;
}

/* Copies the key that is to make a ticket, or the one that has @name. */
static bool tickets_find(struct tickets *t, const unsigned char *name, uint64_t now_ms,
                         struct ticket_key *ret)
{
    (void)pthread_mutex_lock(&t->lock);
    tickets_expire_locked(t, now_ms);
    if (name == NULL && !t->current.is_set) {
        (void)tickets_make_key(&t->current, now_ms);
    }
    *ret = name != NULL && memcmp(name, t->previous.name, sizeof ret->name) == 0 ? t->previous
                                                                                 : t->current;
    /* OpenSSL 3.0 cannot omit a TLS 1.3 ticket here, so it gets one that nobody can open. */
    if (t->is_retired) {
        mem_wipe(&t->current, sizeof t->current);
    }
    (void)pthread_mutex_unlock(&t->lock);
    return ret->is_set && (name == NULL || memcmp(name, ret->name, sizeof ret->name) == 0);
}

/* These are the algorithms of OpenSSL's own tickets. */
static bool tickets_use(struct ticket_key *k, const unsigned char *iv, EVP_CIPHER_CTX *cipher,
                        EVP_MAC_CTX *mac, int encrypts)
{
    char digest[] = "SHA256";
    const OSSL_PARAM params[] = {
        OSSL_PARAM_construct_octet_string(OSSL_MAC_PARAM_KEY, k->mac, sizeof k->mac),
        OSSL_PARAM_construct_utf8_string(OSSL_MAC_PARAM_DIGEST, digest, 0),
        OSSL_PARAM_construct_end()};

    return EVP_CipherInit_ex(cipher, EVP_aes_256_cbc(), NULL, k->cipher, iv, encrypts) == 1 &&
           EVP_MAC_CTX_set_params(mac, params) == 1;
}

static int tickets_on_ticket(SSL *ssl, unsigned char *name, unsigned char *iv,
                             EVP_CIPHER_CTX *cipher, EVP_MAC_CTX *mac, int encrypts)
{
    const struct tlsio *io = SSL_get_app_data(ssl);
    const uint64_t now_ms = loop_now_ms(io->loop);
    enum tickets_verdict verdict = TICKETS_OK;
    struct ticket_key k;

    if (!tickets_find(&io->ctx->tickets, encrypts ? NULL : name, now_ms, &k)) {
        verdict = TICKETS_UNKNOWN;
    } else if ((encrypts && RAND_bytes(iv, EVP_MAX_IV_LENGTH) != 1) ||
               !tickets_use(&k, iv, cipher, mac, encrypts)) {
        verdict = TICKETS_ERROR;
    } else if (encrypts) {
        memcpy(name, k.name, sizeof k.name);
    } else if (SSL_version(ssl) >= TLS1_3_VERSION || now_ms >= k.made_ms + TLS_TICKET_PERIOD_MS) {
        verdict = TICKETS_RENEW; /* In TLS 1.3, a client uses each ticket once. */
    }
    mem_wipe(&k, sizeof k);
    return verdict;
}

void tickets_init(struct tls_ctx *c)
{
    (void)pthread_mutex_init(&c->tickets.lock, NULL);
    if (c->server) {
        (void)SSL_CTX_set_timeout(c->ssl, TLS_TICKET_PERIOD_MS / 1000);
        ASSERT(SSL_CTX_set_tlsext_ticket_key_evp_cb(c->ssl, tickets_on_ticket) == 1);
    }
}

void tickets_deinit(struct tls_ctx *c)
{
    (void)pthread_mutex_destroy(&c->tickets.lock);
    mem_wipe(&c->tickets, sizeof c->tickets);
}
