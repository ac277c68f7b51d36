/* What the cluster stores about MCP sessions, and what a session takes from a server's response. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/check.h"
#include "base/err.h"
#include "base/rng.h"
#include "node/llm/credentials/sigv4.h"
#include "node/mcp/cookie.h"
#include "node/mcp/token.h"

static const struct table_type type = {"MCP session", 1, 0, mcp_sessions_bind, 0};
static uint64_t log_index;

static int change(struct table *t, struct mcp_session_change c, int64_t now_ms)
{
    struct buf bytes;
    int rv;

    buf_init(&bytes, 2 * MCP_SESSION_VALUE_BYTES_MAX);
    mcp_sessions_encode(&c, &bytes);
    assert_true(mcp_sessions_owns(buf_slice(&bytes)));
    rv = mcp_sessions_apply(t, buf_slice(&bytes), ++log_index, now_ms);
    buf_deinit(&bytes);
    return rv;
}

static int store(struct table *t, enum mcp_session_op op, struct mcp_session_key key,
                 uint64_t version, int64_t now_ms)
{
    const struct slice name = op == MCP_SESSION_END ? SLICE("") : SLICE("wiki");

    return change(t, (struct mcp_session_change){op, key, name, {version, SLICE("x")}}, now_ms);
}

static void test_the_first_binding_wins_and_an_ended_session_stays_so(void **state)
{
    const struct mcp_session_key key = {100, "a"}, other = {100, "b"}, later = {200, "c"};
    struct table t;

    (void)state;
    table_init(&t, &type);
    assert_int_equal(store(&t, MCP_SESSION_BIND, other, 0, 1), 0);
    assert_int_equal(store(&t, MCP_SESSION_BIND, key, 0, 1), 0);
    assert_int_equal(store(&t, MCP_SESSION_BIND, key, 0, 1), Q_ECONFLICT);
    assert_int_equal(
        store(&t, MCP_SESSION_BIND, key, mcp_sessions_binding(&t, &key, SLICE("wiki")).version, 1),
        0);
    assert_int_equal(store(&t, MCP_SESSION_END, key, 0, 1), 0);
    assert_int_equal(store(&t, MCP_SESSION_BIND, key, 0, 1), Q_ENOTFOUND);
    assert_true(mcp_sessions_has_ended(&t, &key) && !mcp_sessions_has_ended(&t, &other));
    assert_int_equal(t.n, 2);
    assert_int_equal(store(&t, MCP_SESSION_MARK, later, 0, 101), 0);
    assert_int_equal(t.n, 1);
    table_deinit(&t);
}

static void test_a_full_table_gives_up_marks_before_bindings(void **state)
{
    const struct mcp_session_key oldest = {10, "a"};
    struct table t;

    (void)state;
    table_init(&t, &type);
    assert_int_equal(store(&t, MCP_SESSION_BIND, oldest, 0, 1), 0);
    for (int64_t i = 0; i < MCP_SESSION_RECORDS_MAX + 5; i++) {
        assert_int_equal(store(&t, MCP_SESSION_MARK, (struct mcp_session_key){20 + i, "b"}, 0, 1),
                         0);
    }
    assert_int_equal(t.n, MCP_SESSION_RECORDS_MAX);
    assert_int_not_equal(mcp_sessions_binding(&t, &oldest, SLICE("wiki")).version, 0);
    table_deinit(&t);
}

/* Some frameworks open and end a session for every call. */
static void test_ended_sessions_do_not_displace_a_live_one(void **state)
{
    const struct mcp_session_key live = {10, "a"};
    struct mcp_session_key ended = {20, "b"};
    struct table t;

    (void)state;
    table_init(&t, &type);
    assert_int_equal(store(&t, MCP_SESSION_MARK, live, 0, 1), 0);
    for (int i = 0; i < MCP_SESSION_RECORDS_MAX + 5; i++) {
        ended.expires_ms++;
        assert_int_equal(store(&t, MCP_SESSION_END, ended, 0, 1), 0);
    }
    assert_int_equal(t.n, MCP_SESSION_RECORDS_MAX);
    assert_int_not_equal(mcp_sessions_mark(&t, &live, SLICE("wiki")).version, 0);
    assert_true(mcp_sessions_has_ended(&t, &ended));
    table_deinit(&t);
}

