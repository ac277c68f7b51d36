/* What answers say of their usage, as recorded from providers and their relatives: the same tokens
 * in the same buckets whatever the dialect, and nothing told is forgotten. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/json.h"
#include "node/llm/dialect/dialect.h"
#include "node/llm/dialect/usage.h"

#define TOLD_MAX 4

struct usage_case {
    const char *what;
    enum dialect dialect;
    const char *told[TOLD_MAX]; /* `usage` of one event after the other. */
    uint64_t tokens[BUCKET_N_]; /* Over all passes. */
    uint64_t searches;
};

static void read_all(struct chat_usage *u, const struct usage_case *c)
{
    for (size_t i = 0; i < TOLD_MAX && c->told[i] != NULL; i++) {
        yyjson_doc *doc;
        assert_int_equal(json_parse_loose(slice_str(c->told[i]), &doc), 0);
        if (c->dialect == DIALECT_OPENAI) {
            usage_read_openai(u, yyjson_doc_get_root(doc));
        } else if (c->dialect == DIALECT_GEMINI) {
            usage_read_gemini(u, yyjson_doc_get_root(doc));
        } else {
            usage_read_anthropic(u, yyjson_doc_get_root(doc));
        }
        yyjson_doc_free(doc);
    }
}

static void check(const struct usage_case *cases, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        struct chat_usage u = {.known = false};
        uint64_t input = 0, output = 0;
        read_all(&u, &cases[i]);
        assert_true(u.known && !u.odd);
        for (int b = 0; b < BUCKET_N_; b++) {
            uint64_t sum = 0;
            for (size_t p = 0; p < u.n_parts; p++) {
                sum += u.parts[p].tokens[b];
            }
            if (sum != cases[i].tokens[b]) {
                fail_msg("%s: bucket %d has %llu tokens, not %llu", cases[i].what, b,
                         (unsigned long long)sum, (unsigned long long)cases[i].tokens[b]);
            }
            *(b < BUCKET_OUTPUT ? &input : &output) += sum;
        }
        assert_int_equal(u.input_tokens, input);
        assert_int_equal(u.output_tokens, output);
        assert_int_equal(u.tools.searches, cases[i].searches);
    }
}

#define A DIALECT_ANTHROPIC
#define O DIALECT_OPENAI

