/* Compares each signing step with the output of AWS's own signer (sigv4.json). */

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/clock.h"
#include "base/json.h"
#include "node/llm/credentials/sigv4.h"

static yyjson_doc *vectors(void)
{
    static char text[65536];
    FILE *f = fopen("tests/unit/node_credentials/sigv4.json", "re");
    yyjson_doc *doc = NULL;
    size_t n;

    assert_non_null(f);
    n = fread(text, 1, sizeof text, f);
    (void)fclose(f);
    assert_int_equal(json_parse(slice_of(text, n), &doc, NULL), 0);
    return doc;
}

static struct slice member(yyjson_val *obj, const char *name)
{
    struct slice s = json_slice(yyjson_obj_get(obj, name));

    assert_true(s.n > 0);
    return s;
}

static struct sigv4 request(yyjson_val *all, yyjson_val *one)
{
    yyjson_val *headers = yyjson_obj_get(one, "headers");
    struct sigv4 q = {.region = member(all, "region"),
                      .service = member(all, "service"),
                      .host = member(headers, "host"),
                      .target = member(one, "request_path"),
                      .content_type = member(headers, "content-type")};

    assert_int_equal(civil_parse(member(all, "time").p, &q.now_ms), 0);
    crypto_sha256(member(all, "body"), q.body);
    return q;
}

static void assert_same(struct slice actual, struct slice expected)
{
    assert_int_equal(actual.n, expected.n);
    assert_memory_equal(actual.p, expected.p, actual.n);
}

static void one_case(yyjson_val *all, yyjson_val *one)
{
    yyjson_val *headers = yyjson_obj_get(one, "headers");
    struct sigv4 q = request(all, one);
    struct sigv4_key key = {.id = member(all, "access_key_id"),
                            .secret = member(all, "secret_access_key"),
                            .session = json_slice(yyjson_obj_get(headers, "x-amz-security-token"))};
    struct sigv4_headers signed_headers;
    struct buf canonical, text;
    struct arena arena;

    arena_init(&arena, NULL);
    buf_init(&canonical, 65536);
    buf_init(&text, 65536);
    sigv4_canonical(&q, key.session, &canonical);
    assert_same(buf_slice(&canonical), member(one, "canonical_request"));
    sigv4_string_to_sign(&q, buf_slice(&canonical), &text);
    assert_same(buf_slice(&text), member(one, "string_to_sign"));
    sigv4_sign(&q, &key, &arena, &signed_headers);
    assert_same(slice_str(signed_headers.date), member(headers, "x-amz-date"));
    assert_same(slice_str(signed_headers.body), member(headers, "x-amz-content-sha256"));
    assert_same(slice_str(signed_headers.authorization), member(headers, "authorization"));
    buf_deinit(&canonical);
    buf_deinit(&text);
    arena_deinit(&arena);
}

static void test_requests(void **state)
{
    yyjson_doc *doc = vectors();
    yyjson_val *all = yyjson_doc_get_root(doc), *one;
    size_t i, n;

    (void)state;
    yyjson_arr_foreach(yyjson_obj_get(all, "cases"), i, n, one)
    {
        one_case(all, one);
    }
    assert_int_equal(n, 3);
    yyjson_doc_free(doc);
}

static void test_key_derivation(void **state)
{
    yyjson_doc *doc = vectors();
    yyjson_val *all = yyjson_doc_get_root(doc), *one;
    yyjson_val *steps = yyjson_obj_get(all, "signing_key_steps_hex");
    struct sigv4 q = request(all, yyjson_arr_get_first(yyjson_obj_get(all, "cases")));
    uint8_t actual[SIGV4_STEPS][SHA256_BYTES];
    size_t i, n;

    (void)state;
    sigv4_derive(&q, member(all, "secret_access_key"), actual);
    yyjson_arr_foreach(steps, i, n, one)
    {
        char hex[2 * SHA256_BYTES + 1];
        hex_encode(actual[i], SHA256_BYTES, hex);
        assert_same(slice_str(hex), json_slice(yyjson_arr_get(one, 1)));
    }
    assert_int_equal(n, SIGV4_STEPS);
    yyjson_doc_free(doc);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_requests),
                                       cmocka_unit_test(test_key_derivation)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
