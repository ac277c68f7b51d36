/* Tests the multipart form parser: any content round-trips, and ambiguous forms are rejected. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/buf.h"
#include "base/check.h"
#include "base/http/form.h"
#include "base/rng.h"

static void test_boundary(void **state)
{
    (void)state;
    assert_true(slice_eq(form_boundary(SLICE("multipart/form-data; boundary=a-b")), SLICE("a-b")));
    assert_true(slice_eq(form_boundary(SLICE("Multipart/Form-Data;charset=x; Boundary=\"a b\"")),
                         SLICE("a b")));
    assert_int_equal(form_boundary(SLICE("application/json")).n, 0);
    assert_int_equal(form_boundary(SLICE("")).n, 0);
}

static void test_malformed_forms_are_rejected(void **state)
{
    static const char *const cases[] = {
        "",
        "x",
        "--B",
        "--B\r\n\r\n",
        "--B\r\ncontent-disposition: form-data; name=\"a\"\r\n\r\nx",
        "--B\r\ncontent-disposition: form-data; name=\"a\"; name=\"b\"\r\n\r\nx\r\n--B--",
        "--B\r\ncontent-disposition: form-data; name=\"a\"; name*=\"b\"\r\n\r\nx\r\n--B--",
        "--B\r\ncontent-disposition: form-data; name=\"a\\\"\"\r\n\r\nx\r\n--B--",
        "--B\r\ncontent-disposition: form-data\r\n\r\nx\r\n--B--",
        "--B\r\ncontent-disposition: form-data;\r\n name=\"a\"\r\n\r\nx\r\n--B--",
        "--B--\r\nmore",
        " --B--"};

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct slice rest = slice_str(cases[i]);
        struct form_part part;
        assert_int_equal(form_parse(&rest, SLICE("B"), &part), Q_EPROTO);
    }
}

static void test_parts_round_trip(void **state)
{
    static const char letters[] = "\r\n-Bx\"; =";
    struct form_part part;
    struct rng rng;

    (void)state;
    rng_init_seed(&rng, 11);
    for (int round = 0; round < 3000; round++) {
        char values[3][16];
        size_t n[3];
        struct buf body;
        struct slice rest;
        buf_init(&body, 4096);
        for (int i = 0; i < 3; i++) {
            n[i] = rng_below(&rng, sizeof values[i]);
            for (size_t k = 0; k < n[i]; k++) {
                values[i][k] = letters[rng_below(&rng, sizeof letters - 1)];
            }
            buf_add_str(&body, "--xBxBx\r\nContent-Disposition: form-data; ");
            buf_printf(&body, "name=\"f%d\"%s\r\n\r\n", i, i == 1 ? "; filename=\"a;b\"" : "");
            buf_add(&body, values[i], n[i]);
            buf_add_str(&body, "\r\n");
        }
        buf_add_str(&body, "--xBxBx--\r\n");
        rest = buf_slice(&body);
        for (int i = 0; i < 3; i++) {
            assert_int_equal(form_parse(&rest, SLICE("xBxBx"), &part), 0);
            assert_int_equal(part.name.p[1], '0' + i);
            assert_int_equal(part.is_file, i == 1);
            assert_true(slice_eq(part.value, slice_of(values[i], n[i])));
        }
        assert_int_equal(form_parse(&rest, SLICE("xBxBx"), &part), Q_ENOTFOUND);
        buf_deinit(&body);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_boundary),
        cmocka_unit_test(test_malformed_forms_are_rejected),
        cmocka_unit_test(test_parts_round_trip),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
