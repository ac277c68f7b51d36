/* Translation that leaves long texts out gives the same request as translation that reads them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/check.h"
#include "base/crypto.h"
#include "base/rng.h"
#include "tests/unit/node_translate/skeleton_kit.h"
#include "tests/unit/node_translate/splice_kit.h"

#define ROUNDS 12

/* In these bodies ' stands for a quote, and ~ for a long text. */
static const struct {
    enum dialect from;
    const char *body;
} requests[] = {
    {DIALECT_ANTHROPIC,
     "{'model':'m','max_tokens':9,'system':'~','tools':[{'name':'f','description':'~',"
     "'input_schema':{'type':'object','properties':{'content':{'default':{'text':'~'}}}}}],"
     "'messages':[{'role':'user','content':[{'type':'text','text':' '},{'type':'text','text':'~'},"
     "{'type':'document','title':'t','source':{'type':'content','content':'~'}}]},"
     "{'role':'assistant','content':[{'type':'thinking','thinking':'~','signature':'s'},"
     "{'type':'tool_use','id':'a','name':'f','input':{'content':'~'}},"
     "{'type':'tool_use','id':'b','name':'f','input':{}}]},{'role':'user','content':["
     "{'type':'tool_result','tool_use_id':'b','content':'{\\'file\\':\\'@\\'}'},"
     "{'type':'tool_result','tool_use_id':'a','content':[{'type':'text','text':'~'},"
     "{'type':'text','text':'~'}]}]},{'role':'assistant','content':'~  \\n'}]}"},
    {DIALECT_ANTHROPIC,
     "{'model':'m','max_tokens':9,'system':[{'type':'text','text':'x-anthropic-billing-header: "
     "@\\n@'}],'messages':[{'role':'user','content':'~'}]}"},
    {DIALECT_OPENAI,
     "{'model':'m','messages':[{'role':'system','content':'~'},{'role':'user','content':'~'},"
     "{'role':'assistant','content':'~','reasoning_content':'~','tool_calls':[{'id':'a',"
     "'type':'function','function':{'name':'f','arguments':'{\\'text\\':\\'@\\'}'}}]},"
     "{'role':'tool','tool_call_id':'a','content':'~'},{'role':'assistant','content':'~ '}]}"},
    {DIALECT_ANTHROPIC,
     "{'model':'m','max_tokens':9,'messages':[{'role':'user','content':'x'},{'role':'assistant',"
     "'content':[{'type':'thinking','thinking':'t','signature':'~'},{'type':'redacted_thinking',"
     "'data':'@'},{'type':'thinking','thinking':'t','signature':'quorate-openai:~'},"
     "{'type':'thinking','thinking':'t','signature':'quorate-openai:quorate-redacted@'},"
     "{'type':'thinking','thinking':'','signature':'quorate-google:call:@:@'},"
     "{'type':'tool_use','id':'@','name':'f','input':{'signature':'@'}}]},{'role':'user','content':"
     "[{'type':'tool_result','tool_use_id':'@','content':'r'}]}]}"},
    {DIALECT_OPENAI,
     "{'model':'m','messages':[{'role':'user','content':'x'},{'role':'assistant',"
     "'reasoning_details':[{'type':'reasoning.text','text':'t','signature':'~',"
     "'format':'anthropic-claude-v1'},{'type':'reasoning.encrypted','data':'@',"
     "'format':'openai-responses-v1'}],'tool_calls':[{'id':'a','type':'function','function':"
     "{'name':'f','arguments':'{}'},'extra_content':{'google':{'thought_signature':'@'}}}]},"
     "{'role':'tool','tool_call_id':'a','content':'r'}]}"},
    {DIALECT_RESPONSES,
     "{'model':'m','input':[{'role':'user','content':'x'},{'type':'reasoning','summary':[],"
     "'encrypted_content':'@:@'},{'type':'reasoning','summary':[],'encrypted_content':"
     "'quorate-anthropic:~'},{'type':'function_call','call_id':'a','name':'f','arguments':'{}'},"
     "{'type':'reasoning','summary':[],'encrypted_content':'quorate-google-call:@'},"
     "{'type':'function_call_output','call_id':'a','output':'r'}]}"},
    {DIALECT_OPENAI, "{'model':'m','response_format':{'type':'json_object'},"
                     "'messages':[{'role':'user','content':'@ Use JSON. @'}]}"},
    {DIALECT_OPENAI,
     "{'model':'m','messages':[{'role':'user','content':'x'}],'tools':[{'type':'function',"
     "'function':{'name':'f','description':'~'}},{'type':'custom','custom':{'name':'g',"
     "'description':'~\\u0000~','format':{'type':'grammar','grammar':{'definition':'a'}}}}],"
     "'response_format':{'type':'json_schema','json_schema':{'name':'s','description':'~',"
     "'schema':{'type':'object','description':'~'}}}}"},
    {DIALECT_GEMINI,
     "{'contents':[{'role':'user','parts':[{'text':'x'}]}],'tools':[{"
     "'functionDeclarations':[{'name':'f','description':'~'},{'name':'g','description':'~'}]}],"
     "'toolConfig':{'functionCallingConfig':{'mode':'VALIDATED','allowedFunctionNames':['g']}}}"},
    {DIALECT_RESPONSES,
     "{'model':'m','instructions':'~','metadata':{'text':'~'},'input':[{'role':'user','content':"
     "[{'type':'input_text','text':'~'}]},{'type':'function_call','call_id':'a','name':'f',"
     "'arguments':'{}'},{'type':'function_call_output','call_id':'a','output':'~'}]}"},
    {DIALECT_GEMINI,
     "{'systemInstruction':{'parts':[{'text':'~'}]},'contents':[{'role':'user','parts':["
     "{'text':'~'}]},{'role':'model','parts':[{'text':'~','thought':true},{'text':'~',"
     "'thought':true},{'functionCall':{'name':'f','args':{'text':'~'}}}]},{'role':'user','parts':["
     "{'functionResponse':{'name':'f','response':{'output':'~'}}}]}]}"},
};

