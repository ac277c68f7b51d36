/* A value is found however it is spelled and wherever it stands. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/check.h"
#include "tests/unit/node_guard/desk.h"

/* Gives @text without placeholders, fed @step bytes at a time. */
static const char *what_is_left(struct desk *d, struct slice text, size_t step)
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

static void test_as_people_write_it(void **state)
{
    static const char *const lines[][3] = {
#include "tests/unit/node_guard/spellings.def"
    };
    struct desk d;

    (void)state;
    desk_init(&d,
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
        assert_string_equal(what_is_left(&d, text, text.n), want);
        assert_string_equal(what_is_left(&d, text, 1), want);
    }
    desk_deinit(&d);
}

static void test_a_pattern_is_found_at_every_place(void **state)
{
    char in[256], out[512];
    struct desk d;

    (void)state;
    desk_init(&d,
              "{\"checks\":[{\"type\":\"regex\",\"action\":\"redact\","
              "\"deny\":[\"[A-Z]{3}-[0-9]{6}\"]}]}",
              SPEC_ON_INPUT);
    for (int before = 0; before < 150; before++) {
        for (int behind = 0; behind < 70; behind++) {
            (void)snprintf(in, sizeof in, "%*sEMP-123456%*s", before, "", behind, "");
            assert_null(strstr(whole(&d, in, out, sizeof out), "EMP"));
        }
    }
    desk_deinit(&d);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_as_people_write_it),
        cmocka_unit_test(test_a_pattern_is_found_at_every_place),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
