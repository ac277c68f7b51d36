/* Tests translation of Gemini requests and responses in both directions. */
#include "tests/unit/node_translate/kit.h"

#define USER(parts)     "{\"role\":\"user\",\"parts\":[" parts "]}"
#define RESULT(name, r) "{\"functionResponse\":{\"name\":\"" name "\",\"response\":" r "}}"

static const struct request_case requests[] = {
    /* Results without IDs are matched to calls by name and order. */
    {DIALECT_GEMINI,
     DIALECT_OPENAI,
     "gpt-5",
     "{\"contents\":[{\"parts\":[{\"text\":\"hi\"}]},{\"role\":\"model\",\"parts\":[{\"fun"
     "ctionCall\":{\"name\":\"a\",\"args\":{\"x\":1.50}}},{\"functionCall\":{\"name\":\"b"
     "\"}},{\"functionCall\":{\"name\":\"a\"}}]},{\"parts\":[{\"functionResponse\":{\"name"
     "\":\"b\",\"response\":{\"result\":\"B\"}}},{\"functionResponse\":{\"name\":\"a\",\"r"
     "esponse\":{\"n\":1}}},{\"functionResponse\":{\"name\":\"a\",\"response\":{\"error\":"
     "\"no\"}}}]}]}",
     {"\"id\":\"call_1_0\",\"type\":\"function\",\"function\":{\"name\":\"a\",\"arguments\":\"{"
      "\\\"x\\\":1.50}\"",
      "\"tool_call_id\":\"call_1_1\",\"content\":\"B\"",
      "\"tool_call_id\":\"call_1_2\",\"content\":\"{\\\"n\\\":1}\"",
      "\"tool_call_id\":\"call_1_0\",\"content\":\"Error: no\""},
     NULL},
    /* Google's Python SDK sends snake_case names and URL-safe base64. */
    {DIALECT_GEMINI,
     DIALECT_ANTHROPIC,
     "claude-opus-5",
     "{\"system_instruction\":{\"parts\":[{\"text\":\"brief\"}]},\"contents\":[{\"parts\":[{"
     "\"inline_data\":{\"mime_type\":\"image/jpeg\",\"data\":\"" PNG "-_8=\"}}]}]}",
     {"\"text\":\"brief\"", "\"media_type\":\"image/png\",\"data\":\"" PNG "+/8=\""},
     NULL},
    /* Schemas become JSON Schema, and properties named like keywords are preserved. */
    {DIALECT_GEMINI,
     DIALECT_OPENAI,
     "gpt-5",
     GF("\"tools\":[{\"functionDeclarations\":[{\"name\":\"f\",\"parameters\":{\"type\":\"OBJECT\","
        "\"properties\":{\"type\":{\"type\":\"STRING\",\"nullable\":true},\"example\":{\"type\":"
        "\"ARRAY\",\"minItems\":\"2\",\"items\":{\"type\":\"NUMBER\"}}}}}]}],\"toolConfig\":{"
        "\"functionCallingConfig\":{\"mode\":\"ANY\"}}"),
     {"\"properties\":{\"type\":{\"type\":[\"string\",\"null\"]},\"example\":{", "\"minItems\":2",
      "\"items\":{\"type\":\"number\"}", "\"tool_choice\":\"required\""},
     "\"nullable\""},
    {DIALECT_GEMINI,
     DIALECT_OPENAI,
     "m",
     GF("\"generationConfig\":{\"topP\":0.90,\"maxOutputTokens\":\"50\",\"thinkingConfig\":{"
        "\"thinkingBudget\":9000}}"),
     {"\"max_completion_tokens\":50", "\"top_p\":0.90", "\"reasoning_effort\":\"high\""},
     NULL},
    /* Reasoning comes back as stream chunks, with its vendor in the signature. */
    {DIALECT_GEMINI,
     DIALECT_ANTHROPIC,
     "claude-sonnet-4-5",
     "{\"contents\":[{\"parts\":[{\"text\":\"hi\"}]},{\"role\":\"model\",\"parts\":[{\"tex"
     "t\":\"h\",\"thought\":true}]},{\"role\":\"model\",\"parts\":[{\"text\":\"m\",\"thoug"
     "ht\":true}]},{\"role\":\"model\",\"parts\":[{\"text\":\"\",\"thought\":true,\"though"
     "tSignature\":\"cXVvcmF0ZS1hbnRocm9waWM6c2ln\"},{\"text\":\"so\"}]},{\"parts\":[{\"te"
     "xt\":\"on\"}]}]}",
     {"{\"type\":\"thinking\",\"thinking\":\"hm\",\"signature\":\"sig\"}", "\"text\":\"so\""},
     NULL},
    /* A Gemini provider needs the tool's name in each result. */
    {DIALECT_OPENAI,
     DIALECT_GEMINI,
     "gemini-3-pro",
     O(HISTORY(",\"extra_content\":{\"google\":{\"thought_signature\":\"c2ln\"}}")),
     {"{\"functionCall\":{\"name\":\"f\",\"args\":{\"n\":1.50}},\"thoughtSignature\":\"c2ln\"}",
      "{\"functionResponse\":{\"name\":\"f\",\"response\":{\"output\":\"sun\"}}}"},
     "call_1"},
    {DIALECT_OPENAI,
     DIALECT_GEMINI,
     "gemini-3-pro",
     O(HISTORY("")),
     {"\"thoughtSignature\":\"skip_thought_signature_validator\""},
     NULL},
    {DIALECT_OPENAI,
     DIALECT_GEMINI,
     "gemini-2.5-flash",
     O(HISTORY("")),
     {"\"functionCall\""},
     "thoughtSignature"},
    {DIALECT_OPENAI,
     DIALECT_GEMINI,
     "gemini-2.5-pro",
     O(HI ",\"reasoning_effort\":\"none\""),
     {"\"thinkingConfig\":{\"thinkingBudget\":128}"},
     NULL},
    {DIALECT_OPENAI,
     DIALECT_GEMINI,
     "gemini-3.1-pro",
     O(HI ",\"reasoning_effort\":\"medium\",\"response_format\":{\"type\":\"json_schema\","
          "\"json_schema\":{\"name\":\"n\",\"schema\":{\"type\":\"object\"}}}"),
     {"\"responseJsonSchema\":{\"type\":\"object\"}",
      "\"thinkingConfig\":{\"thinkingLevel\":\"medium\",\"includeThoughts\":true}"},
     NULL},
    {DIALECT_OPENAI,
     DIALECT_GEMINI,
     "gemini-3-pro",
     O("\"messages\":[{\"role\":\"system\",\"content\":\"alone\"}]"),
     {"\"systemInstruction\":{\"parts\":[{\"text\":\"alone\"}]}",
      "\"contents\":[{\"role\":\"user\""},
     NULL},
};