/* $ begins a PNG image. Not every provider accepts all of these. */
static const struct {
    enum dialect from;
    const char *parts;
    bool is_spliced;
} media[] = {
    {DIALECT_ANTHROPIC, "{'type':'image','source':{'type':'base64','data':'$@'}}", true},
    {DIALECT_ANTHROPIC, "{'type':'image','source':{'type':'base64','data':'$\\/@\\/@'}}", true},
    {DIALECT_ANTHROPIC, "{'type':'image','source':{'type':'base64','data':'@'}}", false},
    {DIALECT_ANTHROPIC,
     "{'type':'document','source':{'type':'base64','media_type':'application/pdf','data':'@'}}",
     true},
    {DIALECT_ANTHROPIC,
     "{'type':'document','source':{'type':'base64','media_type':'text/plain','data':'%'}}", false},
    {DIALECT_ANTHROPIC, "{'type':'document','source':{'type':'text','data':'@'}}", true},
    {DIALECT_OPENAI, "{'type':'image_url','image_url':{'url':'data:image/jpeg;base64,$@ '}}", true},
    {DIALECT_OPENAI, "{'type':'image_url','image_url':{'url':'data:image/png;@;base64,$@'}}",
     false},
    {DIALECT_OPENAI, "{'type':'image_url','image_url':{'url':'https://example.com/@'}}", false},
    {DIALECT_OPENAI, "{'type':'input_audio','input_audio':{'data':'@','format':'wav'}}", true},
    {DIALECT_OPENAI, "{'type':'file','file':{'file_data':'@'}}", true},
    {DIALECT_OPENAI, "{'type':'file','file':{'file_data':'data:text/csv;base64,%'}}", false},
    {DIALECT_OPENAI, "{'type':'file','file':{'file_data':'data:text/csv;@;base64,%'}}", false},
    {DIALECT_OPENAI, "{'type':'file','file':{'file_data':'data:application/pdf;base64,^@'}}",
     false},
    {DIALECT_RESPONSES, "{'type':'input_image','image_url':'data:image/png;base64,$@'}", true},
    {DIALECT_RESPONSES, "{'type':'input_file','file_data':'data:application/pdf;base64,@'}", true},
    {DIALECT_RESPONSES, "{'type':'input_audio','audio_url':'data:audio/wav;base64,@'}", true},
};

static const char *const models[] = {"claude-opus-4-5", "gpt-5.4", "gemini-3-pro", "deepseek-v4"};

