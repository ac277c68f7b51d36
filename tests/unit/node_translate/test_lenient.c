/* The translator is no stricter than the vendors, and takes nothing unexpected for absent. JSON is
 * written with single quotes here. */
#include "base/mem.h"
#include "base/rng.h"
#include "node/llm/translate/core/stops.h"
#include "node/llm/translate/embed.h"
#include "node/llm/translate/interactions/interactions.h"
#include "node/llm/translate/response.h"
#include "tests/unit/node_translate/kit.h"

#define CHAT      DIALECT_OPENAI
#define MESSAGES  DIALECT_ANTHROPIC
#define RESPONSES DIALECT_RESPONSES
#define GEMINI    DIALECT_GEMINI

#define USER        "{'role':'user','content':'hello'}"
#define ASK(fields) "{'max_tokens':99,'messages':[" USER "]" fields "}"

static struct arena arena;

static char *json(const char *text)
{
    char *copy = text != NULL ? arena_strdup(&arena, slice_str(text)) : NULL;

    for (char *p = copy; p != NULL && *p != 0; p++) {
        *p = *p == '\'' ? (char)'"' : *p;
    }
    return copy;
}

static void expect(const char *text, const char *part, bool present)
{
    if ((strstr(text, json(part)) != NULL) != present) {
        fail_msg("%s is %s %s", part, present ? "not in" : "in", text);
    }
}

static void check_request(struct request_case c)
{
    c.body = json(c.body);
    c.forbidden = json(c.forbidden);
    for (size_t i = 0; i < ARRAY_LEN(c.parts); i++) {
        c.parts[i] = json(c.parts[i]);
    }
    request_check(&c);
}

/* Returns the client's response followed by what was left out, or NULL for an error. */
static const char *respond(enum dialect client, const char *request, enum dialect provider,
                           const char *response)
{
    const struct translate_target to = {
        .dialect = provider, .model = SLICE("gpt-5.4"), .stream = response[0] == 'd'};
    const struct chat_usage usage = {0};
    struct translate_error err = {0};
    struct chunkq in, events, *out = to.stream ? &events : &in;
    const char *all = NULL;
    struct translate *t;
    struct buf sent;

    buf_init(&sent, 1u << 16);
    t = translate_request(&arena, client, slice_str(json(request)), &to, &sent, &err);
    assert_non_null(t);
    translate_begin_response(t, "req_1", &usage, 1);
    chunkq_init(&in);
    chunkq_init(&events);
    chunkq_add_copy(&in, json(response), strlen(response));
    if (to.stream ? translate_feed(t, &in, out) == 0 && translate_end(t, out) == 0
                  : translate_document(t, &in) == 0) {
        char *text = arena_zalloc(&arena, out->n_bytes + 1);
        (void)chunkq_peek(out, 0, text, out->n_bytes);
        all = arena_printf(&arena, "%s\n%s", text, translate_left_out(t));
    }
    chunkq_deinit(&in);
    chunkq_deinit(&events);
    translate_free(t);
    buf_deinit(&sent);
    return all;
}

/* --- requests --- */

#define TOOL(name, more) "{'name':'" name "','input_schema':{'type':'object'}" more "}"
#define DEFERRED(name)   TOOL(name, ",'defer_loading':true")
#define CHANGE(type, name) \
    "{'type':'tool_" type "','tool':{'type':'tool_reference','name':'" name "'}}"
#define DEFINE(tool) \
    "{'type':'tool_addition','tool':{'type':'tool_definition','definition':" tool "}}"
#define THEN(tools, role, blocks)                                               \
    "{'system':'rules','tools':[" tools "],'messages':[" USER ",{'role':'" role \
    "','content':[" blocks "]}]}"
#define TO_GPT MESSAGES, CHAT, "gpt-4.1"

