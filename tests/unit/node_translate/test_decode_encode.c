/* Tests response translation between OpenAI and Anthropic, for every chunk size. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "base/check.h"
#include "node/llm/translate/translate.h"

struct response_case {
    const char *what;
    enum dialect client, provider;
    bool stream;
    const char *input;
    const char *expected[9]; /* The client's response must contain these, in order. */
    int rv;
};

/* Feeds the response @piece bytes at a time and appends the translation to @out. */
static int translate_response(const struct response_case *c, size_t piece, struct buf *out)
{
    const struct translate_target to = {.dialect = c->provider,
                                        .model = SLICE("claude-3-7-sonnet")};
    struct slice rest = slice_str(c->input);
    struct chat_answer *answer = chat_answer_new(c->provider);
    struct translate_error err = {0};
    struct chunkq in, translated;
    struct translate *t;
    struct arena a;
    struct buf request;
    int rv = 0;

    arena_init(&a, NULL);
    buf_init(&request, 1u << 20);
    t = translate_request(
        &a, c->client,
        slice_str(arena_printf(&a,
                               "{\"model\":\"x\",\"max_tokens\":9,\"stream\":%s,"
                               "\"stream_options\":{\"include_usage\":true},\"messages\":"
                               "[{\"role\":\"user\",\"content\":\"hi\"}]}",
                               c->stream ? "true" : "false")),
        &to, &request, &err);
    assert_non_null(t);
    chat_answer_begin(answer, c->stream, false, 1);
    translate_begin_response(t, "req_1", chat_answer_usage(answer), 1700000000);
    chunkq_init(&in);
    chunkq_init(&translated);
    while (rest.n > 0 && rv == 0) {
        size_t n = rest.n < piece ? rest.n : piece;
        struct block *b = block_new(n);
        memcpy(b->data, rest.p, n);
        rest = slice_of(rest.p + n, rest.n - n);
        rv = chat_answer_feed(answer, b, b->data, n, &in);
        rv = rv == 0 && c->stream ? translate_feed(t, &in, &translated) : rv;
        block_unref(b);
    }
    rv = rv == 0 ? chat_answer_end(answer, &in) : rv;
    if (rv == 0 && c->stream) {
        rv = translate_feed(t, &in, &translated);
        rv = rv == 0 ? translate_end(t, &translated) : rv;
    } else if (rv == 0) {
        rv = translate_document(t, &in);
        chunkq_move(&translated, &in);
    }
    for (const struct chunk *k = translated.first; k != NULL; k = k->next) {
        buf_add(out, k->p, k->n);
    }
    chunkq_deinit(&in);
    chunkq_deinit(&translated);
    translate_free(t);
    chat_answer_free(answer);
    buf_deinit(&request);
    arena_deinit(&a);
    return rv;
}

#define CHUNK(delta, end)                                                                   \
    "data: {\"id\":\"c\",\"object\":\"chat.completion.chunk\",\"model\":\"m\",\"choices\":" \
    "[{\"index\":0,\"delta\":" delta ",\"finish_reason\":" end "}]}\n\n"
#define EVENT(type, rest) "event: " type "\ndata: {\"type\":\"" type "\"" rest "}\n\n"
#define DELTA(i, d)       EVENT("content_block_delta", ",\"index\":" i ",\"delta\":" d)
#define USAGE                                                                        \
    "data: {\"choices\":[],\"usage\":{\"prompt_tokens\":10,\"completion_tokens\":4," \
    "\"total_tokens\":14,\"prompt_tokens_details\":{\"cached_tokens\":3}}}\n\n"      \
    "data: [DONE]\n\n"

