/* Every spelling of a call's usage gives the same tokens. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/check.h"
#include "node/telemetry/formats/export.h"
#include "node/telemetry/formats/span_usage.h"

/* Each has 1,000 input tokens, of which 600 were read from the cache, and 50 output tokens. */
static void test_usage_objects(void **state)
{
    static const struct {
        const char *json;
        uint64_t written, reasoning;
    } cases[] = {
        {"{'prompt_tokens':1000,'completion_tokens':50,'total_tokens':1050,'prompt_tokens_details':"
         "{'cached_tokens':600},'completion_tokens_details':{'reasoning_tokens':20}}",
         0, 20},
        {"{'prompt_tokens':1000,'completion_tokens':50,'total_tokens':1050,'prompt_tokens_details':"
         "{'cached_tokens':600},'completion_tokens_details':{'reasoning_tokens':55}}",
         0, 55},
        {"{'input_tokens':1000,'output_tokens':50,'input_tokens_details':{'cached_tokens':600}}", 0,
         0},
        {"{'input_tokens':300,'output_tokens':50,'cache_read_input_tokens':600,"
         "'cache_creation_input_tokens':100,'cache_creation':{'ephemeral_5m_input_tokens':100}}",
         100, 0},
        {"{'prompt_tokens':1000,'completion_tokens':50,'cache_read_input_tokens':600}", 0, 0},
        {"{'inputTokens':300,'outputTokens':50,'totalTokens':1050,'cacheReadInputTokens':600,"
         "'cacheWriteInputTokens':100}",
         100, 0},
        {"{'promptTokenCount':1000,'candidatesTokenCount':30,'thoughtsTokenCount':20,"
         "'cachedContentTokenCount':600,'totalTokenCount':1050}",
         0, 20},
        {"{'input_tokens':1000,'output_tokens':50,'input_token_details':{'cache_read':600,"
         "'cache_creation':100},'output_token_details':{'reasoning':20}}",
         100, 20},
        {"{'prompt_tokens':1000,'completion_tokens':50,'prompt_cache_hit_tokens':600,"
         "'prompt_cache_miss_tokens':400}",
         0, 0},
        {"{'inputTokens':1000,'outputTokens':50,'cachedInputTokens':600,'reasoningTokens':20}", 0,
         20},
        {"{'input':300,'output':30,'input_cached_tokens':600,'input_cache_creation':100,"
         "'output_reasoning_tokens':20}",
         100, 20},
        {"{'input':1000,'output':50,'input_cache_read':600,'total':1050,'inputCost':3}", 0, 0},
    };

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct span_tokens t;
        char json[512];
        size_t n = 0;
        for (const char *p = cases[i].json; *p != 0; p++) {
            json[n++] = *p == '\'' ? '"' : *p;
        }
        span_usage(slice_of(json, n), &t);
        if (t.input != 1000 || t.output != 50 || t.cache_read != 600 ||
            t.cache_write != cases[i].written || t.reasoning != cases[i].reasoning) {
            fail_msg("%s", cases[i].json);
        }
    }
}

static void test_usage_attributes(void **state)
{
    static const char *const names[][2] = {
        {"gen_ai.usage.cache_read.input_tokens", "gen_ai.usage.cache_creation.input_tokens"},
        {"gen_ai.usage.details.cache_read_tokens", "gen_ai.usage.details.cache_write_tokens"},
        {"llm.token_count.prompt_details.cache_read", "llm.token_count.prompt_details.cache_write"},
        {"ai.usage.cachedInputTokens", "ai.usage.inputTokenDetails.cacheWriteTokens"}};

    (void)state;
    for (size_t i = 0; i < 2 * ARRAY_LEN(names); i++) {
        struct span_tokens t = {.input = i % 2 == 0 ? 1000 : 300}; /* With the cache, or without. */
        span_usage_attr(&t, slice_str(names[i / 2][0]), SLICE("600"));
        span_usage_attr(&t, slice_str(names[i / 2][1]), SLICE("100"));
        span_usage_attr(&t, SLICE("ai.usage.inputTokenDetails.noCacheTokens"), SLICE("900"));
        span_usage_settle(&t);
        assert_true(t.input == 1000 && t.cache_read == 600 && t.cache_write == 100);
    }
}

static void test_a_total_shows_what_was_reported_apart(void **state)
{
    static const char *const totals[] = {"gen_ai.usage.total_tokens", "llm.token_count.total",
                                         "llm.usage.total_tokens", "ai.usage.totalTokens"};
    static const struct {
        const char *total;
        uint64_t input, output;
    } cases[] = {{"9100", 9000, 100},
                 {"17100", 17000, 100},
                 {"17130", 17000, 130},
                 {"9130", 9000, 130},
                 {"", 9000, 100}};
    struct span_tokens t;

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(totals); i++) {
        for (size_t k = 0; k < ARRAY_LEN(cases); k++) {
            t = (struct span_tokens){
                .input = 9000, .output = 100, .cache_read = 8000, .reasoning = 30};
            span_usage_attr(&t, slice_str(totals[i]), slice_str(cases[k].total));
            span_usage_settle(&t);
            assert_int_equal(t.input, cases[k].input);
            assert_int_equal(t.output, cases[k].output);
        }
    }
    span_usage(SLICE("{\"prompt_tokens\":9000,\"cached_tokens\":8000,\"total_tokens\":17000}"), &t);
    assert_int_equal(t.input, 17000);
}

static void test_a_partial_success_names_its_rejected_spans(void **state)
{
    (void)state;
    assert_int_equal(export_rejected(SLICE("{\"partialSuccess\":{\"rejectedSpans\":\"3\"}}")), 3);
    assert_int_equal(export_rejected(SLICE("{\"partialSuccess\":{\"rejectedSpans\":3}}")), 3);
    assert_int_equal(export_rejected(SLICE("\x0a\x05\x08\x03\x12\x01x")), 3);
    assert_int_equal(export_rejected(SLICE("{}")) + export_rejected(SLICE("")), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_usage_objects),
        cmocka_unit_test(test_usage_attributes),
        cmocka_unit_test(test_a_total_shows_what_was_reported_apart),
        cmocka_unit_test(test_a_partial_success_names_its_rejected_spans),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