static void test_requests(void **state)
{
    static const struct request_case cases[] = {
        {TO_GPT,
         THEN(TOOL("a", "") "," TOOL("b", ""), "system", CHANGE("removal", "a")),
         {"a is no longer", "'name':'b'"},
         "'name':'a'"},
        {TO_GPT,
         THEN(TOOL("a", ""), "system", CHANGE("removal", "a") "," CHANGE("addition", "a")),
         {"'name':'a'"},
         NULL},
        {TO_GPT,
         THEN(DEFERRED("a") "," DEFERRED("b"), "system", CHANGE("addition", "a")),
         {"'name':'a'"},
         "'name':'b'"},
        {TO_GPT,
         THEN(TOOL("a", ",'description':'old'"), "system",
              DEFINE(TOOL("a", ",'description':'new'"))),
         {"'new'"},
         "'old'"},
        {TO_GPT,
         THEN("{'type':'web_search_20250305','name':'web_search'}", "system",
              CHANGE("removal", "web_search")),
         {"hello"},
         "web_search_options"},
        {TO_GPT,
         THEN("", "assistant",
              "{'type':'compaction','content':'gist'},{'type':'text','text':'so'}"),
         {"rules", "user", "gist", "'so'"},
         "hello"},
        {TO_GPT,
         THEN(TOOL("a", ""), "assistant",
              "{'type':'compaction','content':'gist','tool_changes':[" CHANGE("removal", "a") "]}"),
         {"gist"},
         "'name':'a'"},
        {TO_GPT,
         THEN("", "assistant", "{'type':'compaction','content':null}"),
         {"hello"},
         "summary"},
        {TO_GPT,
         THEN("", "user",
              "{'type':'search_result','title':'Pears','source':'wiki','content':[{'type':'text','"
              "text':'ripe'}]}"),
         {"Pears", "wiki", "ripe"},
         NULL},
        {TO_GPT,
         ASK(",'tools':[{'type':'memory_20250818','name':'memory'},{'type':'bash_20250124','name':'"
             "bash'},{'type':'text_editor_20250124','name':'a'},{'type':'text_editor_20250728','"
             "name':'b'}]"),
         {"new_path", "restart", "undo_edit", "insert_text"},
         NULL},
        {GEMINI,
         CHAT,
         "gpt-4.1",
         "{'contents':[{'parts':{'text':'hi'}}],'generationConfig':{'temperature':'0.50','"
         "stopSequences':'x'},'tools':{'function_declarations':{'name':'f'}}}",
         {"'temperature':0.50", "'stop':['x']", "'name':'f'"},
         NULL},
        {CHAT,
         MESSAGES,
         "claude-opus-5",
         "{'messages':[{'role':'user','content':[{'type':'document_url','document_url':'data:"
         "application/pdf;base64,JVBERg=='}]}]}",
         {"'document'", "JVBERg=="},
         NULL},
    };

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        check_request(cases[i]);
    }
}

#define IMAGE "{'input':{'type':'image','data':'" PNG "','resolution':'low'}}"

static void test_interactions(void **state)
{
    static const struct request_case cases[] = {
        {RESPONSES,
         GEMINI,
         "gemini-3.5-flash",
         IMAGE,
         {"'mediaResolution':{'level':'MEDIA_RESOLUTION_LOW'}"},
         "cacheControl"},
        {RESPONSES, GEMINI, "gemini-2.5-flash", IMAGE, {PNG}, "mediaResolution"},
        {RESPONSES, CHAT, "gpt-4.1", IMAGE, {"'detail':'low'"}, NULL},
        {RESPONSES,
         GEMINI,
         "gemini-3.5-flash",
         "{'input':'hi','cache_control':'off'}",
         {"'cacheControl':{'mode':'OFF'}"},
         NULL},
        {RESPONSES,
         GEMINI,
         "gemini-3.5-flash",
         "{'input':'hi','cache_control':{'mode':'off'}}",
         {"'cacheControl':{'mode':'OFF'}"},
         NULL},
        {RESPONSES,
         GEMINI,
         "gemini-3.5-flash",
         "{'input':['hi',{'type':'function_call','id':'c','name':'f'},{'type':'user_input','"
         "content':[{'type':'function_result','call_id':'c','result':'pears'},'more']}]}",
         {"functionResponse", "pears", "more"},
         NULL},
    };

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct request_case c = cases[i];
        struct interactions_request read;
        struct buf out;
        buf_init(&out, 1u << 16);
        assert_int_equal(interactions_read(&arena, slice_str(json(c.body)), &out, &read), 0);
        assert_string_equal(read.ignored, "");
        c.body = arena_strdup(&arena, buf_slice(&out));
        check_request(c);
        buf_deinit(&out);
    }
}

