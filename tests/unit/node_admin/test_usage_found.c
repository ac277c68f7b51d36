/* Pages of usage: each group is on one of them, in order, however they are cut. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "node/admin/usage/usage_found.h"

static uint64_t now_us = 1000000;

static uint64_t test_mono_us(struct clock *c)
{
    (void)c;
    return now_us;
}

static int64_t test_wall_ms(struct clock *c)
{
    (void)c;
    return 0;
}

static const struct clock_ops test_clock_ops = {test_mono_us, test_wall_ms};
static struct clock test_clock = {.ops = &test_clock_ops};

static struct slice key_of(unsigned i, char out[16])
{
    (void)snprintf(out, 16, "u%07u", i);
    return slice_of(out, 9); /* A 0 is at its end. */
}

/* Two rows for each of @n groups, in an order that is not theirs. */
static struct usage_found *found(struct slice after, unsigned n)
{
    struct usage_found *f = usage_found_new(SLICE("q"), after);
    struct usage_row row = {.node = SLICE("n1"), .sums = {.requests = 1, .cost_pusd = 5}};
    char text[16];

    for (int d = 0; d < USAGE_DIMS; d++) {
        row.dims.at[d] = SLICE("");
    }
    for (unsigned i = 0; i < 2 * n; i++) {
        usage_found_add(f, key_of((unsigned)((uint64_t)i * 7919 % n), text), &row);
    }
    return f;
}

/* How many follow @from, one by one; @ret_end: there are no more. */
static unsigned count(const struct usage_found *f, unsigned from, bool *ret_end)
{
    struct slice key = SLICE("");
    struct usage_group g;
    char text[16];
    unsigned n = from;

    key = from > 0 ? key_of(from - 1, text) : key;
    while (usage_found_next(f, key, &key, &g, ret_end)) {
        char want[16];
        assert_true(slice_eq(key, key_of(n++, want)));
        assert_true(g.sums.requests == 2 && g.sums.cost_pusd == 10 && g.bound_pusd == 0);
    }
    return n - from;
}

static void test_groups_are_in_order(void **state)
{
    struct usage_found *f = found(SLICE(""), 1000);
    char text[16];
    bool end;

    (void)state;
    assert_int_equal(count(f, 0, &end), 1000);
    assert_true(end);
    assert_int_equal(count(f, 400, &end), 600);
    usage_found_free(f);
    f = found(key_of(99, text), 1000);
    assert_int_equal(count(f, 100, &end), 900);
    usage_found_free(f);
}

/* Of more than fit the first are whole, and it is known that others follow. */
static void test_more_than_fit(void **state)
{
    struct usage_found *f = found(SLICE(""), USAGE_FOUND_MAX + 1000);
    bool end;

    (void)state;
    assert_true(count(f, 0, &end) >= USAGE_FOUND_MAX / 2);
    assert_false(end);
    usage_found_free(f);
}

static void test_what_is_kept(void **state)
{
    struct loop *loop = loop_new(&test_clock);
    struct usage_cache k;
    char text[16];

    (void)state;
    usage_cache_init(&k, loop);
    usage_cache_put(&k, found(key_of(99, text), 1000));
    assert_non_null(usage_cache_find(&k, SLICE("q"), key_of(500, text), 100));
    assert_non_null(usage_cache_find(&k, SLICE("q"), key_of(990, text), 100)); /* The last page. */
    assert_null(usage_cache_find(&k, SLICE("another"), key_of(500, text), 100));
    assert_null(usage_cache_find(&k, SLICE("q"), key_of(50, text), 100)); /* Began later. */
    usage_cache_put(&k, found(SLICE(""), 100));
    assert_int_equal(k.n, 1);
    assert_non_null(usage_cache_find(&k, SLICE("q"), key_of(50, text), 10));
    usage_cache_put(&k, found(SLICE(""), USAGE_FOUND_MAX));
    assert_null(usage_cache_find(&k, SLICE("q"), key_of(USAGE_FOUND_MAX / 2 - 5, text), 100));
    usage_cache_deinit(&k);
    assert_int_equal(k.n, 0);
    loop_free(loop);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_groups_are_in_order),
        cmocka_unit_test(test_more_than_fit),
        cmocka_unit_test(test_what_is_kept),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
