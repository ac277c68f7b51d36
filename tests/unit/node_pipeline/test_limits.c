/* What answers say of the provider's limits. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "node/llm/provider/provider.h"

static struct arena arena;
static struct headers headers;
static struct provider_limit got[PROVIDER_LIMITS_MAX];

static int setup(void **state)
{
    (void)state;
    arena_init(&arena, NULL);
    headers_init(&headers, &arena);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    arena_deinit(&arena);
    return 0;
}

static void say(const char *limit, const char *remaining, const char *reset)
{
    headers_init(&headers, &arena);
    headers_add_str(&headers, "x-ratelimit-limit-requests", limit);
    headers_add_str(&headers, "x-ratelimit-remaining-requests", remaining);
    headers_add_str(&headers, "x-ratelimit-reset-requests", reset);
}

static void test_the_window_follows_from_the_reset(void **state)
{
    (void)state;
    say("500", "499", "120ms");
    assert_int_equal(provider_limits(&headers, got), 1);
    assert_int_equal(got[0].of, PROVIDER_REQUESTS);
    assert_int_equal(got[0].window, PROVIDER_MINUTE);
    assert_int_equal(got[0].limit, 500);
    say("200", "199", "7m12s");
    assert_int_equal(provider_limits(&headers, got), 1);
    assert_int_equal(got[0].window, PROVIDER_DAY);
    say("14400", "14370", "2m59.56s");
    assert_int_equal(provider_limits(&headers, got), 1);
    assert_int_equal(got[0].window, PROVIDER_DAY);
    say("10", "5", "500ms");
    assert_int_equal(provider_limits(&headers, got), 1);
    assert_int_equal(got[0].window, PROVIDER_SECOND);
    say("100", "50", "30m0s");
    assert_int_equal(provider_limits(&headers, got), 1);
    assert_int_equal(got[0].window, PROVIDER_HOUR);
}

static void test_what_cannot_be_told_is_left_out(void **state)
{
    (void)state;
    say("500", "500", "0s"); /* Nothing is used: the window cannot be told. */
    assert_int_equal(provider_limits(&headers, got), 0);
    say("500", "900", "1s");
    assert_int_equal(provider_limits(&headers, got), 0);
    say("0", "0", "1s");
    assert_int_equal(provider_limits(&headers, got), 0);
    say("500", "1", "");
    assert_int_equal(provider_limits(&headers, got), 0);
    say("500", "1", "soon");
    assert_int_equal(provider_limits(&headers, got), 0);
    say("500", "1", "5");
    assert_int_equal(provider_limits(&headers, got), 0);
    say("500", "1", "99999999999999999999d");
    assert_int_equal(provider_limits(&headers, got), 0);
    say("-5", "1", "1s");
    assert_int_equal(provider_limits(&headers, got), 0);
    say("500", "499", "9d");
    assert_int_equal(provider_limits(&headers, got), 0);
}

static void test_those_of_anthropic_are_of_a_minute(void **state)
{
    (void)state;
    headers_init(&headers, &arena);
    headers_add_str(&headers, "anthropic-ratelimit-requests-limit", "50");
    headers_add_str(&headers, "anthropic-ratelimit-input-tokens-limit", "40000");
    headers_add_str(&headers, "anthropic-ratelimit-output-tokens-limit", "8000");
    assert_int_equal(provider_limits(&headers, got), 3);
    assert_int_equal(got[0].limit, 50);
    assert_int_equal(got[1].of, PROVIDER_INPUT);
    assert_int_equal(got[1].limit, 40000);
    assert_int_equal(got[2].of, PROVIDER_OUTPUT);
    assert_int_equal(got[2].window, PROVIDER_MINUTE);
}

#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(test_the_window_follows_from_the_reset),
        T(test_what_cannot_be_told_is_left_out),
        T(test_those_of_anthropic_are_of_a_minute),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
