/* Percent-encoding. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/crypto.h"
#include "base/text/percent.h"

static void expect(struct buf *out, const char *text)
{
    buf_add_u8(out, 0);
    assert_string_equal(out->p, text);
    buf_clear(out);
}

static void test_sets(void **state)
{
    const struct slice text = SLICE("aZ9-._~/ +%\0\xc3\xbc");
    struct buf out;

    (void)state;
    buf_init(&out, 100);
    percent_encode(&out, text, PERCENT_UNRESERVED);
    expect(&out, "aZ9-._~%2F%20%2B%25%00%C3%BC");
    percent_encode(&out, text, "/");
    expect(&out, "aZ9%2D%2E%5F%7E/%20%2B%25%00%C3%BC");
    percent_encode_all(&out, SLICE("j\xff"), PERCENT_UPPER);
    percent_encode_all(&out, SLICE("j\xff"), PERCENT_LOWER);
    expect(&out, "%6A%FF%6a%ff");
    percent_add_param(&out, "a", SLICE("1&2"));
    percent_add_param(&out, "b", SLICE(""));
    expect(&out, "a=1%262&b=");
    buf_deinit(&out);
}

static void test_every_byte_decodes(void **state)
{
    struct slice encoded;
    struct arena a;
    char all[256];

    (void)state;
    for (size_t i = 0; i < sizeof all; i++) {
        all[i] = (char)i;
    }
    arena_init(&a, NULL);
    encoded = percent_encode_copy(&a, slice_of(all, sizeof all), PERCENT_UNRESERVED);
    assert_int_equal(strlen(encoded.p), 66 + 3 * (256 - 66)); /* RFC 3986 has 66 unreserved. */
    assert_true(slice_eq(percent_decode(&a, encoded), slice_of(all, sizeof all)));
    arena_deinit(&a);
}

static void test_full_buffer_holds_a_prefix(void **state)
{
    struct buf out;

    (void)state;
    buf_init(&out, 3);
    percent_encode(&out, SLICE("a b"), "");
    assert_true(out.full && slice_eq(buf_slice(&out), SLICE("a")));
    buf_deinit(&out);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_sets),
                                       cmocka_unit_test(test_every_byte_decodes),
                                       cmocka_unit_test(test_full_buffer_holds_a_prefix)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
