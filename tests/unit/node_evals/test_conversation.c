/* The common form of messages: previews, replays, shortened conversations and searches. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/body/jsonscan.h"
#include "base/check.h"
#include "base/jsonw.h"
#include "base/rng.h"
#include "node/telemetry/formats/conversation_request.h"
#include "node/telemetry/formats/conversation_text.h"
#include "node/telemetry/formats/preview.h"
#include "node/telemetry/formats/span_ids.h"
#include "node/telemetry/store/readable.h"

static struct arena arena;

/* Single quotes stand for double ones. */
static struct slice json(const char *text)
{
    char *copy = arena_strdup(&arena, slice_str(text));

    for (char *p = copy; (p = strchr(p, '\'')) != NULL;) {
        *p = '"';
    }
    return slice_str(copy);
}

static void assert_text(struct slice text, struct slice expected)
{
    assert_string_equal(arena_strdup(&arena, text), arena_strdup(&arena, expected));
}

static void test_every_shape_gives_one_request(void **state)
{
    static const char *const calls[][2] = {
        {"{'system':[{'type':'text','text':'S'}],'messages':[{'role':'user','content':'Q'},"
         "{'role':'assistant','content':[{'type':'thinking','thinking':'hm'},{'type':'tool_use',"
         "'id':'call_0','name':'f','input':{}}]},{'role':'user','content':[{'type':'tool_result',"
         "'tool_use_id':'call_0','content':[{'type':'text','text':'R'}]}]}],'tools':[{'name':'f'}]"
         "}",
         ""},
        {"{'instructions':'S','input':[{'role':'user','content':[{'type':'input_text','text':'Q'}]}"
         ",{'type':'reasoning','id':'r'},{'type':'function_call','call_id':'call_0','name':'f',"
         "'arguments':'{}'},{'type':'function_call_output','call_id':'call_0','output':'R'}]}",
         "{'llm.tools.0.tool.json_schema':{'type':'function','name':'f'}}"},
        {"{'systemInstruction':{'parts':[{'text':'S'}]},'contents':[{'parts':[{'text':'Q'}]},"
         "{'role':'model','parts':[{'functionCall':{'name':'f','args':{}}}]},{'role':'user',"
         "'parts':[{'functionResponse':{'name':'f','response':'R'}}]}],"
         "'tools':[{'functionDeclarations':[{'name':'f'}]}]}",
         ""},
        {"{'system':[{'text':'S'}],'messages':[{'role':'user','content':[{'text':'Q'}]},{'role':"
         "'assistant','content':[{'toolUse':{'toolUseId':'call_0','name':'f','input':{}}}]},"
         "{'role':'user','content':[{'toolResult':{'toolUseId':'call_0','content':[{'text':'R'}]}}"
         "]}],'toolConfig':{'tools':[{'toolSpec':{'name':'f'}}]}}",
         ""},
        {"[{'role':'system','content':'S'},{'role':'user','content':[{'type':'text','text':'Q'}]},"
         "{'role':'assistant','content':[{'type':'tool-call','toolCallId':'call_0','toolName':'f',"
         "'input':{}}]},{'role':'tool','content':[{'type':'tool-result','toolCallId':'call_0',"
         "'output':{'type':'text','value':'R'}}]}]",
         "{'ai.prompt.tools':['{\\'name\\':\\'f\\'}']}"},
        {"a text that only its framework can read",
         "{'llm.input_messages.0.message.role':'system','llm.input_messages.0.message.content':'S',"
         "'llm.input_messages.1.message.role':'user',"
         "'llm.input_messages.1.message.contents.0.message_content.text':'Q',"
         "'llm.input_messages.2.message.role':'assistant',"
         "'llm.input_messages.2.message.tool_calls.0.tool_call.function.name':'f',"
         "'llm.input_messages.3.message.role':'tool','llm.input_messages.3.message.content':'R',"
         "'llm.request.functions.0.name':'f'}"}};

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(calls); i++) {
        struct row r = {
            .kind = ROW_GENERATION, .input = json(calls[i][0]), .meta = json(calls[i][1])};
        struct preview space;

        assert_text(conversation_request_of(&r, &arena),
                    json("{'messages':[{'role':'system','content':'S'},{'role':'user','content':"
                         "'Q'},{'role':'assistant','tool_calls':[{'id':'call_0','type':'function',"
                         "'function':{'name':'f','arguments':'{}'}}]},{'role':'tool',"
                         "'tool_call_id':'call_0','content':'R'}],'tools':[{'type':'function',"
                         "'function':{'name':'f'}}]}"));
        preview_set(&r, &space);
        assert_text(r.input_preview, SLICE("Q"));
    }
}

