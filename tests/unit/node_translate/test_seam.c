/* What counts as seen, and how open reasoning is closed. tests/e2e/failover/stream-restart.test.mjs
 * has whole streams. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/check.h"
#include "node/llm/translate/seam/seam.h"

/* The texts have ' for a quote, and a line for each event. */
#define CHAT(delta) "{'id':'a','choices':[{'delta':" delta "}]}\n"
#define CALL(args)  CHAT("{'tool_calls':[{'index':0,'function':{'arguments':'" args "'}}]}")
#define BLOCK(rest) "{'type':'content_block_start','index':0,'content_block':{'type':" rest "}}\n"
#define DELTA(rest) "{'type':'content_block_delta','index':0,'delta':{" rest "}}\n"
#define STOP        "{'type':'content_block_stop','index':0}\n"
#define TOOL_USE    BLOCK("'tool_use','input':{}")
#define ITEM(when, rest)                                                                          \
    "{'type':'response.output_item." when "','output_index':0,'item':{'id':'i','type':" rest "}}" \
    "\n"
#define PART(part) "{'candidates':[{'content':{'parts':[" part "]}}]}\n"

/* Returns what the client gets, in the same notation, until the next call. */
static const char *pass(struct seam *s, const char *events)
{
    static char text[4096];
    struct chunkq q;

    chunkq_init(&q);
    for (const char *p = events; *p != 0; p++) {
        chunkq_add_copy(&q, "data: ", p == events || p[-1] == '\n' ? 6 : 0);
        chunkq_add_copy(&q, *p == '\'' ? "\"" : *p == '\n' ? "\n\n" : p, *p == '\n' ? 2 : 1);
    }
    seam_pass(s, &q);
    text[chunkq_peek(&q, 0, text, sizeof text - 1)] = 0;
    for (char *p = text; *p != 0; p++) {
        *p = *p == '"' ? '\'' : *p;
    }
    chunkq_deinit(&q);
    return text;
}

static void test_only_a_complete_call_is_unsafe(void **state)
{
    static const struct {
        enum dialect dialect;
        enum seam_stage stage;
        const char *events;
    } cases[] = {
        {DIALECT_OPENAI, SEAM_REASONING,
         CHAT("{'role':'assistant','content':'','tool_calls':[]}") CHAT("{'reasoning':'a'}")
             CHAT("{'reasoning':'b'}") "{'error':{},'choices':[{'finish_reason':'error'}]}\n"},
        {DIALECT_OPENAI, SEAM_ANSWER, CHAT("{'reasoning':'a'}") CHAT("{'content':'a'}")},
        {DIALECT_OPENAI, SEAM_ANSWER, CHAT("{'reasoning':'a','audio':{'data':'a'}}")},
        {DIALECT_OPENAI, SEAM_ANSWER, CALL("{\\'a\\':{},\\'b\\':\\'\\\\") CALL("\\'}")},
        {DIALECT_OPENAI, SEAM_UNSAFE, CALL("{\\'a\\':\\'\\\\\\\\") CALL("\\'}")},
        {DIALECT_OPENAI, SEAM_UNSAFE, CHAT("{'tool_calls':[{'index':1,'function':{}}]}")},
        {DIALECT_ANTHROPIC, SEAM_REASONING, BLOCK("'redacted_thinking'") STOP "{'type':'error'}\n"},
        {DIALECT_ANTHROPIC, SEAM_ANSWER, BLOCK("'text'") DELTA("'text':'{}'") STOP},
        {DIALECT_ANTHROPIC, SEAM_ANSWER, TOOL_USE DELTA("'partial_json':'{\\'a\\':'") STOP},
        {DIALECT_ANTHROPIC, SEAM_UNSAFE, TOOL_USE DELTA("'partial_json':'{}'")},
        {DIALECT_ANTHROPIC, SEAM_UNSAFE, TOOL_USE STOP},
        {DIALECT_RESPONSES, SEAM_REASONING,
         ITEM("added", "'reasoning'") ITEM("done", "'reasoning'")},
        {DIALECT_RESPONSES, SEAM_ANSWER, "{'type':'response.output_text.delta','delta':'a'}\n"},
        {DIALECT_RESPONSES, SEAM_ANSWER, ITEM("done", "'function_call','status':'incomplete'")},
        {DIALECT_RESPONSES, SEAM_UNSAFE, ITEM("done", "'custom_tool_call'")},
        {DIALECT_GEMINI, SEAM_REASONING, PART("{'text':'a','thought':true},{'text':''}")},
        {DIALECT_GEMINI, SEAM_ANSWER, PART("{'inlineData':{}}")},
        {DIALECT_GEMINI, SEAM_UNSAFE, PART("{'functionCall':{}}")}};

    (void)state;
    for (size_t i = 0; i < 2 * countof(cases); i++) {
        const bool follows_calls = i % 2 == 0;
        const enum seam_stage stage = cases[i / 2].stage;
        struct seam *s = seam_new(cases[i / 2].dialect, SLICE("req_1"), follows_calls);

        (void)pass(s, cases[i / 2].events);
        if (seam_stage(s) != (stage == SEAM_ANSWER && !follows_calls ? SEAM_UNSAFE : stage)) {
            fail_msg("stage %d after %s", seam_stage(s), cases[i / 2].events);
        }
        assert_int_equal(seam_can_restart(s), stage == SEAM_REASONING);
        seam_free(s);
    }
}

