/* Claude Code's managed settings, which a running node reads again for each request. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/body/body.h"
#include "base/limits.h"
#include "node/auth/claude_settings.h"

static void assert_served_as(struct slice file, struct slice expected)
{
    char path[4096];
    struct errmsg err;
    struct slice served;
    struct buf out;
    int fd, rv;

    (void)snprintf(path, sizeof path, "%s/settings-XXXXXX",
                   getenv("TMPDIR") != NULL ? getenv("TMPDIR") : "/tmp");
    fd = mkstemp(path);
    assert_int_equal(write(fd, file.p, file.n), file.n);
    assert_int_equal(close(fd), 0);
    rv = claude_settings_read(path, &out, &err);
    assert_int_equal(unlink(path), 0);
    assert_int_equal(rv, 0);
    served = body_text(body_get(body_of_text(buf_slice(&out)), "settings"), BODY_WHOLE, NULL);
    assert_true(slice_eq(served, expected));
    buf_deinit(&out);
}

static void test_keys_are_sorted_and_spaces_removed(void **state)
{
    (void)state;
    assert_served_as(SLICE("{\"b\": [1, {}, [], \"x\"], \"a\": {\"d\": null, \"c\": true}}"),
                     SLICE("{\"a\":{\"c\":true,\"d\":null},\"b\":[1,{},[],\"x\"]}"));
}

static void test_any_depth_that_the_parser_accepts_is_served(void **state)
{
    const size_t depth = JSON_DEPTH_MAX - 1;
    struct buf text;

    (void)state;
    buf_init(&text, 4096);
    buf_add_str(&text, "{\"a\":");
    for (size_t i = 0; i < 2 * depth; i++) {
        buf_add_str(&text, i < depth ? "[" : "]");
    }
    buf_add_str(&text, "}");
    assert_served_as(buf_slice(&text), buf_slice(&text));
    buf_deinit(&text);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_keys_are_sorted_and_spaces_removed),
        cmocka_unit_test(test_any_depth_that_the_parser_accepts_is_served),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
