/* Writing CSV. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/rng.h"
#include "base/text/csv.h"
#include "base/text/csv_guard.h"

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

/* Whatever a spreadsheet splits at, no cell starts like a formula, and an import has the text. */
static void test_other_separators_start_no_formula(void **state)
{
    static const char letters[] = "a;\t\r\n \"'=+-@,";
    struct buf file, field;
    struct arena a;
    struct rng rng;

    (void)state;
    rng_init_seed(&rng, 1);
    arena_init(&a, NULL);
    buf_init(&file, 256);
    buf_init(&field, 256);
    for (int round = 0; round < 20000; round++) {
        char text[8] = "";
        struct slice rest;
        bool is_last;

        for (size_t i = 0; i + 1 < sizeof text; i++) {
            text[i] = letters[rng_below(&rng, sizeof letters - 1)];
        }
        buf_clear(&file);
        buf_clear(&field);
        csv_add_text(&field, CSV_STANDARD, slice_str(text), true);
        csv_guard_add(&(struct csv_guard){0}, buf_slice(&field), &file);
        rest = arena_slice(&a, buf_slice(&file));
        for (const char *p = arena_strdup(&a, rest); (p = strpbrk(p, ";\t\r\n")) != NULL; p++) {
            assert_int_equal(strspn(p + 1 + strspn(p + 1, " \""), "=+-@"), 0);
        }
        assert_int_equal(csv_next_by(&rest, ',', &field, &is_last), 0);
        assert_true(
            slice_eq(csv_unguard(csv_guard_remove(buf_slice(&field), &a)), slice_str(text)));
    }
    buf_deinit(&file);
    buf_deinit(&field);
    arena_deinit(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_quoting),
                                       cmocka_unit_test(test_formulas_stay_text),
                                       cmocka_unit_test(test_other_separators_start_no_formula),
                                       cmocka_unit_test(test_other_values_are_kept)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
