/* Request targets, hosts and dates: one meaning, whatever the spelling. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/http/date.h"
#include "base/http/target.h"

static void check_target(const char *text, const char *path, const char *query)
{
    struct arena_pool pool;
    struct arena arena;
    struct target t;

    arena_pool_init(&pool);
    arena_init(&arena, &pool);
    assert_int_equal(target_parse(slice_str(text), &arena, &t), 0);
    assert_true(slice_eq(t.path, slice_str(path)));
    assert_true(slice_eq(t.query, slice_str(query)));
    arena_deinit(&arena);
    arena_pool_deinit(&pool);
}

static void test_one_spelling(void **state)
{
    (void)state;
    check_target("/v1/models?a=b?c", "/v1/models", "a=b?c");
    check_target("http://h?a=/v1/models", "/", "a=/v1/models");
    check_target("http://h/v1/models", "/v1/models", "");
    check_target("https://h", "/", "");
    check_target("//v1///models/", "/v1/models", "");
    check_target("/v1/%6dodel%73/a%3Ab%2Fc%2fd", "/v1/models/a:b%2Fc%2fd", "");
    check_target("/%25%32%35%0a%00%7f%80%3f%23%20%zz%4", "/%2525%0a%00%7f%80%3f%23%20%zz%4", "");
    check_target("/%%32e/%2%65/%z%41", "/%%32e/%2%65/%zA", ""); /* No new escape may arise. */
    check_target("/", "/", "");
    check_target("*", "*", "");
    check_target("/?", "/", "");
}

static void test_no_target(void **state)
{
    struct target t;

    (void)state;
    assert_int_not_equal(target_parse(SLICE("v1/models"), NULL, &t), 0);
    assert_int_not_equal(target_parse(SLICE(""), NULL, &t), 0);
    assert_int_not_equal(target_parse(SLICE("://h/"), NULL, &t), 0);
}

static void test_hosts(void **state)
{
    static const char *const good[] = {"",           "h",  "a.example:8080", "[::1]", "[::1]:80",
                                       "127.0.0.1:", "a_b"};
    static const char *const bad[] = {"a b", "a/b",    "u@h",   "h:x",   "h:99999", "[::1",
                                      "[]",  "[::1]x", "a\x7f", "a:1:2", "h,<x>"};

    (void)state;
    for (size_t i = 0; i < sizeof good / sizeof good[0]; i++) {
        assert_true(target_host_ok(slice_str(good[i])));
    }
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        assert_false(target_host_ok(slice_str(bad[i])));
    }
}

static void test_dates(void **state)
{
    static const char *const same[] = {"Wed, 21 Oct 2026 07:28:00 GMT",
                                       "Wednesday, 21-Oct-26 07:28:00 GMT",
                                       "Wed Oct 21 07:28:00 2026"};
    static const char *const bad[] = {"",
                                      "soon",
                                      "Wed, 21 Oct 2026 07:28:00 CET",
                                      "Wed, 0 Oct 2026 07:28:00 GMT",
                                      "Wed, 21 Okt 2026 07:28:00 GMT",
                                      "Wed, 21 Oct 2026 24:28:00 GMT",
                                      "Wed, 21 Oct 2026 07:28 GMT",
                                      "Wed, 21 Oct 1926 07:28:00 GMT",
                                      "a b c d e f g h i j"};
    const int64_t now = 1792567680000, day = 86400000;
    char text[HTTP_DATE_BYTES];
    int64_t ms;

    (void)state;
    for (size_t i = 0; i < sizeof same / sizeof same[0]; i++) {
        assert_int_equal(http_date_parse(slice_str(same[i]), now, &ms), 0);
        assert_int_equal(ms, now);
    }
    assert_int_equal(http_date_parse(SLICE("Sun Nov  6 08:49:37 1994"), now, &ms), 0);
    assert_int_equal(ms, 784111777000);
    assert_int_equal(http_date_parse(SLICE("Sunday, 06-Nov-94 08:49:37 GMT"), now, &ms), 0);
    assert_int_equal(ms, 784111777000); /* 2094 would be too far away. */
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        assert_int_not_equal(http_date_parse(slice_str(bad[i]), now, &ms), 0);
    }
    for (int64_t at = 0; at < 60 * 366 * day;
         at += 13 * day + 3677000) { /* What is written is read. */
        http_date_text(at, text);
        assert_int_equal(http_date_parse(slice_str(text), now, &ms), 0);
        assert_int_equal(ms, at);
    }
}

static void test_delays(void **state)
{
    static const char *const bad[] = {"",    ".5",    "1.",   "-1",
                                      "1e3", "1.2.3", "1.5s", "99999999999999"};

    (void)state;
    assert_int_equal(http_delay_ms(SLICE("40"), 1), 40);
    assert_int_equal(http_delay_ms(SLICE("40.0"), 1), 40);
    assert_int_equal(http_delay_ms(SLICE("40.01"), 1), 41);
    assert_int_equal(http_delay_ms(SLICE("2"), 1000), 2000);
    assert_int_equal(http_delay_ms(SLICE("0.25"), 1000), 250);
    assert_int_equal(http_delay_ms(SLICE("1.203000001"), 1000), 1204);
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        assert_int_equal(http_delay_ms(slice_str(bad[i]), 1000), -1);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_one_spelling), cmocka_unit_test(test_no_target),
        cmocka_unit_test(test_hosts),        cmocka_unit_test(test_dates),
        cmocka_unit_test(test_delays),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
