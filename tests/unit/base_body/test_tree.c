/* Edits of a parsed text, and the plain spelling of an error. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/body/plain.h"
#include "base/body/tree.h"

static void assert_written(struct body_tree *t, const char *expected)
{
    struct buf out;

    buf_init(&out, 1024);
    body_tree_write(t, &out);
    buf_add_u8(&out, 0);
    assert_string_equal(out.p, expected);
    assert_false(body_tree_is_dirty(t));
    buf_deinit(&out);
}

static void test_edits_leave_all_other_bytes(void **state)
{
    struct body_tree *t = body_tree_parse(SLICE(" { \"a\" : \"x\\\"\" , \"\\u0062\":[1.50 ,2]}\n"));
    yyjson_val *a = yyjson_obj_get(body_tree_root(t), "a");
    yyjson_val *b = yyjson_obj_get(body_tree_root(t), "b");

    (void)state;
    body_tree_set_string(t, a, SLICE("one\n"));
    body_tree_set_string(t, yyjson_arr_get(b, 1), SLICE("two"));
    assert_true(body_tree_is_dirty(t));
    assert_true(yyjson_equals_str(a, "one\n"));
    assert_written(t, " { \"a\" : \"one\\n\" , \"\\u0062\":[1.50 ,\"two\"]}\n");

    body_tree_set_number(t, a, 7);
    body_tree_set_string(t, yyjson_arr_get(b, 1), SLICE(""));
    body_tree_add_null(t, "c");
    assert_written(t, " {\"c\":null, \"a\" : 7 , \"\\u0062\":[1.50 ,\"\"]}\n");
    body_tree_free(t);
}

static void test_other_text_has_no_tree(void **state)
{
    (void)state;
    assert_null(body_tree_parse(SLICE("")));
    assert_null(body_tree_parse(SLICE("{\"a\":")));
}

static void test_only_needless_escapes_are_decoded(void **state)
{
    const struct slice text = SLICE("\\u0061\\/ \\\\u0061 \\u0022 \\u000a \\u00e4 \\u00");
    char space[64];

    (void)state;
    assert_true(slice_eq(body_plain_ascii(text, space, sizeof space),
                         SLICE("a/ \\\\u0061 \\u0022 \\u000a \\u00e4 \\u00")));
    assert_true(slice_eq(body_plain_ascii(text, space, 2), SLICE("a/")));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_edits_leave_all_other_bytes),
                                       cmocka_unit_test(test_other_text_has_no_tree),
                                       cmocka_unit_test(test_only_needless_escapes_are_decoded)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
