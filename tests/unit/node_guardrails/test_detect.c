/* The detectors find values in all common spellings and at any position. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/check.h"
#include "tests/unit/node_guardrails/fixture.h"

/* Feeds @text @step bytes at a time, and returns the output with the placeholders removed. */
static const char *strip_redacted(struct fixture *d, struct slice text, size_t step)
{
    char *left, *from;
    struct buf b;

    buf_init(&b, 4096);
    for (size_t at = 0; at < text.n; at += step) {
        assert_true(guard_text_feed(d->text, slice_of(text.p + at, step), at + step == text.n, &b));
    }
    left = arena_strdup(&d->arena, buf_slice(&b));
    buf_deinit(&b);
    while ((from = strchr(left, '<')) != NULL) {
        const char *rest = from + strcspn(from, ">") + 1;
        memmove(from, rest, strlen(rest) + 1);
    }
    return left;
}

static void test_common_spellings(void **state)
{
    static const char *const lines[][3] = {
#include "tests/unit/node_guardrails/spellings.def"
    };
    struct fixture d;

    (void)state;
    fixture_init(&d,
                 "{\"checks\":[{\"type\":\"secrets\",\"action\":\"redact\"},"
                 "{\"type\":\"pii\",\"action\":\"redact\"},"
                 "{\"type\":\"urls\",\"allow_hosts\":[\"*.good.example\"],\"action\":\"redact\"},"
                 "{\"type\":\"list\",\"action\":\"redact\","
                 "\"words\":[\"Ärger\",\"секрет\",\"Łódź\",\"机密\",\"caf\",\"for us\"]}]}",
                 SPEC_ON_INPUT);
    for (size_t i = 0; i < ARRAY_LEN(lines); i++) {
        const char *const *l = lines[i];
        struct slice text = slice_str(arena_printf(&d.arena, "%s%s%s", l[0], l[1], l[2]));
        const char *want = arena_printf(&d.arena, "%s%s", l[0], l[2]);
        assert_string_equal(strip_redacted(&d, text, text.n), want);
        assert_string_equal(strip_redacted(&d, text, 1), want);
    }
    fixture_deinit(&d);
}

/* Each case has the text that must be redacted, or NULL if the line must stay unchanged. */
static void test_secrets_in_tags_and_urls(void **state)
{
    static const char *const lines[][2] = {
        {"<password>Xk29fjq8Lp</password>", "Xk29"},
        {"<a><ns:apiKey>Xk29fjq8Lp</ns:apiKey>", "Xk29"},
        {"<password>${env.PW1}</password> Vec<Token>::with_capacity1 <td>Xk29fjq8Lp</td>", NULL},
        {"https://hooks.slack.com/"
         "services/T024BE7LD/B01N2K3Q4/Xk29fjq8LpZr7Lw2Tn5Vd8Qe.",
         "Xk29"},
        {"https://discord.com/"
         "api/webhooks/123456789012345678/Xk29fjq8LpZr7Lw2-Tn5Vd8Qe",
         "Xk29"},
        {"https://hooks.slack.com/"
         "services/T00000000/B00000000/XXXXXXXXXXXXXXXXXXXXXXXX",
         NULL}};
    char out[256];
    struct fixture d;
    struct buf b;

    (void)state;
    fixture_init(&d, "{\"checks\":[{\"type\":\"secrets\",\"action\":\"redact\"}]}", SPEC_ON_INPUT);
    buf_init(&b, 4096);
    for (size_t i = 0; i < ARRAY_LEN(lines); i++) {
        (void)check_whole(&d, lines[i][0], out, sizeof out);
        assert_true(lines[i][1] != NULL ? strstr(out, lines[i][1]) == NULL
                                        : strcmp(out, lines[i][0]) == 0);
        buf_clear(&b);
        for (const char *p = lines[i][0]; *p != 0; p++) {
            assert_true(guard_text_feed(d.text, slice_of(p, 1), p[1] == 0, &b));
        }
        assert_true(slice_eq(buf_slice(&b), slice_str(out)));
    }
    buf_deinit(&b);
    fixture_deinit(&d);
}

static void test_a_pattern_matches_at_every_offset(void **state)
{
    char in[256], out[512];
    struct fixture d;

    (void)state;
    fixture_init(&d,
                 "{\"checks\":[{\"type\":\"regex\",\"action\":\"redact\","
                 "\"deny\":[\"[A-Z]{3}-[0-9]{6}\"]}]}",
                 SPEC_ON_INPUT);
    for (int before = 0; before < 150; before++) {
        for (int after = 0; after < 70; after++) {
            (void)snprintf(in, sizeof in, "%*sEMP-123456%*s", before, "", after, "");
            assert_null(strstr(check_whole(&d, in, out, sizeof out), "EMP"));
        }
    }
    fixture_deinit(&d);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_common_spellings),
        cmocka_unit_test(test_secrets_in_tags_and_urls),
        cmocka_unit_test(test_a_pattern_matches_at_every_offset),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
