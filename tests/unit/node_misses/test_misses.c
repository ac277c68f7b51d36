/* Tests fingerprints, and the verdicts on series of turns that an end-to-end test cannot time. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/mem.h"
#include "node/telemetry/misses/fingerprint.h"
#include "node/telemetry/misses/history.h"
#include "node/telemetry/misses/judge.h"
#include "node/telemetry/misses/misses.h"

#define BLOCK_TOKENS 1000
#define MINUTE_MS    60000

/* --- fingerprints --- */

static struct turn *turn_of_body(const struct fingerprint_request *q, struct body body)
{
    struct outline outline;
    struct turn *t = fingerprint_make(q, body, &outline);

    outline_deinit(&outline);
    return t;
}

static struct turn *fingerprint_of(enum dialect d, uint64_t team, const char *quoted)
{
    const struct fingerprint_request q = {.dialect = d, .team = team};
    char json[1024];
    size_t n = 0;

    for (; quoted[n] != 0; n++) {
        json[n] = quoted[n] == '\'' ? '"' : quoted[n];
    }
    return turn_of_body(&q, body_of_text(slice_of(json, n)));
}

static bool is_same(struct turn *a, struct turn *b)
{
    bool is = a->n_system == b->n_system && turn_n_blocks(a) == turn_n_blocks(b);

    for (size_t i = 0; is && i < turn_n_blocks(a); i++) {
        is = a->blocks[i].id == b->blocks[i].id;
    }
    mem_free(a);
    mem_free(b);
    return is;
}

#define MARK          "'cache_control':{'type':'ephemeral'}"
#define POINT         "{'cachePoint':{'type':'default'}}"
#define USER(c)       "'messages':[{'role':'user','content':" c "}]"
#define SAME(d, a, b) is_same(fingerprint_of(d, 1, "{" a "}"), fingerprint_of(d, 1, "{" b "}"))

static void only_the_prompt_and_the_team_make_a_difference(void **state)
{
    (void)state;
    assert_true(SAME(DIALECT_ANTHROPIC, "'system':'S'," USER("'Hi'"),
                     "'system': [{'type':'text','text':'x-anthropic-billing-header: 1'},"
                     "{'type':'text','text':'S'," MARK
                     "}]," USER("[ {'type':'text','text':'Hi'," MARK "} ]")));
    assert_true(SAME(DIALECT_BEDROCK, "'system':[{'text':'S'}]," USER("[{'text':'Hi'}]"),
                     "'system':[{'text':'S'}," POINT "]," USER("[{'text':'Hi'}," POINT "]")));
    assert_false(SAME(DIALECT_OPENAI, USER("'Hi'"), USER("'Ho'")));
    assert_false(SAME(DIALECT_OPENAI, "'tools':[{'a':1,'b':2}]," USER("'Hi'"),
                      "'tools':[{'b':2,'a':1}]," USER("'Hi'")));
    assert_false(is_same(fingerprint_of(DIALECT_OPENAI, 1, "{" USER("'Hi'") "}"),
                         fingerprint_of(DIALECT_OPENAI, 2, "{" USER("'Hi'") "}")));
}

/* The text changes behind the digests' back, so a message that is read again gets another id. With
 * this many messages, some digests share a set of the memo. */
