/* A request and a span of one prompt have the same hash, or at least none that contradicts. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/check.h"
#include "base/keys/prompt_hash.h"
#include "node/endpoints/observability/span_prompt.h"
#include "node/llm/dialect/dialect.h"
#include "node/pipeline/request/record/last_prompt.h"

static const uint8_t key[SIP_KEY_BYTES] = {1, 2, 3};

/* In @form, ' stands for a quote and $ for @text. */
static struct slice fill(struct buf *out, const char *form, struct slice text)
{
    buf_init(out, SIZE_MAX);
    for (const char *p = form; *p != 0; p++) {
        buf_add_slice(out, *p == '$' ? text : *p == '\'' ? SLICE("\"") : slice_of(p, 1));
    }
    return buf_slice(out);
}

static uint64_t of_request(enum dialect d, const char *form, struct slice text)
{
    struct chat_scan *scan = chat_scan_new(d);
    const struct chat_facts *facts;
    struct body whole;
    struct chunkq q;
    struct buf json;
    uint64_t hash;

    (void)fill(&json, form, text);
    chunkq_init(&q);
    chunkq_add_copy(&q, json.p, json.n);
    assert_true(d != DIALECT_GEMINI || chat_scan_path(scan, SLICE("m"), false));
    assert_int_equal(chat_scan_feed_all(scan, &q), 0);
    assert_int_equal(chat_scan_end(scan, &facts), 0);
    whole = chat_body(scan, &q);
    hash = last_prompt_hash(key, SLICE("t"), &whole);
    chat_scan_free(scan);
    chunkq_deinit(&q);
    buf_deinit(&json);
    return hash;
}

static uint64_t of_span(const char *form, struct slice text)
{
    struct buf json;
    const struct row r = {
        .kind = ROW_GENERATION, .team = SLICE("t"), .input = fill(&json, form, text)};
    const uint64_t hash = span_prompt_hash(key, &r);

    buf_deinit(&json);
    return hash;
}

static const struct {
    enum dialect dialect;
    const char *form;
} requests[] = {{DIALECT_OPENAI, "{'model':'m','messages':[{'role':'user','content':'$'}]}"},
                {DIALECT_OPENAI, "{'messages': [{'role': 'user', 'content': '$'}], 'model': 'm'}"},
                {DIALECT_OPENAI, "{'model':'m','messages':[ {'content':'$','role':'user'} ]}"},
                {DIALECT_OPENAI,
                 "{'model':'m','messages':[{'role':'user','content':'$'},"
                 "{'content':'On it.','role':'assistant'},{'role':'tool','content':'7'}]}"},
                {DIALECT_ANTHROPIC, "{'model':'m','messages':[{'role':'user','content':["
                                    "{'type':'text','text':'$'}]},{'role':'user','content':["
                                    "{'type':'tool_result','tool_use_id':'1','content':'7'}]}]}"},
                {DIALECT_RESPONSES, "{'model':'m','input':'$'}"},
                {DIALECT_GEMINI, "{'contents':[{'role':'user','parts':[{'text':'$'}]}]}"}};
static const char *const spans[] = {
    "[{'role':'user','content':'Earlier'},{'role':'user','content':'$'}]",
    "[{'role':'user','parts':[{'type':'text','content':'$'}]}]",
    "{'messages':[[{'type':'human','data':{'content':'$'}}]]}", "{'args':['$'],'kwargs':{}}",
    "'$'"};

static void test_every_form_and_spelling_agrees(void **state)
{
    static const char *const spellings[][2] = {{"a", "a"},
                                               {"word ", "word "},
                                               {"\\n", "\\u000a"},
                                               {"\\\\", "\\\\"},
                                               {"\\\"", "\\u0022"},
                                               {"u", "\\u0075"},
                                               {"\xc3\xa9", "\\u00e9"},
                                               {"\xf0\x9f\x98\x80", "\\ud83d\\ude00"}};

    (void)state;
    for (uint64_t seed = 1; seed <= 600; seed++) {
        const uint64_t kinds = 1 + seed % ARRAY_LEN(spellings);
        struct buf sent, traced;
        uint64_t x = seed;

        buf_init(&sent, SIZE_MAX);
        buf_init(&traced, SIZE_MAX);
        for (uint64_t n = seed; n > 0; n--) {
            x = slice_hash(SLICE("next"), x);
            buf_add_str(&sent, spellings[x % kinds][x >> 32 & 1]);
            buf_add_str(&traced, spellings[x % kinds][x >> 33 & 1]);
        }
        for (size_t i = 0; i < ARRAY_LEN(requests); i++) {
            if (!prompt_hash_agrees(
                    of_request(requests[i].dialect, requests[i].form, buf_slice(&sent)),
                    of_span(spans[(seed + i) % ARRAY_LEN(spans)], buf_slice(&traced)))) {
                fail_msg("seed %u, request %zu", (unsigned)seed, i);
            }
        }
        buf_deinit(&sent);
        buf_deinit(&traced);
    }
}

static void test_an_altered_prompt_is_no_evidence(void **state)
{
    const struct slice text = SLICE("Write to ann@example.com that the results of her blood test "
                                    "have arrived, and that she should call us.");
    const uint64_t sent = of_request(DIALECT_OPENAI, requests[0].form, text);
    const uint64_t altered[] = {of_span(spans[0], slice_of(text.p, 80)),
                                of_span(spans[0], SLICE("Write to <EMAIL> that")),
                                of_span(spans[0], SLICE("Write to...")),
                                of_span("[{'role':'user','content':'Earlier'},{'ro", text),
                                of_span("__REDACTED__", text),
                                of_span("blood test", text)};

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(altered); i++) {
        assert_false(prompt_hash_agrees(sent, altered[i]) || prompt_hash_differs(sent, altered[i]));
    }
    assert_true(prompt_hash_differs(sent, of_span(spans[0], SLICE("Write to Bob"))));
    assert_true(prompt_hash_differs(sent, prompt_hash(key, SLICE("other"), text, text)));
    assert_true(prompt_hash_differs(
        sent, prompt_hash((uint8_t[SIP_KEY_BYTES]){9}, SLICE("t"), text, text)));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_every_form_and_spelling_agrees),
        cmocka_unit_test(test_an_altered_prompt_is_no_evidence),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
