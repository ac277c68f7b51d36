/* Requests whose model stands in the path: what is read of them in any pieces, and the one bound
 * that is spliced in. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/check.h"
#include "node/llm/dialect/dialect.h"

#define TURNS "\"contents\":[{\"parts\":[{\"text\":\"hi\"}]}]"

struct path_case {
    const char *body;
    int64_t max_output;  /* That is read; -1 none. */
    const char *bounded; /* What the provider gets with a bound of 7. */
};

static const struct path_case cases[] = {
    {"{" TURNS "}", -1, "{\"generationConfig\":{\"maxOutputTokens\":7}," TURNS "}"},
    {"{ " TURNS ", \"generationConfig\" : { } }", -1,
     "{ " TURNS ", \"generationConfig\" : {\"maxOutputTokens\":7 } }"},
    {"{\"generationConfig\":{\"topP\":1.0}," TURNS "}", -1,
     "{\"generationConfig\":{\"maxOutputTokens\":7,\"topP\":1.0}," TURNS "}"},
    {"{\"generationConfig\":{\"topP\":1,\"maxOutputTokens\": 90 }," TURNS "}", 90,
     "{\"generationConfig\":{\"topP\":1,\"maxOutputTokens\": 7 }," TURNS "}"},
    {"{" TURNS ",\"generation_config\":{\"max_output_tokens\":\"90\"}}", 90,
     "{" TURNS ",\"generation_config\":{\"max_output_tokens\":7}}"},
    {"{\"generationConfig\":{\"maxOutputTokens\":7}," TURNS "}", 7,
     "{\"generationConfig\":{\"maxOutputTokens\":7}," TURNS "}"},
    {"{\"generationConfig\":null," TURNS "}", -1,
     "{\"generationConfig\":{\"maxOutputTokens\":7}," TURNS "}"},
};

static int scan(struct chat_scan *s, const char *body, size_t piece, const struct chat_facts **ret)
{
    size_t n = strlen(body);
    int rv = 0;

    assert_true(chat_scan_path(s, SLICE("a/b"), true));
    for (size_t at = 0; at < n && rv == 0; at += piece) {
        rv = chat_scan_feed(s, body + at, piece < n - at ? piece : n - at);
    }
    return rv == 0 ? chat_scan_end(s, ret) : rv;
}

static void check(const struct path_case *c, size_t piece)
{
    const struct chat_change change = {.model = SLICE("other"), .max_output = 7};
    struct chat_scan *s = chat_scan_new(DIALECT_GEMINI);
    const struct chat_facts *f;
    struct chunkq body, out;
    char text[512];
    size_t n;

    assert_int_equal(scan(s, c->body, piece, &f), 0);
    assert_string_equal(f->model, "a/b");
    assert_true(f->stream);
    assert_int_equal(f->max_output, c->max_output);
    chunkq_init(&body);
    chunkq_init(&out);
    chunkq_add_copy(&body, c->body, strlen(c->body));
    chat_rewrite(s, &change, &body, &out);
    n = chunkq_peek(&out, 0, text, sizeof text - 1);
    text[n] = 0;
    assert_string_equal(text, c->bounded);
    chunkq_deinit(&body);
    chunkq_deinit(&out);
    chat_scan_free(s);
}

static void test_read_and_bounded(void **state)
{
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        for (size_t piece = 1; piece <= strlen(cases[i].body); piece++) {
            check(&cases[i], piece);
        }
    }
}

static void test_refused(void **state)
{
    static const char *const bad[][2] = {
        {"{}", "`contents` must be an array"},
        {"{\"generationConfig\":{},\"generation_config\":{}," TURNS "}", "given only once"},
        {"{\"generationConfig\":null,\"generation_config\":{}," TURNS "}", "must be given once"},
        {"{\"cachedContent\":null,\"cached_content\":\"c\"," TURNS "}", "must be given once"},
        {"{\"generationConfig\":{\"maxOutputTokens\":null,\"max_output_tokens\":2}," TURNS "}",
         "`maxOutputTokens` must be given once"},
        {"{\"generationConfig\":{\"maxOutputTokens\":1,\"max_output_tokens\":2}," TURNS "}",
         "`maxOutputTokens` must be given once"},
        {"{\"generationConfig\":{\"maxOutputTokens\":-1}," TURNS "}", "must be a whole number"},
    };

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(bad); i++) {
        for (size_t piece = 1; piece < 90; piece += 8) {
            struct chat_scan *s = chat_scan_new(DIALECT_GEMINI);
            const struct chat_facts *f;
            assert_int_not_equal(scan(s, bad[i][0], piece, &f), 0);
            assert_non_null(strstr(chat_scan_error(s), bad[i][1]));
            chat_scan_free(s);
        }
    }
}

