/* Reading the responses of external guardrail services. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "node/policy/guardrails/external_check.h"

/* The limit of 200 bytes falls before, inside and after a character of four bytes. */
static void test_a_long_reason_is_cut_between_characters(void **state)
{
    const struct spec_check check = {.type = SPEC_CHECK_WEBHOOK, .format = SPEC_FORMAT_LITELLM};
    const struct external_check_request q = {.check = &check, .side = SPEC_ON_INPUT};
    struct arena a;

    (void)state;
    arena_init(&a, NULL);
    for (int padding = 196; padding <= 200; padding++) {
        const char *response = arena_printf(
            &a, "{\"action\":\"BLOCKED\",\"blocked_reason\":\"%0*d💣 and more\"}", padding, 0);
        struct external_check_verdict v = external_check_read(&q, &a, 200, slice_str(response));

        assert_int_equal(v.outcome, EXTERNAL_CHECK_BLOCK);
        assert_string_equal(v.what,
                            arena_printf(&a, "%0*d%s", padding, 0, padding == 196 ? "💣" : ""));
    }
    arena_deinit(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_long_reason_is_cut_between_characters),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
