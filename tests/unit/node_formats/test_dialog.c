/* The parts of a message, in each API. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/check.h"
#include "base/mem.h"
#include "base/rng.h"
#include "node/llm/dialect/dialog.h"

/* ' stands for a quote. Each part is its kind, id, name and content. */
static const char *const cases[][2] = {
    {"'Hi'", "text Hi;"},
    {"{'content':'Hi','r\\u006fle':'user'}", "text Hi;"},
    {"{'role':'assistant','content':null,'reasoning_content':'Hm','tool_calls':["
     "{'id':'1','type':'function','function':{'name':'f','arguments':'a'}},"
     "{'id':'2','custom':{'name':'g','input':'b'}}]}",
     "reasoning Hm;call 1 f a;call 2 g b;"},
    {"{'role':'tool','tool_call_id':'1','content':'7'}", "result 1 7;"},
    {"{'role':'assistant','content':[{'type':'thinking'},"
     "{'input':{'type':'image','name':'x'},'type':'tool_use','id':'1','name':'f'},"
     "{'type':'web_search_tool_result','tool_use_id':'2'}]}",
     "reasoning;call 1 f;built-in result 2;"},
    {"[{'type':'image'},{'type':'document'},{'type':'new'}]", "image;media;other;"},
    {"{'type':'function_call','id':'fc','call_id':'1','name':'f','arguments':'a'}", "call 1 f a;"},
    {"{'type':'shell_call_output','call_id':'1','output':'7'}", "built-in result 1 7;"},
    {"{'type':'reasoning','content':[{'type':'reasoning_text'}]}", "reasoning;"},
    {"{'parts':[{'text':'Hm','thought':true},{'function_call':null,'text':'Hi'},"
     "{'functionResponse':{'name':'f'}},{'inlineData':{}}]}",
     "reasoning Hm;text Hi;result f;media;"},
    {"{'role':'user','content':[{'toolResult':{'toolUseId':'1'}},{'cachePoint':{}}]}",
     "result 1;mark;"}};

static void describe(void *out, const struct dialog_part *p)
{
    static const char *const kinds[] = {"other",  "image", "media",     "text",
                                        "result", "call",  "reasoning", "mark"};
    const struct body fields[] = {dialog_id(p), dialog_name(p), dialog_content(p)};
    char space[16];

    buf_add_str(out, p->is_builtin ? "built-in " : "");
    buf_add_str(out, kinds[p->kind]);
    for (size_t i = 0; i < ARRAY_LEN(fields); i++) {
        buf_add_str(out, body_string_in(fields[i], space, sizeof space).n > 0 ? " " : "");
        buf_add_str(out, space);
    }
    buf_add_u8(out, ';');
}

static char *json_of(const char *form, size_t n)
{
    char *json = mem_dup(form, n);

    for (char *p; (p = memchr(json, '\'', n)) != NULL;) {
        *p = '"';
    }
    return json;
}

static void test_parts(void **state)
{
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        char *json = json_of(cases[i][0], strlen(cases[i][0]) + 1);
        struct buf out;

        buf_init(&out, 256);
        dialog_each_part(body_of_text(slice_str(json)), describe, &out);
        buf_add_u8(&out, 0);
        assert_string_equal(out.p, cases[i][1]);
        buf_deinit(&out);
        mem_free(json);
    }
}

static void follow(void *arg, const struct dialog_part *p)
{
    size_t *end = arg;

    assert_true(body_offset(p->value) >= *end);
    *end = body_offset(p->value) + body_size(p->value);
}

/* Cost is divided by the parts' sizes, so no byte may count twice. */
static void test_parts_of_damaged_messages_never_overlap(void **state)
{
    struct rng rng;

    (void)state;
    rng_init_seed(&rng, 1);
    for (size_t i = 0; i < 20000; i++) {
        const char *form = cases[i % ARRAY_LEN(cases)][0];
        const size_t n = 1 + rng_below(&rng, strlen(form));
        char *json = json_of(form, n);
        const char byte = json[rng_below(&rng, n)];
        size_t end = 0;

        json[rng_below(&rng, n)] = byte;
        dialog_each_part(body_of_text(slice_of(json, n)), follow, &end);
        assert_true(end <= n);
        mem_free(json);
    }
}

static void test_a_guardrail_gets_odd_tools_whole(void **state)
{
    const struct slice tool =
        SLICE("{\"name\":\"f\",\"toolSpec\":{},\"input_schema\":{\"a\":1,\"a\":2}}");
    struct buf out;
    struct jsonw w;

    (void)state;
    buf_init(&out, 256);
    jsonw_init(&w, &out);
    dialog_write_tools(&w, body_of_text(tool), true);
    assert_int_equal(body_count(body_get(body_of_text(buf_slice(&out)), "function.parameters")), 2);
    buf_deinit(&out);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_parts), cmocka_unit_test(test_a_guardrail_gets_odd_tools_whole),
        cmocka_unit_test(test_parts_of_damaged_messages_never_overlap)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
