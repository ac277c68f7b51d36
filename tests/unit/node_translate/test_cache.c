/* Tests how the gateway decides whether cache marks pay. */
#include <stdlib.h>

#include "node/llm/translate/fit/cache_history.h"
#include "tests/unit/node_translate/kit.h"

#define USER    "{\"role\":\"user\",\"content\":\"Hello\"}"
#define REPLY   "{\"role\":\"assistant\",\"content\":\"Hi\"}"
#define SYSTEM  "{\"role\":\"developer\",\"content\":[{\"type\":\"text\",\"text\":\"Brief\"}]}"
#define CALL    "{\"type\":\"reasoning\"},{\"type\":\"function_call\"}"
#define OUTPUT  "{\"type\":\"function_call_output\"}"
#define MINUTE  60000ull
#define SHORT_S 300

static void test_shape(void **state)
{
    static const struct {
        enum dialect dialect;
        const char *body, *start;
        enum cache_turn turn;
    } rows[] = {
        {DIALECT_OPENAI, "{\"messages\":[" SYSTEM "," USER "],\"tools\":[]}", "Brief",
         CACHE_TURN_FIRST},
        {DIALECT_OPENAI, "{\"messages\":[" USER "," REPLY "," USER "]}", "Hello",
         CACHE_TURN_SECOND},
        {DIALECT_OPENAI, "{\"messages\":[" USER "," REPLY "]}", "Hello", CACHE_TURN_FIRST},
        {DIALECT_OPENAI, "{\"messages\":[" REPLY "," USER "]}", "Hi", CACHE_TURN_FIRST},
        {DIALECT_OPENAI, "{\"messages\":[" USER "," REPLY "," SYSTEM "," USER "," REPLY "]}",
         "Hello", CACHE_TURN_SECOND},
        {DIALECT_OPENAI, "{\"messages\":[" USER "],\"tools\":[{}]}", "[{}]", CACHE_TURN_FIRST},
        {DIALECT_ANTHROPIC,
         "{\"system\":[{\"text\":\"x-anthropic-billing-header: 1\"},{\"text\":\"\\u0042rief\"}],"
         "\"messages\":[" USER "," REPLY "," USER "," REPLY "," USER "]}",
         "Brief", CACHE_TURN_LATER},
        {DIALECT_RESPONSES, "{\"input\":\"Hello\",\"instructions\":null}", "Hello",
         CACHE_TURN_FIRST},
        {DIALECT_RESPONSES, "{\"input\":[" USER "," CALL "," OUTPUT "]}", "Hello",
         CACHE_TURN_SECOND},
        {DIALECT_RESPONSES, "{\"input\":[" USER "," CALL "," OUTPUT "," CALL "," OUTPUT "]}",
         "Hello", CACHE_TURN_LATER},
        {DIALECT_GEMINI,
         "{\"system_instruction\":{\"parts\":[{\"text\":\"Brief\"}]},\"contents\":[{},{\"role\":"
         "\"model\"},{}]}",
         "Brief", CACHE_TURN_SECOND}};
    struct cache_shape s;
    struct buf start;

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        buf_init(&start, 1024);
        cache_shape_read(rows[i].dialect, body_of_text(slice_str(rows[i].body)), &s);
        cache_shape_add_start(&s, &start);
        assert_int_equal(s.turn, rows[i].turn);
        assert_true(slice_eq(buf_slice(&start), slice_str(rows[i].start)));
        buf_deinit(&start);
    }
}

static int history_new(void **state)
{
    *state = calloc(1, sizeof(struct cache_history));
    return *state == NULL;
}

static int history_free(void **state)
{
    free(*state);
    return 0;
}

/* Returns how many of 400 first turns are marked, if @percent of them continue. */
static unsigned marked_openings(struct cache_history *h, struct cache_request q, size_t tools_bytes,
                                unsigned percent)
{
    struct cache_shape s = {.opening_bytes = 5000, .tools_bytes = tools_bytes};
    unsigned marked = 0;

    for (unsigned i = 0; i < 400; i++) {
        s.turn = CACHE_TURN_FIRST;
        marked += cache_history_continues(h, &q, &s);
        s.turn = CACHE_TURN_SECOND;
        if ((i + 1) * percent / 100 > i * percent / 100) {
            assert_true(cache_history_continues(h, &q, &s));
        }
    }
    return marked;
}

