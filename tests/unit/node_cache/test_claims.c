/* Single-flight claims: one node holds a key at a time, and another takes over if it fails. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "node/policy/singleflight/claims.h"

static const char *take(struct claims *c, uint8_t no, const char *node, const char *failed,
                        int64_t now_ms)
{
    static char holder[NAME_BYTES_MAX + 1];
    uint8_t key[CACHE_KEY_BYTES] = {no};

    claims_take(c, key, slice_str(node), slice_str(failed), now_ms, 100, holder);
    return holder;
}

static void test_one_holder_at_a_time(void **state)
{
    struct claims *c = claims_new();

    (void)state;
    assert_string_equal(take(c, 1, "a", "", 0), "a");
    assert_string_equal(take(c, 1, "b", "", 50), "a");
    assert_string_equal(take(c, 1, "a", "", 50), "a");
    assert_string_equal(take(c, 1, "b", "a", 60), "b"); /* The holder failed. */
    assert_string_equal(take(c, 1, "c", "a", 60), "b"); /* A late report finds the new holder. */
    assert_string_equal(take(c, 2, "c", "", 60), "c");
    assert_string_equal(take(c, 1, "c", "", 161), "c"); /* The claim has expired. */
    claims_free(c);
}

/* All keys map to one set. The claims that expire first are evicted, and the others stay intact. */
static void test_a_full_set_evicts(void **state)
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
        cmocka_unit_test(test_one_holder_at_a_time),
        cmocka_unit_test(test_a_full_set_evicts),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
