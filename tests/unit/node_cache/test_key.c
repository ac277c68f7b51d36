/* Requests that differ in anything that may affect the response get different cache keys. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/body/bulk.h"
#include "base/body/jsonscan.h"
#include "base/check.h"
#include "base/rng.h"
#include "node/policy/cache/content.h"
#include "node/policy/cache/key.h"

#define PAIRS 20000

static bool key_of(const char *body, struct buf *b)
{
    buf_clear(b);
    return cache_key_body(b, slice_str(body));
}

static bool same(const char *x, const char *y)
{
    struct buf a, b;
    bool is;

    buf_init(&a, 1u << 20);
    buf_init(&b, 1u << 20);
    assert_true(key_of(x, &a));
    assert_true(key_of(y, &b));
    is = slice_eq(buf_slice(&a), buf_slice(&b));
    buf_deinit(&a);
    buf_deinit(&b);
    return is;
}

static void test_irrelevant_differences_are_ignored(void **state)
{
    (void)state;
    assert_true(same("{\"model\":\"m\",\"seed\":1}", " { \"seed\" : 1 , \"model\" : \"m\" } "));
    assert_true(same("{\"model\":\"m\"}",
                     "{\"model\":\"m\",\"user\":\"u\",\"metadata\":{\"a\":\"}\\\"\"}}"));
    assert_false(same("{\"model\":\"m\"}", "{\"model\":\"m\",\"temperature\":0}"));
    assert_false(same("{\"a\":1,\"a\":2}", "{\"a\":2,\"a\":1}"));
    assert_false(same("{\"a\":\"b\",\"c\":1}", "{\"a\":\"b\\\",\\\"c\\\":1\"}"));
}

static void test_stateful_requests_are_not_cached(void **state)
{
    static const char *const bodies[] = {"{\"store\":true}",
                                         "{\"background\": true}",
                                         "{\"previous_response_id\":\"r\"}",
                                         "{\"conversation\":{\"id\":\"c\"}}",
                                         "{\"prompt\":{\"id\":\"p\"}}",
                                         "{\"mcp_servers\":[{}]}",
                                         "{\"st\\u006fre\":true}",
                                         "[]",
                                         "",
                                         "{",
                                         "{\"a",
                                         "{\"a\":"};
    struct buf b;

    (void)state;
    buf_init(&b, 4096);
    for (size_t i = 0; i < ARRAY_LEN(bodies); i++) {
        assert_false(key_of(bodies[i], &b));
    }
    assert_true(key_of("{\"store\":false,\"previous_response_id\":null,\"prompt\":\"x\"}", &b));
    assert_true(key_of("{}", &b));
    buf_deinit(&b);
}

static const char *const names[] = {
    "model", "messages", "temperature", "max_tokens", "seed",  "top_k", "stop",      "tools",
    "n",     "stream",   "a_new_field", "system",     "input", "text",  "logit_bias"};
static const char *const values[] = {"1",       "0",        "\"a\"",     "\"a,\"", "[1,2]",
                                     "[1,[2]]", "{}",       "{\"a\":1}", "true",   "null",
                                     "\"\"",    "\"\\\\\"", "\"}\"",     "1.0"};

/* Writes the fields in a rotated order. Field @changed gets @value, or is omitted if that is out of
 * range. */
static void write_body(struct rng *rng, const unsigned *chosen, int changed, unsigned value,
                       char *out, size_t cap)
{
    size_t n = (size_t)snprintf(out, cap, "{"), first = rng_below(rng, ARRAY_LEN(names));

    for (size_t k = 0; k < ARRAY_LEN(names); k++) {
        size_t i = (first + k) % ARRAY_LEN(names);
        unsigned v = (int)i == changed ? value : chosen[i];
        if (v < ARRAY_LEN(values)) {
            n += (size_t)snprintf(out + n, cap - n, "%s\"%s\":%s%s", n > 1 ? "," : "", names[i],
                                  values[v], rng_below(rng, 2) ? " " : "");
        }
    }
    (void)snprintf(out + n, cap - n, "}");
}

