/* Tests our SipHash implementation against OpenSSL's. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>
#include <openssl/evp.h>
#include <openssl/params.h>

#include "base/crypto.h"
#include "base/rng.h"

static void reference(const uint8_t key[SIP_KEY_BYTES], const char *text, size_t n, unsigned size,
                      void *out)
{
    EVP_MAC *mac = EVP_MAC_fetch(NULL, "SIPHASH", NULL);
    EVP_MAC_CTX *c = EVP_MAC_CTX_new(mac);
    const OSSL_PARAM params[] = {OSSL_PARAM_construct_uint("size", &size), OSSL_PARAM_END};
    size_t got = 0;

    assert_int_equal(EVP_MAC_init(c, key, SIP_KEY_BYTES, params), 1);
    assert_int_equal(EVP_MAC_update(c, (const unsigned char *)text, n), 1);
    assert_int_equal(EVP_MAC_final(c, out, &got, size), 1);
    assert_int_equal(got, size);
    EVP_MAC_CTX_free(c);
    EVP_MAC_free(mac);
}

static void test_matches_openssl(void **state)
{
    uint8_t key[SIP_KEY_BYTES];
    char text[300];
    struct rng rng;

    (void)state;
    rng_init_seed(&rng, 1);
    for (size_t i = 0; i < sizeof text; i++) {
        text[i] = (char)rng_below(&rng, 256);
    }
    memcpy(key, text + 100, sizeof key);
    for (size_t n = 0; n < sizeof text; n++) {
        uint64_t want = 0, first[2];
        struct sip_id id, wanted;
        reference(key, text, n, sizeof want, &want);
        assert_int_equal(crypto_sip(key, slice_of(text, n)), want);
        if (n < sizeof first) {
            continue;
        }
        reference(key, text, n, sizeof wanted, &wanted);
        memcpy(first, text, sizeof first);
        id = crypto_sip_id(key, first, slice_of(text + 16, n - 16));
        assert_memory_equal(&id, &wanted, sizeof id);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_matches_openssl)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
