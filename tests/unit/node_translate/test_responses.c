/* Tests translation of the Responses API in both directions, including reasoning that is sent back
 * on the next turn. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "base/check.h"
#include "base/json.h"
#include "node/llm/translate/translate.h"

#define R(input)   "{\"model\":\"x\",\"input\":[" input "]}"
#define RF(fields) "{\"model\":\"x\",\"input\":\"hi\"," fields "}"
#define HI         "{\"role\":\"user\",\"content\":\"hi\"}"
#define CALL(id, args)                                                                             \
    "{\"type\":\"function_call\",\"call_id\":\"" id "\",\"name\":\"f\",\"arguments\":\"" args "\"" \
    "}"
#define DONE(id) "{\"type\":\"function_call_output\",\"call_id\":\"" id "\",\"output\":\"ok\"}"
#define REASONING(signature)                                                                    \
    "{\"type\":\"reasoning\",\"id\":\"rs_1\",\"summary\":[{\"type\":\"summary_text\",\"text\":" \
    "\"hm\"}],\"encrypted_content\":\"" signature "\"}"
#define CLOSED "{\"type\":\"object\",\"properties\":{},\"additionalProperties\":false}"
#define SCHEMA "{\"type\":\"object\"}"

static const struct request_case {
    const char *what;
    enum dialect from, to;
    const char *body;
    const char *path; /* A path into the translated request, such as "messages.0.content". */
    const char *json; /* The JSON expected there, or NULL if it must be absent. */
} request_cases[] = {
    {"a text", DIALECT_RESPONSES, DIALECT_OPENAI, RF("\"instructions\":\"brief\""), "messages",
     "[{\"role\":\"system\",\"content\":\"brief\"}," HI "]"},
    {"parallel calls form one message", DIALECT_RESPONSES, DIALECT_OPENAI,
     R(HI "," CALL("a", "{}") "," CALL("b", "{}") "," DONE("a") "," DONE("b")),
     "messages.1.tool_calls.1.id", "\"b\""},
    {"a truncated call can have a result", DIALECT_RESPONSES, DIALECT_ANTHROPIC,
     R(HI "," CALL("a", "{\\\"n") "," DONE("a")), "messages.1.content.0.input",
     "{\"_raw\":\"{\\\"n\"}"},
    {"results of parts", DIALECT_RESPONSES, DIALECT_ANTHROPIC,
     R(HI "," CALL("a", "{}") ",{\"type\":\"function_call_output\",\"call_id\":\"a\",\"output\":[{"
                              "\"type\":\"input_image\",\"image_url\":\"https://h/a.png\"}]}"),
     "messages.2.content.0.content.0.source.url", "\"https://h/a.png\""},
    {"a file", DIALECT_RESPONSES, DIALECT_OPENAI,
     R("{\"role\":\"user\",\"content\":[{\"type\":\"input_file\",\"filename\":\"a.pdf\","
       "\"file_data\":\"data:application/pdf;base64,JVBERg==\"}]}"),
     "messages.0.content.0.file",
     "{\"filename\":\"a.pdf\",\"file_data\":\"data:application/pdf;base64,JVBERg==\"}"},
    {"structured output", DIALECT_RESPONSES, DIALECT_OPENAI,
     RF("\"text\":{\"format\":{\"type\":\"json_schema\",\"name\":\"n\",\"strict\":true,"
        "\"schema\":" CLOSED "}}"),
     "response_format",
     "{\"type\":\"json_schema\",\"json_schema\":{\"name\":\"n\",\"schema\":" CLOSED
     ",\"strict\":true}}"},
    {"effort", DIALECT_RESPONSES, DIALECT_OPENAI, RF("\"reasoning\":{\"effort\":\"low\"}"),
     "reasoning_effort", "\"low\""},
    {"a tool by its name", DIALECT_RESPONSES, DIALECT_ANTHROPIC,
     RF("\"tools\":[{\"type\":\"function\",\"name\":\"f\",\"parameters\":" SCHEMA
        "}],\"tool_choice\":{\"type\":\"function\",\"name\":\"f\"}"),
     "tool_choice", "{\"type\":\"tool\",\"name\":\"f\"}"},
    {"a tool of plain text is a function", DIALECT_RESPONSES, DIALECT_OPENAI,
     RF("\"tools\":[{\"type\":\"custom\",\"name\":\"g\"}]"), "tools.0.function.parameters.required",
     "[\"input\"]"},
    {"and so is its call", DIALECT_RESPONSES, DIALECT_OPENAI,
     R(HI ",{\"type\":\"custom_tool_call\",\"call_id\":\"a\",\"name\":\"g\",\"input\":\"x y\"},"
          "{\"type\":\"custom_tool_call_output\",\"call_id\":\"a\",\"output\":\"ok\"}"),
     "messages.1.tool_calls.0.function",
     "{\"name\":\"g\",\"arguments\":\"{\\\"input\\\":\\\"x y\\\"}\"}"},
    {"a group's tools have its name", DIALECT_RESPONSES, DIALECT_OPENAI,
     "{\"input\":[" HI
     ",{\"type\":\"function_call\",\"call_id\":\"a\",\"namespace\":\"mcp\",\"name\":"
     "\"f\",\"arguments\":\"{}\"}," DONE(
         "a") "],\"tools\":[{\"type\":\"namespace\",\"name\":\"mcp\","
              "\"tools\":[{\"type\":\"function\",\"name\":\"f\"}]}]}",
     "tools.0.function.name", "\"mcp__f\""},
    {"reasoning returns to its vendor", DIALECT_RESPONSES, DIALECT_ANTHROPIC,
     R(HI "," REASONING("quorate-anthropic:sig") "," CALL("a", "{}") "," DONE("a")),
     "messages.1.content.0", "{\"type\":\"thinking\",\"thinking\":\"hm\",\"signature\":\"sig\"}"},
    {"redacted reasoning returns to its vendor", DIALECT_RESPONSES, DIALECT_ANTHROPIC,
     R(HI ",{\"type\":\"reasoning\",\"summary\":[],\"encrypted_content\":"
          "\"quorate-anthropic-hidden:sig\"}," CALL("a", "{}") "," DONE("a")),
     "messages.1.content.0", "{\"type\":\"redacted_thinking\",\"data\":\"sig\"}"},
    {"reasoning is hidden from other vendors", DIALECT_RESPONSES, DIALECT_ANTHROPIC,
     R(HI "," REASONING("gAAA") "," CALL("a", "{}") "," DONE("a")), "messages.1.content.0.type",
     "\"tool_use\""},
    {"Google's signature of a call", DIALECT_RESPONSES, DIALECT_OPENAI,
     R(HI "," CALL("a", "{}") ",{\"type\":\"reasoning\",\"summary\":[],\"encrypted_content\":"
                              "\"quorate-google-call:sig\"}," DONE("a")),
     "messages.1.tool_calls.0.extra_content.google.thought_signature", "\"sig\""},
    {"a call and its result", DIALECT_OPENAI, DIALECT_RESPONSES,
     "{\"messages\":[" HI ",{\"role\":\"assistant\",\"content\":\"so\",\"tool_calls\":[{\"id\":"
     "\"a\",\"function\":{\"name\":\"f\",\"arguments\":\"{}\"}}]},{\"role\":\"tool\","
     "\"tool_call_id\":\"a\",\"content\":\"ok\"}]}",
     "input.2", CALL("a", "{}")},
    {"storage is disabled", DIALECT_ANTHROPIC, DIALECT_RESPONSES,
     "{\"max_tokens\":9,\"messages\":[" HI "]}", "store", "false"},
};

