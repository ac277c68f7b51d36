/* Which connections may carry management calls. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/http/server/session.h"

static bool is_protected(const char *peer, bool has_tls, bool is_trusted)
{
    struct session s = {.peer_ip = slice_str(peer), .peer_is_trusted = is_trusted};
    struct exchange e = {.session = &s, .request = {.tls = has_tls, .client_ip = SLICE("::1")}};
    bool is;

    arena_init(&e.arena, NULL);
    is = exchange_is_protected(&e);
    arena_deinit(&e.arena);
    return is;
}

static void management_needs_tls_loopback_or_a_trusted_proxy(void **state)
{
    (void)state;
    assert_false(is_protected("unknown", false, false));
    assert_false(is_protected("", true, false)); /* The node's own request. */
    assert_true(is_protected("unknown", true, false));
    assert_true(is_protected("unknown", false, true));
    assert_true(is_protected("::1", false, false));
    assert_true(is_protected("::ffff:127.0.0.1", false, false));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(management_needs_tls_loopback_or_a_trusted_proxy),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