/* --- members of an unexpected type --- */

#define CONTENT(value) "{'choices':[{'message':{'content':" value "}}]}"

/* Puts each value in turn into a list, and replaces each list with its first element. */
static void check_retyped(enum dialect d, yyjson_mut_doc *doc, yyjson_mut_val *v)
{
    yyjson_mut_val saved = *v, *key, *child, *other = yyjson_mut_arr_get_first(v);
    const char *got;
    char *text;
    size_t i, n;

    if (yyjson_mut_arr_size(v) != 1) {
        other = yyjson_mut_arr(doc);
        assert_true(yyjson_mut_arr_append(other, yyjson_mut_val_mut_copy(doc, v)));
    }
    v->tag = other->tag;
    v->uni = other->uni;
    text = yyjson_mut_write(doc, 0, NULL);
    *v = saved;
    got = respond(d == CHAT ? MESSAGES : CHAT, ASK(""), d, text);
    if (got != NULL && strstr(got, "\nresponse.") == NULL &&
        (strstr(got, "SAID") == NULL || strstr(got, "TOOL") == NULL ||
         strstr(got, "IDEA") == NULL)) {
        fail_msg("%s becomes %s", text, got);
    }
    mem_free(text);
    yyjson_mut_obj_foreach(v, i, n, key, child)
    {
        check_retyped(d, doc, child);
    }
    yyjson_mut_arr_foreach(v, i, n, child)
    {
        check_retyped(d, doc, child);
    }
}

static void test_nothing_is_lost_silently(void **state)
{
    static const char *const responses[DIALECT_N_] = {
        [CHAT] = "{'choices':[{'message':{'reasoning':'IDEA','content':'SAID','tool_calls':[{'id':'"
                 "c','function':{'name':'TOOL','arguments':'{}'}}]}}]}",
        [RESPONSES] =
            "{'output':[{'type':'reasoning','summary':[{'text':'IDEA'}]},{'type':'message','"
            "content':[{'text':'SAID'}]},{'type':'function_call','name':'TOOL'}]}",
        [MESSAGES] = "{'content':[{'type':'thinking','thinking':'IDEA'},{'type':'text','text':'"
                     "SAID'},{'type':'tool_use','name':'TOOL'}]}",
        [GEMINI] = "{'candidates':[{'content':{'parts':[{'thought':true,'text':'IDEA'},{'text':'"
                   "SAID'},{'functionCall':{'name':'TOOL'}}]}}]}",
        [DIALECT_BEDROCK] = "{'output':{'message':{'content':[{'reasoningContent':{'reasoningText':"
                            "{'text':'IDEA'}}},{'text':'SAID'},{'toolUse':{'name':'TOOL'}}]}}}"};

    (void)state;
    for (enum dialect d = 0; d < DIALECT_N_; d++) {
        yyjson_doc *parsed = yyjson_read(json(responses[d]), strlen(responses[d]), 0);
        yyjson_mut_doc *doc = yyjson_doc_mut_copy(parsed, NULL);
        expect(respond(d == CHAT ? MESSAGES : CHAT, ASK(""), d, responses[d]), "\nresponse.",
               false);
        check_retyped(d, doc, yyjson_mut_doc_get_root(doc));
        yyjson_mut_doc_free(doc);
        yyjson_doc_free(parsed);
    }
}