static yyjson_val *at_path(yyjson_val *v, const char *path)
{
    struct slice rest = slice_str(path), key;

    while (v != NULL && rest.n > 0) {
        uint64_t i;
        if (scan_token(&rest, '.', 200, &key) != 0) {
            key = rest;
            rest = SLICE("");
        }
        v = scan_u64(key, 1000, &i) == 0 ? yyjson_arr_get(v, i) : yyjson_obj_getn(v, key.p, key.n);
    }
    return v;
}

static void test_requests(void **state)
{
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(request_cases); i++) {
        const struct request_case *c = &request_cases[i];
        const struct translate_target to = {
            .dialect = c->to, .model = SLICE("claude-sonnet-4-5"), .max_output = 1000};
        struct translate_error err = {0};
        struct translate *t;
        yyjson_doc *doc;
        struct arena a;
        struct buf out;
        char *text;
        arena_init(&a, NULL);
        buf_init(&out, 1u << 20);
        t = translate_request(&a, c->from, slice_str(c->body), &to, &out, &err);
        if (t == NULL) {
            fail_msg("%s: %s", c->what, err.text.text);
        }
        assert_int_equal(json_parse_raw_numbers(buf_slice(&out), &doc, NULL), 0);
        text = yyjson_val_write(at_path(yyjson_doc_get_root(doc), c->path), 0, NULL);
        if ((text == NULL) != (c->json == NULL) || (text != NULL && strcmp(text, c->json) != 0)) {
            fail_msg("%s: %s is %s", c->what, c->path, text != NULL ? text : "not there");
        }
        free(text);
        yyjson_doc_free(doc);
        translate_free(t);
        buf_deinit(&out);
        arena_deinit(&a);
    }
}

