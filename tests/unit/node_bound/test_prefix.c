/* Tests when an earlier request's count may stand for the beginning of a later one, and what is
 * sent to a provider's token counter. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/check.h"
#include "base/rng.h"
#include "node/llm/bound/count_request.h"
#include "node/llm/bound/prefix.h"
#include "tests/unit/node_bound/prefix_kit.h"

#define COUNT 1000000 /* What the provider has reported for the earlier request. */
#define NONE  (-1)

#define ASK(more, turns) "{'model':'m'," more "'messages':[" turns "]}"
#define INPUT(turns)     "{'model':'m','input':[" turns "]}"
#define USER(content)    "{'role':'user','content':" content "}"
#define HI               USER("'Hi'")
#define MARKED           USER("[{'type':'text','text':'Hi','cache_control':{'type':'ephemeral'}}]")
#define BREAKPOINT \
    USER("[{'type':'text','text':'Hi','prompt_cache_breakpoint':{'mode':'explicit'}}]")
#define BILLING(id)     "'system':[{'type':'text','text':'x-anthropic-billing-header: " id "'}],"
#define SOURCE(type, s) USER("[{'type':'" type "','source':{" s "}}]")

static void unquote(const char *text, struct buf *out)
{
    buf_init(out, 1u << 20);
    for (; *text != 0; text++) {
        buf_add_u8(out, (uint8_t)(*text == '\'' ? '"' : *text));
    }
}

/* Returns whether at most @bytes_max of it were new. */
static bool parse_within(enum dialect d, const char *text, size_t bytes_max, struct prefixes *ret)
{
    static const uint8_t key[SIP_KEY_BYTES];
    struct prefix_request q = {.dialect = d, .key = key}, with_memo;
    struct chat_scan *s = chat_scan_new(d);
    struct chunkq bytes;
    struct buf body;
    bool fits;

    unquote(text, &body);
    chunkq_init(&bytes);
    chunkq_add_copy(&bytes, body.p, body.n);
    assert_int_equal(chat_scan_feed(s, body.p, body.n), 0);
    assert_int_equal(chat_scan_end(s, &q.facts), 0);
    q.body = chat_body(s, &bytes);
    with_memo = q;
    prefix_kit_add_memo(&with_memo);
    fits = prefixes_parse(&with_memo, bytes_max, ret);
    prefix_kit_check(q, ret);
    chat_scan_free(s);
    chunkq_deinit(&bytes);
    buf_deinit(&body);
    return fits;
}

static void parse(enum dialect d, const char *text, struct prefixes *ret)
{
    assert_false(parse_within(d, text, 0, ret));
}

/* Returns what the bound of @later adds to the count of @earlier, or NONE. */
static int64_t added(enum dialect d, const char *earlier, const char *later)
{
    int64_t tokens[PREFIXES_MAX], bound;
    struct prefixes a, b;

    parse(d, earlier, &a);
    parse(d, later, &b);
    for (size_t i = 0; i < b.n; i++) {
        bool same = a.n > 0 && memcmp(&a.ids[a.n - 1], &b.ids[i], sizeof b.ids[i]) == 0;
        tokens[i] = same ? COUNT : -1;
    }
    bound = prefixes_bound(&b, tokens);
    return bound < 0 ? NONE : bound - COUNT;
}

