/* Who fills an answer, of several nodes: one at a time, and another when it has gone. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "node/policy/singleflight/claims.h"

static const char *take(struct claims *c, uint8_t no, const char *by, const char *gone,
                        int64_t now_ms)
{
    static char who[NAME_BYTES_MAX + 1];
    uint8_t key[CACHE_KEY_BYTES] = {no};

    claims_take(c, key, slice_str(by), slice_str(gone), now_ms, 100, who);
    return who;
}

static void test_one_at_a_time(void **state)
{
    struct claims *c = claims_new();

    (void)state;
    assert_string_equal(take(c, 1, "a", "", 0), "a");
    assert_string_equal(take(c, 1, "b", "", 50), "a");
    assert_string_equal(take(c, 1, "a", "", 50), "a");
    assert_string_equal(take(c, 1, "b", "a", 60), "b"); /* The first has gone; */
    assert_string_equal(take(c, 1, "c", "a", 60), "b"); /* who says so later finds the next. */
    assert_string_equal(take(c, 2, "c", "", 60), "c");
    assert_string_equal(take(c, 1, "c", "", 161), "c"); /* It was for a time. */
    claims_free(c);
}

/* All have the same place: the ones that end first are forgotten, and nothing else is mixed up. */
static void test_more_than_fit(void **state)
{
    struct claims *c = claims_new();

    (void)state;
    for (uint8_t i = 1; i < 20; i++) {
        assert_string_equal(take(c, i, "a", "", i), "a");
    }
    assert_string_equal(take(c, 19, "b", "", 20), "a");
    assert_string_equal(take(c, 1, "b", "", 20), "b");
    claims_free(c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_one_at_a_time),
        cmocka_unit_test(test_more_than_fit),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