static void test_half_an_event_prevents_a_restart(void **state)
{
    struct seam *s = seam_new(DIALECT_OPENAI, SLICE("req_1"), false);

    (void)state;
    (void)pass(s, CHAT("{'reasoning':'a'}") "{'choices':");
    assert_false(seam_can_restart(s));
    seam_free(s);
}

static void check_join(enum dialect d, const char *first, const char *second, const char *expected)
{
    struct seam *s = seam_new(d, SLICE("req_1"), false);

    (void)pass(s, first);
    seam_restart(s, false);
    assert_string_equal(pass(s, second), expected);
    seam_free(s);
}

static void test_a_signature_is_kept(void **state)
{
    (void)state;
    check_join(DIALECT_ANTHROPIC, BLOCK("'thinking'") DELTA("'type':'signature_delta'"), "",
               "event: content_block_stop\ndata: {'type':'content_block_stop','index':0}\n\n");
}

/* Clients merge the entries that have one index, which would break the second one's signature. */
static void test_reasoning_details_stay_apart(void **state)
{
    (void)state;
    check_join(DIALECT_OPENAI, CHAT("{'reasoning_details':[{'index':0}]}"),
               "{'id':'b','n':1.50,'choices':[{'delta':{'reasoning_details':[{'index':0}]}}]}\n",
               "data: {'id':'a','n':1.50,'choices':[{'delta':{'reasoning_details':[{'index':1}]}}]}"
               "\n\n");
}

static void test_plain_reasoning_is_closed_with_its_text(void **state)
{
    (void)state;
    check_join(
        DIALECT_RESPONSES,
        ITEM("added", "'reasoning'") "{'type':'response.reasoning_text.delta','delta':'a\\n'}\n"
                                     "{'type':'response.reasoning_text.delta','delta':'b',"
                                     "'sequence_number':7}\n",
        "",
        "event: response.reasoning_text.done\ndata: {'type':'response.reasoning_text.done',"
        "'sequence_number':8,'output_index':0,'item_id':'i','content_index':0,'text':'a\\nb'}\n\n"
        "event: response.output_item.done\ndata: {'type':'response.output_item.done',"
        "'sequence_number':9,'output_index':0,'item':{'id':'i','type':'reasoning','summary':[],"
        "'content':[{'type':'reasoning_text','text':'a\\nb'}],"
        "'encrypted_content':'quorate-other:'}}\n\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_only_a_complete_call_is_unsafe),
        cmocka_unit_test(test_half_an_event_prevents_a_restart),
        cmocka_unit_test(test_a_signature_is_kept),
        cmocka_unit_test(test_reasoning_details_stay_apart),
        cmocka_unit_test(test_plain_reasoning_is_closed_with_its_text),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