static void a_long_conversation_is_read_only_once(void **state)
{
    const struct fingerprint_request q = {.dialect = DIALECT_OPENAI, .memo = body_memo_new()};
    struct chat_scan *scan = chat_scan_new(q.dialect);
    const struct chat_facts *facts;
    struct chunkq bytes;
    struct block *block;
    struct turn *first, *second;
    struct outline outline;
    struct buf json;

    (void)state;
    buf_init(&json, 1u << 20);
    buf_printf(&json, "{\"model\":\"m\",\"messages\":[");
    for (int i = 0; i < 2000; i++) {
        buf_printf(&json, "%s{\"role\":\"user\",\"content\":\"X%0200d\"}", i > 0 ? "," : "", i);
    }
    buf_printf(&json, "]}");
    assert_int_equal(chat_scan_feed(scan, json.p, json.n), 0);
    assert_int_equal(chat_scan_end(scan, &facts), 0);
    chunkq_init(&bytes);
    block = block_new(json.n);
    memcpy(block->data, json.p, json.n);
    chunkq_add(&bytes, block, block->data, json.n);
    body_hash(chat_body(scan, &bytes), q.key);
    assert_false(fingerprint_try(&q, chat_body(scan, &bytes), json.n / 2, &first, &outline));
    first = turn_of_body(&q, chat_body(scan, &bytes));
    assert_int_equal(first->n_messages, 2000);
    for (size_t i = 0; i < json.n; i++) {
        block->data[i] = json.p[i] == 'X' ? 'Y' : json.p[i];
    }
    assert_true(fingerprint_try(&q, chat_body(scan, &bytes), 0, &second, &outline));
    assert_true(is_same(first, second));
    outline_deinit(&outline);
    chunkq_deinit(&bytes);
    block_unref(block);
    chat_scan_free(scan);
    buf_deinit(&json);
    mem_free(q.memo);
}

/* Returns the memo's key for the first message of @json, which arrives in chunks of @step bytes. */
static uint64_t key_of(const struct body_memo *memo, struct slice json, size_t step,
                       struct body_memo_scope scope)
{
    struct chat_scan *scan = chat_scan_new(DIALECT_OPENAI);
    const struct chat_facts *facts;
    struct body_parts parts;
    struct chunkq bytes;
    uint64_t *keys, key;

    assert_int_equal(chat_scan_feed(scan, json.p, json.n), 0);
    assert_int_equal(chat_scan_end(scan, &facts), 0);
    chunkq_init(&bytes);
    for (size_t at = 0; at < json.n; at += step) {
        const size_t n = json.n - at < step ? json.n - at : step;
        struct block *block = block_new(n);
        memcpy(block->data, json.p + at, n);
        chunkq_add(&bytes, block, block->data, n);
        block_unref(block);
    }
    body_parts_init(&parts, body_get(chat_body(scan, &bytes), "messages"));
    keys = body_memo_keys(memo, &parts, scope);
    key = keys[0];
    mem_free(keys);
    chunkq_deinit(&bytes);
    chat_scan_free(scan);
    return key;
}

static uint64_t skimmed_key_of(const struct body_memo *memo, int first_bytes, char middle,
                               const char *name, size_t step)
{
    char text[4096];
    const int n =
        snprintf(text, sizeof text,
                 "{\"model\":\"m\",\"messages\":[{\"a\":\"%0*d\",\"name\":\"%s\",\"b\":\"%0*d\"}]}",
                 first_bytes, 0, name, 3000 - first_bytes, 0);

    text[500] = middle;
    return key_of(memo, slice_of(text, (size_t)n), step, (struct body_memo_scope){.skims = true});
}

/* The memo has the offsets of names. In a message of another shape, they would point into text. */
static void skimming_skips_only_the_middle_of_long_strings(void **state)
{
    struct body_memo *memo = body_memo_new();
    const uint64_t key = skimmed_key_of(memo, 1000, '0', "read", 4096);

    (void)state;
    for (size_t step = 1; step < 4096; step = 2 * step + 1) {
        assert_int_equal(skimmed_key_of(memo, 1000, '1', "read", step), key);
    }
    assert_int_not_equal(skimmed_key_of(memo, 1000, '0', "edit", 4096), key);
    assert_int_not_equal(skimmed_key_of(memo, 1001, '0', "read", 4096), key);
    mem_free(memo);
}

/* Writes tool calls whose results differ in their size and in how many tokens a byte takes. */
static void write_tool_calls(struct buf *json)
{
    static const char *const words[] = {"plain words ", "x[3]=(y<<2);\\n",
                                        "\xe6\x96\x87\xe5\xad\x97"};

    buf_printf(json, "{\"model\":\"m\",\"messages\":[{\"role\":\"user\",\"content\":\"Go on\"}");
    for (int i = 0; i < 60; i++) {
        buf_printf(json,
                   ",{\"role\":\"assistant\",\"tool_calls\":[{\"id\":\"c%d\",\"type\":\"function\","
                   "\"function\":{\"name\":\"tool%d\",\"arguments\":\"{}\"}}]},"
                   "{\"role\":\"tool\",\"tool_call_id\":\"c%d\",\"content\":\"",
                   i, i % 7, i);
        for (int k = 0; k < 100 + 10 * i; k++) {
            buf_add_slice(json, slice_str(words[i % 3]));
        }
        buf_printf(json, "\"}");
    }
    buf_printf(json, "]}");
}