static void test_requests(void **state)
{
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(requests); i++) {
        request_check(&requests[i]);
    }
}

static void test_refused(void **state)
{
    static const struct {
        const char *body, *param, *why;
    } bad[] = {
        {"{}", NULL, NULL}, /* The scanner rejects this before translation. */
        {G(USER("{\"text\":\"a\"},{\"executableCode\":{}}")), "contents[0].parts[1]", "Google"},
        {G(USER("{\"fileData\":{\"fileUri\":\"https://generativelanguage.googleapis.com/v1beta/"
                "files/x\",\"mimeType\":\"image/png\"}}")),
         "contents[0].parts[0]", "uploaded to Google"},
        {GF("\"tools\":[{\"codeExecution\":{}}]"), "tools[0]", "only Google"},
        {GF("\"cachedContent\":\"cachedContents/x\""), "cachedContent", "only Google"},
        {GF("\"generationConfig\":{\"topP\":\"high\"}"), "generationConfig.topP", "a number"},
    };
    const struct translate_target to = {.dialect = DIALECT_OPENAI, .model = SLICE("gpt-5")};

    (void)state;
    for (size_t i = 1; i < ARRAY_LEN(bad); i++) {
        struct translate_error err = {0};
        struct arena a;
        struct buf out;
        arena_init(&a, NULL);
        buf_init(&out, 1u << 20);
        assert_null(translate_request(&a, DIALECT_GEMINI, slice_str(bad[i].body), &to, &out, &err));
        assert_non_null(err.param);
        assert_string_equal(err.param, bad[i].param);
        assert_non_null(strstr(err.text.text, bad[i].why));
        buf_deinit(&out);
        arena_deinit(&a);
    }
}

#define PART(part, end, rest)                                                               \
    "data: {\"candidates\": [{\"content\": {\"parts\": [" part "],\"role\": \"model\"}" end \
    ",\"index\": 0}]" rest ",\"modelVersion\": \"gemini-3\"}\r\n\r\n"
#define STOP ",\"finishReason\": \"STOP\""
#define USED                                                                    \
    ",\"usageMetadata\": {\"promptTokenCount\": 9,\"candidatesTokenCount\": 4," \
    "\"thoughtsTokenCount\": 3,\"cachedContentTokenCount\": 2,\"totalTokenCount\": 16}"
#define CHUNK(delta, end)                                                                         \
    "data: {\"model\":\"m\",\"choices\":[{\"index\":0,\"delta\":" delta ",\"finish_reason\":" end \
    "}]}\n\n"

