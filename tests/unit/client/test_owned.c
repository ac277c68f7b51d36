/* The memory and the paths of a command. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "client/cli.h"

static void test_a_release_keeps_what_is_outside_its_marks(void **state)
{
    struct cli cli = {0};
    yyjson_val *first = owned_parse(&cli, SLICE("{\"n\":1.50}"));
    const size_t start = owned_mark(&cli);
    const struct owned_item *kept = cli.owned.newest;

    (void)state;
    for (int round = 0; round < 3; round++) {
        const size_t mark = owned_mark(&cli);
        const char *text = arena_strdup(owned_arena(&cli), SLICE("latest"));

        buf_add_str(owned_buf(&cli, 16), "secret");
        assert_non_null(owned_mut_doc(&cli));
        owned_release_between(&cli, start, mark);
        assert_string_equal(text, "latest");
        if (round == 2) {
            owned_release(&cli, mark);
        }
    }
    assert_null(owned_parse(&cli, SLICE("{")));
    assert_ptr_equal(cli.owned.newest, kept);
    assert_string_equal(cli_text(first, "n", ""), "1.50");
    cli_deinit(&cli);
    assert_null(cli.owned.newest);
}

static void test_a_path_escapes_its_arguments(void **state)
{
    struct cli cli = {0};
    const char *path = cli_path(&cli, "/keys/%s/%d", "a/b?%s", -7);

    (void)state;
    path = cli_param(&cli, path, "absent", NULL);
    path = cli_param(&cli, path, "team", "x&y=z");
    path = cli_param(&cli, path, "user", "");
    assert_string_equal(path, "/keys/a%2Fb%3F%25s/-7?team=x%26y%3Dz&user=");
    cli_deinit(&cli);
}

static void test_a_long_path_is_refused_instead_of_cut(void **state)
{
    struct cli cli = {0};
    char name[CLI_PATH_BYTES_MAX] = "";
    yyjson_val *list, *items;

    (void)state;
    memset(name, 'a', sizeof name - 1);
    assert_non_null(cli_path(&cli, "%s", name));
    assert_null(cli_path(&cli, "/%s", name));
    assert_null(cli_param(&cli, "/keys", "team", name));
    assert_null(cli_param(&cli, NULL, "team", "a"));
    assert_int_equal(cli_list(&cli, NULL, &list, &items), CLI_USAGE);
    assert_int_equal(cli_peek(&cli, NULL, NULL), 0);
    cli_deinit(&cli);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_release_keeps_what_is_outside_its_marks),
        cmocka_unit_test(test_a_path_escapes_its_arguments),
        cmocka_unit_test(test_a_long_path_is_refused_instead_of_cut),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