static void add_long_text(struct buf *b, struct rng *rng)
{
    static const char *const units[] = {
        " ",    "\\n",     "\\u0020",         "word",         "\\\\",
        "\\\"", "\\u4e2d", "\\ud83d\\ude00",  "\xe4\xb8\xad", "\\/",
        "7",    "\\t",     "\xf0\x9f\x98\x80"};
    const size_t end = b->n + 520 + rng_below(rng, 600);

    /* Runs of one unit make long stretches of white space and of escapes. */
    while (b->n < end) {
        const char *unit = units[rng_below(rng, ARRAY_LEN(units))];
        for (uint64_t n = 1 + rng_below(rng, rng_below(rng, 8) == 0 ? 300 : 3); n > 0; n--) {
            buf_add_str(b, unit);
        }
    }
}

static void repeat(struct buf *b, const char *text, unsigned n)
{
    while (n-- > 0) {
        buf_add_str(b, text);
    }
}

/* Also replaces @ with a long text that has only letters, % with a text in base64, and ^ with
 * spaces. */
static void expand(const char *template, struct rng *rng, struct buf *ret)
{
    buf_init(ret, 1u << 20);
    for (const char *p = template; *p != 0; p++) {
        if (*p == '~') {
            add_long_text(ret, rng);
        } else if (*p == '@') {
            repeat(ret, "letters", 100);
        } else if (*p == '%') {
            repeat(ret, "YSxi", 200);
        } else if (*p == '^') {
            repeat(ret, " ", 150);
        } else if (*p == '$') {
            buf_add_str(ret, "iVBORw0KGgoAAAAN");
        } else {
            buf_add_u8(ret, *p == '\'' ? '"' : (uint8_t)*p);
        }
    }
}

static void test_results_are_the_same(void **state)
{
    struct rng rng;

    (void)state;
    rng_init_seed(&rng, 1);
    for (size_t i = 0; i < ARRAY_LEN(requests) * ROUNDS; i++) {
        const size_t k = i / ROUNDS;
        struct buf body;
        expand(requests[k].body, &rng, &body);
        assert_true(skeleton_kit_check(requests[k].from, buf_slice(&body), 1 + i * 7) > 0);
        for (enum dialect d = 0; d < DIALECT_N_; d++) {
            const struct translate_target to = {.dialect = d,
                                                .model = slice_str(models[i % ARRAY_LEN(models)]),
                                                .max_output = 9000,
                                                .lenient = true};
            const size_t chunk_bytes = 1 + rng_below(&rng, i % 2 == 0 ? 9 : 2000);
            struct splice_outcome o =
                splice_kit_compare(requests[k].from, buf_slice(&body), chunk_bytes, &to);
            if (!o.same || !o.translated) {
                fail_msg("request %zu, round %zu, to %s: %s", k, i % ROUNDS, dialect_name(d),
                         o.same ? "refused" : "different");
            }
        }
        buf_deinit(&body);
    }
}

static void test_media_is_not_copied_unless_it_must_be_read(void **state)
{
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(media); i++) {
        char template[300];
        struct buf body;
        (void)snprintf(template, sizeof template,
                       "{'model':'m','max_tokens':9,'%s':[{'role':'user','content':[%s]}]}",
                       media[i].from == DIALECT_RESPONSES ? "input" : "messages", media[i].parts);
        expand(template, NULL, &body);
        for (enum dialect d = 0; d < DIALECT_N_; d++) {
            const struct translate_target to = {.dialect = d, .model = SLICE("m"), .max_output = 9};
            const struct splice_outcome o =
                splice_kit_compare(media[i].from, buf_slice(&body), 1 + i * 13, &to);
            if (!o.same || (d == DIALECT_GEMINI && (o.shared_bytes > 500) != media[i].is_spliced)) {
                fail_msg("media %zu to %s: %zu bytes shared", i, dialect_name(d), o.shared_bytes);
            }
        }
        buf_deinit(&body);
    }
}

static struct splice_outcome translate_one(const char *template)
{
    const struct translate_target to = {.dialect = DIALECT_OPENAI, .model = SLICE("m")};
    struct splice_outcome o;
    struct buf body;

