/* The hash of long texts is compared with its definition, which uses OpenSSL's SipHash. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>
#include <openssl/evp.h>

#include "base/crypto.h"
#include "base/keys/nh.h"
#include "base/mem.h"
#include "base/rng.h"

#define TEXT_BYTES_MAX (2 * NH_BLOCK_BYTES + 100)

static const struct sip_id key = {{0x0123456789abcdef, 0xfedcba9876543210}};

static void openssl_sip(const void *p, size_t n, void *out)
{
    size_t out_n = 0;

    assert_non_null(EVP_Q_mac(NULL, "SIPHASH", NULL, NULL, NULL, &key, sizeof key, p, n, out,
                              BULK_HASH_BYTES, &out_n));
    assert_int_equal(out_n, BULK_HASH_BYTES);
}

static void reference(const char *nh_key, const char *text, size_t n, uint8_t out[BULK_HASH_BYTES])
{
    const size_t padded_n = (n + NH_UNIT_BYTES - 1) / NH_UNIT_BYTES * NH_UNIT_BYTES;
    char padded[TEXT_BYTES_MAX + NH_UNIT_BYTES] = {0};
    uint64_t words[3 * NH_PASSES + 1];
    size_t n_words = 0;

    memcpy(padded, text, n);
    for (size_t at = 0; at < padded_n; at += NH_BLOCK_BYTES, n_words += NH_PASSES) {
        const size_t left = padded_n - at;
        nh_get(0)(nh_key, padded + at, left < NH_BLOCK_BYTES ? left : NH_BLOCK_BYTES,
                  words + n_words);
    }
    words[n_words++] = n;
    openssl_sip(words, n_words * sizeof *words, out);
}

static void test_any_text_in_any_pieces_has_the_defined_digest(void **state)
{
    struct bulk_hash *h = crypto_bulk_hash_new(key);
    char nh_key[NH_KEY_BYTES];
    struct rng r;

    (void)state;
    rng_init_seed(&r, 1);
    for (size_t at = 0; at < sizeof nh_key; at += BULK_HASH_BYTES) {
        openssl_sip((const uint64_t[2]){at, 0}, 2 * sizeof(uint64_t), nh_key + at);
    }
    for (size_t n = 0; n <= TEXT_BYTES_MAX; n++) {
        uint8_t expected[BULK_HASH_BYTES], got[BULK_HASH_BYTES];
        char *text = mem_alloc(n);
        for (size_t i = 0; i < n; i++) {
            text[i] = (char)rng_u64(&r);
        }
        reference(nh_key, text, n, expected);
        for (size_t most = 32; most <= 16384; most *= 8) {
            for (size_t at = 0, piece; at < n; at += piece) {
                piece = rng_below(&r, most);
                piece = piece < n - at ? piece : n - at;
                crypto_bulk_hash_add(h, slice_of(text + at, piece));
            }
            crypto_bulk_hash_end(h, got);
            assert_memory_equal(got, expected, sizeof got);
        }
        mem_free(text);
    }
    crypto_bulk_hash_free(h);
}

static void digest(struct bulk_hash *h, const char *text, size_t n, uint8_t out[BULK_HASH_BYTES])
{
    crypto_bulk_hash_add(h, slice_of(text, n));
    crypto_bulk_hash_end(h, out);
}

/* Zeros are the hardest case, because they equal the padding. */
static void test_every_byte_and_the_length_count(void **state)
{
    struct bulk_hash *h = crypto_bulk_hash_new(key);
    uint8_t original[BULK_HASH_BYTES], changed[BULK_HASH_BYTES];
    char text[TEXT_BYTES_MAX] = {0};

    (void)state;
    digest(h, text, sizeof text, original);
    for (size_t i = 0; i < sizeof text; i++) {
        digest(h, text, i, changed);
        assert_true(memcmp(changed, original, sizeof original) != 0);
        text[i] = (char)(1 << i % 7);
        digest(h, text, sizeof text, changed);
        assert_true(memcmp(changed, original, sizeof original) != 0);
        text[i] = 0;
    }
    crypto_bulk_hash_free(h);
}

/* A thread remembers what it has derived from the latest key. */
static void test_keys_may_alternate(void **state)
{
    const struct sip_id keys[] = {key, {{key.v[0], 0}}, {{0, 0}}, key};
    uint8_t digests[4][BULK_HASH_BYTES];

    (void)state;
    for (size_t i = 0; i < 4; i++) {
        struct bulk_hash *h = crypto_bulk_hash_new(keys[i]);
        digest(h, "text", 4, digests[i]);
        crypto_bulk_hash_add(h, SLICE("unfinished"));
        crypto_bulk_hash_free(h);
        assert_true(i == 0 || memcmp(digests[i], digests[i - 1], BULK_HASH_BYTES) != 0);
    }
    assert_memory_equal(digests[3], digests[0], BULK_HASH_BYTES);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_any_text_in_any_pieces_has_the_defined_digest),
        cmocka_unit_test(test_every_byte_and_the_length_count),
        cmocka_unit_test(test_keys_may_alternate),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