static void a_count_holds_only_for_the_same_beginning(void **state)
{
    static const struct {
        const char *earlier, *later;
        int64_t least; /* Of what is added. */
    } cases[] = {
        {ASK("", HI), ASK("'max_tokens':5,'stream':true,", HI "," HI), PREFIX_MARGIN_TOKENS},
        {ASK("", MARKED), ASK("", HI "," MARKED), PREFIX_MARGIN_TOKENS},
        {ASK("", BREAKPOINT), ASK("", HI "," BREAKPOINT), PREFIX_MARGIN_TOKENS},
        {ASK(BILLING("1"), HI), ASK(BILLING("2"), HI "," HI), PREFIX_MARGIN_TOKENS},
        {ASK("", HI), ASK("", USER("'Ho'") "," HI), NONE},
        {ASK("", HI), ASK("'system':'s',", HI "," HI), NONE},
        {ASK("", HI), ASK("'tools':[{'name':'t'}],", HI "," HI), NONE},
        {ASK("'unknown':1,", HI), ASK("'unknown':2,", HI "," HI), NONE},
        /* What follows has a bound of its own, or none. */
        {ASK("", HI), ASK("", HI "," SOURCE("image", "'type':'file','file_id':'f'")), 5000},
        {ASK("", HI), ASK("", HI "," SOURCE("document", "'type':'file','file_id':'f'")), NONE},
        /* An uploaded file stays the same. What is behind a URL does not. */
        {ASK("", SOURCE("document", "'type':'file','file_id':'f'")),
         ASK("", SOURCE("document", "'type':'file','file_id':'f'") "," HI), PREFIX_MARGIN_TOKENS},
        {ASK("", SOURCE("document", "'type':'url','url':'u'")),
         ASK("", SOURCE("document", "'type':'url','url':'u'") "," HI), NONE},
        {ASK("", SOURCE("image", "'type':'url','url':'u'")),
         ASK("", SOURCE("image", "'type':'url','url':'u'") "," HI), NONE},
        {ASK("", USER("[{'type':'input_audio','audio_url':'u'}]")),
         ASK("", USER("[{'type':'input_audio','audio_url':'u'}]") "," HI), NONE},
        {ASK("'container':'c',", HI), ASK("'container':'c',", HI "," HI), NONE},
        /* The count was taken after the provider had dropped some of the prompt. */
        {ASK("'context_management':{'edits':[{'type':'clear_tool_uses_1'}]},", HI),
         ASK("'context_management':{'edits':[{'type':'clear_tool_uses_1'}]},", HI "," HI), NONE},
        {ASK("'context_management':{'edits':[{'type':'clear_thinking_1'}]},", HI),
         ASK("'context_management':{'edits':[{'type':'clear_thinking_1'}]},", HI "," HI), 1},
    };

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        int64_t got = added(DIALECT_ANTHROPIC, cases[i].earlier, cases[i].later);
        if (cases[i].least == NONE ? got != NONE : got < cases[i].least || got > 6000) {
            fail_msg("case %zu adds %lld", i, (long long)got);
        }
    }
    assert_true(added(DIALECT_RESPONSES, INPUT(HI), INPUT(HI "," HI)) > 0);
    assert_int_equal(added(DIALECT_RESPONSES, INPUT(HI), INPUT(HI ",{'id':'msg_1'}")), NONE);
    assert_int_equal(
        added(DIALECT_RESPONSES, INPUT(HI), INPUT(HI ",{'type':'reasoning','id':'rs_1'}")), NONE);
}

static void a_count_covers_a_shorter_prefix_only_if_nothing_was_dropped(void **state)
{
    static const struct {
        enum dialect dialect;
        bool head, all_but_last;
        const char *body;
    } cases[] = {
        {DIALECT_OPENAI, true, true, ASK("", "{'role':'system','content':'s'}," HI "," HI)},
        {DIALECT_OPENAI, true, false, ASK("", HI ",{'role':'assistant','reasoning':'r'}," HI)},
        {DIALECT_RESPONSES, true, false, INPUT(HI ",{'type':'compaction'}")},
        {DIALECT_RESPONSES, false, false,
         "{'model':'m','previous_response_id':'r','input':[" HI "," HI "]}"},
    };

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct prefixes p;
        parse(cases[i].dialect, cases[i].body, &p);
        assert_true(p.n > 2 && prefixes_is_covered(&p, p.n - 1));
        assert_int_equal(prefixes_is_covered(&p, 0), cases[i].head);
        assert_int_equal(prefixes_is_covered(&p, p.n - 2), cases[i].all_but_last);
    }
}

static void what_the_earlier_count_lacked_is_paid_for(void **state)
{
    char text[5001], earlier[6000], later[6000];

    (void)state;
    memset(text, 'x', sizeof text - 1);
    text[sizeof text - 1] = 0;
    (void)snprintf(later, sizeof later, ASK("", USER("[{'other':{'cache_control':'%s'}}]")), text);
    assert_true(added(DIALECT_ANTHROPIC, ASK("", USER("[{'other':{}}]")), later) > 5000);
    /* In a tool's arguments that name is no cache marker, so the prompt is another one. */
    (void)snprintf(later, sizeof later, ASK("", USER("[{'input':{'cache_control':'%s'}}]")), text);
    assert_int_equal(added(DIALECT_ANTHROPIC, ASK("", USER("[{'input':{}}]")), later), NONE);

#define DEFERRED "'tools':[{'name':'t','defer_loading':true,'description':'%s'}],"
    (void)snprintf(earlier, sizeof earlier, ASK(DEFERRED, HI), text);
    (void)snprintf(later, sizeof later,
                   ASK(DEFERRED, HI "," USER("[{'type':'tool_reference','tool_name':'t'}]")), text);
    assert_true(added(DIALECT_ANTHROPIC, earlier, later) > 5000);
}