static void test_previews_of_other_values(void **state)
{
    static const char *const values[][2] = {
        {"{'args':['K\\u00f6ln?'],'kwargs':{}}", "Köln?"},
        {"{'args':[],'kwargs':{'city':'Bonn'}}", "Bonn"},
        {"{'a':1,'b':'\\u00e4'}", "{'a':1,'b':'ä'}"},
        {"{'role':'user','name':'Bob'}", "{'role':'user','name':'Bob'}"},
        {"[INFO] started\n\n \\frac\xff", "[INFO] started \\frac"},
        {"'Quoted', he said", "'Quoted', he said"}};

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(values); i++) {
        struct row r = {.input = json(values[i][0]), .output = json(values[i][0])};
        struct preview space;

        preview_set(&r, &space);
        assert_text(r.input_preview, json(values[i][1]));
        assert_text(r.output_preview, json(values[i][1]));
    }
}

static void test_previews_of_long_responses(void **state)
{
    const char *const forms[] = {
        arena_printf(&arena, "{'choices':[{'message':{'role':'assistant','content':'%09000d'}}]}",
                     0),
        arena_printf(&arena,
                     "{'role':'assistant','content':[{'type':'thinking','thinking':'%9000d'},"
                     "{'type':'text','text':'%0200d'}]}",
                     1, 0)};

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(forms); i++) {
        struct row r = {.kind = ROW_REQUEST, .output = json(forms[i])};
        struct preview space;

        preview_set(&r, &space);
        assert_text(r.output_preview, slice_str(arena_printf(&arena, "%0157d…", 0)));
    }
}

/* Returns the preview from the index, after checking that it changes nothing in the stored row. */
static struct slice preview_by_index(const char *request, size_t chunk_bytes)
{
    struct jsonscan *s = jsonscan_new(NULL, 0, NULL, 0, NULL, 0);
    struct row r = {.kind = ROW_REQUEST,
                    .id = SLICE("r"),
                    .input = json(request),
                    .output = SLICE("A")},
               stored;
    struct slice quick, rest, bytes;
    struct preview space;
    struct chunkq q;
    struct buf rows;

    chunkq_init(&q);
    for (size_t at = 0; at < r.input.n; at += chunk_bytes) {
        chunkq_add_copy(&q, r.input.p + at,
                        chunk_bytes < r.input.n - at ? chunk_bytes : r.input.n - at);
    }
    assert_int_equal(jsonscan_feed(s, r.input.p, r.input.n), 0);
    assert_int_equal(jsonscan_end(s), 0);
    r.input_preview = quick = preview_of_request(jsonscan_body(s, &q, NULL, NULL), &arena);
    buf_init(&rows, ROW_LONG_BYTES_MAX);
    row_add(&rows, &r);
    preview_add_all(&rows, 0);
    rest = buf_slice(&rows);
    assert_int_equal(row_next(&rest, &bytes), 1);
    assert_int_equal(row_read(bytes, &stored), 0);
    preview_set(&r, &space);
    assert_text(stored.input_preview, r.input_preview);
    assert_text(stored.output_preview, SLICE("A"));
    buf_deinit(&rows);
    chunkq_deinit(&q);
    jsonscan_free(s);
    return quick;
}

