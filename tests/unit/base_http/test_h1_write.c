/* What is written as HTTP/1.1. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/http/h1.h"

static void test_a_value_ends_no_line(void **state)
{
    struct chunkq out;
    struct headers h;
    struct arena a;
    char text[512];
    struct slice got;

    (void)state;
    arena_init(&a, NULL);
    headers_init(&h, &a);
    headers_add_static(&h, SLICE("x-model"), SLICE("mini\r\nset-cookie: a=b\n\nbody"));
    headers_add_static(&h, SLICE("x-name"), SLICE("Z\xc3\xbcrich, 100 % ~"));
    chunkq_init(&out);
    h1_write_response(&out, 200, &h, H1_NO_BODY, 0, NULL, SLICE("Tue, 14 Nov 2023 22:13:20 GMT"));
    got = slice_of(text, chunkq_peek(&out, 0, text, sizeof text));
    assert_true(slice_search(got, SLICE("\r\nset-cookie")) == got.n);
    assert_true(slice_search(got, SLICE("x-model: mini  set-cookie: a=b  body\r\n")) < got.n);
    assert_true(slice_search(got, SLICE("x-name: Z\xc3\xbcrich, 100 % ~\r\n")) < got.n);
    chunkq_deinit(&out);
    arena_deinit(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_value_ends_no_line)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
