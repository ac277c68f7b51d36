/* Tests which output limit follows a refusal. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/check.h"
#include "base/rng.h"
#include "node/llm/dialect/error_class.h"
#include "node/llm/dialect/error_limit.h"

/* Each refuses a limit of 4096. */
static const struct limit_case {
    const char *message;
    struct error_limit want;
} cases[] = {
    {"This model's maximum context length is 8192 tokens and your request has 5000 input tokens",
     {3192, 8192, 0}},
    {"This model's maximum context length is 8,192 tokens. However, you requested 9096 tokens "
     "(4000 in the messages, 1000 in the functions, and 4096 in the completion).",
     {3192, 8192, 0}},
    {"This model's maximum context length is 8192 tokens. However, you requested 4096 output "
     "tokens and your prompt contains at least 4097 input tokens",
     {2048, 8192, 0}},
    {"max_tokens=4096 cannot be greater than max_model_len=max_total_tokens=2048.",
     {1024, 2048, 0}},
    {"Requested token count exceeds the model's maximum context length of 8192 tokens. You "
     "requested a total of 8192 tokens: 4096 tokens from the input messages",
     {4095, 8192, 0}},
    {"`inputs` tokens + `max_new_tokens` must be <= 4096. Given: 17 `inputs` tokens",
     {4079, 4096, 0}},
    {"input length and `max_tokens` exceed context limit: 199000 + 4096 > 200000, decrease input "
     "length or `max_tokens` and try again",
     {1000, 200000, 0}},
    {"This endpoint's maximum context length is 8192 tokens. However, you requested about 9096 "
     "tokens",
     {3192, 8192, 0}},
    {"Request too large for model `m` on tokens per minute (TPM): Limit 6000, Requested 7096, "
     "please reduce your message size",
     {3000, 0, 0}},
    {"max_tokens is too large: 4096. This model supports at most 2304 completion tokens",
     {2304, 0, 2304}},
    {"The maximum tokens you requested exceeds the model limit of 2000.", {2000, 0, 2000}},
    {"Range of max_tokens should be [1, 2000]", {2000, 0, 2000}},
    {"max_tokens is too high", {2048, 0, 0}},
    {"invalid params, context window exceeds limit", {1024, 0, 0}},
    /* No lower limit helps. */
    {"This model's maximum context length is 8192 tokens. However, your messages resulted in 9000 "
     "tokens.",
     {0, 8192, 0}},
    {"This model's maximum context length is 8192 tokens and your request has 8192 input tokens",
     {0, 8192, 0}},
    {"prompt is too long: 213462 tokens > 200000 maximum", {0}},
    {"`max_tokens` must be greater than `thinking.budget_tokens`", {0}},
    {"temperature must be less than or equal to 2", {0}},
};

static struct error_limit limit_after(const char *message, int64_t sent, unsigned tries)
{
    struct error_report e = {.message = slice_str(message), .param = SLICE("")};

    e.cause = error_says(e.message, ERROR_KIND_TOO_LONG) ? ERROR_TOO_LONG : ERROR_OTHER;
    return error_limit_read(&e, sent, tries);
}

static void test_wordings(void **state)
{
    (void)state;
    for (const struct limit_case *c = cases; c < cases + ARRAY_LEN(cases); c++) {
        const struct error_limit got = limit_after(c->message, 4096, 0);
        assert_int_equal(got.next, c->want.next);
        assert_int_equal(got.window, c->want.window);
        assert_int_equal(got.ceiling, c->want.ceiling);
    }
}

static void test_any_refusal_only_lowers_and_ends(void **state)
{
    struct rng r;

    (void)state;
    rng_init_seed(&r, 1);
    for (size_t i = 0; i < 2000; i++) {
        char text[256];
        const int n = snprintf(text, sizeof text, "%s", cases[i % ARRAY_LEN(cases)].message);
        int64_t sent = 1 + (int64_t)rng_below(&r, 1ull << rng_below(&r, 40));

        for (uint64_t at = rng_below(&r, (uint64_t)n); text[at] != 0 && rng_below(&r, 12) > 0;
             at++) {
            text[at] = "0123456789,"[rng_below(&r, 11)];
        }
        for (unsigned tries = 0; sent > 0; tries++) {
            const int64_t next = limit_after(text, sent, tries).next;
            assert_true(next >= 0 && next < sent && tries <= 10);
            sent = next;
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_wordings),
                                       cmocka_unit_test(test_any_refusal_only_lowers_and_ends)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