static void test_the_index_gives_the_same_preview(void **state)
{
    static const char *const starts[] = {"'messages'", "'tools':[],'input'", "'contents'",
                                         "'prompt':'P','messages'", "'role':'user','messages'"};
    static const char *const messages[][2] = {
        {"{'role':'user','content':'", "'}"},
        {"{'content':'\\u00e4", "','role':'user'}"},
        {"{'content':'", "','role':'assistant'}"},
        {"{'role':'user','parts':[{'text':'", "'}]}"},
        {"{'role':'user','content':'<system-reminder>", "'}"},
        {"{'role':'user','content':' ','name':'", "'}"},
        {"{'role':'user','name':'", "','content':[{'type':'tool_result'},{'text':'T'}]}"},
        {"{'role':'assistant','content':'", "'}"},
        {"{'type':'reasoning','encrypted_content':'", "'}"},
        {"{'output':'", "','call_id':'c'}"},
        {"'", "'"}};
    size_t n_quick = 0;
    struct rng rng;

    (void)state;
    rng_init_seed(&rng, 1);
    for (size_t i = 0; i < 5000; i++) {
        const char *text = arena_printf(&arena, "{'model':'m',%s:[", starts[i % ARRAY_LEN(starts)]);

        for (size_t n = 1 + rng_below(&rng, 6); n > 0; n--) {
            const char *const *m = messages[rng_below(&rng, ARRAY_LEN(messages))];

            text = arena_printf(&arena, "%s%s%0*zu%s%s", text, m[0], (int)rng_below(&rng, 150), n,
                                m[1], n > 1 ? "," : "]}");
        }
        n_quick += preview_by_index(text, 1 + rng_below(&rng, 300)).n > 0;
    }
    assert_true(n_quick > 1000);
}

static void test_a_worker_reads_little_for_a_preview(void **state)
{
    const char *start = "{'messages':[{'role':'user','content':'Q'},{'role':";
    const char *end = arena_printf(&arena, ",'content':'%040000d'}]}", 0);

    (void)state;
    assert_text(preview_by_index(arena_printf(&arena, "%s'tool'%s", start, end), 999), SLICE("Q"));
    assert_text(preview_by_index(arena_printf(&arena, "%s'user'%s", start, end), 999), SLICE(""));
}

static void test_ids(void **state)
{
    struct row r = {.kind = ROW_GENERATION,
                    .input = json("{'request_id':'req_00000000000000000000'}"),
                    .meta = json("{'request_id':'req_011CSHoEeqs5C35K2UUqR7Fy'}"),
                    .output = json("{'id':'chatcmpl-1','choices':[],"
                                   "'headers':{'x-request-id':'req_7Gq2vN0aXk41bTzLw9Ue'}}")};

    (void)state;
    span_ids_find(&r);
    assert_int_equal(r.response_key, row_response_key(SLICE("chatcmpl-1")));
    assert_text(r.request_id, SLICE("req_7Gq2vN0aXk41bTzLw9Ue"));
}

/* The last message is the user's, unless @n_after tool results follow it. */
static struct slice random_conversation(struct rng *g, size_t n, size_t n_after, size_t most)
{
    struct jsonw_object o;
    struct jsonw *w = jsonw_begin(&o);

    jsonw_karr(w, "messages");
    for (size_t i = 0; i < n + n_after; i++) {
        const int length = (int)rng_below(g, rng_below(g, 8) == 0 ? most : 900);

        jsonw_obj(w);
        jsonw_kstr(w, "role", i >= n ? "tool" : "user");
        jsonw_kstr(w, "content", arena_printf(&arena, "<%zu>%*s</%zu>", i, length, "", i));
        jsonw_obj_end(w);
    }
    jsonw_arr_end(w);
    return jsonw_finish(&o, &arena);
}

static bool has(struct slice text, const char *part)
{
    return slice_search(text, slice_str(part)) < text.n;
}

static void test_long_conversations_lose_their_middle(void **state)
{
    struct rng g;

    (void)state;
    rng_init_seed(&g, 61);
    for (size_t round = 0; round < 60; round++) {
        const size_t n = 1 + rng_below(&g, 150), n_after = round % 2 * rng_below(&g, 100);
        const struct row r = {.input = random_conversation(&g, n, n_after, 20000)};
        const size_t limit = 4096 + rng_below(&g, 60000);
        const struct slice stored = row_cut(r.input, ROW_TEXT_BYTES_MAX, &arena);
        struct conversation c;
        struct slice text;

        assert_true(conversation_read_input(&r, &arena, &c));
        text = conversation_text(&c, limit, &arena);
        assert_true(text.n <= limit && (text.n > limit - 512 || !has(text, "[")));
        assert_true(has(text, "<0>") && has(text, arena_printf(&arena, "</%zu>", n - 1)));
        assert_true(slice_ends(text, slice_str(arena_printf(&arena, "</%zu>", n + n_after - 1))));
        assert_true(stored.n <= ROW_TEXT_BYTES_MAX && body_is_valid(stored) && has(stored, "<0>"));
        assert_true(has(stored, arena_printf(&arena, "<%zu>", n + n_after - 1)));
    }
}

