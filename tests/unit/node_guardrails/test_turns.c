/* A label that the provider ignores must not hide a user's text from the checks of that role. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/check.h"
#include "node/policy/guardrails/turns.h"

static void test_labels(void **state)
{
    static const struct {
        const char *json;
        uint8_t role;
        bool is_result;
    } cases[] = {{"{\"role\":\"user\",\"type\":\"x_output\"}", SPEC_ROLE_USER, false},
                 {"{\"role\":\"user\",\"type\":\"tool_result\"}", SPEC_ROLE_USER, false},
                 {"{\"type\":\"tool-result\"}", SPEC_ROLE_USER, false},
                 {"{\"type\":\"tool_use\",\"parts\":[]}", SPEC_ROLE_USER, false},
                 {"{\"type\":\"tool_result\"}", SPEC_ROLE_USER, true},
                 {"{\"functionResponse\":{}}", SPEC_ROLE_USER, true},
                 {"{\"type\":\"function_call\"}", SPEC_ROLE_ASSISTANT, false},
                 {"{\"type\":\"function_call_output\"}", SPEC_ROLE_TOOL, false}};

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        yyjson_doc *doc = NULL;

        assert_int_equal(json_parse_loose_raw(slice_str(cases[i].json), &doc), 0);
        assert_int_equal(turns_of_message(yyjson_doc_get_root(doc), 0, 0).role, cases[i].role);
        assert_int_equal(turns_is_result(yyjson_doc_get_root(doc)), cases[i].is_result);
        yyjson_doc_free(doc);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_labels)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