static const struct response_case responses[] = {
    {DIALECT_OPENAI,
     DIALECT_GEMINI,
     true,
     PART("{\"text\": \"hm\",\"thought\": true}", "", "") PART("{\"text\": \"Gr\\u00fc\"}", "",
                                                               USED)
         PART("{\"functionCall\": {\"name\": \"f\",\"args\": {\"n\": 1.50}},\"thoughtSignature\": "
              "\"c2ln\"},{\"functionCall\": {\"name\": \"g\"}}",
              "", "") PART("{\"text\": \"\"}", STOP, USED),
     {"\"reasoning_content\":\"hm\"", "\"content\":\"Gr\xc3\xbc\"",
      /* SDKs expect `function` in every delta of a tool call. */
      "\"function\":{\"arguments\":\"\"},\"extra_content\":{\"google\":{\"thought_signature\"",
      "\"name\":\"g\"", "\"finish_reason\":\"tool_calls\"", "data: [DONE]"},
     NULL,
     0},
    {DIALECT_ANTHROPIC,
     DIALECT_GEMINI,
     true,
     PART("{\"text\": \"a\"}", "", "") PART("", STOP, USED),
     {"\"text\":\"a\"", "\"stop_reason\":\"end_turn\"", "\"input_tokens\":7",
      "\"cache_read_input_tokens\":2,\"output_tokens\":7"},
     NULL,
     0},
    /* A stream without a finish reason was truncated. */
    {DIALECT_OPENAI,
     DIALECT_GEMINI,
     true,
     PART("{\"text\": \"a\"}", "", ""),
     {"\"a\""},
     "[DONE]",
     Q_ERESET},
    /* The model failed before any output, so failover is possible. */
    {DIALECT_OPENAI,
     DIALECT_GEMINI,
     true,
     PART("", ",\"finishReason\": \"MALFORMED_FUNCTION_CALL\"", USED),
     {NULL},
     "\"finish_reason\":\"",
     Q_EPROTO},
    {DIALECT_OPENAI,
     DIALECT_GEMINI,
     true,
     "data: {\"promptFeedback\": {\"blockReason\": \"SAFETY\"},\"usageMetadata\": "
     "{\"promptTokenCount\": 9}}\n\n",
     {"\"finish_reason\":\"content_filter\""},
     NULL,
     0},
    {DIALECT_OPENAI,
     DIALECT_GEMINI,
     false,
     "{\"candidates\": [{\"content\": {\"role\": \"model\"}, \"finishReason\": "
     "\"MAX_TOKENS\"}]" USED "}",
     {"\"finish_reason\":\"length\"", "\"prompt_tokens\":9,\"completion_tokens\":7"},
     NULL,
     0},
    /* A Gemini client gets complete tool calls, and signatures name their vendor. */
    {DIALECT_GEMINI,
     DIALECT_OPENAI,
     true,
     CHUNK("{\"content\":\"a\"}", "null")
         CHUNK("{\"tool_calls\":[{\"index\":0,\"id\":\"c\",\"function\":{\"name\":\"f\","
               "\"arguments\":\"{\\\"n\\\"\"}}]}",
               "null") CHUNK("{\"tool_calls\":[{\"index\":0,\"function\":{\"arguments\":"
                             "\":1.50}\"}}]}",
                             "\"tool_calls\"") "data: {\"choices\":[],\"usage\":{"
                                               "\"prompt_tokens\":10,\"completion_tokens\":4}}\n\n"
                                               "data: [DONE]\n\n",
     {"\"text\":\"a\"",
      "{\"functionCall\":{\"id\":\"c\",\"name\":\"f\",\"args\":{\"n\":1.50}},\"thoughtSignature\"",
      "\"finishReason\":\"STOP\"", "\"totalTokenCount\":14"},
     "[DONE]",
     0},
    {DIALECT_GEMINI,
     DIALECT_ANTHROPIC,
     false,
     "{\"type\":\"message\",\"model\":\"claude\",\"content\":[{\"type\":\"thinking\",\"thinking\":"
     "\"hm\",\"signature\":\"sig\"},{\"type\":\"text\",\"text\":\"a\"}],\"stop_reason\":"
     "\"refusal\",\"usage\":{\"input_tokens\":1,\"output_tokens\":2}}",
     {"{\"text\":\"hm\",\"thought\":true,\"thoughtSignature\":\"cXVvcmF0ZS1hbnRocm9waWM6c2ln\"}",
      "{\"text\":\"a\"}", "\"finishReason\":\"SAFETY\""},
     NULL,
     0},
};

static void test_responses(void **state)
{
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(responses); i++) {
        response_check(&responses[i]);
    }
}

#define IMAGE                                                                                    \
    "{\"candidates\":[{\"content\":{\"parts\":[{\"inlineData\":{\"mimeType\":\"image/\\\"png\"," \
    "\"data\":\"QQ\\n\\\\==\"}}]},\"finishReason\":\"STOP\"}]}"

static void test_an_image_url_is_escaped(void **state)
{
    struct response_case c = {.client = DIALECT_OPENAI,
                              .provider = DIALECT_GEMINI,
                              .input = IMAGE,
                              .expected = {"{\"url\":\"data:image/\\\"png;base64,QQ\\n\\\\==\"}"}};

    (void)state;
    response_check(&c);
    c.stream = true;
    c.input = "data: " IMAGE "\r\n\r\n";
    response_check(&c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_requests),
        cmocka_unit_test(test_refused),
        cmocka_unit_test(test_responses),
        cmocka_unit_test(test_an_image_url_is_escaped),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
