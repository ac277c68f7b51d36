/* Splitting lists. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/text/split.h"

static void test_entries_stay_as_written(void **state)
{
    struct slice rest = SLICE("a, b,,c&d,");

    (void)state;
    assert_true(slice_eq(split_next(&rest, ','), SLICE("a")));
    assert_true(slice_eq(split_next(&rest, ','), SLICE(" b")));
    assert_true(slice_eq(split_next(&rest, ','), SLICE("")));
    assert_true(slice_eq(split_next(&rest, ','), SLICE("c&d")));
    assert_int_equal(rest.n, 0);
    assert_int_equal(split_next(&rest, ',').n, 0);
}

static void test_trimmed_entries_skip_empty_ones(void **state)
{
    struct slice rest = SLICE(" ; a b\t;;c; "), entry;

    (void)state;
    assert_true(split_next_trimmed(&rest, ';', &entry) && slice_eq(entry, SLICE("a b")));
    assert_true(split_next_trimmed(&rest, ';', &entry) && slice_eq(entry, SLICE("c")));
    assert_false(split_next_trimmed(&rest, ';', &entry));
    rest = slice_of(NULL, 0);
    assert_false(split_next_trimmed(&rest, ';', &entry));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_entries_stay_as_written),
                                       cmocka_unit_test(test_trimmed_entries_skip_empty_ones)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
