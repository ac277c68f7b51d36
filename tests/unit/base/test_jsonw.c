/* Adding to JSON that has been written, and writing into an arena. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/jsonw.h"

static void expect_reopened(const char *json, const char *expected)
{
    struct jsonw w;
    struct buf out;

    buf_init(&out, 100);
    jsonw_init(&w, &out);
    jsonw_arr(&w);
    jsonw_raw(&w, slice_str(json));
    jsonw_reopen(&w);
    jsonw_kbool(&w, "b", true);
    jsonw_obj_end(&w);
    jsonw_null(&w);
    jsonw_arr_end(&w);
    buf_add_u8(&out, 0);
    assert_string_equal(out.p, expected);
    buf_deinit(&out);
}

static void test_reopen(void **state)
{
    (void)state;
    expect_reopened("{\"a\":\"{\"}", "[{\"a\":\"{\",\"b\":true},null]");
    expect_reopened("{\"a\":{}}", "[{\"a\":{},\"b\":true},null]");
    expect_reopened("{ }", "[{ \"b\":true},null]");
}

static void test_reopen_keeps_a_full_buffer_full(void **state)
{
    struct jsonw w;
    struct buf out;

    (void)state;
    buf_init(&out, 1);
    jsonw_init(&w, &out);
    jsonw_raw(&w, SLICE("{}"));
    jsonw_reopen(&w);
    jsonw_obj_end(&w);
    assert_true(out.full);
    buf_deinit(&out);
}

static void test_resume(void **state)
{
    struct jsonw w;
    struct buf out;

    (void)state;
    buf_init(&out, 100);
    jsonw_init(&w, &out);
    jsonw_arr(&w);
    for (uint64_t i = 0; i < 2; i++) {
        jsonw_resume(&w, &out, i > 0);
        jsonw_u64(&w, i);
    }
    jsonw_arr_end(&w);
    assert_true(slice_eq(buf_slice(&out), SLICE("[0,1]")));
    buf_deinit(&out);
}

static void test_objects_in_an_arena(void **state)
{
    struct jsonw_object o;
    struct slice members;
    struct jsonw *w;
    struct arena a;

    (void)state;
    arena_init(&a, NULL);
    assert_string_equal(jsonw_single(&a, "k", SLICE("\"")).p, "{\"k\":\"\\\"\"}");
    jsonw_kraw(jsonw_begin(&o), "a", SLICE("1"));
    members = jsonw_finish_members(&o, &a);
    w = jsonw_begin(&o);
    jsonw_items(w, SLICE(""));
    jsonw_items(w, members);
    jsonw_karr(w, "b");
    jsonw_base64(w, "x:", SLICE("ab"));
    jsonw_arr_end(w);
    const struct slice text = jsonw_finish(&o, &a);
    assert_string_equal(text.p, "{\"a\":1,\"b\":[\"x:YWI=\"]}");
    arena_deinit(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_reopen), cmocka_unit_test(test_reopen_keeps_a_full_buffer_full),
        cmocka_unit_test(test_resume), cmocka_unit_test(test_objects_in_an_arena)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
