/* Tests translation of requests to Bedrock's Converse API, and of its responses. */
#include "tests/unit/node_translate/kit.h"

#define CLAUDE "anthropic.claude-sonnet-4-5-20250929-v1:0"
#define TOOL \
    "\"tools\":[{\"type\":\"function\",\"function\":{\"name\":\"f\",\"description\":\"\"}}]"

static const struct request_case requests[] = {
    {DIALECT_OPENAI,
     DIALECT_BEDROCK,
     "amazon.nova-pro-v1:0",
     O("\"messages\":[{\"role\":\"system\",\"content\":\"brief\"},{\"role\":\"user\",\"content\":[{"
       "\"type\":\"text\",\"text\":\"see\"},{\"type\":\"image_url\",\"image_url\":{\"url\":\"data:"
       "image/jpeg;base64," PNG "\"}}]}],\"max_tokens\":50,\"temperature\":0.50,\"stop\":\"X\""),
     {"\"system\":[{\"text\":\"brief\"}]",
      "{\"image\":{\"format\":\"png\",\"source\":{\"bytes\":\"" PNG "\"}}}",
      "\"inferenceConfig\":{\"maxTokens\":50,\"temperature\":0.50,\"stopSequences\":[\"X\"]}"},
     "toolConfig"},
    {DIALECT_OPENAI,
     DIALECT_BEDROCK,
     CLAUDE,
     O(HISTORY("") "," TOOL),
     {"{\"toolUse\":{\"toolUseId\":\"call_1\",\"name\":\"f\",\"input\":{\"n\":1.50}}}",
      "{\"toolResult\":{\"toolUseId\":\"call_1\",\"content\":[{\"text\":\"sun\"}]}}",
      "{\"toolSpec\":{\"name\":\"f\",\"inputSchema\":{\"json\":{\"type\":\"object\""},
     "description"},
    /* A history with a tool call requires a tool definition. */
    {DIALECT_OPENAI,
     DIALECT_BEDROCK,
     CLAUDE,
     O(HISTORY("")),
     {"\"toolConfig\":{\"tools\":[{\"toolSpec\":{\"name\":\"none\""},
     "toolChoice"},
    {DIALECT_OPENAI,
     DIALECT_BEDROCK,
     "amazon.nova-micro-v1:0",
     O(HI ",\"temperature\":1.5"),
     {"\"inferenceConfig\":{\"temperature\":1}"},
     NULL},
    {DIALECT_OPENAI,
     DIALECT_BEDROCK,
     CLAUDE,
     O(HI "," TOOL ",\"tool_choice\":\"none\""),
     {"\"messages\""},
     "toolConfig"},
    {DIALECT_OPENAI,
     DIALECT_BEDROCK,
     CLAUDE,
     O(HI "," TOOL ",\"tool_choice\":\"required\""),
     {"\"toolChoice\":{\"any\":{}}"},
     NULL},
    {DIALECT_OPENAI,
     DIALECT_BEDROCK,
     CLAUDE,
     O(HI ",\"max_tokens\":5000,\"reasoning_effort\":\"medium\""),
     {"\"maxTokens\":5000", "\"additionalModelRequestFields\":{\"thinking\":{\"type\":\"enabled\","
                            "\"budget_tokens\":2048"},
     NULL},
    {DIALECT_OPENAI,
     DIALECT_BEDROCK,
     CLAUDE,
     O(HI ",\"response_format\":{\"type\":\"json_schema\",\"json_schema\":{\"name\":\"n\","
          "\"schema\":{\"type\":\"object\",\"title\":\"T\"}}}"),
     {"\"title\":\"T\"", "\"toolChoice\":{\"tool\":{\"name\":\"answer\"}}"},
     NULL},
};

static void test_requests(void **state)
{
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(requests); i++) {
        request_check(&requests[i]);
    }
}

#define EVENT(type, data) "event: " type "\ndata: {" data ",\"p\":\"abcdef\"}\n\n"
#define DELTA(i, delta) \
    EVENT("contentBlockDelta", "\"contentBlockIndex\":" i ",\"delta\":{" delta "}")
#define USED                                                                              \
    "\"usage\":{\"inputTokens\":2,\"outputTokens\":5,\"cacheReadInputTokens\":10,\"total" \
    "Tokens\":17}"

static const struct response_case responses[] = {
    {DIALECT_OPENAI,
     DIALECT_BEDROCK,
     true,
     EVENT("messageStart", "\"role\":\"assistant\"")
         DELTA("0", "\"reasoningContent\":{\"text\":\"hm\"}")
             DELTA("0", "\"reasoningContent\":{\"signature\":\"sig\"}")
                 EVENT("contentBlockStop", "\"contentBlockIndex\":0") DELTA("1", "\"text\":\"\"")
                     DELTA("1", "\"text\":\"so\"")
                         EVENT("contentBlockStart", "\"contentBlockIndex\":2,\"start\":{\"toolUse\""
                                                    ":{\"toolUseId\":\"t\",\"name\":\"f\"}}")
                             DELTA("2", "\"toolUse\":{\"input\":\"{\\\"n\\\"\"}")
                                 DELTA("2", "\"toolUse\":{\"input\":\":1.50}\"}")
                                     EVENT("contentBlockStop", "\"contentBlockIndex\":2")
                                         EVENT("messageStop", "\"stopReason\":\"tool_use\"")
                                             EVENT("metadata", USED),
     {"\"reasoning_content\":\"hm\"", "::sig\"", "\"content\":\"so\"", "\"id\":\"t\"",
      "\"finish_reason\":\"tool_calls\"", "data: [DONE]"},
     "abcdef",
     0},
    {DIALECT_ANTHROPIC,
     DIALECT_BEDROCK,
     true,
     DELTA("0", "\"text\":\"so\"") EVENT("messageStop", "\"stopReason\":\"max_tokens\"")
         EVENT("metadata", USED),
     {"\"text\":\"so\"", "\"stop_reason\":\"max_tokens\"",
      "\"input_tokens\":2,\"cache_creation_input_tokens\":0,\"cache_read_input_tokens\":10,"
      "\"output_tokens\":5"},
     NULL,
     0},
    {DIALECT_OPENAI,
     DIALECT_BEDROCK,
     true,
     DELTA("0", "\"text\":\"so\"") "event: throttlingException\ndata: {\"error\":{\"message\":"
                                   "\"slow\"}}\n\n",
     {"\"content\":\"so\"", "\"message\":\"slow\",\"type\":\"rate_limit_error\""},
     "[DONE]",
     0},
    {DIALECT_OPENAI,
     DIALECT_BEDROCK,
     true,
     DELTA("0", "\"text\":\"so\""),
     {"\"so\""},
     "[DONE]",
     Q_ERESET},
    {DIALECT_OPENAI,
     DIALECT_BEDROCK,
     false,
     "{\"output\":{\"message\":{\"role\":\"assistant\",\"content\":[{\"reasoningContent\":{"
     "\"reasoningText\":{\"text\":\"hm\",\"signature\":\"sig\"}}},{\"text\":\"so\"},{\"toolUse\":{"
     "\"toolUseId\":\"t\",\"name\":\"f\",\"input\":{\"n\":1.50}}}]}},\"stopReason\":\"tool_"
     "use\"," USED "}",
     {"\"content\":\"so\"", "\"arguments\":\"{\\\"n\\\":1.50}\"",
      "\"finish_reason\":\"tool_calls\"", "\"prompt_tokens\":12,\"completion_tokens\":5"},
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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_requests),
        cmocka_unit_test(test_responses),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
