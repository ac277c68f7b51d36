/* Exponential backoff. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/backoff.h"

static void test_doubles_up_to_the_maximum(void **state)
{
    const struct backoff b = {1000, 5000, 0};

    (void)state;
    assert_int_equal(backoff_ms(&b, 0, NULL), 1000);
    assert_int_equal(backoff_ms(&b, 2, NULL), 4000);
    assert_int_equal(backoff_ms(&b, 3, NULL), 5000);
    assert_int_equal(backoff_ms(&b, UINT64_MAX, NULL), 5000);
}

static void test_jitter_covers_its_range_and_follows_the_seed(void **state)
{
    const struct backoff b = {10, 40, 25};
    struct rng one, two;
    unsigned seen = 0;

    (void)state;
    rng_init_seed(&one, 1);
    rng_init_seed(&two, 1);
    for (int i = 0; i < 200; i++) {
        const uint64_t ms = backoff_ms(&b, 9, &one);
        assert_in_range(ms, 40, 49);
        assert_int_equal(ms, backoff_ms(&b, 9, &two));
        assert_in_range(backoff_ms(&b, 9, NULL), 40, 49);
        seen |= 1u << (ms - 40);
    }
    assert_int_equal(seen, 0x3ff);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_doubles_up_to_the_maximum),
        cmocka_unit_test(test_jitter_covers_its_range_and_follows_the_seed)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