static void test_refusals(void **state)
{
    static const struct {
        const char *body, *param;
        bool unsupported; /* A native provider would accept the request. */
    } cases[] = {
        {RF("\"previous_response_id\":\"resp_1\""), "previous_response_id", true},
        {RF("\"conversation\":{\"id\":\"conv_1\"}"), "conversation", true},
        {RF("\"prompt\":{\"id\":\"pmpt_1\"}"), "prompt", true},
        {RF("\"background\":true"), "background", true},
        {RF("\"tools\":[{\"type\":\"code_interpreter\"}]"), "tools[0]", true},
        {R(HI ",{\"type\":\"item_reference\",\"id\":\"rs_1\"}"), "input[1]", true},
        {R(HI ",{\"type\":\"mcp_call\"}"), "input[1]", true},
        {R("{\"role\":\"user\",\"content\":[{\"type\":\"input_image\",\"file_id\":\"f\"}]}"),
         "input[0].content[0]", true},
        {R("{\"role\":\"user\",\"content\":7}"), "input[0].content", false},
        {R("{\"role\":\"nobody\",\"content\":\"hi\"}"), "input[0].role", false},
        {R("7"), "input[0]", false},
        {"{\"model\":\"x\"}", "input", false},
    };
    const struct translate_target to = {.dialect = DIALECT_ANTHROPIC, .model = SLICE("m")};

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct translate_error err = {0};
        struct arena a;
        struct buf out;
        arena_init(&a, NULL);
        buf_init(&out, 1u << 20);
        assert_null(
            translate_request(&a, DIALECT_RESPONSES, slice_str(cases[i].body), &to, &out, &err));
        assert_non_null(err.param);
        assert_string_equal(err.param, cases[i].param);
        assert_int_equal(err.unsupported, cases[i].unsupported);
        buf_deinit(&out);
        arena_deinit(&a);
    }
}

/* --- responses --- */

struct response_case {
    const char *what;
    enum dialect client, provider;
    bool stream;
    const char *input;
    const char *expected[17]; /* The client's response must contain these, in order. */
};

static void take_all(struct buf *out, struct chunkq *q)
{
    for (const struct chunk *k = q->first; k != NULL; k = k->next) {
        buf_add(out, k->p, k->n);
    }
    chunkq_deinit(q);
}