static void test_any_field_changes_the_key(void **state)
{
    unsigned chosen[ARRAY_LEN(names)];
    char x[2048], y[2048];
    struct rng rng;

    (void)state;
    rng_init_seed(&rng, 17);
    for (int i = 0; i < PAIRS; i++) {
        int changed = (int)rng_below(&rng, ARRAY_LEN(names));
        unsigned other;
        for (size_t k = 0; k < ARRAY_LEN(names); k++) {
            chosen[k] = (unsigned)rng_below(&rng, ARRAY_LEN(values) + 4);
        }
        other = (unsigned)rng_below(&rng, ARRAY_LEN(values) + 1);
        write_body(&rng, chosen, -1, 0, x, sizeof x);
        write_body(&rng, chosen, changed, other, y, sizeof y);
        if (chosen[changed] >= ARRAY_LEN(values)) {
            chosen[changed] = ARRAY_LEN(values); /* Omitted. */
        }
        assert_int_equal(same(x, y), chosen[changed] == other);
    }
}

static void test_tool_calls_are_detected(void **state)
{
    static const char *const calls[] = {
        "{\"tool_calls\": [ {\"id\":1}]}", "{\"type\": \"tool_use\"}",
        "{\"type\":\"function_call\",\"name\":\"f\"}", "{\"functionCall\":{\"name\":\"f\"}}",
        "{\"function_call\":{\"name\":\"f\"}}"};
    static const char *const others[] = {"{\"tool_calls\":null}", "{\"tool_calls\":[]}",
                                         "{\"text\":\"\\\"tool_use\\\"\"}",
                                         "{\"function_call\":null}", ""};

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(calls); i++) {
        assert_true(cache_calls_tools(body_of_text(slice_str(calls[i]))));
    }
    for (size_t i = 0; i < ARRAY_LEN(others); i++) {
        assert_false(cache_calls_tools(body_of_text(slice_str(others[i]))));
    }
}

static void digest_key(struct slice body, size_t chunk_bytes, uint8_t secret, struct buf *ret)
{
    const uint8_t key[BODY_DIGEST_KEY_BYTES] = {[BODY_DIGEST_KEY_BYTES - 1] = secret};
    struct jsonscan *s = jsonscan_new(NULL, 0, NULL, 0, NULL, 0);
    struct chunkq q;

    chunkq_init(&q);
    for (size_t at = 0; at < body.n; at += chunk_bytes) {
        chunkq_add_copy(&q, body.p + at, chunk_bytes < body.n - at ? chunk_bytes : body.n - at);
    }
    assert_int_equal(jsonscan_feed(s, body.p, body.n), 0);
    assert_int_equal(jsonscan_end(s), 0);
    body_hash(jsonscan_body(s, &q, NULL, NULL), key);
    buf_clear(ret);
    assert_true(cache_key_members(ret, jsonscan_body(s, &q, NULL, NULL)));
    chunkq_deinit(&q);
    jsonscan_free(s);
}

static void test_digests_cover_every_byte_in_any_chunks(void **state)
{
    char body[] = "{\"system\":\"xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx\",\"messages\":[\"x\","
                  "{\"role\":\"x\",\"content\":\"xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx\"},"
                  "[\"x\"],{\"role\":\"x\",\"content\":\"xxxxxxx\"}],\"x\":{\"a\":\"x\"}}";
    struct buf first, other;

    (void)state;
    buf_init(&first, 4096);
    buf_init(&other, 4096);
    digest_key(SLICE(body), sizeof body, 1, &first);
    assert_int_equal(slice_search(buf_slice(&first), SLICE("xxxx")), first.n);
    digest_key(SLICE(body), sizeof body, 2, &other);
    assert_false(slice_eq(buf_slice(&first), buf_slice(&other)));
    for (size_t i = 0; i < sizeof body - 1; i++) {
        digest_key(SLICE(body), i + 1, 1, &other);
        assert_true(slice_eq(buf_slice(&first), buf_slice(&other)));
        if (body[i] == 'x') {
            body[i] = 'y';
            digest_key(SLICE(body), i + 1, 1, &other);
            assert_false(slice_eq(buf_slice(&first), buf_slice(&other)));
            body[i] = 'x';
        }
    }
    buf_deinit(&first);
    buf_deinit(&other);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_irrelevant_differences_are_ignored),
        cmocka_unit_test(test_stateful_requests_are_not_cached),
        cmocka_unit_test(test_any_field_changes_the_key),
        cmocka_unit_test(test_digests_cover_every_byte_in_any_chunks),
        cmocka_unit_test(test_tool_calls_are_detected),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
