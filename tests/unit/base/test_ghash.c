/* Digests must be the same on every CPU, so each implementation is compared with OpenSSL's. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>
#include <openssl/modes.h>

#include "base/crypto.h"
#include "base/mem.h"
#include "base/rng.h"

static void constant_block(const unsigned char in[16], unsigned char out[16], const void *key)
{
    (void)in;
    memcpy(out, key, 16);
}

static void reference(struct sip_id key, const char *text, size_t n, uint8_t out[GHASH_BYTES])
{
    static const unsigned char iv[12];
    GCM128_CONTEXT *gcm = CRYPTO_gcm128_new(&key, constant_block);

    CRYPTO_gcm128_setiv(gcm, iv, sizeof iv);
    assert_int_equal(CRYPTO_gcm128_aad(gcm, (const unsigned char *)text, n), 0);
    CRYPTO_gcm128_tag(gcm, out, GHASH_BYTES);
    CRYPTO_gcm128_release(gcm);
}

static void test_any_text_in_any_pieces_has_openssls_digest(void **state)
{
    struct rng r;

    (void)state;
    rng_init_seed(&r, 1);
    for (size_t n = 0; n < 2200; n++) {
        const struct sip_id key = {{rng_u64(&r), rng_u64(&r)}};
        struct ghash *g = crypto_ghash_new(key);
        uint8_t expected[GHASH_BYTES], got[GHASH_BYTES];
        char *text = mem_alloc(n + (n == 0));
        for (size_t i = 0; i < n; i++) {
            text[i] = (char)rng_u64(&r);
        }
        reference(key, text, n, expected);
        for (size_t most = 4; most <= 16384; most *= 8) {
            for (size_t at = 0, piece; at < n; at += piece) {
                piece = rng_below(&r, most);
                piece = piece < n - at ? piece : n - at;
                crypto_ghash_add(g, slice_of(text + at, piece));
            }
            crypto_ghash_end(g, got);
            assert_memory_equal(got, expected, sizeof got);
        }
        mem_free(text);
        crypto_ghash_free(g);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_any_text_in_any_pieces_has_openssls_digest),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
