/* What counts toward the likely tokens of a body, and what does not. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/rng.h"
#include "node/llm/bound/gauge.h"

/* Gauges @before, @n times @unit, and @after. */
static struct gauge gauge_of(const char *before, const char *unit, size_t n, const char *after,
                             bool may_have_media)
{
    struct gauge g;
    struct buf text;

    buf_init(&text, INT32_MAX);
    buf_add_str(&text, before);
    for (size_t i = 0; i < n; i++) {
        buf_add_str(&text, unit);
    }
    buf_add_str(&text, after);
    g = gauge_body(body_of_text(buf_slice(&text)), may_have_media);
    buf_deinit(&text);
    return g;
}

static void text_counts_by_its_length_and_media_do_not(void **state)
{
    const char *text = "{\"model\":\"m\",\"max_tokens\":9,\"messages\":[{\"content\":\"";
    const char *source = "{\"messages\":[{\"source\":{\"data\":\"";
    struct rng rng;

    (void)state;
    rng_init_seed(&rng, 1);
    for (int i = 0; i < 20; i++) {
        const size_t n = 1 + rng_below(&rng, 150000);
        assert_int_equal(gauge_of(text, "ab\\u0063 ", n, "\"}]}", true).tokens, n);
        assert_in_range(gauge_of(text, "abc ", n, "\"}]}", false).tokens, n - n / 100, n + n / 100);
        assert_int_equal(gauge_of(source, "abc ", n, "\"}}]}", true).tokens, n);
        assert_int_equal(gauge_of(source, "QUJD", n, "\"}}]}", true).tokens, GAUGE_MEDIA_TOKENS);
    }
}

static void token_ids_and_users_data_count(void **state)
{
    (void)state;
    assert_int_equal(gauge_of("{\"input\":[", "12345,", 99, "1]}", false).tokens, 100);
    assert_in_range(
        gauge_of("{\"messages\":[{\"input\":{\"data\":\"", "QUJD", 500, "\"}}]}", true).tokens, 500,
        505);
}

static void what_precedes_the_last_reply_is_repeated(void **state)
{
    const char *first = "{\"messages\":[{\"role\":\"user\",\"content\":\"";
    const char *more = "\"},{\"role\":\"assistant\",\"content\":\"Yes\"},{\"content\":\"More\"}]}";

    (void)state;
    assert_int_equal(gauge_of(first, "abc ", 99, "\"}]}", false).repeated, 0);
    assert_int_equal(gauge_of(first, "abc ", 99, more, false).repeated, 100);
}

static void deep_schemas_and_text_after_padding_count(void **state)
{
    const char *deep =
        "{\"tools\":[{\"function\":{\"parameters\":{\"properties\":{\"a\":{\"items\":"
        "{\"properties\":{\"b\":{\"enum\":[\"";

    (void)state;
    assert_in_range(gauge_of(deep, "abc ", 5000, "\"]}}}}}}}}]}", false).tokens, 5000, 5050);
    assert_int_equal(gauge_of("{", " ", 300000, "\"input\":\"Twelve bytes\"}", false).tokens, 3);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(text_counts_by_its_length_and_media_do_not),
        cmocka_unit_test(token_ids_and_users_data_count),
        cmocka_unit_test(deep_schemas_and_text_after_padding_count),
        cmocka_unit_test(what_precedes_the_last_reply_is_repeated),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
