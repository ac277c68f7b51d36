/* Writing CSV. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/csv.h"

static void expect_row(enum csv_style style, const char *json, const char *csv)
{
    yyjson_doc *doc;
    yyjson_val *v;
    struct buf out;
    size_t i, n;

    assert_int_equal(json_parse_raw_numbers(slice_str(json), &doc, NULL), 0);
    buf_init(&out, 1000);
    yyjson_arr_foreach(yyjson_doc_get_root(doc), i, n, v)
    {
        csv_add_json(&out, style, v, i + 1 == n);
    }
    buf_add_u8(&out, 0);
    assert_string_equal(out.p, csv);
    buf_deinit(&out);
    yyjson_doc_free(doc);
}

static void test_quoting(void **state)
{
    (void)state;
    expect_row(CSV_STANDARD, "[\"a b\",\"a,b\",\"a\\\"b\",\"a\\nb\",\"\"]",
               "a b,\"a,b\",\"a\"\"b\",\"a\nb\",\r\n");
    expect_row(CSV_QUOTED, "[\"a\",1,null]", "\"a\",\"1\",\"\"\n");
}

static void test_formulas_stay_text(void **state)
{
    (void)state;
    expect_row(CSV_STANDARD, "[\"=1\",\"+1\",\"-1\",\"@a\",\"\\t1\",\"\\r1\",\"=f(1,2)\",\"a=1\"]",
               "'=1,'+1,'-1,'@a,\"'\t1\",\"'\r1\",\"'=f(1,2)\",a=1\r\n");
    expect_row(CSV_STANDARD, "[\" =1\",\"a;=1\",\"\\uff1d1\",\"'=1\",\"'tis\"]",
               "' =1,\"a;=1\",'\xef\xbc\x9d"
               "1,''=1,'tis\r\n");
}

static void test_other_values_are_kept(void **state)
{
    (void)state;
    expect_row(CSV_STANDARD, "[-1.50,true,false,null,[1,2]]", "-1.50,true,false,,\"[1,2]\"\r\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_quoting),
                                       cmocka_unit_test(test_formulas_stay_text),
                                       cmocka_unit_test(test_other_values_are_kept)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