    expand(template, NULL, &body);
    o = splice_kit_compare(DIALECT_ANTHROPIC, buf_slice(&body), 100, &to);
    assert_true(o.same);
    buf_deinit(&body);
    return o;
}

static void test_message_text_is_not_copied(void **state)
{
    struct splice_outcome o = translate_one(
        "{'model':'m','max_tokens':9,'messages':[{'role':'user','content':'@'},{'role':'assistant',"
        "'content':[{'type':'tool_use','id':'a','name':'f','input':{'content':'@'}}]},"
        "{'role':'user','content':[{'type':'tool_result','tool_use_id':'a','content':'@'}]}]}");

    (void)state;
    assert_int_equal(o.shared_bytes, 2 * (700 - 32 - 1)); /* Arguments are escaped again. */
    assert_true(o.one_pass);
}

static void test_signatures_are_not_parsed(void **state)
{
    const struct translate_target to = {
        .dialect = DIALECT_BEDROCK, .model = SLICE("anthropic.claude-opus-4-5"), .max_output = 9};
    struct splice_outcome o;
    struct buf body;

    (void)state;
    expand("{'model':'m','max_tokens':9,'messages':[{'role':'user','content':'x'},{'role':"
           "'assistant','content':[{'type':'thinking','thinking':'t','signature':'@'},"
           "{'type':'text','text':'y'}]},{'role':'user','content':'z'}]}",
           NULL, &body);
    o = splice_kit_compare(DIALECT_ANTHROPIC, buf_slice(&body), 100, &to);
    assert_true(o.same && o.one_pass);
    assert_int_equal(o.shared_bytes, 700 - 128 - 1);
    buf_deinit(&body);
}

static void test_tool_descriptions_are_not_copied(void **state)
{
    struct splice_outcome o = translate_one(
        "{'model':'m','max_tokens':9,'messages':[{'role':'user','content':'x'}],'tools':["
        "{'name':'f','description':'@','input_schema':{'type':'object','description':'@'}},"
        "{'name':'g','description':'@','input_schema':{},'defer_loading':true}]}");

    (void)state;
    assert_int_equal(o.shared_bytes, 700 - 32 - 1);
    assert_true(o.one_pass);
}

static void test_a_cached_search_is_found_among_any_tools(void **state)
{
    static const char *const tools[] = {
        "{'type':'function','description':'@'}",
        "{'type':'web_search','external_web_access':false}",
        "{'external_web_access':false,'typ\\u0065':'\\u0077eb_search_preview'}",
        "{'type':'web_search'}", "{'name':'@'}"};
    const size_t n = ARRAY_LEN(tools);

    (void)state;
    for (size_t i = 0; i < n * n * n; i++) {
        struct buf template, body;

        buf_init(&template, 1024);
        buf_printf(&template, "{'instructions':'@','tools':[%s,%s, %s],'input':'@'}", tools[i % n],
                   tools[i / n % n], tools[i / n / n]);
        expand(template.p, NULL, &body);
        assert_true(skeleton_kit_check(DIALECT_RESPONSES, buf_slice(&body), 1 + i) > 0);
        buf_deinit(&template);
        buf_deinit(&body);
    }
}

/* Returns how many of the texts @ the skeleton abridges. */
static size_t count_abridged(enum dialect d, const char *template)
{
    struct buf body;
    size_t saved;

    expand(template, NULL, &body);
    saved = body.n - skeleton_kit_check(d, buf_slice(&body), 100);
    assert_true(saved < body.n);
    buf_deinit(&body);
    return saved / (700 - 32);
}

static void test_a_skeleton_keeps_ids(void **state)
{
    (void)state;
    assert_int_equal(
        count_abridged(
            DIALECT_RESPONSES,
            "{'model':'m','instructions':'@','input':[{'type':'reasoning','id':'@',"
            "'encrypted_content':'quorate-@'},{'type':'function_call','call_id':'@',"
            "'arguments' : '@'},{'role':'user','content':[{'image_url':'@'},'@',{'text':'@'}]}],"
            "'tools':[{'type':'web_search','external_web_access':false}]}"),
        5);
    assert_int_equal(
        count_abridged(
            DIALECT_ANTHROPIC,
            "{'model':'m','messages':[{'role':'user','content':[{'source':{'data':'@'}}]},"
            "{'role':'assistant','content':[{'type':'thinking','thinking':'@',"
            "'signature':'quorate-x'},{'type':'thinking','signature':'@'},{'text':'@'}]}]}"),
        4);
}

