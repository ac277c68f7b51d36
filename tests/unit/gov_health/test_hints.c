/* Hints expire, are taken once, reach other nodes, and leave other callers on the quick path. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/err.h"
#include "node/gov/health/hints.h"

static const struct hint broken = {HINT_BROKEN, {{{1, 2}}, 7}, .value = 42, .ttl_ms = 1000};

static void tell(struct hints *from, struct hints *to, uint64_t now_ms)
{
    struct buf news;

    buf_init(&news, SIZE_MAX / 2);
    hints_take_news(from, &news);
    assert_int_equal(hints_hear(to, buf_slice(&news), now_ms), 0);
    buf_deinit(&news);
}

static void test_a_hint_concerns_one_kind_and_caller_until_it_expires(void **state)
{
    struct hints *h = hints_new();

    (void)state;
    assert_false(hints_exist(h, HINT_BROKEN, 0));
    (void)hints_put(h, &broken, 100);
    assert_true(hints_exist(h, HINT_BROKEN, 1099));
    assert_true(hints_exist_for(h, HINT_BROKEN, 7, 1099));
    assert_false(hints_exist_for(h, HINT_BROKEN, 8, 100));
    assert_false(hints_exist(h, HINT_CUT_OFF, 100));
    assert_int_equal(hints_get(h, HINT_BROKEN, broken.id, 1099), 42);
    assert_int_equal(hints_get(h, HINT_CUT_OFF, broken.id, 100), 0);
    assert_int_equal(hints_get(h, HINT_BROKEN, (struct hint_id){{{1, 3}}, 7}, 100), 0);
    assert_int_equal(hints_get(h, HINT_BROKEN, broken.id, 1100), 0);
    assert_false(hints_exist(h, HINT_BROKEN, 1100));
    hints_free(h);
}

/* The two nodes have different clocks. */
static void test_a_hint_is_set_on_one_node_and_taken_on_another(void **state)
{
    const struct hint take = {.kind = HINT_BROKEN, .id = broken.id};
    struct hints *a = hints_new(), *b = hints_new();

    (void)state;
    assert_true(hints_put(a, &broken, 100).must_send);
    assert_false(hints_put(a, &broken, 100).must_send);
    tell(a, b, 5000);
    assert_true(hints_exist_for(b, HINT_BROKEN, 7, 5999));
    assert_int_equal(hints_get(b, HINT_BROKEN, broken.id, 6000), 0);
    assert_int_equal(hints_put(b, &take, 5001).old_value, 42);
    tell(b, a, 101);
    assert_int_equal(hints_get(a, HINT_BROKEN, broken.id, 101), 0);
    assert_int_equal(hints_put(b, &take, 5002).old_value, 0);
    assert_false(hints_put(b, &take, 5002).must_send);
    hints_free(a);
    hints_free(b);
}

static void test_a_flood_drops_what_expires_first(void **state)
{
    struct hints *a = hints_new(), *b = hints_new();
    struct hint h = broken;

    (void)state;
    for (uint64_t i = 0; i < 100000; i++) {
        h.id.hash.v[0] = i;
        (void)hints_put(a, &h, i / 1000);
    }
    assert_int_equal(hints_get(a, HINT_BROKEN, h.id, 100), 42);
    assert_int_equal(hints_get(a, HINT_BROKEN, broken.id, 100), 0);
    tell(a, b, 100);
    assert_int_equal(hints_get(b, HINT_BROKEN, broken.id, 100), 42);
    hints_free(a);
    hints_free(b);
}

static void test_odd_news(void **state)
{
    struct hints *h = hints_new();
    char news[40];

    (void)state;
    memset(news, 0xff, sizeof news);
    assert_int_equal(hints_hear(h, slice_of(news, 39), 0), Q_EPROTO);
    assert_int_equal(hints_hear(h, slice_of(news, 40), 0), 0); /* Its kind is unknown. */
    memset(news + 20, 0, 4);
    assert_false(hints_exist(h, HINT_BROKEN, 0));
    assert_int_equal(hints_hear(h, slice_of(news, 40), 0), 0);
    assert_true(hints_exist(h, HINT_BROKEN, HINT_TTL_MS_MAX - 1));
    assert_false(hints_exist(h, HINT_BROKEN, HINT_TTL_MS_MAX));
    hints_free(h);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_hint_concerns_one_kind_and_caller_until_it_expires),
        cmocka_unit_test(test_a_hint_is_set_on_one_node_and_taken_on_another),
        cmocka_unit_test(test_a_flood_drops_what_expires_first),
        cmocka_unit_test(test_odd_news),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