static void every_byte_after_a_prefix_counts(void **state)
{
    struct buf body;
    struct rng rng;

    (void)state;
    buf_init(&body, 1u << 20);
    for (uint64_t seed = 1; seed <= 50; seed++) {
        size_t ends[150], n;
        struct prefixes p;
        rng_init_seed(&rng, seed);
        n = 1 + rng_below(&rng, ARRAY_LEN(ends));
        buf_clear(&body);
        buf_add_str(&body, "{'model':'m','messages':[");
        for (size_t i = 0; i < n; i++) {
            buf_printf(&body, "%s" USER("'\\n%*s'"), i > 0 ? "," : "", (int)rng_below(&rng, 900),
                       "");
            ends[i] = body.n;
        }
        buf_add(&body, "]}", sizeof "]}");
        parse(DIALECT_OPENAI, body.p, &p);
        assert_int_equal(p.n, n < PREFIXES_MAX ? n + 1 : PREFIXES_MAX);
        assert_true(p.rest[0] > (int64_t)body.n);
        for (size_t k = 1; k < p.n; k++) {
            assert_true(p.rest[k] >= (int64_t)(ends[n - 1] - ends[n - p.n + k]));
        }
    }
    buf_deinit(&body);
}

static void a_turn_parses_only_its_new_messages(void **state)
{
    static char text[40000];
    struct prefixes p;

    (void)state;
    (void)snprintf(text, sizeof text, ASK("", USER("'%30000s'")), "old");
    assert_false(parse_within(DIALECT_ANTHROPIC, text, 2000, &p));
    (void)snprintf(text, sizeof text, ASK("", USER("'%30000s'") "," USER("'%1000s'")), "old",
                   "new");
    assert_true(parse_within(DIALECT_ANTHROPIC, text, 2000, &p));
    assert_true(p.rest[0] > 31000);
    /* The same bytes can mean something else in another dialect or member. */
    assert_false(parse_within(DIALECT_OPENAI, text, 2000, &p));
    (void)snprintf(text, sizeof text, ASK("'tools':[" USER("'%30000s'") "],", HI), "old");
    assert_false(parse_within(DIALECT_ANTHROPIC, text, 2000, &p));
}

static void the_counter_gets_only_what_it_accepts(void **state)
{
    static const struct {
        enum dialect dialect;
        bool vertex, omits;
        const char *body, *sent;
    } cases[] = {
        {DIALECT_ANTHROPIC, false, false, ASK("'max_tokens':9,'stream':true,'system':'s',", HI),
         "{'model':'real','system':'s','messages':[" HI "]}"},
        {DIALECT_ANTHROPIC, false, true, ASK("'safeguards':[1.50],", HI),
         "{'model':'real','messages':[" HI "]}"},
        {DIALECT_RESPONSES, false, false, "{'store':false,'previous_response_id':'r','input':'a'}",
         "{'model':'real','previous_response_id':'r','input':'a'}"},
        {DIALECT_GEMINI, false, false, "{'contents':[],'toolConfig':{}}",
         "{'generateContentRequest':{'model':'models/real','contents':[],'toolConfig':{}}}"},
        {DIALECT_GEMINI, true, true, "{'contents':[],'toolConfig':{}}", "{'contents':[]}"},
        {DIALECT_BEDROCK, false, false, "{'messages':[],'inferenceConfig':{}}",
         "{'input':{'converse':{'messages':[]}}}"},
    };

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const struct count_target to = {cases[i].dialect, SLICE("real"), cases[i].vertex};
        struct buf body, want, got;
        unquote(cases[i].body, &body);
        unquote(cases[i].sent, &want);
        buf_init(&got, 4096);
        assert_int_equal(count_request_write(&to, buf_slice(&body), &got) > 0, cases[i].omits);
        if (!slice_eq(buf_slice(&got), buf_slice(&want))) {
            fail_msg("case %zu: %.*s", i, SLICE_FMT(buf_slice(&got)));
        }
        buf_deinit(&body);
        buf_deinit(&want);
        buf_deinit(&got);
    }
    assert_int_equal(count_response_parse(SLICE("{\"totalTokens\":7}")), 7);
    assert_int_equal(count_response_parse(SLICE("{\"input_tokens\":-7}")), -1);
    assert_int_equal(count_with_margin(100000), 105512);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_count_holds_only_for_the_same_beginning),
        cmocka_unit_test(a_count_covers_a_shorter_prefix_only_if_nothing_was_dropped),
        cmocka_unit_test(what_the_earlier_count_lacked_is_paid_for),
        cmocka_unit_test(every_byte_after_a_prefix_counts),
        cmocka_unit_test(a_turn_parses_only_its_new_messages),
        cmocka_unit_test(the_counter_gets_only_what_it_accepts),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
