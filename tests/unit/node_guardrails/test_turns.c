/* A label that the provider ignores must not hide a user's text from the checks of that role. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/check.h"
#include "node/llm/dialect/dialog.h"
#include "node/policy/guardrails/history.h"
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
        assert_int_equal(dialog_is_trusted_result(yyjson_doc_get_root(doc)), cases[i].is_result);
        yyjson_doc_free(doc);
    }
}

/* Appends a request that has @turn between two replies. An apostrophe stands for a quote. */
static struct slice request_with(const char *turn, struct buf *out)
{
    buf_init(out, 4096);
    buf_printf(out,
               "{'input':[{'role':'user','content':'Kept'},{'role':'assistant'},%s,"
               "{'role':'model','parts':[{'text':' No.'}]},{'role':'user','content':'Kept'}]}",
               turn);
    for (size_t i = 0; i < out->n; i++) {
        out->p[i] = out->p[i] == '\'' ? '"' : out->p[i];
    }
    return buf_slice(out);
}

#define NOTE "'" HISTORY_NOTE "'"

static void test_a_refused_turn_loses_its_content(void **state)
{
    static const char *const cases[][2] = {
        {"{'parts':[{'text':'x','toolResult':{}},{'function_response':'x'},{'type':'tool-result'}]"
         "}",
         "{'parts':[{'text':" NOTE "},{'text':" NOTE "},{'type':'text','text':" NOTE "}]}"},
        {"{'role':'user','output':'x'}", "{'role':'user','output':" NOTE "}"},
        {"{'role':'system','content':'Kept'},{'role':'user','content':'x'}",
         "{'role':'system','content':'Kept'},{'role':'user','content':" NOTE "}"},
        {"{'role':'tool','tool_call_id':'1','content':'x'}",
         "{'role':'tool','tool_call_id':'1','content':" NOTE "}"},
        {"{'content':[{'type':'tool_result','tool_use_id':'1','content':'x'},{'type':'image'}]}",
         "{'content':[{'type':'tool_result','tool_use_id':'1','content':" NOTE
         "},{'type':'text','text':" NOTE "}]}"},
        {"{'type':'function_call_output','output':'x'},{'content':[{'type':'input_image'}]}",
         "{'type':'function_call_output','output':" NOTE
         "},{'content':[{'type':'input_text','text':" NOTE "}]}"},
        {"{'content':[{'type':'input_audio','audio_url':'x'}]}",
         "{'content':[{'type':'input_text','text':" NOTE "}]}"},
        {"{'content':[{'type':'input_audio','input_audio':{}}]}",
         "{'content':[{'type':'text','text':" NOTE "}]}"},
        {"{'parts':[{'functionResponse':{'name':'f','response':{'x':1}}},{'inlineData':{}}]}",
         "{'parts':[{'functionResponse':{'name':'f','response':{'output':" NOTE "}}},{'text':" NOTE
         "}]}"}};

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct buf given, expected, out;

        buf_init(&out, 4096);
        assert_false(
            history_remove_refused(request_with(cases[i][0], &given), &SLICE("Yes."), 1, &out));
        assert_true(history_remove_refused(buf_slice(&given), &SLICE("No."), 1, &out));
        assert_true(slice_eq(buf_slice(&out), request_with(cases[i][1], &expected)));
        buf_deinit(&given);
        buf_deinit(&expected);
        buf_deinit(&out);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_labels),
                                       cmocka_unit_test(test_a_refused_turn_loses_its_content)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
