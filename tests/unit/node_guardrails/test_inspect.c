/* Guardrails on whole requests and responses: exemptions, split values and restoring. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/check.h"
#include "node/policy/guardrails/inspect.h"
#include "tests/unit/node_guardrails/fixture.h"

#define REDACT(check) \
    "{\"on\":[\"input\",\"output\"],\"checks\":[{\"action\":\"redact\"," check "}]}"

/* Tests write JSON with single quotes. */
static struct slice json(struct fixture *d, const char *text)
{
    char *copy = arena_strdup(&d->arena, slice_str(text));

    for (char *c = copy; (c = strchr(c, '\'')) != NULL;) {
        *c = '"';
    }
    return slice_str(copy);
}

/* Returns the body that the provider gets. */
static const char *request(struct fixture *d, const char *body)
{
    const char *result;
    char where[64];
    struct buf out;

    buf_init(&out, 1u << 20);
    assert_int_equal(inspect_request(&d->c, json(d, body), &out, where), 0);
    result = arena_strdup(&d->arena, out.n > 0 ? buf_slice(&out) : json(d, body));
    buf_deinit(&out);
    return result;
}

static const char *response(struct fixture *d, struct slice doc, bool restore)
{
    struct guard_inspector *f = guard_inspector_new(&d->c, DIALECT_ANTHROPIC, restore);
    struct chunkq q;
    char *text;

    chunkq_init(&q);
    chunkq_add_copy(&q, doc.p, doc.n);
    assert_int_equal(guard_inspector_document(f, &q), 0);
    text = arena_zalloc(&d->arena, q.n_bytes + 1);
    (void)chunkq_peek(&q, 0, text, q.n_bytes);
    chunkq_deinit(&q);
    guard_inspector_free(f);
    return text;
}

/* Returns what the client gets of a Responses stream with one event. */
static const char *responses_event(struct fixture *d, const char *event)
{
    struct guard_inspector *f = guard_inspector_new(&d->c, DIALECT_RESPONSES, false);
    const struct slice stream = json(d, arena_printf(&d->arena, "data: %s\n\n", event));
    struct chunkq q;
    char *text;

    chunkq_init(&q);
    chunkq_add_copy(&q, stream.p, stream.n);
    assert_int_equal(guard_inspector_feed(f, &q, true), 0);
    text = arena_zalloc(&d->arena, q.n_bytes + 1);
    (void)chunkq_peek(&q, 0, text, q.n_bytes);
    chunkq_deinit(&q);
    guard_inspector_free(f);
    return text;
}

static void test_a_schema_does_not_apply_to_a_streamed_summary(void **state)
{
    struct fixture d;

    (void)state;
    fixture_init(&d, "{\"on\":[\"output\"],\"checks\":[{\"type\":\"json_schema\",\"schema\":{}}]}",
                 SPEC_ON_OUTPUT);
    assert_non_null(strstr(
        responses_event(&d, "{'type':'response.reasoning_summary_text.done','text':'Let me see.'}"),
        "Let me see."));
    fixture_deinit(&d);
}

static void test_a_split_value_is_redacted_and_restored(void **state)
{
    static const char text[] = "To anna.berg@mail.example now";

    (void)state;
    for (int a = 1; a < (int)sizeof text - 1; a++) {
        for (int b = a; b < (int)sizeof text - 1; b++) {
            const char *body, *sent;
            struct fixture d;
            fixture_init(&d, REDACT("\"type\":\"pii\",\"restore\":true"), SPEC_ON_INPUT);
            body = arena_printf(
                &d.arena,
                "{'messages':[{'content':[{'text':'%.*s'},{'text':'%.*s'},{'text':'%s'}]}]}", a,
                text, b - a, text + a, text + b);
            sent = request(&d, body);
            assert_null(strchr(sent, '@'));
            assert_non_null(strstr(sent, "<EMAIL_"));
            assert_string_equal(response(&d, slice_str(sent), true), json(&d, body).p);
            fixture_deinit(&d);
        }
    }
}

static void test_a_whole_value_does_not_spread_to_the_next_block(void **state)
{
    struct fixture d;
    const char *sent;

    (void)state;
    fixture_init(&d, REDACT("\"type\":\"pii\""), SPEC_ON_INPUT);
    sent = request(&d,
                   "{'system':[{'text':'Contact'},{'text':'anna@example.com'},{'text':'Please'}]}");
    assert_true(slice_glob(json(&d, "*'Contact'},{'text':'<EMAIL_*>'},{'text':'Please'*"),
                           slice_str(sent)));
    fixture_deinit(&d);
}