#define GROUP                                                                                \
    "\"tools\":[{\"type\":\"namespace\",\"name\":\"mcp\",\"tools\":[{\"type\":\"function\"," \
    "\"name\":\"f\"}]}]"

/* Feeds the response @piece bytes at a time and appends the translation to @out. */
static void translate_response(const struct response_case *c, size_t piece, struct buf *out)
{
    const struct translate_target to = {.dialect = c->provider, .model = SLICE("m")};
    struct slice rest = slice_str(c->input);
    struct chat_answer *answer = chat_answer_new(c->provider);
    const char *fields =
        c->client == DIALECT_RESPONSES ? GROUP ",\"input\"" : "\"max_tokens\":9,\"messages\"";
    struct translate_error err = {0};
    struct chunkq in, translated;
    struct translate *t;
    struct buf request;
    struct arena a;

    arena_init(&a, NULL);
    buf_init(&request, 1u << 20);
    t = translate_request(&a, c->client,
                          slice_str(arena_printf(&a, "{\"model\":\"x\",\"stream\":%s,%s:[" HI "]}",
                                                 c->stream ? "true" : "false", fields)),
                          &to, &request, &err);
    assert_non_null(t);
    chat_answer_begin(answer, c->stream, false, 1);
    translate_begin_response(t, "1", chat_answer_usage(answer), 1700000000);
    chunkq_init(&in);
    chunkq_init(&translated);
    while (rest.n > 0) {
        size_t n = rest.n < piece ? rest.n : piece;
        struct block *b = block_new(n);
        memcpy(b->data, rest.p, n);
        rest = slice_of(rest.p + n, rest.n - n);
        assert_int_equal(chat_answer_feed(answer, b, b->data, n, &in), 0);
        assert_int_equal(c->stream ? translate_feed(t, &in, &translated) : 0, 0);
        block_unref(b);
    }
    assert_int_equal(chat_answer_end(answer, &in), 0);
    if (c->stream) {
        assert_int_equal(translate_feed(t, &in, &translated), 0);
        assert_int_equal(translate_end(t, &translated), 0);
    } else {
        assert_int_equal(translate_document(t, &in), 0);
        chunkq_move(&translated, &in);
    }
    take_all(out, &translated);
    chunkq_deinit(&in);
    translate_free(t);
    chat_answer_free(answer);
    buf_deinit(&request);
    arena_deinit(&a);
}

#define CHUNK(delta, end)                                                                         \
    "data: {\"model\":\"m\",\"choices\":[{\"index\":0,\"delta\":" delta ",\"finish_reason\":" end \
    "}]}\n\n"
#define EVENT(type, rest) "event: " type "\ndata: {\"type\":\"" type "\"" rest "}\n\n"
#define BLOCK(kind, rest) \
    EVENT("content_block_start", ",\"index\":0,\"content_block\":{\"type\":\"" kind "\"" rest "}")
#define DELTA(d) EVENT("content_block_delta", ",\"index\":0,\"delta\":" d)
#define ENDS(reason)                                                                 \
    EVENT("content_block_stop", ",\"index\":0")                                      \
    EVENT("message_delta", ",\"delta\":{\"stop_reason\":\"" reason "\"},\"usage\":{" \
                           "\"output_tokens\":5}")                                   \
    EVENT("message_stop", "")
#define ITEM(when, at, item) \
    EVENT("response.output_item." when, ",\"output_index\":" at ",\"item\":" item)
#define USED "\"usage\":{\"input_tokens\":9,\"output_tokens\":5,\"total_tokens\":14}"

