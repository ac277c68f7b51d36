/* Tests that recorded facts come back as they were, or say that they do not. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/rng.h"
#include "node/admission/facts.h"
#include "node/telemetry/store/row.h"

static int64_t draw(struct rng *rng, unsigned bits)
{
    return (int64_t)rng_below(rng, 2ull << rng_below(rng, bits));
}

static void test_exact_or_marked(void **state)
{
    size_t n_exact = 0;
    struct rng rng;

    (void)state;
    rng_init_seed(&rng, 1);
    for (int i = 0; i < 10000; i++) {
        const struct chat_facts chat = {.thinking = draw(&rng, 20),
                                        .n = draw(&rng, 7),
                                        .n_messages = (uint64_t)draw(&rng, 14),
                                        .n_tools = (uint64_t)draw(&rng, 11),
                                        .refers = draw(&rng, 1)};
        const struct chat_tools tools = {.hosted = draw(&rng, 1),
                                         .runs = draw(&rng, 8),
                                         .searches = draw(&rng, 7),
                                         .hidden_tokens = 1024 * draw(&rng, 8)};
        const int64_t media = draw(&rng, 24) - 1;
        struct facts f = facts_of_request(DIALECT_GEMINI, FACTS_CHAT, &chat);
        struct chat_facts c;
        struct chat_tools t;
        bool has_tools;
        int64_t m;

        assert_false(facts_get_tools(&f, &t) || facts_get_media(&f, &m));
        facts_set_tools(&f, &tools);
        facts_set_media(&f, media);
        facts_get_request(&f, &c);
        has_tools = facts_get_tools(&f, &t);
        assert_true(c.refers == chat.refers && t.hosted == tools.hosted);
        assert_int_equal(FACT(&f, is_inexact), c.thinking != chat.thinking || c.n != chat.n ||
                                                   c.n_messages != chat.n_messages ||
                                                   c.n_tools != chat.n_tools);
        assert_int_equal(has_tools, t.runs == tools.runs && t.searches == tools.searches &&
                                        t.hidden_tokens == tools.hidden_tokens);
        assert_true(facts_get_media(&f, &m) && (m < 0 || (media >= 0 && m >= media)));
        n_exact += has_tools && !FACT(&f, is_inexact);
    }
    assert_in_range(n_exact, 1000, 9000);
}

static void test_disk_format(void **state)
{
    const struct row most = {
        .request_facts = INT64_MAX, .bound_facts = INT64_MAX, .usage_facts = INT64_MAX};
    struct buf out;

    (void)state;
    buf_init(&out, 4096);
    row_add(&out, &most);
    assert_int_equal(out.n - sizeof(uint32_t), 30);
    buf_deinit(&out);
    assert_int_equal(FACT_LAST_is_inexact, 62);
    assert_int_equal(FACT_LAST_file_searches, 64 + 61);
    assert_int_equal(FACT_LAST_image_tokens, 128 + 55);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_exact_or_marked),
                                       cmocka_unit_test(test_disk_format)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
