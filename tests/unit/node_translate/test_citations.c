/* Tests translation of citations, log probabilities and streamed tool arguments. */
#include "node/llm/translate/core/format.h"
#include "tests/unit/node_translate/kit.h"

#define CHUNK(rest)      "data: {\"choices\":[{\"index\":0," rest "}]}\n\n"
#define ANNOTATION(rest) "\"annotations\":[{\"type\":\"url_citation\",\"url_citation\":{" rest "}}]"
#define LAKE             "\"url\":\"https://a.example/lake\",\"title\":\"Lakes\""

static const struct response_case cases[] = {
    /* Byte offsets become character offsets: "Grüezi" has seven bytes and six characters. */
    {DIALECT_OPENAI,
     DIALECT_GEMINI,
     true,
     "data: {\"candidates\":[{\"content\":{\"parts\":[{\"text\":\"Gr\\u00fcezi \"}]}}]}\r\n\r\n"
     "data: {\"candidates\":[{\"content\":{\"parts\":[{\"text\":\"Bern\"}]},\"finishReason\":"
     "\"STOP\",\"groundingMetadata\":{\"groundingChunks\":[{\"web\":{\"uri\":\"https://a.example/"
     "b\",\"title\":\"B\"}}],\"groundingSupports\":[{\"segment\":{\"startIndex\":8,\"endIndex\":12}"
     ",\"groundingChunkIndices\":[0,7]}]}}]}\r\n\r\n",
     {"\"content\":\"Bern\"", "\"annotations\":[{\"type\":\"url_citation\",\"url_citation\":{",
      "\"start_index\":7,\"end_index\":11,\"title\":\"B\",\"url\":\"https://a.example/b\"",
      "\"finish_reason\":\"stop\""},
     NULL,
     0},
    /* Character offsets become byte offsets. */
    {DIALECT_GEMINI,
     DIALECT_OPENAI,
     false,
     "{\"choices\":[{\"index\":0,\"finish_reason\":\"stop\",\"message\":{\"content\":"
     "\"Gr\\u00fcezi Bern\"," ANNOTATION("\"start_index\":7,\"end_index\":11," LAKE) "}}]}",
     {"\"groundingMetadata\":{\"groundingChunks\":[{\"web\":{\"uri\":\"https://a.example/lake\","
      "\"title\":\"Lakes\"}}],\"groundingSupports\":[{\"segment\":{\"startIndex\":8,\"endIndex\":"
      "12,\"text\":\"Bern\"},\"groundingChunkIndices\":[0]}]}"},
     NULL,
     0},
    /* A range outside the text is dropped. */
    {DIALECT_GEMINI,
     DIALECT_OPENAI,
     false,
     "{\"choices\":[{\"index\":0,\"finish_reason\":\"stop\",\"message\":{\"content\":"
     "\"hi\"," ANNOTATION("\"start_index\":700,\"end_index\":20," LAKE) "}}]}",
     {"\"groundingSupports\":[]"},
     NULL,
     0},
    {DIALECT_ANTHROPIC,
     DIALECT_OPENAI,
     true,
     CHUNK("\"delta\":{\"content\":\"Big\"}") CHUNK("\"delta\":{" ANNOTATION(LAKE) "}")
         CHUNK("\"delta\":{},\"finish_reason\":\"stop\"") "data: [DONE]\n\n",
     {"\"text\":\"Big\"",
      "\"type\":\"citations_delta\",\"citation\":{\"type\":"
      "\"web_search_result_location\"",
      "\"url\":\"https://a.example/lake\"", "content_block_stop"},
     NULL,
     0},
    /* Perplexity lists its sources at the top level. */
    {DIALECT_ANTHROPIC,
     DIALECT_OPENAI,
     false,
     "{\"citations\":[\"https://a.example/1\"],\"search_results\":[{\"title\":\"One\",\"url\":"
     "\"https://a.example/1\"}],\"choices\":[{\"index\":0,\"finish_reason\":\"stop\",\"message\":{"
     "\"content\":\"hi [1]\"}}]}",
     {"\"text\":\"hi [1]\",\"citations\":[{", "\"title\":\"One\",\"url\":\"https://a.example/1\""},
     NULL,
     0},
    {DIALECT_GEMINI,
     DIALECT_OPENAI,
     true,
     CHUNK("\"delta\":{\"content\":\"a\"},\"logprobs\":{\"content\":[{\"token\":\"a\",\"logprob\":"
           "-0.250,\"bytes\":[97],\"top_logprobs\":[{\"token\":\"b\",\"logprob\":-2}]}]}")
         CHUNK("\"delta\":{},\"finish_reason\":\"stop\"") "data: [DONE]\n\n",
     {"\"text\":\"a\"", "\"logprobsResult\":{\"chosenCandidates\":[{\"token\":\"a\","
                        "\"logProbability\":-0.250}],\"topCandidates\":[{\"candidates\":[{"
                        "\"token\":\"b\",\"logProbability\":-2}]}]}"},
     NULL,
     0},
    {DIALECT_OPENAI,
     DIALECT_GEMINI,
     true,
     "data: {\"candidates\":[{\"content\":{\"parts\":[{\"text\":\"a\"}]},\"finishReason\":\"STOP\","
     "\"logprobsResult\":{\"chosenCandidates\":[{\"token\":\"a\",\"logProbability\":-0.5}]}}]}\n\n",
     {"\"delta\":{\"content\":\"a\"},\"logprobs\":{\"content\":[{\"token\":\"a\",\"logprob\":-0.5,"
      "\"bytes\":null,\"top_logprobs\":[]}],\"refusal\":null}"},
     NULL,
     0},
};