/* A JPEG of 640 by 480 pixels whose dimensions follow a segment of @skipped bytes. */
static void add_jpeg(struct buf *out, size_t skipped)
{
    static char file[30000];

    memset(file, 0, sizeof file);
    (void)slice_put(file, SLICE("\xff\xd8\xff\xe1"));
    file[4] = (char)(skipped >> 8);
    file[5] = (char)skipped;
    (void)slice_put(file + 4 + skipped, SLICE("\xff\xc0\0\x11\x08\x01\xe0\x02\x80"));
    base64_encode(slice_of(file, sizeof file), out);
}

static void test_abridged_media_have_the_same_bound(void **state)
{
    static const struct {
        enum dialect d;
        const char *before, *after;
    } parts[] = {
        {DIALECT_ANTHROPIC, "'messages':[{'content':[{'type':'image','source':{'data':'", "'}}]}]"},
        {DIALECT_ANTHROPIC, "'messages':[{'content':[{'type':'image','source':{'data':'",
         "\\/AAA'}}]}]"},
        {DIALECT_ANTHROPIC,
         "'messages':[{'content':[{'type':'document','source':{'type':'text','data':'", "'}}]}]"},
        {DIALECT_OPENAI,
         "'messages':[{'content':[{'type':'image_url','image_url':{'url':'data:;base64,", "'}}]}]"},
        {DIALECT_OPENAI, "'messages':[{'content':[{'type':'input_audio','input_audio':{'data':'",
         "','format':'mp3'}}]}]"},
        {DIALECT_RESPONSES, "'input':[{'content':[{'type':'input_image','image_url':'data:;base64,",
         "'}]}]"},
        {DIALECT_GEMINI, "'contents':[{'parts':[{'inlineData':{'mimeType':'image/jpeg','data':'",
         "'}}]}]"},
    };

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(parts); i++) {
        /* The dimensions move across the end of what an outline keeps. */
        for (size_t skipped = 4570; skipped < 4620; skipped += 2) {
            struct buf template;
            buf_init(&template, 1u << 20);
            buf_printf(&template, "{'model':'m','system':'@',%s", parts[i].before);
            add_jpeg(&template, skipped);
            buf_printf(&template, "%s}%c", parts[i].after, 0);
            assert_true(count_abridged(parts[i].d, template.p) > 1);
            buf_deinit(&template);
        }
    }
}

static void test_an_escape_does_not_hide_another_vendors_reasoning(void **state)
{
    struct buf body, out;

    (void)state;
    expand("{'messages':[{'content':[{'type':'thinking','signature':'q\\u0075orate-x'}]}]}", NULL,
           &body);
    buf_init(&out, 100);
    assert_true(translate_strip(DIALECT_ANTHROPIC, buf_slice(&body), false, &out));
    assert_true(slice_eq(buf_slice(&out), SLICE("{\"messages\":[]}")));
    buf_deinit(&body);
    buf_deinit(&out);
}

static void test_errors_are_the_same(void **state)
{
    (void)state;
    assert_false(translate_one("{'messages':[{'role':'user','content':'@\xe4\xb8@'}]}").translated);
    assert_false(
        translate_one("{'messages':[{'role':'user','content':'@','x':'\xff'}]}").translated);
    assert_false(
        translate_one("{'messages':[{'role':'user','content':'@','role':'user'}]}").translated);
    assert_false(translate_one("{'messages':[{'role':'nobody','content':'@'}]}").translated);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_results_are_the_same),
        cmocka_unit_test(test_message_text_is_not_copied),
        cmocka_unit_test(test_signatures_are_not_parsed),
        cmocka_unit_test(test_tool_descriptions_are_not_copied),
        cmocka_unit_test(test_media_is_not_copied_unless_it_must_be_read),
        cmocka_unit_test(test_a_cached_search_is_found_among_any_tools),
        cmocka_unit_test(test_a_skeleton_keeps_ids),
        cmocka_unit_test(test_an_escape_does_not_hide_another_vendors_reasoning),
        cmocka_unit_test(test_abridged_media_have_the_same_bound),
        cmocka_unit_test(test_errors_are_the_same),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