static void test_parts_merge_in_any_order(void **state)
{
    const struct row a = {.input = json("[{'event_time':'1'},{'event_time':'3'}]")};
    const struct row b = {.input = json("[{'event_time':'2'},{'event_time':'3'}]")};
    struct row ab = a, ba = b;

    (void)state;
    row_merge(&ab, &b, &arena);
    row_merge(&ba, &a, &arena);
    row_merge(&ba, &b, &arena);
    assert_text(ab.input, json("[{'event_time':'1'},{'event_time':'2'},{'event_time':'3'}]"));
    assert_text(ba.input, ab.input);
}

static void test_the_latest_end_wins_among_many_updates(void **state)
{
    struct row rows[20] = {[0].end_us = 900, [18].end_us = 500, [19].at_us = 100}, *all[20];

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        all[i] = &rows[i];
    }
    row_merge_all(all, ARRAY_LEN(all), &arena);
    assert_int_equal(rows[0].total_us, 800);
}

static struct slice encode(struct slice text, yyjson_write_flag flags)
{
    yyjson_mut_doc *doc = yyjson_mut_doc_new(NULL);
    char *written = yyjson_mut_val_write(yyjson_mut_strn(doc, text.p, text.n), flags, NULL);

    text = arena_slice(&arena, slice_str(written));
    free(written);
    yyjson_mut_doc_free(doc);
    return text;
}

static void test_a_phrase_is_found_however_it_is_escaped(void **state)
{
    static const char *const letters[][2] = {{"a", "A"}, {"n", "N"},   {"ö", "Ö"},   {"в", "В"},
                                             {"ς", "Σ"}, {"退", "退"}, {"😀", "😀"}, {"\"", "\""},
                                             {"/", "/"}, {"\n", " "},  {"ÿ", "Ÿ"}};
    struct rng g;

    (void)state;
    rng_init_seed(&g, 9);
    for (int round = 0; round < 2000; round++) {
        const char *phrase = "", *upper = "";
        struct slice text;

        for (uint64_t n = 1 + rng_below(&g, 30); n > 0; n--) {
            const uint64_t i = rng_below(&g, ARRAY_LEN(letters));

            phrase = arena_join(&arena, slice_str(phrase), slice_str(letters[i][0]));
            upper = arena_join(&arena, slice_str(upper), slice_str(letters[i][1]));
        }
        text = slice_str(phrase);
        for (uint64_t depth = rng_below(&g, 4); depth > 0; depth--) {
            text = encode(text, (rng_below(&g, 2) ? YYJSON_WRITE_ESCAPE_UNICODE : 0) |
                                    (rng_below(&g, 2) ? YYJSON_WRITE_ESCAPE_SLASHES : 0));
        }
        assert_true(readable_contains(text, slice_str(phrase), READABLE_SAME_CASE));
        assert_true(readable_contains(text, slice_str(upper), READABLE_ANY_CASE));
        assert_false(readable_contains(text, SLICE("öx"), READABLE_ANY_CASE));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_every_shape_gives_one_request),
        cmocka_unit_test(test_previews_of_other_values),
        cmocka_unit_test(test_previews_of_long_responses),
        cmocka_unit_test(test_the_index_gives_the_same_preview),
        cmocka_unit_test(test_a_worker_reads_little_for_a_preview),
        cmocka_unit_test(test_ids),
        cmocka_unit_test(test_long_conversations_lose_their_middle),
        cmocka_unit_test(test_parts_merge_in_any_order),
        cmocka_unit_test(test_the_latest_end_wins_among_many_updates),
        cmocka_unit_test(test_a_phrase_is_found_however_it_is_escaped),
    };
    int failed;

    arena_init(&arena, NULL);
    failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_deinit(&arena);
    return failed;
}