static void test_content_as_json(void **state)
{
    const char *request = "{'input':'json','text':{'format':{'type':'json_object'}}}";

    (void)state;
    expect(respond(RESPONSES, request, CHAT, CONTENT("{'text':1.50}")), "'{\\'text\\':1.50}'",
           true);
    expect(respond(RESPONSES, request, CHAT, CONTENT("[{'type':'pear'}]")), "'[{\\'type\\':", true);
    expect(respond(RESPONSES, request, CHAT, CONTENT("[{'type':'text','text':'1'}]")), "'text':'1'",
           true);
    expect(respond(MESSAGES, ASK(""), CHAT, CONTENT("42")), "'text':'42'", true);
}

/* --- repeated answers --- */

#define ITEM(phase, text) "{'type':'message','phase':'" phase "','content':[{'text':'" text "'}]}"

#define TWICE(answer) "{'output':[" ITEM("commentary", "ab") "," ITEM("final_answer", answer) "]}"
#define ADDED(phase)  "data: {'type':'response.output_item.added','item':" ITEM(phase, "") "}\n\n"
#define DELTA(text)   "data: {'type':'response.output_text.delta','delta':'" text "'}\n\n"
#define COMPLETED     "data: {'type':'response.completed','response':{'status':'completed'}}\n\n"

#define AGAIN(rest) ADDED("commentary") DELTA("ab") ADDED("final_answer") DELTA("a") rest COMPLETED

static void test_repeated_answer(void **state)
{
    (void)state;
    expect(respond(CHAT, ASK(""), RESPONSES, TWICE("ab")), "'content':'ab'", true);
    expect(respond(MESSAGES, ASK(""), RESPONSES, TWICE("a")), "'text':'a'", true);
    expect(respond(MESSAGES, ASK(""), RESPONSES, TWICE("abc")), "'text':'abc'", true);
    expect(respond(CHAT, ASK(""), RESPONSES, AGAIN(DELTA("b"))), "'content':'a'", false);
    expect(respond(CHAT, ASK(""), RESPONSES, AGAIN(DELTA("c"))), "'content':'a'", true);
    expect(respond(CHAT, ASK(""), RESPONSES, AGAIN("")), "'content':'a'", true);
}

/* --- stop sequences --- */

static void test_stop_ends_the_response(void **state)
{
    static const char *const responses[] = {
        "{'output':[" ITEM("", "oneENDlate") ",{'type':'function_call','name':'late'}]}",
        DELTA("oneE") DELTA("N") DELTA("Dlate") DELTA("late") COMPLETED};
    const char *request = ASK(",'stop_sequences':['END']");

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(responses); i++) {
        const char *got = respond(MESSAGES, request, RESPONSES, responses[i]);
        expect(got, "'text':'one'", true);
        expect(got, "'stop_reason':'stop_sequence','stop_sequence':'END'", true);
        expect(got, "late", false);
    }
    expect(respond(MESSAGES, request, CHAT, CONTENT("'OPEN'")), "'text':'OPEN'", true);
    expect(respond(MESSAGES, request, RESPONSES, DELTA("OPEN") COMPLETED), "'text':'EN'", true);
}

/* Guardrails read the text, so the tokens must say no more than it does. */
static void test_logprobs_match_the_text(void **state)
{
    const char *got = respond(
        GEMINI,
        "{'contents':[{'parts':[{'text':'hi'}]}],'generationConfig':{'responseLogprobs':true,"
        "'stopSequences':['1','2','3','4','END']}}",
        CHAT,
        "{'choices':[{'message':{'content':'ENDlate'},'logprobs':{'content':[{'token':'END',"
        "'logprob':0},{'token':'late','logprob':0}]}}]}");

    (void)state;
    expect(got, "'token':'late'", true);
    expect(got, "'text':'ENDlate'", true);
}

static struct slice random_text(struct rng *rng, size_t max)
{
    const size_t n = 1 + rng_below(rng, max);
    char *text = arena_alloc(&arena, n);

    for (size_t i = 0; i < n; i++) {
        text[i] = "aab"[rng_below(rng, 3)];
    }
    return slice_of(text, n);
}