static void a_skimmed_outline_equals_that_of_the_whole_text(void **state)
{
    struct fingerprint_request q = {.dialect = DIALECT_OPENAI, .memo = body_memo_new()};
    struct chat_scan *scan = chat_scan_new(q.dialect);
    const struct outline_piece *expected, *got;
    const struct chat_facts *facts;
    struct outline whole, skimmed;
    size_t n_expected, n;
    struct chunkq bytes;
    struct turn *none;
    struct buf json;

    (void)state;
    buf_init(&json, 1u << 20);
    write_tool_calls(&json);
    assert_int_equal(chat_scan_feed(scan, json.p, json.n), 0);
    assert_int_equal(chat_scan_end(scan, &facts), 0);
    chunkq_init(&bytes);
    chunkq_add_copy(&bytes, json.p, json.n);
    mem_free(fingerprint_make(&q, body_of_text(buf_slice(&json)), &whole));
    expected = outline_pieces(&whole, &n_expected);
    assert_true(n_expected > 120);
    q.only_outline = true;
    for (int turn = 0; turn < 2; turn++) { /* The second may parse nothing, so it uses the memo. */
        assert_true(
            fingerprint_try(&q, chat_body(scan, &bytes), turn == 0 ? json.n : 0, &none, &skimmed));
        got = outline_pieces(&skimmed, &n);
        assert_int_equal(n, n_expected);
        for (size_t i = 0; i < n; i++) {
            assert_int_equal(got[i].tokens, expected[i].tokens);
            assert_int_equal(got[i].kind, expected[i].kind);
            assert_int_equal(got[i].name, expected[i].name);
            assert_int_equal(got[i].id, expected[i].id);
        }
        outline_deinit(&skimmed);
    }
    outline_deinit(&whole);
    chunkq_deinit(&bytes);
    chat_scan_free(scan);
    buf_deinit(&json);
    mem_free(q.memo);
}

static void every_byte_of_a_message_counts_and_its_chunks_do_not(void **state)
{
    static const int lengths[] = {12, 18, 19, 100, 8178, 8300};
    const struct body_memo_scope one = {.hash = 1}, other = {.hash = 2};
    struct body_memo *memo = body_memo_new();
    char text[9000];

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(lengths); i++) {
        const int n =
            snprintf(text, sizeof text, "{\"model\":\"m\",\"messages\":[{\"content\":\"%0*d\"}]}",
                     lengths[i], 0);
        const struct slice json = slice_of(text, (size_t)n);
        const uint64_t key = key_of(memo, json, json.n, one);
        assert_int_not_equal(key_of(memo, json, json.n, other), key);
        for (size_t step = 1; step < json.n; step = 2 * step + 1) {
            assert_int_equal(key_of(memo, json, step, one), key);
        }
        for (char *p = strchr(text, '0'); *p == '0'; *p++ = '0') {
            *p = '1';
            assert_int_not_equal(key_of(memo, json, json.n, one), key);
        }
    }
    mem_free(memo);
}

/* --- verdicts --- */