#define PART(call) \
    "data: {\"candidates\":[{\"content\":{\"parts\":[{\"functionCall\":{" call "}}]}}]}\r\n\r\n"
#define ARG(path, rest) \
    PART("\"partialArgs\":[{\"jsonPath\":\"" path "\"," rest "}],\"willContinue\":true")

static const struct response_case fragments = {
    DIALECT_OPENAI,
    DIALECT_GEMINI,
    true,
    PART("\"name\":\"f\",\"willContinue\":true") ARG("$.city", "\"stringValue\":\"Be\"")
        ARG("$.city", "\"stringValue\":\"rn\"") ARG("$.at[0].n", "\"numberValue\":1.50")
            ARG("$.at[0].b", "\"boolValue\":true") ARG("$.at[1]", "\"nullValue\":null") PART("")
                PART("\"name\":\"g\",\"args\":{\"x\":1}") "data: "
                                                          "{\"candidates\":[{\"finishReason\":"
                                                          "\"STOP\"}]}\r\n\r\n",
    {"\"name\":\"f\"",
     "{\\\"city\\\":\\\"Bern\\\",\\\"at\\\":[{\\\"n\\\":1.50,\\\"b\\\":true},null]}", "\"index\":1",
     "\"name\":\"g\""},
    "\"index\":2",
    0};

static void test_responses(void **state)
{
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        response_check(&cases[i]);
    }
    response_check(&fragments);
}

/* Compares the offset index with a linear count. */
static void test_offset_index(void **state)
{
    static const char *const letters[] = {"a", "\xc3\xbc", "\xe2\x82\xac", "\xf0\x9f\x98\x80"};
    unsigned seed = 5;
    struct arena a;
    struct buf b;
    struct offset_index r;

    (void)state;
    arena_init(&a, NULL);
    buf_init(&b, 1u << 20);
    for (size_t n = 0; n < 2000; n++) {
        seed = seed * 1103515245u + 12345u;
        buf_add_str(&b, letters[(seed >> 16) % 4]);
    }
    citation_index_init(&r, &a, buf_slice(&b));
    for (size_t at = 0, chars = 0; at < b.n; at++) {
        bool first = ((unsigned char)b.p[at] & 0xc0) != 0x80;
        if (first) {
            assert_int_equal(citation_chars_at(&r, (int64_t)at), chars);
            assert_int_equal(citation_bytes_at(&r, (int64_t)chars), at);
            chars++;
        }
    }
    assert_int_equal(citation_chars_at(&r, 1 << 30), 2000);
    assert_int_equal(citation_bytes_at(&r, 1 << 30), b.n);
    assert_int_equal(citation_bytes_at(&r, -1), 0);
    buf_deinit(&b);
    arena_deinit(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_responses),
                                       cmocka_unit_test(test_offset_index)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