static void test_anthropic(void **state)
{
    static const struct usage_case cases[] = {
        {"caches, thinking",
         A,
         {"{\"cache_creation\":{\"ephemeral_1h_input_tokens\":7,\"ephemeral_5m_input_tokens\":5},"
          "\"cache_creation_input_tokens\":12,\"cache_read_input_tokens\":3,\"input_tokens\":13,"
          "\"output_tokens\":44,\"output_tokens_details\":{\"thinking_tokens\":33}}"},
         {13, 3, 5, 7, [BUCKET_OUTPUT] = 11, 33},
         0},
        {"for how long is told at the beginning only",
         A,
         {"{\"input_tokens\":4,\"cache_creation_input_tokens\":1165,\"cache_creation\":{"
          "\"ephemeral_5m_input_tokens\":165,\"ephemeral_1h_input_tokens\":1000},"
          "\"output_tokens\":1}",
          "{\"input_tokens\":4,\"cache_creation_input_tokens\":1165,\"output_tokens\":201}"},
         {4, 0, 165, 1000, [BUCKET_OUTPUT] = 201},
         0},
        {"only the output is told again",
         A,
         {"{\"input_tokens\":17,\"output_tokens\":3}", "{\"output_tokens\":171}"},
         {17, [BUCKET_OUTPUT] = 171},
         0},
        {"the prompt is revised",
         A,
         {"{\"input_tokens\":43,\"output_tokens\":1}", "{\"input_tokens\":61,\"output_tokens\":2}"},
         {61, [BUCKET_OUTPUT] = 2},
         0},
        {"zeros after the truth",
         A,
         {"{\"input_tokens\":5000,\"cache_read_input_tokens\":100000,\"output_tokens\":1}",
          "{\"input_tokens\":0,\"cache_read_input_tokens\":0,\"output_tokens\":100}",
          "{\"input_tokens\":null,\"output_tokens\":0}"},
         {5000, 100000, [BUCKET_OUTPUT] = 100},
         0},
        {"the truth after zeros",
         A,
         {"{\"input_tokens\":0,\"output_tokens\":0}",
          "{\"input_tokens\":15000,\"output_tokens\":9}"},
         {15000, [BUCKET_OUTPUT] = 9},
         0},
        {"what seemed plain came from the cache",
         A,
         {"{\"input_tokens\":10000,\"output_tokens\":1}",
          "{\"input_tokens\":0,\"cache_read_input_tokens\":10000,\"output_tokens\":9}"},
         {0, 10000, [BUCKET_OUTPUT] = 9},
         0},
        {"a summary first",
         A,
         {"{\"input_tokens\":100,\"cache_read_input_tokens\":55096,\"output_tokens\":7}",
          "{\"input_tokens\":181,\"cache_read_input_tokens\":0,\"output_tokens\":8,\"iterations\":["
          "{\"type\":\"compaction\",\"input_tokens\":100,\"output_tokens\":83,"
          "\"cache_read_input_tokens\":55096},"
          "{\"type\":\"message\",\"input_tokens\":181,\"output_tokens\":8}]}"},
         {281, 55096, [BUCKET_OUTPUT] = 91},
         0},
        {"searches",
         A,
         {"{\"input_tokens\":868,\"output_tokens\":5}",
          "{\"input_tokens\":4230,\"output_tokens\":446,"
          "\"server_tool_use\":{\"web_search_requests\":3,\"web_fetch_requests\":1}}"},
         {4230, [BUCKET_OUTPUT] = 446},
         3},
    };

    (void)state;
    check(cases, sizeof cases / sizeof cases[0]);
}

static void test_openai(void **state)
{
    static const struct usage_case cases[] = {
        {"caches and reasoning are parts",
         O,
         {"{\"prompt_tokens\":100,\"completion_tokens\":50,\"total_tokens\":150,"
          "\"prompt_tokens_details\":{\"cached_tokens\":60,\"cache_write_tokens\":30,"
          "\"cache_write_tokens_details\":{\"ttl_30m_tokens\":20,\"ttl_12h_tokens\":10}},"
          "\"completion_tokens_details\":{\"reasoning_tokens\":40}}"},
         {10, 60, 20, 10, [BUCKET_OUTPUT] = 10, 40},
         0},
        {"a cache that is written and read at once (OpenRouter)",
         O,
         {"{\"prompt_tokens\":100,\"completion_tokens\":50,\"total_tokens\":150,"
          "\"prompt_tokens_details\":{\"cached_tokens\":90,\"cache_write_tokens\":90}}"},
         {10, 90, [BUCKET_OUTPUT] = 50},
         0},
        {"sound",
         O,
         {"{\"prompt_tokens\":100,\"completion_tokens\":50,\"prompt_tokens_details\":{"
          "\"audio_tokens\":80},\"completion_tokens_details\":{\"audio_tokens\":45}}"},
         {20, 0, 0, 0, 80, [BUCKET_OUTPUT] = 5, 0, 45},
         0},
        {"reasoning beside the completion (xAI)",
         O,
         {"{\"prompt_tokens\":291,\"completion_tokens\":26,\"total_tokens\":513,"
          "\"completion_tokens_details\":{\"reasoning_tokens\":196}}"},
         {291, [BUCKET_OUTPUT] = 26, 196},
         0},
        {"hidden output: only the total has it",
         O,
         {"{\"prompt_tokens\":10,\"completion_tokens\":5,\"total_tokens\":45}"},
         {10, [BUCKET_OUTPUT] = 35},
         0},
        {"cached tokens beside the prompt",
         O,
         {"{\"prompt_tokens\":10,\"completion_tokens\":5,\"total_tokens\":115,"
          "\"prompt_tokens_details\":{\"cached_tokens\":100}}"},
         {10, 100, [BUCKET_OUTPUT] = 5},
         0},
        {"other names for cached (DeepSeek)",
         O,
         {"{\"prompt_tokens\":100,\"completion_tokens\":5,\"prompt_cache_hit_tokens\":64,"
          "\"prompt_cache_miss_tokens\":36}"},
         {36, 64, [BUCKET_OUTPUT] = 5},
         0},
        {"names of the responses API",
         O,
         {"{\"input_tokens\":100,\"input_tokens_details\":{\"cached_tokens\":64},"
          "\"output_tokens\":9,"
          "\"output_tokens_details\":{\"reasoning_tokens\":4},\"total_tokens\":109}"},
         {36, 64, [BUCKET_OUTPUT] = 5, 4},
         0},
        {"told with each chunk",
         O,
         {"{\"prompt_tokens\":9,\"completion_tokens\":1}",
          "{\"prompt_tokens\":9,\"completion_tokens\":2}"},
         {9, [BUCKET_OUTPUT] = 2},
         0},
        {"zeros after the truth",
         O,
         {"{\"prompt_tokens\":15000,\"completion_tokens\":100,\"total_tokens\":15100}",
          "{\"prompt_tokens\":0,\"completion_tokens\":0,\"total_tokens\":0}"},
         {15000, [BUCKET_OUTPUT] = 100},
         0},
        {"nothing was used", O, {"{\"prompt_tokens\":0,\"completion_tokens\":0}"}, {0}, 0},
    };

    (void)state;
    check(cases, sizeof cases / sizeof cases[0]);
}

