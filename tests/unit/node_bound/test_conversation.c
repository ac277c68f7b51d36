/* The identity of a conversation: what it ignores, what it tells apart, and how much it reads. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/check.h"
#include "base/rng.h"
#include "node/llm/bound/conversation.h"

#define MARK "\"cache_control\":{\"type\":\"ephemeral\"}"

static struct conversation read_of(enum dialect d, struct body body, const char *owner,
                                   size_t steps)
{
    static const uint8_t key[SIP_KEY_BYTES] = {7};
    struct conversation c;

    conversation_read(&(struct conversation_request){d, body, key, slice_str(owner), steps}, &c);
    return c;
}

static struct conversation read_text(enum dialect d, const char *json)
{
    return read_of(d, body_of_text(slice_str(json)), "t", CONVERSATION_STEPS_MAX);
}

static void every_api_and_turn_has_the_same_opening(void **state)
{
    static const struct {
        enum dialect dialect;
        bool has_replies;
        const char *json;
    } same[] = {
        {DIALECT_OPENAI, false, "{\"prompt\":\"Why?\"}"},
        {DIALECT_OPENAI, true,
         "{\"messages\":[{\"role\":\"system\",\"content\":\"12:01\"},{\"role\":\"assistant\","
         "\"content\":\"Hello\"},{\"content\":\"Wh\\u0079?\",\"role\":\"user\"},{\"role\":"
         "\"assistant\",\"content\":\"So.\"},{\"role\":\"user\",\"content\":\"And?\"}]}"},
        {DIALECT_ANTHROPIC, false,
         "{\"system\":\"12:02\",\"messages\":[{\"role\":\"user\",\"content\":[{\"type\":\"text\","
         "\"text\":\"x-anthropic-billing-header: cch=1\"},"
         "{\"type\":\"text\",\"text\":\"Why?\"," MARK "}]}]}"},
        {DIALECT_ANTHROPIC, true,
         "{\"messages\":[{\"role\":\"user\",\"content\":\"Why?\"},{\"role\":\"assistant\"},"
         "{\"role\":\"user\",\"content\":[{\"content\":\"42\",\"tool_use_id\":\"t\"}]}]}"},
        {DIALECT_RESPONSES, false, "{\"input\":\"Why?\"}"},
        {DIALECT_RESPONSES, true,
         "{\"input\":[{\"role\":\"developer\",\"content\":\"x\"},{\"type\":\"message\",\"id\":"
         "\"msg_1\",\"role\":\"user\",\"content\":[{\"type\":\"input_text\",\"text\":\"Why?\"}]},"
         "{\"type\":\"function_call\",\"name\":\"f\"}]}"},
        {DIALECT_GEMINI, true,
         "{\"contents\":[{\"parts\":[{\"text\":\"Why?\"}]},{\"role\":\"model\",\"parts\":[]}]}"},
        {DIALECT_BEDROCK, false,
         "{\"messages\":[{\"role\":\"user\",\"content\":[{\"text\":\"Why?\"},{\"cachePoint\":"
         "{\"type\":\"default\",\"ttl\":\"1h\"}}]}]}"},
    };
    const char *plain = "{\"messages\":[{\"role\":\"user\",\"content\":\"Why?\"}]}";
    const struct conversation first = read_text(DIALECT_OPENAI, plain);

    (void)state;
    assert_int_equal(first.n, 1);
    for (size_t i = 0; i < ARRAY_LEN(same); i++) {
        const struct conversation c = read_text(same[i].dialect, same[i].json);
        assert_memory_equal(&c.opening, &first.opening, sizeof c.opening);
        assert_int_equal(c.has_replies, same[i].has_replies);
        assert_int_equal(c.n, strstr(same[i].json, "And?") != NULL ? 2 : 1);
    }
    assert_int_not_equal(read_text(DIALECT_RESPONSES, "{\"input\":\"How?\"}").steps[0],
                         first.steps[0]);
    assert_int_not_equal(read_of(DIALECT_OPENAI, body_of_text(slice_str(plain)), "u", 1).steps[0],
                         first.steps[0]);
    assert_int_equal(read_text(DIALECT_OPENAI, "{\"messages\":[{\"role\":\"system\"}]}").n, 0);
}

static struct conversation read_in_pieces(const struct buf *messages, struct rng *rng, size_t steps)
{
    struct chat_scan *scan = chat_scan_new(DIALECT_OPENAI);
    const struct chat_facts *facts;
    struct conversation c;
    struct chunkq body;

    chunkq_init(&body);
    for (size_t at = 0, n; at < messages->n; at += n) {
        struct block *b;
        n = 1 + rng_below(rng, 9000);
        n = n < messages->n - at ? n : messages->n - at;
        b = block_new(n);
        memcpy(b->data, messages->p + at, n);
        chunkq_add(&body, b, b->data, n);
        block_unref(b);
    }
    chunkq_add_copy(&body, "]}", 2);
    assert_int_equal(chat_scan_feed_all(scan, &body), 0);
    assert_int_equal(chat_scan_end(scan, &facts), 0);
    c = read_of(DIALECT_OPENAI, chat_body(scan, &body), "t", steps);
    chat_scan_free(scan);
    chunkq_deinit(&body);
    return c;
}

static void a_later_turn_begins_with_the_same_steps(void **state)
{
    static const char *const words[] = {"a", "word ", "\\n", "\\u00e9", "\\\""};
    struct rng rng;

    (void)state;
    rng_init_seed(&rng, 1);
    for (int round = 0; round < 30; round++) {
        struct conversation before = {0};
        struct buf text;
        buf_init(&text, SIZE_MAX / 2);
        buf_add_str(&text, "{\"model\":\"m\",\"messages\":[");
        for (int turn = 0; turn < 6; turn++) {
            /* One opening is longer than what is read of a message. */
            size_t n = round + turn == 0 ? 120000 : 1 + rng_below(&rng, 1u << rng_below(&rng, 14));
            struct conversation c;
            buf_add_str(&text, turn > 0 ? ",{\"role\":\"assistant\",\"content\":\"So.\"}," : "");
            buf_add_str(&text, "{\"role\":\"user\",\"content\":\"");
            while (n-- > 0) {
                buf_add_str(&text, words[rng_below(&rng, ARRAY_LEN(words))]);
            }
            buf_add_str(&text, "\"}");
            c = read_in_pieces(&text, &rng, CONVERSATION_STEPS_MAX);
            assert_in_range(c.n, before.n > 0 ? before.n : 1, CONVERSATION_STEPS_MAX);
            assert_memory_equal(c.steps, before.steps, before.n * sizeof *c.steps);
            assert_int_equal(c.has_replies, turn > 0);
            before = c;
            c = read_in_pieces(&text, &rng, 1);
            assert_int_equal(c.n, 1);
            assert_int_equal(c.steps[0], before.steps[0]);
            assert_int_equal(c.has_replies, turn > 0);
        }
        buf_deinit(&text);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_api_and_turn_has_the_same_opening),
        cmocka_unit_test(a_later_turn_begins_with_the_same_steps),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