/* Each letter of @system and @messages is a block. The turn writes all that it does not read. */
static struct turn *turn_of(const char *system, const char *messages, uint64_t minute,
                            uint64_t read_blocks)
{
    const size_t n_system = strlen(system), n = n_system + strlen(messages);
    struct turn *t = mem_zalloc(sizeof *t + n * sizeof *t->blocks);

    t->facts = (struct turn_facts){.flags = TURN_KNOWN_CACHE | TURN_NEEDS_MARKS,
                                   .sent_ms = (minute + 1) * MINUTE_MS,
                                   .ready_ms = (minute + 1) * MINUTE_MS + 1,
                                   .lifetime_ms = 5 * MINUTE_MS,
                                   .min_tokens = 1024,
                                   .input_tokens = n * BLOCK_TOKENS,
                                   .read_tokens = read_blocks * BLOCK_TOKENS,
                                   .written_tokens = (n - read_blocks) * BLOCK_TOKENS};
    (void)snprintf(t->facts.id, sizeof t->facts.id, "%s-%s", system, messages);
    t->n_system = n_system;
    t->n_messages = n - n_system;
    t->n_marked = n;
    t->system_start = t->system_end = (uint8_t)system[0];
    for (size_t i = 0; i < n; i++) {
        t->blocks[i].id = (uint8_t)(i < n_system ? system[i] : messages[i - n_system]);
        t->blocks[i].bytes = 4 * BLOCK_TOKENS;
    }
    return t;
}

static enum turn_cause cause_after(struct turn *earlier, struct turn *now)
{
    struct history *h = history_new(1u << 20);
    struct turn_verdict v;

    history_add(h, earlier, &v);
    history_add(h, now, &v);
    history_free(h);
    return v.cause;
}

static void only_a_turn_that_could_have_hit_is_a_miss(void **state)
{
    static const struct {
        const char *system, *messages;
        uint64_t minute, read;
        enum turn_cause cause;
    } cases[] = {
        {"ST", "abcdefghi", 1, 9, CAUSE_NONE},
        {"ST", "abcdefghi", 9, 9, CAUSE_NONE}, /* The entry has lasted longer than promised. */
        {"ST", "abcdefghi", 9, 0, CAUSE_EXPIRED},
        {"ST", "abcdefghi", 4, 0, CAUSE_UNEXPLAINED},
        {"ST", "abcdefg", 0, 0, CAUSE_NONE}, /* It was sent before the first response began. */
        {"SU", "abcdefghi", 1, 1, CAUSE_SYSTEM_CHANGED},
        {"ST", "abXdefghi", 1, 4, CAUSE_MESSAGES_CHANGED},
        {"ST", "cdefghi", 1, 2, CAUSE_MESSAGES_CHANGED}, /* A sliding window. */
        {"ST", "abcdefXhi", 1, 8, CAUSE_MESSAGES_CHANGED},
        {"ST", "abcdefX", 1, 2, CAUSE_NONE},  /* The user has edited the question. */
        {"ST", "abc", 1, 2, CAUSE_NONE},      /* Or has gone back. */
        {"ST", "Xdefghi", 1, 2, CAUSE_NONE},  /* A compaction. */
        {"ST", "x", 1, 0, CAUSE_NONE},        /* Another conversation. */
        {"UV", "abcdefg", 1, 0, CAUSE_NONE}}; /* Another agent with the same input. */

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const enum turn_cause cause =
            cause_after(turn_of("ST", "abcdefg", 0, 0), turn_of(cases[i].system, cases[i].messages,
                                                                cases[i].minute, cases[i].read));
        if (cause != cases[i].cause) {
            fail_msg("case %zu is '%s'", i, turn_cause_name(cause));
        }
    }
}

static void a_difference_is_the_gateways_if_its_rules_have_changed(void **state)
{
    struct turn *edited = turn_of("SU", "abc", 1, 0), *translated = turn_of("ST", "abc", 1, 0);

    (void)state;
    edited->facts.flags |= TURN_EDITED;
    edited->facts.rules = translated->facts.translation = 1;
    assert_int_equal(cause_after(turn_of("ST", "a", 0, 0), edited), CAUSE_GATEWAY_CHANGED);
    assert_int_equal(cause_after(turn_of("ST", "a", 0, 0), translated), CAUSE_GATEWAY_CHANGED);
}

static void a_write_is_unread_only_if_that_is_certain(void **state)
{
    struct history *h = history_new(4096);
    struct turn *first = turn_of("ST", "a", 0, 0), *other = turn_of("UV", "b", 0, 0);
    const struct turn_facts of_first = first->facts, of_other = other->facts;
    struct turn_verdict v;

    (void)state;
    history_add(h, first, &v);
    history_add(h, other, &v);
    assert_true(history_is_unread(h, &of_first));
    history_add(h, turn_of("ST", "c", 1, 2), &v);
    assert_false(history_is_unread(h, &of_first));
    assert_true(history_is_unread(h, &of_other));
    for (char question[] = "d"; question[0] <= 'z'; question[0]++) { /* They fill the memory. */
        history_add(h, turn_of("ST", question, 2, 2), &v);
    }
    assert_false(history_is_unread(h, &of_other));
    history_free(h);
}