static void test_first_turns_are_marked_if_enough_continue(void **state)
{
    assert_int_equal(marked_openings(*state, (struct cache_request){1, 0, SHORT_S}, 0, 10), 0);
    assert_in_range(marked_openings(*state, (struct cache_request){2, 0, SHORT_S}, 0, 40), 390,
                    399);
    assert_int_equal(marked_openings(*state, (struct cache_request){3, 0, 3600}, 0, 40), 0);
    assert_in_range(marked_openings(*state, (struct cache_request){4, 0, SHORT_S}, 99, 0), 1, 8);
    assert_int_equal(marked_openings(*state, (struct cache_request){5, 0, SHORT_S}, 99, 100), 400);
    /* The client changes its habits. */
    (void)marked_openings(*state, (struct cache_request){2, 0, SHORT_S}, 0, 0);
    assert_int_equal(marked_openings(*state, (struct cache_request){2, 0, SHORT_S}, 0, 0), 0);
}

#define ALL_MARKS (CACHE_AT_TOOLS | CACHE_AT_SYSTEM | CACHE_AT_PREVIOUS | CACHE_AT_END)

/* Returns the marks that a wasteful client keeps. The request has short tools, the system prompt
 * @system, and a message for each letter of @turns. Those for capital letters are long. */
static unsigned marks_kept(struct cache_history *h, const struct cache_request *q, int system,
                           const char *turns)
{
    struct cache_prefixes prefixes;
    struct cache_shape s;
    struct buf body;

    buf_init(&body, 1 << 20);
    buf_printf(&body,
               "{\"tools\":[{}],\"messages\":[" SYSTEM ",{\"role\":\"system\",\"content\":\"%d\"}",
               system);
    for (size_t i = 0; turns[i] != 0; i++) {
        buf_printf(&body, ",{\"role\":\"%s\",\"content\":\"%*c\"}",
                   i % 2 == 0 ? "user" : "assistant", turns[i] < 'a' ? 2000 : 1, turns[i]);
    }
    buf_add_str(&body, "]}");
    cache_shape_read(DIALECT_OPENAI, body_of_text(buf_slice(&body)), &s);
    assert_true(cache_shape_prefixes(&s, ALL_MARKS, q->client, &prefixes));
    buf_deinit(&body);
    return cache_history_limit(h, q, &prefixes, ALL_MARKS);
}

static void become_wasteful(struct cache_history *h, struct cache_request *q, uint64_t read_tokens)
{
    for (unsigned i = 0; i < 100; i++) { /* A burst of new conversations proves nothing yet. */
        cache_history_on_usage(h, q, read_tokens, 20000);
    }
    q->now_ms += 4 * MINUTE;
    assert_false(cache_history_is_wasteful(h, q));
    q->now_ms += 2 * MINUTE;
    assert_true(cache_history_is_wasteful(h, q));
}

static void test_marks_stop_while_they_expire_unread(void **state)
{
    struct cache_request q = {1, 0, SHORT_S};

    become_wasteful(*state, &q, 0);
    assert_int_equal(marks_kept(*state, &q, 0, "A"), 0);
    q.now_ms += 6 * MINUTE;
    assert_int_equal(marks_kept(*state, &q, 0, "AbC"), 0);
    assert_true(cache_history_is_wasteful(*state, &q));
    assert_int_equal(marks_kept(*state, &q, 0, "AbCdE"), ALL_MARKS);
    assert_false(cache_history_is_wasteful(*state, &q));
}

