/* Tests that translation and the response cache agree on which finish reasons mean failure. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "node/llm/dialect/finish.h"
#include "node/policy/cache/key.h"

static const struct finish_case {
    const char *reason;
    enum finish_field field;
    enum finish_outcome outcome;
} cases[] = {
    {"stop", FINISH_FIELD_OPENAI, FINISH_NORMAL},
    {"length", FINISH_FIELD_OPENAI, FINISH_NORMAL},
    {"", FINISH_FIELD_OPENAI, FINISH_NORMAL},
    {"errors", FINISH_FIELD_OPENAI, FINISH_NORMAL},
    {"OTHER", FINISH_FIELD_OPENAI, FINISH_NORMAL},
    {"error", FINISH_FIELD_OPENAI, FINISH_FAILED},
    {"abort", FINISH_FIELD_OPENAI, FINISH_FAILED},
    {"insufficient_system_resource", FINISH_FIELD_OPENAI, FINISH_FAILED},
    {"STOP", FINISH_FIELD_GEMINI, FINISH_NORMAL},
    {"SAFETY", FINISH_FIELD_GEMINI, FINISH_NORMAL},
    {"error", FINISH_FIELD_GEMINI, FINISH_NORMAL},
    {"OTHER", FINISH_FIELD_GEMINI, FINISH_UNCERTAIN},
    {"MALFORMED_FUNCTION_CALL", FINISH_FIELD_GEMINI, FINISH_FAILED},
    {"MALFORMED_RESPONSE", FINISH_FIELD_GEMINI, FINISH_FAILED},
    {"UNEXPECTED_TOOL_CALL", FINISH_FIELD_GEMINI, FINISH_FAILED},
    {"TOO_MANY_TOOL_CALLS", FINISH_FIELD_GEMINI, FINISH_FAILED},
    {"MISSING_THOUGHT_SIGNATURE", FINISH_FIELD_GEMINI, FINISH_FAILED},
    {"end_turn", FINISH_FIELD_BEDROCK, FINISH_NORMAL},
    {"malformed_tool_use", FINISH_FIELD_BEDROCK, FINISH_FAILED},
    {"malformed_model_output", FINISH_FIELD_BEDROCK, FINISH_FAILED},
};

static void test_classification(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_int_equal(finish_classify(cases[i].field, slice_str(cases[i].reason)),
                         cases[i].outcome);
    }
}

/* The cache sees responses in the client's dialect, which is never Bedrock's. */
static void test_cache_stores_only_normal_outcomes(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const struct finish_case *c = &cases[i];
        char body[128];

        if (c->field == FINISH_FIELD_BEDROCK) {
            continue;
        }
        snprintf(body, sizeof body, "{\"%s\": \"%s\"}",
                 c->field == FINISH_FIELD_OPENAI ? "finish_reason" : "finishReason", c->reason);
        assert_int_equal(cache_has_failed(slice_str(body)), c->outcome != FINISH_NORMAL);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_classification),
                                       cmocka_unit_test(test_cache_stores_only_normal_outcomes)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
