/* Tables out of pg_dump's text. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/check.h"
#include "base/rng.h"
#include "interop/litellm/dump.h"

#define OUT_BYTES_MAX (1u << 20)

static void parses(const char *text, const char *json)
{
    struct errmsg err = {{0}};
    struct buf out;

    buf_init(&out, OUT_BYTES_MAX);
    assert_int_equal(dump_parse(slice_str(text), SLICE("L_"), &out, &err), 0);
    buf_add_u8(&out, 0);
    assert_string_equal(out.p, json);
    buf_deinit(&out);
}

static void test_tables(void **state)
{
    (void)state;
    parses("", "{}");
    parses("SET x = 1;\nCOPY public.other (a) FROM stdin;\n1\n\\.\n", "{}");
    parses("COPY public.\"L_Team\" (id, \"a b\") FROM stdin;\n1\t\\N\n\t2\n\\.\n",
           "{\"L_Team\":[{\"id\":\"1\"},{\"id\":\"\",\"a b\":\"2\"}]}");
    parses("COPY \"L_T\" (a) FROM stdin;\r\nx\\ty\\\\\\x41\\101\\q\r\n\\.\r\n",
           "{\"L_T\":[{\"a\":\"x\\ty\\\\AAq\"}]}");
}

static void test_half_a_dump_is_none(void **state)
{
    static const char *const cases[][2] = {
        {"COPY L_T (a) FROM stdin;\n1\n", "line 2: the file ends in the middle of a table"},
        {"COPY L_T (a) FROM stdin;\n1\t2\n\\.\n", "line 2: the number of fields does not match"},
        {"COPY L_T (a, b) FROM stdin;\n1\n\\.\n", "line 2: the number of fields does not match"}};

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct errmsg err = {{0}};
        struct buf out;
        buf_init(&out, OUT_BYTES_MAX);
        assert_int_equal(dump_parse(slice_str(cases[i][0]), SLICE("L_"), &out, &err), Q_EPROTO);
        assert_non_null(strstr(err.text, cases[i][1]));
        buf_deinit(&out);
    }
}

/* As PostgreSQL writes arrays and rows: what is written is read again. */
static void test_texts_come_back(void **state)
{
    static const char letters[] = "ab,{}\"\\ \t\n\r'N.";
    struct rng rng;

    (void)state;
    rng_init_seed(&rng, 7);
    for (int round = 0; round < 2000; round++) {
        char text[12], array[64] = "{x,\"", row[128], json[256];
        size_t n = rng_below(&rng, sizeof text), at = 4;
        struct slice rest;
        struct buf out;
        yyjson_doc *doc = NULL;
        struct errmsg err = {{0}};
        int len;
        for (size_t i = 0; i < n; i++) {
            text[i] = letters[rng_below(&rng, sizeof letters - 1)];
            if (text[i] == '"' || text[i] == '\\') {
                array[at++] = '\\';
            }
            array[at++] = text[i];
        }
        memcpy(array + at, "\"}", 3);
        rest = slice_str(array);
        buf_init(&out, OUT_BYTES_MAX);
        assert_true(dump_next_element(&rest, &out));
        assert_true(slice_eq(buf_slice(&out), SLICE("x")));
        assert_true(dump_next_element(&rest, &out));
        assert_true(slice_eq(buf_slice(&out), slice_of(text, n)));
        assert_false(dump_next_element(&rest, &out));

        len = 0;
        for (size_t i = 0; i < n; i++) { /* The same text as a field of a row. */
            const char *as = text[i] == '\t'   ? "\\t"
                             : text[i] == '\n' ? "\\n"
                             : text[i] == '\r' ? "\\r"
                             : text[i] == '\\' ? "\\\\"
                                               : NULL;
            len += as != NULL ? snprintf(row + len, sizeof row - (size_t)len, "%s", as)
                              : snprintf(row + len, sizeof row - (size_t)len, "%c", text[i]);
        }
        (void)snprintf(json, sizeof json, "COPY L_T (a, b) FROM stdin;\n1\t%.*s\n\\.\n", len, row);
        buf_clear(&out);
        assert_int_equal(dump_parse(slice_str(json), SLICE("L_"), &out, &err), 0);
        assert_int_equal(json_parse_loose(buf_slice(&out), &doc), 0);
        assert_true(slice_eq(json_slice(yyjson_ptr_get(yyjson_doc_get_root(doc), "/L_T/0/b")),
                             slice_of(text, n)));
        yyjson_doc_free(doc);
        buf_deinit(&out);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_tables),
        cmocka_unit_test(test_half_a_dump_is_none),
        cmocka_unit_test(test_texts_come_back),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