/* Each pass is of a model, and has its own length. */
static void test_passes_are_kept_apart(void **state)
{
    const struct usage_case c = {
        .dialect = A,
        .told = {"{\"input_tokens\":412,\"output_tokens\":264,\"iterations\":["
                 "{\"type\":\"message\",\"model\":\"claude-fable-5\",\"input_tokens\":408,"
                 "\"output_tokens\":0},{\"type\":\"fallback_message\",\"model\":"
                 "\"claude-opus-4-8\",\"input_tokens\":412,\"output_tokens\":264}]}"}};
    struct chat_usage u = {.known = false};

    (void)state;
    read_all(&u, &c);
    assert_int_equal(u.n_parts, 2);
    assert_string_equal(u.parts[0].model, "claude-fable-5");
    assert_string_equal(u.parts[1].model, "claude-opus-4-8");
    assert_int_equal(u.parts[1].tokens[BUCKET_OUTPUT], 264);
    assert_int_equal(u.input_tokens, 820);
}

static void test_how_it_was_served(void **state)
{
    const struct usage_case us = {
        .dialect = A,
        .told = {"{\"input_tokens\":1,\"output_tokens\":1,\"inference_geo\":\"us\","
                 "\"speed\":\"fast\"}",
                 "{\"output_tokens\":2}"}};
    const struct usage_case world = {
        .dialect = A,
        .told = {"{\"input_tokens\":1,\"output_tokens\":1,\"inference_geo\":\"global\"}"}};
    struct chat_usage u = {.known = false};

    (void)state;
    read_all(&u, &us);
    assert_true(u.in_us && u.tier == USAGE_TIER_FAST);
    u = (struct chat_usage){.known = false};
    read_all(&u, &world);
    assert_true(!u.in_us && u.tier == USAGE_TIER_STANDARD);
    usage_read_tier(&u, SLICE("priority"));
    assert_true(u.tier == USAGE_TIER_PRIORITY);
    usage_read_tier(&u, SLICE("")); /* Not told again. */
    assert_true(u.tier == USAGE_TIER_PRIORITY);
    usage_read_tier(&u, SLICE("flex"));
    assert_true(u.tier == USAGE_TIER_FLEX);
}

static void test_absurd_numbers_are_odd(void **state)
{
    static const char *const odd[] = {"{\"prompt_tokens\":-1}", "{\"prompt_tokens\":1.5}",
                                      "{\"prompt_tokens\":\"many\"}",
                                      "{\"prompt_tokens\":1,\"completion_tokens\":1e300}"};

    (void)state;
    for (size_t i = 0; i < sizeof odd / sizeof odd[0]; i++) {
        const struct usage_case c = {.dialect = O, .told = {odd[i]}};
        struct chat_usage u = {.known = false};
        read_all(&u, &c);
        assert_true(u.odd);
    }
}