/* However the text is split, it ends before the sequence that is complete first. */
static void test_stops_match_a_plain_search(void **state)
{
    struct rng rng;

    (void)state;
    rng_init_seed(&rng, 1);
    for (unsigned round = 0; round < 5000; round++) {
        const struct slice text = random_text(&rng, 30);
        size_t start = text.n, end = SIZE_MAX;
        struct stops_output out = {0};
        struct stops *stops = NULL;
        struct buf got;
        for (uint64_t n = 1 + rng_below(&rng, 3); n > 0; n--) {
            const struct slice stop = random_text(&rng, 9);
            const size_t at = slice_search(text, stop);
            stops_add(&stops, &arena, stop);
            if (at < text.n && (at + stop.n < end || (at + stop.n == end && at < start))) {
                start = at;
                end = at + stop.n;
            }
        }
        buf_init(&got, 64);
        for (size_t at = 0, n; at < text.n && out.found.n == 0; at += n) {
            n = 1 + rng_below(&rng, text.n - at) / 3;
            out = stops_feed(stops, 1, slice_of(text.p + at, n));
            buf_add_slice(&got, out.earlier);
            buf_add_slice(&got, out.text);
        }
        buf_add_slice(&got, stops_flush(stops, 1));
        assert_true(slice_eq(buf_slice(&got), slice_of(text.p, start)));
        assert_int_equal(out.found.n, end == SIZE_MAX ? 0 : end - start);
        buf_deinit(&got);
    }
}

/* Only the embeddings of `data` change, however the text is spelled. A cut one is refused. */
static void test_embeddings_as_base64(void **state)
{
    static const char *const rows[][2] = {
        {"{'data':[{'embedding':[1,-2.5e0],'index':0},{'embedding':[ ]}],'cost':1e-07}",
         "{'data':[{'embedding':'AACAPwAAIMA=','index':0},{'embedding':''}],'cost':1e-07}"},
        {"{ 'x':[{'embedding':[1]}], 'd\\u0061ta' : [ { 'embedding' : [\n 1 ,\r\t-2.5\n] } ] }",
         "{ 'x':[{'embedding':[1]}], 'd\\u0061ta' : [ { 'embedding' : 'AACAPwAAIMA=' } ] }"},
        {"{'data':[{'a':{'embedding':[1]},'embedding':'AA=='},{}],'cost':NaN}",
         "{'data':[{'a':{'embedding':[1]},'embedding':'AA=='},{}],'cost':NaN}"},
        {"{'data':[{'embedding':[1,]}]}", NULL},
        {"{'data':[{'embedding':[1 2]}]}", NULL},
        {"{'data':[{'embedding':[[1]]}]}", NULL},
        {"{'data':[{'embedding':['1']}]}", NULL},
        {"{'data':[{'embedding':[NaN]}]}", NULL},
        {"{'data':[{'embedding':[1]},]}", NULL},
        {"{'data':[[1]]}", NULL},
        {"[]", NULL}};
    struct buf out;

    (void)state;
    buf_init(&out, 1024);
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const struct slice text = slice_str(json(rows[i][0]));

        for (size_t n = 0; n <= text.n; n++) {
            char *cut = mem_dup(text.p, n > 0 ? n : 1);

            buf_clear(&out);
            assert_int_equal(embed_to_base64(slice_of(cut, n), &out),
                             n == text.n && rows[i][1] != NULL ? 0 : Q_EPROTO);
            mem_free(cut);
        }
        assert_true(rows[i][1] == NULL || slice_eq(buf_slice(&out), slice_str(json(rows[i][1]))));
    }
    buf_deinit(&out);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_requests),
        cmocka_unit_test(test_interactions),
        cmocka_unit_test(test_nothing_is_lost_silently),
        cmocka_unit_test(test_content_as_json),
        cmocka_unit_test(test_repeated_answer),
        cmocka_unit_test(test_stop_ends_the_response),
        cmocka_unit_test(test_logprobs_match_the_text),
        cmocka_unit_test(test_stops_match_a_plain_search),
        cmocka_unit_test(test_embeddings_as_base64),
    };
    int failed;

    arena_init(&arena, NULL);
    failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_deinit(&arena);
    return failed;
}
