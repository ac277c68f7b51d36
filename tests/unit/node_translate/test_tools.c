/* Tools that a provider would refuse. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/check.h"
#include "node/translate/translate.h"

static const struct tools_case {
    const char *what;
    enum dialect to;
    unsigned most, n;
    const char *format; /* Of a name; %u is its number. */
    const char *choice;
    const char *why; /* NULL: all is well. */
} cases[] = {
    {"as many as it takes", DIALECT_OPENAI, 128, 128, "f%u", "auto", NULL},
    {"one more", DIALECT_OPENAI, 128, 129, "f%u", "auto",
     "`tools` cannot be used with this model: it takes at most 128 of them."},
    {"who knows how many", DIALECT_OPENAI, 0, 5000, "f%u", "auto", NULL},
    {"one name", DIALECT_ANTHROPIC, 0, 3, "f", "auto",
     "`tools[1]` must be another name than those of the tools before it."},
    {"many names", DIALECT_ANTHROPIC, 0, 5000, "f%u", "auto", NULL},
    {"a dot", DIALECT_GEMINI, 0, 1, "a.b%u", "auto", NULL},
    {"a dot for others", DIALECT_BEDROCK, 0, 1, "a.b%u", "auto",
     "`tools[0]` cannot be used with this model: names of tools have at most 64 letters, digits, _ "
     "and - there."},
    {"a choice", DIALECT_ANTHROPIC, 0, 2, "f%u", "f1", NULL},
    {"a choice of nothing", DIALECT_ANTHROPIC, 0, 2, "f%u", "f2",
     "`tool_choice` must be the name of one of the tools."},
};

static void tools_request(const struct tools_case *c, struct buf *b)
{
    buf_add_str(b, "{\"model\":\"x\",\"max_tokens\":9,\"messages\":[{\"role\":\"user\",\"content\":"
                   "\"hi\"}],\"tools\":[");
    for (unsigned i = 0; i < c->n; i++) {
        char name[32];
        size_t n = 0;
        for (const char *p = c->format; *p != 0; p++) {
            if (*p == '%') {
                n += (size_t)snprintf(name + n, sizeof name - n, "%u", i);
                p++;
            } else {
                name[n++] = *p;
            }
        }
        buf_printf(b, "%s{\"type\":\"function\",\"function\":{\"name\":\"%.*s\"}}",
                   i > 0 ? "," : "", (int)n, name);
    }
    buf_printf(b, "],\"tool_choice\":");
    if (strcmp(c->choice, "auto") == 0) {
        buf_add_str(b, "\"auto\"}");
    } else {
        buf_printf(b, "{\"type\":\"function\",\"function\":{\"name\":\"%s\"}}}", c->choice);
    }
}

static void test_tools(void **state)
{
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const struct tools_case *c = &cases[i];
        const struct translate_to to = {.dialect = c->to,
                                        .model = SLICE("gemini-3-pro"),
                                        .max_output = 9,
                                        .tools_max = c->most,
                                        .lenient = true};
        struct translate_error err = {0};
        struct translate *t;
        struct buf in, out;
        struct arena a;
        arena_init(&a, NULL);
        buf_init(&in, 1u << 20);
        buf_init(&out, 1u << 20);
        tools_request(c, &in);
        t = translate_request(&a, DIALECT_OPENAI, buf_slice(&in), &to, &out, &err);
        if (c->why != NULL) {
            assert_null(t);
            assert_string_equal(err.text.text, c->why);
        } else if (t == NULL) {
            fail_msg("%s: %s", c->what, err.text.text);
        }
        translate_free(t);
        buf_deinit(&in);
        buf_deinit(&out);
        arena_deinit(&a);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_tools)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
