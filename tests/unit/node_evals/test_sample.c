/* Text extraction from responses of every dialect, and parsing of judges' replies. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/check.h"
#include "base/rng.h"
#include "node/telemetry/evals/sample.h"

static struct arena arena;

static void test_responses(void **state)
{
    static const char *const responses[] = {
        "plain",
        "{\"choices\":[{\"message\":{\"content\":\"plain\"}}]}",
        "{\"role\":\"assistant\",\"content\":[{\"thinking\":\"hm\"},{\"text\":\"plain\"}]}",
        "{\"candidates\":[{\"content\":{\"parts\":[{\"text\":\"plain\"}]}}]}",
        "{\"text\":{},\"usage\":{},\"output\":[{\"content\":[{\"text\":\"plain\"}]}]}",
        "\"plain\"",
    };

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(responses); i++) {
        assert_string_equal(
            arena_strdup(&arena, sample_output_text(&arena, slice_str(responses[i]))), "plain");
    }
    assert_true(slice_eq(sample_input_text(&arena, SLICE("{\"model\":\"m\",\"input\":\"well?\"}")),
                         SLICE("well?")));
}

static void test_scores(void **state)
{
    static const char *const replies[][2] = {
        {"```json\n{\"score\": 0.50, \"reason\": \"r\"}\n```", "0.5"},
        {"-2\nbecause", "-2"},
        {"Yes.", "1"},
        {"**0.8**", "0.8"},
        {"**Score:** 0.8\r\nfine", "0.8"},
        {"\"yes\"", "1"},
        {"{\"Score\": 1}", "1"},
        {"<think>\n{hm}\n</think>\n0.7", "0.7"},
        {"<think>\ncut short", ""},
        {"Reasoning:\nfine", ""},
        {"{\"score\": false}", "0"},
        {"{\"label\": \"very rude\"}", "very rude"},
        {"I cannot judge that", ""},
        {"{\"grade\":1}", ""},
        {"{\"score\": [1]}", ""},
        {"", ""},
    };

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(replies); i++) {
        struct row score = {.output = SLICE("")};

        assert_int_equal(sample_score(&arena, slice_str(replies[i][0]), &score),
                         replies[i][1][0] != 0);
        assert_string_equal(arena_strdup(&arena, score.output), replies[i][1]);
    }
}

/* A dataset item's text reaches the request unchanged, whatever characters it contains. */
static void test_round_trip(void **state)
{
    struct rng g;
    char text[40];

    (void)state;
    rng_init_seed(&g, 18);
    for (int round = 0; round < 1000; round++) {
        struct slice item = slice_of(text, 1 + rng_below(&g, sizeof text));
        struct sample_request r;

        for (size_t i = 0; i < item.n; i++) {
            text[i] = (char)rng_below(&g, 128);
        }
        r = sample_run(&arena, (struct sample_target){.model = SLICE("m")},
                       sample_quote(&arena, item));
        assert_true(slice_eq(sample_input_text(&arena, r.body), item));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_responses),
        cmocka_unit_test(test_scores),
        cmocka_unit_test(test_round_trip),
    };
    int failed;

    arena_init(&arena, NULL);
    failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_deinit(&arena);
    return failed;
}
