/* Escaping control characters for a terminal. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/text/controls.h"

/* The result must not depend on where the text is split. */
static void expect_escaped(const char *text, const char *expected)
{
    const struct slice all = slice_str(text);

    for (size_t cut = 0; cut <= all.n; cut++) {
        struct controls c = {0};
        struct buf out;
        buf_init(&out, 1000);
        controls_escape(&c, slice_of(all.p, cut), &out);
        controls_escape(&c, slice_of(all.p + cut, all.n - cut), &out);
        buf_add_u8(&out, 0);
        assert_string_equal(out.p, expected);
        buf_deinit(&out);
    }
}

static void test_controls_are_escaped(void **state)
{
    (void)state;
    expect_escaped("a\033[2J\a\177\302\233m", "a\\u001b[2J\\u0007\\u007f\\u009bm");
    expect_escaped("one\rtwo\r\n", "onetwo\n");
    expect_escaped("\233 \303\233\233", "\\u009b \303\233\\u009b");
    expect_escaped("\342\302\233", "\342\\u009b");
}

static void test_text_is_kept(void **state)
{
    static const char text[] = "a\tb\n\302\240\302\251 \342\200\234 \360\237\230\200";

    (void)state;
    expect_escaped(text, text);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_controls_are_escaped),
                                       cmocka_unit_test(test_text_is_kept)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
