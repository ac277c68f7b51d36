/* Periods by their names. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/calendar/named_period.h"
#include "base/check.h"
#include "base/rng.h"

static void test_names(void **state)
{
    static const char *const cases[][3] = {
        {"last-quarter", "2026-09-30T22:00:00Z", "2026-12-31T23:00:00Z"},
        {"2026-Q4", "2026-09-30T22:00:00Z", "2026-12-31T23:00:00Z"},
        {"2028-02", "2028-01-31T23:00:00Z", "2028-02-29T23:00:00Z"},
        {"This-Week", "2026-12-27T23:00:00Z", "2027-01-03T23:00:00Z"},
        {"1970-q1", "1970-01-01T00:00:00Z", "1970-03-31T23:00:00Z"},
        {"2026-11-01", "2026-11-01", ""}};
    static const char *const others[] = {"",        "2026",    "2026-",   "2026-1",
                                         "2026-00", "2026-13", "2026-Q0", "2026-Q5",
                                         "2026-+1", "1969-12", "9999-12", "last-"};
    struct arena a;
    struct tz zone;
    int64_t now_ms;

    (void)state;
    arena_init(&a, NULL);
    assert_int_equal(tz_load(SLICE("Europe/Berlin"), &a, &zone, NULL), 0);
    assert_int_equal(civil_parse("2026-12-31T23:00:00Z", &now_ms), 0);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct slice since = slice_str(cases[i][0]), until = SLICE("");

        assert_true(named_period_resolve(&since, &until, now_ms, &zone, &a));
        assert_string_equal(since.p, cases[i][1]);
        assert_string_equal(until.p, cases[i][2]);
    }
    for (size_t i = 0; i < ARRAY_LEN(others); i++) {
        assert_false(named_period_is(slice_str(others[i])));
    }
    arena_deinit(&a);
}

/* The clocks of Santiago skip midnight, and those of Havana repeat it. */
static void test_the_present_period_follows_the_last(void **state)
{
    static const char *const zones[] = {"UTC", "America/Santiago", "America/Havana",
                                        "Asia/Kathmandu"};
    static const char *const pairs[][2] = {{"yesterday", "today"},
                                           {"last-week", "this-week"},
                                           {"last-month", "this-month"},
                                           {"last-quarter", "this-quarter"},
                                           {"last-year", "this-year"}};
    struct arena a;
    struct rng rng;
    struct tz zone;

    (void)state;
    arena_init(&a, NULL);
    rng_init_seed(&rng, 1);
    for (size_t z = 0; z < ARRAY_LEN(zones); z++) {
        assert_int_equal(tz_load(slice_str(zones[z]), &a, &zone, NULL), 0);
        for (size_t i = 0; i < 10000; i++) {
            const int64_t now_ms = 1800000000000 + (int64_t)rng_below(&rng, 400000) * 900000;
            const char *const *pair = pairs[i % ARRAY_LEN(pairs)];
            struct slice last[] = {slice_str(pair[0]), SLICE("")};
            struct slice present[] = {slice_str(pair[1]), SLICE("")};
            char now[CIVIL_TEXT_BYTES];

            civil_text(now_ms, now);
            assert_true(named_period_resolve(&last[0], &last[1], now_ms, &zone, &a));
            assert_true(named_period_resolve(&present[0], &present[1], now_ms, &zone, &a));
            assert_string_equal(last[1].p, present[0].p);
            assert_true(slice_cmp(present[0], slice_str(now)) <= 0);
            assert_true(slice_cmp(slice_str(now), present[1]) < 0);
        }
    }
    arena_deinit(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_names),
                                       cmocka_unit_test(test_the_present_period_follows_the_last)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
