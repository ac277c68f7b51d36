/* JSON inside a text is checked in its decoded form, and forwarded as it was written. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/check.h"
#include "node/policy/guardrails/inspect.h"
#include "node/policy/guardrails/texts.h"
#include "tests/unit/node_guardrails/fixture.h"

static const char checks[] =
    "{\"on\":[\"input\",\"output\"],\"checks\":["
    "{\"type\":\"list\",\"words\":[\"grün\"],\"action\":\"log\"},"
    "{\"type\":\"invisible\",\"action\":\"redact\"},{\"type\":\"pii\",\"action\":\"redact\"},"
    "{\"type\":\"urls\",\"allow_hosts\":[\"good.example\"],\"action\":\"redact\"},"
    "{\"type\":\"list\",\"words\":[\"Müller\",\"тайна\",\"💣\"],\"action\":\"redact\"}]}";

/* Feeds @text in fragments of many sizes. */
static void expect(struct fixture *d, const char *text, const char *want)
{
    size_t n = strlen(text);
    struct buf b;

    buf_init(&b, 1u << 20);
    for (size_t step = 1; step <= n; step += step < 100 ? 1 : step) {
        buf_clear(&b);
        for (size_t at = 0; at < n; at += step) {
            bool end = n - at <= step;
            assert_true(
                guard_text_feed(d->text, slice_of(text + at, end ? n - at : step), end, &b));
        }
        buf_add_u8(&b, 0);
        assert_string_equal(b.p, want);
    }
    buf_deinit(&b);
}

static void test_an_escaped_value_gets_the_same_placeholder(void **state)
{
    static const char *const pairs[][2] = {{"anna\\u0040example.com", "anna@example.com"},
                                           {"\\u0061nna@example.co\\u006D", "anna@example.com"},
                                           {"\\u002B49 30 9639 5682", "+49 30 9639 5682"},
                                           {"M\\u00fcller", "Müller"},
                                           {"\\u0442\\u0430\\u0439\\u043d\\u0430", "тайна"},
                                           {"\\ud83d\\udca3", "💣"},
                                           {"https:\\/\\/bad.example\\/x", "https://bad.example/x"},
                                           {"a\\u200bb\\udb40\\udc41", "a\u200bb"}};
    char in[256], name[64], want[256];
    struct fixture d;

    (void)state;
    fixture_init(&d, checks, SPEC_ON_OUTPUT);
    for (size_t i = 0; i < ARRAY_LEN(pairs); i++) {
        assert_string_not_equal(check_whole(&d, pairs[i][1], name, sizeof name), pairs[i][1]);
        guard_text_set_json(d.text, true);
        (void)snprintf(in, sizeof in, "[\"\\u0022\\u00E4 \\u003c%s\\u003e\"]", pairs[i][0]);
        (void)snprintf(want, sizeof want, "[\"\\u0022\\u00E4 \\u003c%s\\u003e\"]", name);
        expect(&d, in, want);
    }
    fixture_deinit(&d);
}

static void test_a_clean_text_keeps_its_bytes(void **state)
{
    static const char *const texts[] = {"{\"a\":\"gr\\u00FCn \\ud83d\\ude00 \\/ \\u005c \\u0000\"}",
                                        "[\"M\\\\u00fcller\"]",
                                        "\\u00e4M\\u00fcller",
                                        "C:\\users\\u12 \\ud83d\\u0041 \\udc00 \\ud83d\\ud",
                                        "text.strip('\\u200b')",
                                        "ends in \\"};
    struct fixture d;

    (void)state;
    fixture_init(&d, checks, SPEC_ON_OUTPUT);
    for (size_t i = 0; i < ARRAY_LEN(texts); i++) {
        expect(&d, texts[i], texts[i]);
    }
    fixture_deinit(&d);
}

static void test_a_long_text(void **state)
{
    struct buf in, want;
    char name[64];
    struct fixture d;

    (void)state;
    fixture_init(&d, checks, SPEC_ON_OUTPUT);
    (void)check_whole(&d, "Müller", name, sizeof name);
    buf_init(&in, 1u << 20);
    buf_init(&want, 1u << 20);
    for (int i = 0; i < 500; i++) {
        buf_printf(&in, "%*s \\u20ac M\\u00fcller ", i == 0 ? 5000 : i % 7, "");
        buf_printf(&want, "%*s \\u20ac %s ", i == 0 ? 5000 : i % 7, "", name);
    }
    buf_add_u8(&in, 0);
    buf_add_u8(&want, 0);
    expect(&d, in.p, want.p);
    buf_deinit(&in);
    buf_deinit(&want);
    fixture_deinit(&d);
}