static void parallel_copies_of_a_prompt_do_not_displace_a_conversation(void **state)
{
    struct history *h = history_new(4096);
    struct turn_verdict v;

    (void)state;
    history_add(h, turn_of("ST", "a", 0, 0), &v);
    for (int i = 0; i < 100; i++) {
        struct turn *copy = turn_of("UV", "x", 1, 3);

        (void)snprintf(copy->facts.id, sizeof copy->facts.id, "copy-%d", i);
        history_add(h, copy, &v);
    }
    history_add(h, turn_of("SU", "abc", 2, 0), &v);
    assert_int_equal(v.cause, CAUSE_SYSTEM_CHANGED);
    history_free(h);
}

static void keep_verdict(void *verdict, struct slice answer)
{
    assert_true(turn_verdict_read(&answer, verdict));
}

static void ask(struct judge *j, struct turn *t, struct turn_verdict *ret)
{
    struct buf call;

    buf_init(&call, 4096);
    buf_add_u8(&call, JUDGE_MISSED);
    turn_write(t, &call);
    assert_int_equal(judge_add(j, slice_of(call.p, call.n - 1), keep_verdict, ret), Q_EPROTO);
    assert_int_equal(judge_add(j, buf_slice(&call), keep_verdict, ret), 0);
    buf_deinit(&call);
    mem_free(t);
}

static void a_turn_may_overtake_the_one_before_it(void **state)
{
    struct judge *j = judge_new(1u << 20);
    struct turn_verdict first, second;

    (void)state;
    ask(j, turn_of("SU", "abc", 1, 0), &second);
    assert_true(judge_tick(j));
    ask(j, turn_of("ST", "a", 0, 0), &first);
    assert_true(judge_tick(j));
    assert_false(judge_tick(j));
    assert_int_equal(first.cause, CAUSE_NONE);
    assert_string_equal(second.detail, "system block 2");
    assert_string_equal(second.earlier, "ST-a");
    assert_int_equal(second.tokens, 3 * BLOCK_TOKENS);
    judge_free(j);
}

static void missed_tokens_are_priced_from_the_start_of_the_prompt(void **state)
{
    const struct misses_prices p = {
        .of = {{100, {100 * 57, 100 * 5}}, {0, {0, 0}}, {50, {50 * 27, 50 * 2}}}};

    (void)state;
    assert_int_equal(misses_loss(&p, 30).charged_pusd, 30 * 57);
    assert_int_equal(misses_loss(&p, 110).charged_pusd, 100 * 57 + 10 * 27);
    assert_int_equal(misses_loss(&p, 110).cost_pusd, 100 * 5 + 10 * 2);
    assert_int_equal(misses_loss(&p, 999).charged_pusd, 100 * 57 + 50 * 27);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_the_prompt_and_the_team_make_a_difference),
        cmocka_unit_test(a_long_conversation_is_read_only_once),
        cmocka_unit_test(skimming_skips_only_the_middle_of_long_strings),
        cmocka_unit_test(a_skimmed_outline_equals_that_of_the_whole_text),
        cmocka_unit_test(every_byte_of_a_message_counts_and_its_chunks_do_not),
        cmocka_unit_test(only_a_turn_that_could_have_hit_is_a_miss),
        cmocka_unit_test(a_difference_is_the_gateways_if_its_rules_have_changed),
        cmocka_unit_test(a_write_is_unread_only_if_that_is_certain),
        cmocka_unit_test(parallel_copies_of_a_prompt_do_not_displace_a_conversation),
        cmocka_unit_test(a_turn_may_overtake_the_one_before_it),
        cmocka_unit_test(missed_tokens_are_priced_from_the_start_of_the_prompt),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