static void test_split_keeps_the_facts(void **state)
{
    struct chat_scan *s = chat_scan_new(DIALECT_GEMINI), *rest;
    const struct chat_facts *f, *next;

    (void)state;
    assert_int_equal(scan(s, cases[3].body, 5, &f), 0);
    rest = chat_scan_split(s);
    assert_true(chat_scan_is_split(s));
    assert_false(chat_scan_is_split(rest));
    chat_scan_reset(rest);
    assert_int_equal(scan(rest, cases[5].body, 5, &next), 0);
    assert_int_equal(next->max_output, 7);
    chat_scan_free(rest);
    assert_int_equal(f->max_output, 90);
    assert_string_equal(f->model, "a/b");
    chat_scan_free(s);
}

/* The padding makes the object too large to be captured. One scan is reused, as a worker's is. */
static void test_bedrock_thinking(void **state)
{
    static const struct {
        const char *member;
        int64_t thinking;
    } members[] = {{"\"thinking\":{\"type\":\"enabled\",\"budget_tokens\":2000}", 2000},
                   {"\"top_k\":5", 0},
                   {"\"reasoning_config\":{\"type\":\"enabled\",\"budget_tokens\":1024}", 1024},
                   {"\"reasoning_config\":\"high\"", 0},
                   {"\"thinking\":{\"budget_tokens\":3000}", 0}};
    struct chat_scan *s = chat_scan_new(DIALECT_BEDROCK);
    const struct chat_facts *f;
    char body[1024];

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(members); i++) {
        (void)snprintf(body, sizeof body,
                       "{\"additionalModelRequestFields\":{\"pad\":\"%600s\",%s},\"messages\":[],"
                       "\"inferenceConfig\":{\"maxTokens\":3000}}",
                       "", members[i].member);
        for (size_t piece = 1; piece <= strlen(body); piece++) {
            assert_int_equal(scan(s, body, piece, &f), 0);
            assert_int_equal(f->thinking, members[i].thinking);
            chat_scan_reset(s);
        }
    }
    chat_scan_free(s);
}

#define THINKS(member) "\"generationConfig\":{\"thinkingConfig\":{" member "}}"

static void test_hard_questions(void **state)
{
    static const struct {
        enum dialect dialect;
        bool is_hard;
        const char *member;
    } rows[] = {
        {DIALECT_OPENAI, true, "\"reasoning_effort\":\"high\""},
        {DIALECT_OPENAI, true, "\"reasoning_effort\":\"xhigh\""},
        {DIALECT_OPENAI, false, "\"reasoning_effort\":\"medium\""},
        {DIALECT_OPENAI, false, "\"reasoning_effort\":{}"},
        {DIALECT_OPENAI, true, "\"reasoning\":{\"max_tokens\":20000}"},
        {DIALECT_RESPONSES, true, "\"reasoning\":{\"summary\":\"auto\",\"effort\":\"high\"}"},
        {DIALECT_RESPONSES, false, "\"reasoning\":{\"effort\":\"low\"}"},
        {DIALECT_ANTHROPIC, true, "\"max_tokens\":9,\"output_config\":{\"effort\":\"max\"}"},
        {DIALECT_ANTHROPIC, true, "\"max_tokens\":9,\"thinking\":{\"budget_tokens\":8193}"},
        {DIALECT_ANTHROPIC, false, "\"max_tokens\":9,\"thinking\":{\"budget_tokens\":8192}"},
        {DIALECT_GEMINI, true, THINKS("\"thinkingLevel\":\"HIGH\"")},
        {DIALECT_GEMINI, true, THINKS("\"thinking_budget\":24576")},
        {DIALECT_GEMINI, false, THINKS("\"thinkingBudget\":-1")}};
    const struct chat_facts *f;
    char body[256];

    (void)state;
    for (size_t i = 0; i < countof(rows); i++) {
        struct chat_scan *s = chat_scan_new(rows[i].dialect);
        const int n = snprintf(body, sizeof body,
                               "{\"model\":\"m\",\"messages\":[],\"input\":[],\"contents\":[],%s}",
                               rows[i].member);

        assert_true(rows[i].dialect != DIALECT_GEMINI || chat_scan_path(s, SLICE("m"), false));
        assert_int_equal(chat_scan_feed(s, body, (size_t)n), 0);
        assert_int_equal(chat_scan_end(s, &f), 0);
        if (f->is_hard != rows[i].is_hard) {
            fail_msg("%s", body);
        }
        chat_scan_free(s);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_read_and_bounded),      cmocka_unit_test(test_refused),
        cmocka_unit_test(test_bedrock_thinking),      cmocka_unit_test(test_hard_questions),
        cmocka_unit_test(test_split_keeps_the_facts),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