static const struct response_case cases[] = {
    {"a tool that the provider runs",
     DIALECT_OPENAI,
     DIALECT_ANTHROPIC,
     true,
     "data: {\"type\":\"message_start\",\"message\":{\"model\":\"m\"}}\n\n"
     "data: {\"type\":\"content_block_delta\",\"index\":0,\"delta\":{\"type\":\"text_delta\","
     "\"text\":\"so\"}}\n\n"
     "data: {\"type\":\"content_block_start\",\"index\":1,\"content_block\":{\"type\":"
     "\"server_tool_use\",\"id\":\"s\",\"name\":\"web_search\",\"input\":{}}}\n\n"
     "data: {\"type\":\"content_block_delta\",\"index\":1,\"delta\":{\"type\":"
     "\"input_json_delta\",\"partial_json\":\"{}\"}}\n\n"
     "data: {\"type\":\"content_block_delta\",\"index\":2,\"delta\":{\"type\":\"text_delta\","
     "\"text\":\" it is\"}}\n\n"
     "data: {\"type\":\"message_delta\",\"delta\":{\"stop_reason\":\"end_turn\"},\"usage\":{"
     "\"output_tokens\":3}}\n\ndata: {\"type\":\"message_stop\"}\n\n",
     {"\"delta\":{\"content\":\"so\"},\"finish_reason\":null}],\"usage\":null}\n\ndata: {\"id\":\""
      "req_1\","
      "\"object\":\"chat.completion.chunk\",\"created\":1700000000,\"model\":\"m\",\"choices\":[{"
      "\"index\":0,\"delta\":{\"content\":\" it is\"}"},
     0},
    {"text, then two calls at once",
     DIALECT_ANTHROPIC,
     DIALECT_OPENAI,
     true,
     CHUNK("{\"role\":\"assistant\"}", "null") CHUNK("{\"content\":\"Gr\\u00fc\"}", "null")
         CHUNK("{\"content\":\"zi\",\"tool_calls\":[{\"index\":1,\"id\":\"a\",\"function\":{"
               "\"name\":\"f\",\"arguments\":\"{\\\"x\"}}]}",
               "null") CHUNK("{\"tool_calls\":[{\"index\":1,\"function\":{\"arguments\":"
                             "\"\\\":1}\"}},"
                             "{\"index\":2,\"id\":\"b\",\"function\":{\"name\":\"g\"}}]}",
                             "null") CHUNK("{}", "\"tool_calls\"") USAGE,
     {"message_start", "\"text\":\"Grü\"", "\"text\":\"zi\"", "\"id\":\"a\",\"name\":\"f\"",
      "\"id\":\"b\",\"name\":\"g\"", "\"partial_json\":\"{}\"", "\"stop_reason\":\"tool_use\"",
      "\"input_tokens\":7,\"cache_creation_input_tokens\":0,\"cache_read_input_tokens\":3",
      "\"output_tokens\":4"},
     0},
    {"reasoning with a signature, text, a call without arguments",
     DIALECT_OPENAI,
     DIALECT_ANTHROPIC,
     true,
     EVENT("message_start", ",\"message\":{\"model\":\"claude\",\"usage\":{\"input_tokens\":9}}")
         EVENT("content_block_start", ",\"index\":0,\"content_block\":{\"type\":\"thinking\","
                                      "\"thinking\":\"\",\"signature\":\"\"}")
             DELTA("0", "{\"type\":\"thinking_delta\",\"thinking\":\"hm\"}")
                 DELTA("0", "{\"type\":\"signature_delta\",\"signature\":\"sig\"}")
                     EVENT("content_block_stop", ",\"index\":0") EVENT("ping", "")
                         DELTA("1", "{\"type\":\"text_delta\",\"text\":\"so\"}")
                             EVENT("content_block_start",
                                   ",\"index\":2,\"content_block\":{\"type\":\"tool_use\",\"id\":"
                                   "\"t\",\"name\":\"f\",\"input\":{}}")
                                 EVENT("content_block_stop", ",\"index\":2")
                                     EVENT("message_delta",
                                           ",\"delta\":{\"stop_reason\":\"tool_use\"},\"usage\":"
                                           "{\"output_tokens\":5}") EVENT("message_stop", ""),
     {"\"role\":\"assistant\"", "\"reasoning_content\":\"hm\"", "\"signature\":\"sig\"",
      "\"content\":\"so\"", "\"arguments\":\"{}\"", "\"finish_reason\":\"tool_calls\"",
      "\"prompt_tokens\":9,\"completion_tokens\":5", "data: [DONE]"},
     0},
    {"redacted reasoning parts get separate indexes",
     DIALECT_OPENAI,
     DIALECT_ANTHROPIC,
     true,
     EVENT("message_start", ",\"message\":{\"model\":\"claude\"}")
         EVENT("content_block_start", ",\"index\":0,\"content_block\":{\"type\":"
                                      "\"redacted_thinking\",\"data\":\"one\"}")
             EVENT("content_block_stop", ",\"index\":0")
                 EVENT("content_block_start", ",\"index\":1,\"content_block\":{\"type\":"
                                              "\"redacted_thinking\",\"data\":\"two\"}")
                     EVENT("content_block_stop", ",\"index\":1")
                         DELTA("2", "{\"type\":\"text_delta\",\"text\":\"so\"}")
                             EVENT("message_delta", ",\"delta\":{\"stop_reason\":\"end_turn\"}")
                                 EVENT("message_stop", ""),
     {"\"data\":\"one\"", "\"index\":0}", "\"data\":\"two\"", "\"index\":1}", "\"content\":\"so\""},
     0},
    {"an error in the middle",
     DIALECT_OPENAI,
     DIALECT_ANTHROPIC,
     true,
     EVENT("message_start", ",\"message\":{\"model\":\"claude\"}")
         DELTA("0", "{\"type\":\"text_delta\",\"text\":\"so\"}")
             EVENT("error", ",\"error\":{\"type\":\"overloaded_error\",\"message\":\"busy\"}"),
     {"\"content\":\"so\"", "\"error\":{\"message\":\"The provider failed: busy\""},
     0},
    {"a whole message",
     DIALECT_OPENAI,
     DIALECT_ANTHROPIC,
     false,
     "{\"type\":\"message\",\"model\":\"claude\",\"content\":[{\"type\":\"text\",\"text\":\"a\"},"
     "{\"type\":\"tool_use\",\"id\":\"t\",\"name\":\"f\",\"input\":{\"n\":1.50}}],\"stop_reason\":"
     "\"tool_use\",\"usage\":{\"input_tokens\":1,\"output_tokens\":2}}",
     {"\"content\":\"a\"", "\"arguments\":\"{\\\"n\\\":1.50}\"", "\"finish_reason\":\"tool_calls\"",
      "\"total_tokens\":3"},
     0},
    {"a whole completion that was cut",
     DIALECT_ANTHROPIC,
     DIALECT_OPENAI,
     false,
     "{\"choices\":[{\"index\":0,\"message\":{\"content\":null,\"tool_calls\":[{\"id\":\"t\","
     "\"function\":{\"name\":\"f\",\"arguments\":\"{\\\"n\"}}]},\"finish_reason\":\"length\"}]}",
     {"\"input\":{\"_raw\":\"{\\\"n\"}", "\"stop_reason\":\"max_tokens\""},
     0},
    {"no message",
     DIALECT_OPENAI,
     DIALECT_ANTHROPIC,
     false,
     "{\"type\":\"message\",\"content\":\"text\"}",
     {NULL},
     Q_EPROTO},
};

static void test_responses(void **state)
{
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const struct response_case *c = &cases[i];
        size_t n = strlen(c->input);
        struct buf whole, cut;
        struct slice rest;
        buf_init(&whole, 1u << 20);
        buf_init(&cut, 1u << 20);
        assert_int_equal(translate_response(c, n, &whole), c->rv);
        rest = buf_slice(&whole);
        for (size_t k = 0; k < 9 && c->expected[k] != NULL; k++) {
            size_t at = slice_search(rest, slice_str(c->expected[k]));
            if (at == rest.n) {
                fail_msg("%s: %s is not in %.*s", c->what, c->expected[k],
                         SLICE_FMT(buf_slice(&whole)));
            }
            rest = slice_of(rest.p + at, rest.n - at);
        }
        for (size_t piece = 1; piece < n; piece++) {
            buf_clear(&cut);
            assert_int_equal(translate_response(c, piece, &cut), c->rv);
            assert_true(slice_eq(buf_slice(&cut), buf_slice(&whole)));
        }
        buf_deinit(&whole);
        buf_deinit(&cut);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_responses)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