static void test_a_small_read_keeps_only_its_own_marks(void **state)
{
    const unsigned head = CACHE_AT_TOOLS | CACHE_AT_SYSTEM;
    struct cache_request q = {1, 0, SHORT_S};

    become_wasteful(*state, &q, 2000);
    (void)marks_kept(*state, &q, 1, "A");
    /* The system prompt has a timestamp. */
    assert_int_equal(marks_kept(*state, &q, 2, "AbC"), CACHE_AT_TOOLS);
    assert_int_equal(marks_kept(*state, &q, 3, "AbCdE"), CACHE_AT_TOOLS);
    /* The oldest messages are dropped. */
    assert_int_equal(marks_kept(*state, &q, 3, "CdEfG"), head);
    /* Only the last message has its documents. */
    assert_int_equal(marks_kept(*state, &q, 3, "hiJ"), head);
    assert_int_equal(marks_kept(*state, &q, 3, "hijkL"), head | CACHE_AT_PREVIOUS);
    assert_true(cache_history_is_wasteful(*state, &q));
    /* The last message is rewritten, but the history is worth more. */
    assert_int_equal(marks_kept(*state, &q, 3, "MnO"), head);
    assert_int_equal(marks_kept(*state, &q, 3, "MnopQ"), ALL_MARKS);
}

static void test_an_occasional_read_keeps_the_marks(void **state)
{
    struct cache_request q = {1, 0, SHORT_S};

    for (unsigned i = 0; i < 100; i++, q.now_ms += 10 * MINUTE) {
        cache_history_on_usage(*state, &q, i % 4 == 0 ? 2000 : 0, 2000);
        assert_false(cache_history_is_wasteful(*state, &q));
    }
}

static void test_clients_with_one_slot_do_not_evict_each_other(void **state)
{
    const struct cache_request q = {1, 1, SHORT_S}, other = {1 + CACHE_HISTORY_CLIENTS, 2, SHORT_S};

    (void)marked_openings(*state, q, 0, 100);
    assert_int_equal(marked_openings(*state, other, 0, 0), 0);
    assert_int_equal(marked_openings(*state, q, 0, 100), 400);
}

static void test_a_repair_keeps_the_price_fields(void **state)
{
    static const char *const kept[] = {"\"service_tier\":\"flex\"",
                                       "\"prompt_cache_key\":\"k\"",
                                       "\"store\":true",
                                       "\"prompt_cache_options\":{\"mode\":\"explicit\"}",
                                       "\"metadata\":{\"a\":\"b\"}",
                                       "\"cache_control\":{\"type\":\"ephemeral\",\"ttl\":\"1h\"}"};
    struct model_profile profile;
    const struct translate_target to = {.dialect = DIALECT_OPENAI,
                                        .model = SLICE("unknown"),
                                        .profile = &profile,
                                        .repairs = FIT_ALL};
    struct translate_error err = {0};
    struct buf body, out;
    struct arena a;

    (void)state;
    profile_find(NULL, to.dialect, to.model, &profile);
    arena_init(&a, NULL);
    buf_init(&body, 4096);
    buf_init(&out, 4096);
    buf_printf(&body,
               "{\"model\":\"x\",%s,%s,%s,%s,%s,\"messages\":[{\"role\":\"user\",\"content\":"
               "[{\"type\":\"text\",\"text\":\"Hello\",%s}]}]}",
               kept[0], kept[1], kept[2], kept[3], kept[4], kept[5]);
    translate_free(translate_request(&a, DIALECT_OPENAI, buf_slice(&body), &to, &out, &err));
    buf_add_u8(&out, 0);
    for (size_t i = 0; i < ARRAY_LEN(kept); i++) {
        assert_non_null(strstr(out.p, kept[i]));
    }
    buf_deinit(&out);
    buf_deinit(&body);
    arena_deinit(&a);
}

#define WITH_HISTORY(test) cmocka_unit_test_setup_teardown(test, history_new, history_free)

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_shape),
        cmocka_unit_test(test_a_repair_keeps_the_price_fields),
        WITH_HISTORY(test_first_turns_are_marked_if_enough_continue),
        WITH_HISTORY(test_marks_stop_while_they_expire_unread),
        WITH_HISTORY(test_a_small_read_keeps_only_its_own_marks),
        WITH_HISTORY(test_clients_with_one_slot_do_not_evict_each_other),
        WITH_HISTORY(test_an_occasional_read_keeps_the_marks)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