static void test_other_spellings(void **state)
{
    static const struct usage_case cases[] = {
        {"Anthropic's cache fields within the prompt",
         O,
         {"{\"prompt_tokens\":1000,\"completion_tokens\":5,\"total_tokens\":1005,"
          "\"prompt_tokens_details\":{\"cached_tokens\":0},\"cache_read_input_tokens\":800,"
          "\"cache_creation_input_tokens\":150,"
          "\"cache_creation\":{\"ephemeral_1h_input_tokens\":100}}"},
         {50, 800, 50, 100, [BUCKET_OUTPUT] = 5},
         0},
        {"beside the prompt, as the total shows",
         O,
         {"{\"prompt_tokens\":900,\"completion_tokens\":5,\"total_tokens\":1705,"
          "\"cache_read_input_tokens\":800}"},
         {900, 800, [BUCKET_OUTPUT] = 5},
         0},
        {"Anthropic's usage, unconverted",
         O,
         {"{\"input_tokens\":900,\"output_tokens\":5,\"cache_read_input_tokens\":800}"},
         {900, 800, [BUCKET_OUTPUT] = 5},
         0},
        {"the same tokens under two names",
         O,
         {"{\"prompt_tokens\":100,\"num_cached_tokens\":60,\"cache_creation_input_tokens\":30,"
          "\"prompt_tokens_details\":{\"cached_tokens\":60,\"cache_creation_tokens\":30}}"},
         {10, 60, 30},
         0},
        {"only a total", O, {"{\"total_tokens\":1000}"}, {1000}, 0},
        {"zeros and a total", O, {"{\"prompt_tokens\":0,\"total_tokens\":1000}"}, {1000}, 0},
        {"a total and the output",
         O,
         {"{\"completion_tokens\":10,\"total_tokens\":100}"},
         {90, [BUCKET_OUTPUT] = 10},
         0},
        {"a total after the details",
         O,
         {"{\"prompt_tokens\":90,\"completion_tokens\":10}", "{\"total_tokens\":100}"},
         {90, [BUCKET_OUTPUT] = 10},
         0},
    };

    (void)state;
    check(cases, sizeof cases / sizeof cases[0]);
}

static void test_cached_audio_counts_once(void **state)
{
    static const struct usage_case cases[] = {
        {"Gemini",
         DIALECT_GEMINI,
         {"{\"promptTokenCount\":1500,\"cachedContentTokenCount\":700,\"promptTokensDetails\":["
          "{\"modality\":\"TEXT\",\"tokenCount\":500},{\"modality\":\"AUDIO\",\"tokenCount\":1000}]"
          ","
          "\"cacheTokensDetails\":[{\"modality\":\"TEXT\",\"tokenCount\":100},"
          "{\"modality\":\"AUDIO\",\"tokenCount\":600}]}"},
         {400, 100, [BUCKET_INPUT_AUDIO] = 400, [BUCKET_CACHE_READ_AUDIO] = 600},
         0},
        {"OpenAI",
         O,
         {"{\"prompt_tokens\":1500,\"prompt_tokens_details\":{\"cached_tokens\":700,"
          "\"audio_tokens\":1000,\"cached_tokens_details\":{\"audio_tokens\":600}}}"},
         {400, 100, [BUCKET_INPUT_AUDIO] = 400, [BUCKET_CACHE_READ_AUDIO] = 600},
         0},
    };

    (void)state;
    check(cases, sizeof cases / sizeof cases[0]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_anthropic),
        cmocka_unit_test(test_openai),
        cmocka_unit_test(test_other_spellings),
        cmocka_unit_test(test_cached_audio_counts_once),
        cmocka_unit_test(test_passes_are_kept_apart),
        cmocka_unit_test(test_how_it_was_served),
        cmocka_unit_test(test_absurd_numbers_are_odd),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
