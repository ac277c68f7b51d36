/* The body API gives what yyjson gives, in every spelling and however the bytes are split. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/body/body.h"
#include "base/check.h"
#include "base/mem.h"
#include "base/rng.h"
#include "tests/unit/base_body/body_kit.h"

#define DOCUMENTS 150

struct writer {
    struct rng rng;
    struct buf out;
    unsigned escape_percent;
};

static void write_space(struct writer *w)
{
    while (rng_below(&w->rng, 4) == 0) {
        buf_add_u8(&w->out, (uint8_t)" \t\r\n"[rng_below(&w->rng, 4)]);
    }
}

static void write_string(struct writer *w, size_t n_words)
{
    static const char *const words[] = {"id",       "text", "a/b", "tool_call_id", "",   "content",
                                        "\"id\":1", "\\",   "{[",  "messages",     "\n", "é"};

    buf_add_u8(&w->out, '"');
    for (; n_words > 0; n_words--) {
        for (const char *p = words[rng_below(&w->rng, ARRAY_LEN(words))]; *p != 0; p++) {
            const bool escapes = (uint8_t)*p < 0x80 && rng_below(&w->rng, 100) < w->escape_percent;
            if (*p == '"' || *p == '\\' || (*p == '/' && escapes)) {
                buf_printf(&w->out, "\\%c", *p);
            } else {
                buf_printf(&w->out, escapes || *p == '\n' ? "\\u%04X" : "%c", *p);
            }
        }
        buf_add_str(&w->out, rng_below(&w->rng, 20) == 0 ? "\\ud83d\\ude00\\u20ac" : "");
    }
    buf_add_u8(&w->out, '"');
}

static void write_value(struct writer *w, unsigned depth)
{
    static const char *const scalars[] = {"null",
                                          "true",
                                          "false",
                                          "0",
                                          "-1.5e3",
                                          "42",
                                          "18446744073709551615",
                                          "18446744073709551616"};
    const uint64_t kind = depth == 0 ? 4 : rng_below(&w->rng, depth < 4 ? 5 : 3);

    write_space(w);
    if (kind == 0) {
        buf_add_str(&w->out, scalars[rng_below(&w->rng, ARRAY_LEN(scalars))]);
    } else if (kind <= 2) {
        write_string(w, rng_below(&w->rng, 6) == 0 ? 150 : 1);
    } else {
        buf_add_u8(&w->out, kind == 4 ? '{' : '[');
        for (uint64_t i = 0, n = rng_below(&w->rng, 6); i < n; i++) {
            buf_add_str(&w->out, i > 0 ? "," : "");
            if (kind == 4) {
                write_space(w);
                write_string(w, rng_below(&w->rng, 30) == 0 ? 40 : 1);
                write_space(w);
                buf_add_u8(&w->out, ':');
            }
            write_value(w, depth + 1);
        }
        write_space(w);
        buf_add_u8(&w->out, kind == 4 ? '}' : ']');
    }
    write_space(w);
}

static void test_random_documents_read_as_with_yyjson(void **state)
{
    (void)state;
    for (unsigned seed = 0; seed < DOCUMENTS; seed++) {
        struct writer w = {.escape_percent = seed % 3 * 10};
        size_t n;
        char *cut;
        rng_init_seed(&w.rng, seed);
        buf_init(&w.out, SIZE_MAX / 2);
        write_value(&w, 0);
        assert_true(body_kit_check(buf_slice(&w.out), 1 + seed % 50));
        n = 1 + rng_below(&w.rng, w.out.n);
        cut = mem_dup(w.out.p, n); /* The sanitizer sees a read beyond it. */
        (void)body_kit_check(slice_of(cut, n), 1 + seed % 7);
        mem_free(cut);
        buf_deinit(&w.out);
    }
}

static void test_a_path_has_keys_and_positions(void **state)
{
    const struct body v = body_of_text(SLICE(" {\"a\":[1,{\"\\u0062\":\"x\",\"0\":7}],\"a\":2}"));
    uint64_t n = 0;

    (void)state;
    assert_true(body_is(body_get(v, "a.1.b"), SLICE("x")));
    assert_true(body_u64(body_get(v, "a.1.0"), 7, &n));
    assert_int_equal(n, 7);
    assert_false(body_u64(body_get(v, "a.1.0"), 6, &n));
    assert_int_equal(body_type(body_get(v, "a.2")), BODY_ABSENT);
    assert_int_equal(body_type(body_get(v, "a.b.c")), BODY_ABSENT);
    assert_int_equal(body_size(body_get(v, "a.1.b.c")), 0);
}

static void test_a_search_reads_events_and_fragments(void **state)
{
    const struct body events = body_of_text(SLICE(
        "t of a \\\"id\\\": text\"}\n\n: it's \"odd\n\ndata: {\"\\u0069d\" : \"x\",\"n\":\"cu"));

    (void)state;
    assert_true(body_is(body_find(events, "id", NULL, NULL), SLICE("x")));
    assert_false(body_is(body_find(events, "n", NULL, NULL), SLICE("cu")));
    assert_true(body_starts(body_find(events, "n", NULL, NULL), SLICE("cu")));
}

static void test_the_check_rules_out_ordinary_bodies(void **state)
{
    const struct body v = body_of_text(SLICE("{\"a\":\"the developer \\u003cb\\u003e\\n\"}"));

    (void)state;
    assert_false(body_may_have(v, "developer"));
    assert_false(body_may_have(v, "developer*"));
    assert_true(body_may_have(v, "*developer*"));
}

/* An error that quotes such a text must not count as having any word at all. */
static void test_an_escaped_backslash_starts_no_escape(void **state)
{
    (void)state;
    assert_false(body_may_have(body_of_text(SLICE("{\"a\":\"\\\\u0069d\"}")), "id"));
    assert_true(body_may_have(body_of_text(SLICE("{\"a\":\"\\\\\\u0069d\"}")), "*id"));
    assert_true(body_may_have(body_of_text(SLICE("{\"\\\\u0041\":\"\\u0069d\"}")), "id"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_random_documents_read_as_with_yyjson),
        cmocka_unit_test(test_a_path_has_keys_and_positions),
        cmocka_unit_test(test_a_search_reads_events_and_fragments),
        cmocka_unit_test(test_an_escaped_backslash_starts_no_escape),
        cmocka_unit_test(test_the_check_rules_out_ordinary_bodies),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