static void test_invented_example_addresses_pass_in_the_output(void **state)
{
    struct chunkq chunks;
    struct slice sent;
    struct fixture d;

    (void)state;
    fixture_init(&d, REDACT("\"type\":\"pii\",\"except\":[\"(?i)help@acme\\\\.io\"]"),
                 SPEC_ON_OUTPUT);
    sent = json(&d, "{'input':'Mine:\\nAnna\\u0040Example.com.'}");
    chunkq_init(&chunks);
    chunkq_add_copy(&chunks, sent.p, sent.n);
    d.c.request = &chunks;
    assert_true(slice_glob(
        json(&d, "{'text':'<EMAIL_*> bo@example.com bo@a.example.org bo@shop.test <EMAIL_*> "
                 "<EMAIL_*> Help@acme.io <EMAIL_*>'}"),
        slice_str(response(
            &d,
            json(&d, "{'text':'anna@example.com bo@example.com bo@a.example.org bo@shop.test "
                     "bo@notexample.com bo@example.com.br Help@acme.io nohelp@acme.io'}"),
            false))));
    assert_null(strstr(request(&d, "{'input':'bo@example.com'}"), "bo@"));
    assert_non_null(
        strstr(request(&d, "{'system':'Co-Authored-By: <noreply@anthropic.com>'}"), "noreply@"));
    fixture_deinit(&d);
    chunkq_deinit(&chunks);
}

static void test_restored_values_keep_json_valid(void **state)
{
    static const char *const forms[][2] = {
        {"{'text':'{\\'a\\':\\'%s\\'}'}", "C:\\\\\\\\x\\\\ny"},
        {"{'text':'```json\\n[\\'%s\\']\\n```'}", "C:\\\\\\\\x\\\\ny"},
        {"{'arguments':'{\\'a\\':\\'%s\\'}'}", "C:\\\\\\\\x\\\\ny"},
        {"{'text':'It is \\'%s\\'.'}", "C:\\\\x\\ny"}};

    (void)state;
    for (size_t from = 0; from < ARRAY_LEN(forms); from++) {
        const char *docs[2], *name;
        struct fixture d;
        fixture_init(&d, REDACT("\"type\":\"regex\",\"deny\":[\"C:.{1,9}y\"],\"restore\":true"),
                     SPEC_ON_INPUT);
        for (size_t to = 0; to <= ARRAY_LEN(forms); to++) {
            size_t i = to == 0 ? from : to - 1,
                   at = slice_search(slice_str(forms[i][0]), SLICE("%s"));
            docs[0] = arena_printf(&d.arena, "%.*s%s%s", (int)at, forms[i][0], forms[i][1],
                                   forms[i][0] + at + 2);
            if (to == 0) {
                (void)request(&d, docs[0]);
                continue;
            }
            assert_non_null(d.c.placeholders);
            name = arena_strdup(&d.arena, d.c.placeholders->name);
            docs[1] = arena_printf(&d.arena, "%.*s%s%s", (int)at, forms[i][0], name,
                                   forms[i][0] + at + 2);
            assert_string_equal(response(&d, json(&d, docs[1]), true), json(&d, docs[0]).p);
        }
        fixture_deinit(&d);
    }
}

static void test_changed_reasoning_loses_its_signature(void **state)
{
    struct fixture d;

    (void)state;
    fixture_init(&d, REDACT("\"type\":\"pii\""), SPEC_ON_INPUT);
    assert_true(slice_glob(
        json(&d, "{'content':[{'signature':'quorate-redacted','thinking':'<EMAIL_*>'},"
                 "{'thinking':'clean','signature':'b'},{'thinking':'<EMAIL_*>','signature':'"
                 "quorate-redacted'}]}"),
        slice_str(request(
            &d,
            "{'content':[{'signature':'a\\/aaaaaaaaaaaaaaaaaaaaaaaa','thinking':'a@example.com'},"
            "{'thinking':'clean','signature':'b'},{'thinking':'a@example.com','signature':'c'}]"
            "}"))));
    fixture_deinit(&d);
}

static void test_direction_marks_pass_in_right_to_left_text(void **state)
{
#define RLM "\xe2\x80\x8f"
#define LRI "\xe2\x81\xa6"
#define PDI "\xe2\x81\xa9"
    static const char *const texts[][2] = {
        {RLM "שלום" RLM " 12", RLM "שלום" RLM " 12"},
        {"مرحبا " LRI "Quorate" PDI ".", "مرحبا " LRI "Quorate" PDI "."},
        {"hel" RLM "lo", "hello"},
        {"שלום" RLM RLM RLM RLM RLM, "שלום" RLM RLM RLM},
        {"שלום\xe2\x80\x8b!", "שלום!"}};
    struct fixture d;
    char out[128];

    (void)state;
    fixture_init(&d, REDACT("\"type\":\"invisible\""), SPEC_ON_INPUT);
    for (size_t i = 0; i < ARRAY_LEN(texts); i++) {
        assert_string_equal(check_whole(&d, texts[i][0], out, sizeof out), texts[i][1]);
    }
    fixture_deinit(&d);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_schema_does_not_apply_to_a_streamed_summary),
        cmocka_unit_test(test_a_split_value_is_redacted_and_restored),
        cmocka_unit_test(test_a_whole_value_does_not_spread_to_the_next_block),
        cmocka_unit_test(test_invented_example_addresses_pass_in_the_output),
        cmocka_unit_test(test_restored_values_keep_json_valid),
        cmocka_unit_test(test_changed_reasoning_loses_its_signature),
        cmocka_unit_test(test_direction_marks_pass_in_right_to_left_text),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
