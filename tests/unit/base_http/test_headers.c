/* Names of headers are copied in pieces whose size depends on their length. */
#include <ctype.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "base/http/headers.h"

static void check_name(size_t n, size_t at, int byte)
{
    const bool is_token = isalnum(byte) || (byte != 0 && strchr("!#$%&'*+-.^_`|~", byte) != NULL);
    char name[] = "X-Stainless-Runtime-Version-0123456789_Z";
    struct slice copy;
    struct arena a;

    name[at] = (char)byte;
    arena_init(&a, NULL);
    copy = header_name_copy(&a, slice_of(name, n));
    assert_int_equal(copy.p != NULL, is_token);
    for (size_t i = 0; copy.p != NULL && i <= n; i++) {
        assert_int_equal(slice_widen(copy, 0, 1).p[i], i < n ? tolower(name[i]) : 0);
    }
    arena_deinit(&a);
}

static void test_any_byte_anywhere_is_lowered_or_refused(void **state)
{
    (void)state;
    for (size_t n = 1; n <= 40; n++) {
        for (size_t i = 0; i < n * 256; i++) {
            check_name(n, i / 256, (int)(i % 256));
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_any_byte_anywhere_is_lowered_or_refused)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
