/* Tests that translation and the response cache agree on which finish reasons mean failure. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "node/llm/dialect/finish.h"
#include "node/policy/cache/content.h"

static const struct finish_case {
    const char *reason;
    enum finish_kind kind;
} cases[] = {
    {"", FINISH_NONE},
    {"stop", FINISH_STOP},
    {"STOP", FINISH_STOP},
    {"end_turn", FINISH_STOP},
    {"eos_token", FINISH_STOP},
    {"length", FINISH_LENGTH},
    {"CONTINUATION", FINISH_PAUSED},
    {"SAFETY", FINISH_FILTERED},
    {"MODEL_ARMOR", FINISH_FILTERED},
    {"errors", FINISH_UNKNOWN},
    {"OTHER", FINISH_UNKNOWN},
    {"error", FINISH_FAILED},
    {"abort", FINISH_FAILED},
    {"insufficient_system_resource", FINISH_FAILED},
    {"schema_enforcement_failed", FINISH_FAILED},
    {"MALFORMED_FUNCTION_CALL", FINISH_FAILED},
    {"MALFORMED_RESPONSE", FINISH_FAILED},
    {"UNEXPECTED_TOOL_CALL", FINISH_FAILED},
    {"TOO_MANY_TOOL_CALLS", FINISH_FAILED},
    {"MISSING_THOUGHT_SIGNATURE", FINISH_FAILED},
    {"malformed_tool_use", FINISH_FAILED},
    {"malformed_model_output", FINISH_FAILED},
};

static void test_classification(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_int_equal(finish_classify(slice_str(cases[i].reason)), cases[i].kind);
    }
}

static void test_cache_and_failover_use_the_list(void **state)
{
    (void)state;
    for (size_t i = 0; i < 2 * (sizeof cases / sizeof cases[0]); i++) {
        const struct finish_case *c = &cases[i / 2];
        char body[128];

        snprintf(body, sizeof body, "{\"%s\": \"%s\"}", i % 2 ? "finish_reason" : "finishReason",
                 c->reason);
        assert_int_equal(cache_has_failed(body_of_text(slice_str(body))),
                         c->kind == FINISH_FAILED || c->kind == FINISH_UNKNOWN);
        assert_int_equal(finish_is_filtered_in(slice_str(body)), c->kind == FINISH_FILTERED);
    }
    assert_true(finish_is_filtered_in(SLICE("{\"promptFeedback\":{\"blockReason\":\"OTHER\"}}")));
    assert_false(finish_is_filtered_in(SLICE("{\"text\":\"SAFETY\",\"reason\":\"safety\"}")));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_classification),
                                       cmocka_unit_test(test_cache_and_failover_use_the_list)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
