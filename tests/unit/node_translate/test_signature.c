/* A signature has one fingerprint, however it is escaped, split or found. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/body/jsonscan.h"
#include "base/rng.h"
#include "node/llm/dialect/signature.h"

#define CHARS_MAX 700

static void on_signature(void *found, uint64_t fingerprint)
{
    buf_add(found, &fingerprint, sizeof fingerprint);
}

/* The signature comes twice: with escapes, and in the URL alphabet. */
static void write_body(struct slice signature, struct buf *ret)
{
    buf_init(ret, 1u << 20);
    buf_printf(ret, "{\"messages\":[{\"text\":\"%0600d\",\"signature\": \"", 0);
    for (const char *p = signature.p; p < signature.p + signature.n; p++) {
        buf_add_slice(ret, *p == '/'   ? SLICE("\\/")
                           : *p == '+' ? SLICE("\\u002b")
                                       : slice_of(p, 1));
    }
    buf_add_str(ret, "\"},{\"thoughtSignature\":\"");
    for (const char *p = signature.p; p < signature.p + signature.n; p++) {
        buf_add(ret, *p == '/' ? "_" : *p == '+' ? "-" : p, 1);
    }
    buf_printf(ret, "==\",\"text\":\"%0600d\"}]}", 0);
}

static void check_found(struct slice signature, size_t piece_bytes)
{
    const uint64_t one = signature_fingerprint(signature),
                   expected[] = {one, one, one, one, one, one};
    struct jsonscan *json = jsonscan_new(NULL, 0, NULL, 0, NULL, 0);
    struct signature_scan scan;
    struct buf body, found;
    struct chunkq q;

    write_body(signature, &body);
    buf_init(&found, 1024);
    chunkq_init(&q);
    signature_scan_init(&scan, DIALECT_ANTHROPIC);
    for (size_t at = 0; at < body.n; at += piece_bytes) {
        const size_t n = piece_bytes < body.n - at ? piece_bytes : body.n - at;
        signature_scan_feed(&scan, slice_of(body.p + at, n), on_signature, &found);
        chunkq_add_copy(&q, body.p + at, n);
    }
    assert_true(jsonscan_feed(json, body.p, body.n) == 0 && jsonscan_end(json) == 0);
    signature_scan_body(DIALECT_ANTHROPIC, jsonscan_body(json, &q, NULL, NULL), on_signature,
                        &found);
    signature_scan_body(DIALECT_ANTHROPIC, body_of_chunks(&q), on_signature, &found);
    assert_int_equal(found.n, sizeof expected);
    assert_memory_equal(found.p, expected, sizeof expected);
    jsonscan_free(json);
    chunkq_deinit(&q);
    buf_deinit(&body);
    buf_deinit(&found);
}

static void test_every_way_gives_the_same_fingerprint(void **state)
{
    static const char alphabet[] = "AZaz09QmKx5+/";
    char signature[CHARS_MAX];
    struct rng rng;

    (void)state;
    rng_init_seed(&rng, 1);
    for (size_t n = 0; n < CHARS_MAX; n++) {
        for (size_t i = 0; i < n; i++) {
            signature[i] = alphabet[rng_below(&rng, sizeof alphabet - 1)];
        }
        check_found(slice_of(signature, n), 1 + rng_below(&rng, n % 2 == 0 ? 9 : 900));
    }
}

static void test_each_character_of_both_ends_counts(void **state)
{
    char signature[3 * SIGNATURE_END_CHARS];

    (void)state;
    memset(signature, 'a', sizeof signature);
    for (size_t n = 1; n <= sizeof signature; n++) {
        const uint64_t original = signature_fingerprint(slice_of(signature, n));
        for (size_t i = 0; i < n; i++) {
            signature[i] = 'b';
            assert_int_equal(signature_fingerprint(slice_of(signature, n)) != original,
                             i < SIGNATURE_END_CHARS || n - i <= SIGNATURE_END_CHARS);
            signature[i] = 'a';
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_every_way_gives_the_same_fingerprint),
        cmocka_unit_test(test_each_character_of_both_ends_counts),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