/* Each fragment becomes a string in an event, which cannot hold half a character. */
static void test_a_stream_is_cut_between_characters(void **state)
{
    static const char *const letters[] = {"д", "€", "😀", "ü"};
    struct fixture d;
    struct buf b;

    (void)state;
    fixture_init(&d, checks, SPEC_ON_OUTPUT);
    buf_init(&b, 4096);
    for (size_t i = 0; i < 800; i++) {
        buf_clear(&b);
        assert_true(guard_text_feed(d.text, slice_str(letters[i / 200]), false, &b));
        assert_true(b.n == 0 || (b.p[0] & 0xc0) != 0x80);
    }
    buf_deinit(&b);
    fixture_deinit(&d);
}

/* For one of these lengths, the held tail is exactly as long as what the placeholder adds. */
static void test_held_bytes_are_never_lost(void **state)
{
    struct fixture d;

    (void)state;
    fixture_init(&d, "{\"on\":[\"output\"],\"checks\":[{\"type\":\"pii\",\"action\":\"redact\"}]}",
                 SPEC_ON_OUTPUT);
    for (int tail = 0; tail < 12; tail++) {
        struct guard_inspector *f = guard_inspector_new(&d.c, DIALECT_OPENAI, false);
        char text[1024];
        int n = snprintf(text, sizeof text,
                         "data: {\"choices\":[{\"delta\":{\"content\":"
                         "\"al@bo.org or %.*sZ\"}}]}\n\n",
                         tail, "xxxxxxxxxxxx");
        struct chunkq q;
        chunkq_init(&q);
        chunkq_add_copy(&q, text, (size_t)n);
        assert_int_equal(guard_inspector_feed(f, &q, true), 0);
        assert_non_null(memchr(text, 'Z', chunkq_peek(&q, 0, text, q.n_bytes)));
        chunkq_deinit(&q);
        guard_inspector_free(f);
    }
    fixture_deinit(&d);
}

/* An event is checked after a BOM, with any line ending, at any split, and without its blank
 * line. */
static void test_every_event_is_checked(void **state)
{
#define EVENT "data: {\"choices\":[{\"delta\":{\"content\":\"al@bo.org \"}}]}"
    static const char *const streams[] = {"\xef\xbb\xbf" EVENT "\n\n", EVENT "\r\r" EVENT "\r\r",
                                          ": hi\r" EVENT "\r\n\r\n", EVENT "\n", EVENT};
#undef EVENT
    struct fixture d;

    (void)state;
    fixture_init(&d, "{\"on\":[\"output\"],\"checks\":[{\"type\":\"pii\"}]}", SPEC_ON_OUTPUT);
    for (size_t i = 0; i < ARRAY_LEN(streams); i++) {
        for (size_t cut = 1, n = strlen(streams[i]); cut < n; cut++) {
            struct guard_inspector *f = guard_inspector_new(&d.c, DIALECT_OPENAI, false);
            struct chunkq q;
            int rv;
            chunkq_init(&q);
            chunkq_add_copy(&q, streams[i], cut);
            rv = guard_inspector_feed(f, &q, false);
            assert_int_equal(q.n_bytes, 0);
            chunkq_add_copy(&q, streams[i] + cut, n - cut);
            assert_int_equal(rv != 0 ? rv : guard_inspector_feed(f, &q, true), Q_EPERM);
            chunkq_deinit(&q);
            guard_inspector_free(f);
        }
    }
    fixture_deinit(&d);
}

static void test_arguments_of_a_request_stay_json(void **state)
{
    char where[64];
    struct fixture d;
    struct buf b;

    (void)state;
    fixture_init(&d, checks, SPEC_ON_INPUT);
    buf_init(&b, 4096);
    assert_int_equal(
        inspect_request(&d.c, SLICE("{\"arguments\":\"[4111111111111111]\"}"), &b, where), 0);
    assert_true(slice_starts(buf_slice(&b), SLICE("{\"arguments\":\"[\\\"<CARD_")));
    buf_deinit(&b);
    fixture_deinit(&d);
}

static void test_external_checks_get_decoded_text(void **state)
{
    const struct slice doc = SLICE("[\"[\\\"\\\\u00fc\\\\u0022\\\\u0001\\\"]\",\"b\"]");
    struct guard_texts texts;
    struct arena a;
    struct buf b;

    (void)state;
    arena_init(&a, NULL);
    buf_init(&b, 4096);
    assert_true(guard_texts_read(DOC_REQUEST, doc, &a, &texts));
    assert_true(slice_eq(texts.of[0], SLICE("[\"ü\\\"\\u0001\"]")));
    assert_false(guard_texts_write(DOC_REQUEST, doc, &texts, texts.of, &b));
    buf_deinit(&b);
    arena_deinit(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_an_escaped_value_gets_the_same_placeholder),
        cmocka_unit_test(test_a_clean_text_keeps_its_bytes),
        cmocka_unit_test(test_a_long_text),
        cmocka_unit_test(test_a_stream_is_cut_between_characters),
        cmocka_unit_test(test_held_bytes_are_never_lost),
        cmocka_unit_test(test_every_event_is_checked),
        cmocka_unit_test(test_arguments_of_a_request_stay_json),
        cmocka_unit_test(test_external_checks_get_decoded_text),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