static void test_a_session_keeps_its_newest_marks_of_each_kind(void **state)
{
    const struct mcp_session_key key = {10, "a"};
    const int n = 2 * MCP_SESSION_MARKS_MAX;
    struct table t;
    struct arena a;

    (void)state;
    table_init(&t, &type);
    arena_init(&a, NULL);
    assert_int_equal(store(&t, MCP_SESSION_MARK, key, 0, 1), 0);
    for (int i = 0; i < n; i++) {
        const struct slice name = slice_str(arena_printf(&a, "c%d", i));
        assert_int_equal(
            change(&t, (struct mcp_session_change){MCP_SESSION_MARK, key, name, {0, name}}, 1), 0);
    }
    assert_int_equal(t.n, 1 + MCP_SESSION_MARKS_MAX);
    for (int i = 0; i < n; i++) {
        const struct slice name = slice_str(arena_printf(&a, "c%d", i));
        assert_int_equal(mcp_sessions_mark(&t, &key, name).version != 0, i >= n / 2);
    }
    assert_int_not_equal(mcp_sessions_mark(&t, &key, SLICE("wiki")).version, 0);
    arena_deinit(&a);
    table_deinit(&t);
}

static void test_random_sessions_fit_the_size_that_was_asked_for(void **state)
{
    static const uint8_t key[32] = {3};
    static char text[MCP_SERVER_SESSION_BYTES];
    const struct mcp_sealer by = {key, SLICE("caller")};
    struct mcp_binding bindings[MCP_SERVERS_MAX];
    struct rng rng;

    (void)state;
    rng_init_seed(&rng, 62);
    memset(text, 'x', sizeof text);
    for (int round = 0; round < 200; round++) {
        struct mcp_session s = {.expires_ms = 9, .bindings = bindings, .n = MCP_SERVERS_MAX}, got;
        struct arena a;
        struct slice id;
        for (size_t i = 0; i < s.n; i++) {
            bindings[i] = (struct mcp_binding){.server = slice_of(text, 1 + rng_below(&rng, 32)),
                                               .session = slice_of(text, rng_below(&rng, 200)),
                                               .cookie = slice_of(text, rng_below(&rng, 3) * 90)};
        }
        s.client = slice_of(text, rng_below(&rng, MCP_CLIENT_BYTES_MAX));
        s.n = mcp_session_fit(&s, MCP_SESSION_BYTES_SHORT);
        arena_init(&a, NULL);
        id = mcp_session_seal(&by, &s, &a);
        assert_in_range(id.n, MCP_SESSION_BYTES_SHORT - 700, MCP_SESSION_BYTES_SHORT);
        assert_true(mcp_session_open(&by, id, 0, &a, &got));
        assert_int_equal(got.n, s.n);
        for (size_t i = 0; i < s.n; i++) {
            assert_int_equal(got.bindings[i].cookie.n, bindings[i].cookie.n);
        }
        arena_deinit(&a);
    }
}

static void test_cookies_are_sent_back_unless_they_are_deleted(void **state)
{
    static const char *const values[] = {
        "a=1; Path=/",     "b=2",           "a=3", "c=4; max-age = 0", "d=", "=5", "e",
        "f=6; Max-Age=60", "b=; Max-Age=-1"};
    struct headers h;
    struct arena a;

    (void)state;
    arena_init(&a, NULL);
    headers_init(&h, &a);
    headers_add_str(&h, "etag", "g=7");
    for (size_t i = 0; i < ARRAY_LEN(values); i++) {
        headers_add_str(&h, "set-cookie", values[i]);
    }
    assert_string_equal(mcp_cookie_read(&h, &a).p, "a=3; f=6");
    arena_deinit(&a);
}

static void test_a_query_is_signed_in_its_canonical_form(void **state)
{
    struct arena a;

    (void)state;
    arena_init(&a, NULL);
    assert_string_equal(sigv4_query(SLICE("q=b&flag&&q=a%2fb&Z=x@y"), &a).p,
                        "Z=x%40y&flag=&q=a%2Fb&q=b");
    arena_deinit(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_first_binding_wins_and_an_ended_session_stays_so),
        cmocka_unit_test(test_a_full_table_gives_up_marks_before_bindings),
        cmocka_unit_test(test_ended_sessions_do_not_displace_a_live_one),
        cmocka_unit_test(test_a_session_keeps_its_newest_marks_of_each_kind),
        cmocka_unit_test(test_random_sessions_fit_the_size_that_was_asked_for),
        cmocka_unit_test(test_cookies_are_sent_back_unless_they_are_deleted),
        cmocka_unit_test(test_a_query_is_signed_in_its_canonical_form),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