static const struct response_case response_cases[] = {
    {"text, then a call",
     DIALECT_RESPONSES,
     DIALECT_OPENAI,
     true,
     CHUNK("{\"content\":\"Gr\\u00fc\"}", "null") CHUNK("{\"content\":\"zi\"}", "null")
         CHUNK("{\"tool_calls\":[{\"index\":0,\"id\":\"a\",\"function\":{\"name\":\"f\","
               "\"arguments\":\"{}\"}}]}",
               "null") CHUNK("{}", "\"tool_calls\"") "data: [DONE]\n\n",
     {"event: response.created\ndata: {\"type\":\"response.created\",\"sequence_number\":0",
      "response.in_progress", "response.output_item.added", "\"output_index\":0",
      "response.content_part.added", "\"delta\":\"Grü\"",
      "response.output_text.done\",\"sequence_number\":6,\"item_id\":\"msg_1_0\"",
      "\"output_index\":0,\"content_index\":0,\"text\":\"Grüzi\"", "response.content_part.done",
      "response.output_item.done",
      "\"item\":{\"id\":\"fc_1_1\",\"type\":\"function_call\",\"status\":\"in_progress\"",
      "response.function_call_arguments.delta", "response.function_call_arguments.done",
      "\"status\":\"completed\",\"call_id\":\"a\",\"name\":\"f\",\"arguments\":\"{}\"",
      "event: response.completed", "\"text\":\"Grüzi\"", "\"arguments\":\"{}\""}},
    {"reasoning with a signature",
     DIALECT_RESPONSES,
     DIALECT_ANTHROPIC,
     true,
     EVENT("message_start", ",\"message\":{\"usage\":{\"input_tokens\":9}}") BLOCK("thinking", "")
         DELTA("{\"type\":\"thinking_delta\",\"thinking\":\"hm\"}")
             DELTA("{\"type\":\"signature_delta\",\"signature\":\"sig\"}")
                 EVENT("content_block_stop", ",\"index\":0") BLOCK("text", "")
                     DELTA("{\"type\":\"text_delta\",\"text\":\"so\"}") ENDS("end_turn"),
     {"response.reasoning_summary_part.added", "response.reasoning_summary_text.delta",
      "response.reasoning_summary_text.done", "response.reasoning_summary_part.done",
      "\"summary\":[{\"type\":\"summary_text\",\"text\":\"hm\"}]",
      "\"encrypted_content\":\"quorate-anthropic:sig\"", "event: response.completed",
      "\"input_tokens\":9", "\"total_tokens\":14"}},
    {"a call that was cut",
     DIALECT_RESPONSES,
     DIALECT_ANTHROPIC,
     true,
     EVENT("message_start", ",\"message\":{\"usage\":{\"input_tokens\":9}}")
         BLOCK("tool_use", ",\"id\":\"t\",\"name\":\"f\"") DELTA(
             "{\"type\":\"input_json_delta\",\"partial_json\":\"{\\\"n\"}") ENDS("max_tokens"),
     {"response.output_item.done", "\"status\":\"incomplete\"", "event: response.incomplete",
      "{\"reason\":\"max_output_tokens\"}"}},
    {"Google's signature of a call",
     DIALECT_RESPONSES,
     DIALECT_OPENAI,
     false,
     "{\"choices\":[{\"index\":0,\"message\":{\"tool_calls\":[{\"id\":\"a\",\"function\":{\"name\":"
     "\"f\",\"arguments\":\"{}\"},\"extra_content\":{\"google\":{\"thought_signature\":\"sig\"}}}]}"
     ",\"finish_reason\":\"tool_calls\"}]}",
     {"\"status\":\"completed\"", GROUP, "\"type\":\"function_call\"",
      "\"encrypted_content\":\"quorate-google-call:sig\""}},
    {"a tool of a group",
     DIALECT_RESPONSES,
     DIALECT_OPENAI,
     false,
     "{\"choices\":[{\"message\":{\"tool_calls\":[{\"id\":\"a\",\"function\":{\"name\":\"mcp__f\","
     "\"arguments\":\"{}\"}}]},\"finish_reason\":\"tool_calls\"}]}",
     {"\"name\":\"f\",\"namespace\":\"mcp\",\"arguments\":\"{}\""}},
    {"an error in the middle",
     DIALECT_RESPONSES,
     DIALECT_ANTHROPIC,
     true,
     EVENT("message_start", ",\"message\":{}") BLOCK("text", "")
         DELTA("{\"type\":\"text_delta\",\"text\":\"so\"}")
             EVENT("error", ",\"error\":{\"type\":\"overloaded_error\",\"message\":\"busy\"}"),
     {"\"delta\":\"so\"", "event: error\ndata: {\"type\":\"error\",\"sequence_number\":5",
      "failed: busy", "event: response.failed", "\"sequence_number\":6", "\"status\":\"failed\""}},
    {"reasoning, text and calls, one without argument deltas",
     DIALECT_OPENAI,
     DIALECT_RESPONSES,
     true,
     EVENT("response.created", ",\"response\":{\"model\":\"gpt\",\"usage\":null}")
         ITEM("added", "0", "{\"type\":\"reasoning\",\"summary\":[]}")
             EVENT("response.reasoning_summary_text.delta", ",\"output_index\":0,\"delta\":\"hm\"")
                 ITEM("done", "0", "{\"type\":\"reasoning\",\"encrypted_content\":\"gAAA\"}")
                     EVENT("response.output_text.delta",
                           ",\"output_index\":1,\"content_index\":0,\"delta\":\"so\"")
                         ITEM("added", "2", CALL("a", ""))
                             EVENT("response.function_call_arguments.delta",
                                   ",\"output_index\":2,\"delta\":\"{\\\"n\\\":1}\"")
                                 EVENT("response.function_call_arguments.done",
                                       ",\"output_index\":2,\"arguments\":\"{\\\"n\\\":1}\"")
                                     ITEM("done", "2", CALL("a", "{\\\"n\\\":1}"))
                                         ITEM("added", "3", CALL("b", ""))
                                             ITEM("done", "3", CALL("b", "{\\\"m\\\":2}")) EVENT(
                                                 "response.completed", ",\"response\":{" USED "}"),
     {"\"reasoning_content\":\"hm\"", "\"signature\":\"gAAA\"", "\"content\":\"so\"",
      "\"id\":\"a\"", "{\\\"n\\\":1}", "\"id\":\"b\"", "{\\\"m\\\":2}",
      "\"finish_reason\":\"tool_calls\"", "[DONE]"}},
    {"a whole response",
     DIALECT_ANTHROPIC,
     DIALECT_RESPONSES,
     false,
     "{\"object\":\"response\",\"error\":null,\"incomplete_details\":{\"reason\":"
     "\"max_output_tokens\"},\"output\":[{\"type\":\"message\",\"content\":[{\"type\":"
     "\"output_text\",\"text\":\"so\"}]}]," USED "}",
     {"\"text\":\"so\"", "\"stop_reason\":\"max_tokens\"", "\"output_tokens\":5"}},
};

static void test_responses(void **state)
{
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(response_cases); i++) {
        const struct response_case *c = &response_cases[i];
        size_t n = strlen(c->input);
        struct buf whole, cut;
        struct slice rest;
        buf_init(&whole, 1u << 20);
        buf_init(&cut, 1u << 20);
        translate_response(c, n, &whole);
        rest = buf_slice(&whole);
        for (size_t k = 0; k < ARRAY_LEN(c->expected) && c->expected[k] != NULL; k++) {
            size_t at = slice_search(rest, slice_str(c->expected[k]));
            if (at == rest.n) {
                fail_msg("%s: %s is not in %.*s", c->what, c->expected[k],
                         SLICE_FMT(buf_slice(&whole)));
            }
            rest = slice_of(rest.p + at, rest.n - at);
        }
        for (size_t piece = 1; piece < n; piece++) {
            buf_clear(&cut);
            translate_response(c, piece, &cut);
            assert_true(slice_eq(buf_slice(&cut), buf_slice(&whole)));
        }
        buf_deinit(&whole);
        buf_deinit(&cut);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_requests),
        cmocka_unit_test(test_refusals),
        cmocka_unit_test(test_responses),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
