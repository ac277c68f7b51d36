/* Session ids, handles, names and digests of the MCP gateway. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/rng.h"
#include "node/mcp/token.h"
#include "node/mcp/tools.h"

static const uint8_t key[32] = {7};

static void test_a_session_opens_only_for_its_caller_and_until_it_expires(void **state)
{
    const struct mcp_sealer own = {key, SLICE("a")}, other = {key, SLICE("b")};
    struct mcp_binding binding = {.server = SLICE("wiki"),
                                  .session = SLICE("s-1"),
                                  .address = SLICE("::1"),
                                  .url_hash = UINT32_MAX,
                                  .before_login = true,
                                  .cookie = SLICE("lb=1")};
    struct mcp_session got, session = {.expires_ms = 1000,
                                       .version = SLICE("2025-11-25"),
                                       .opens_urls = true,
                                       .bindings = &binding,
                                       .n = 1,
                                       .client = SLICE("\"a\":1"),
                                       .token_until_ms = 7};
    struct arena a;
    struct slice id;

    (void)state;
    arena_init(&a, NULL);
    id = mcp_session_seal(&own, &session, &a);
    assert_true(mcp_session_open(&own, id, 999, &a, &got));
    assert_int_equal(got.n, 1);
    assert_true(slice_eq(got.bindings[0].session, binding.session));
    assert_true(slice_eq(got.bindings[0].address, binding.address));
    assert_true(slice_eq(got.bindings[0].cookie, binding.cookie));
    assert_true(slice_eq(got.client, session.client) && got.token_until_ms == 7);
    assert_int_equal(got.bindings[0].url_hash, UINT32_MAX);
    assert_true(got.opens_urls && got.bindings[0].before_login);
    assert_false(mcp_session_open(&own, id, 1000, &a, &got));
    assert_false(mcp_session_open(&other, id, 0, &a, &got));
    for (size_t i = 0; i + 1 < id.n; i++) {
        char *forged = arena_strdup(&a, id);
        forged[i] = forged[i] == 'A' ? 'B' : 'A';
        assert_false(mcp_session_open(&own, slice_str(forged), 0, &a, &got));
    }
    binding.session = slice_of(arena_zalloc(&a, MCP_SESSION_BYTES_MAX), MCP_SESSION_BYTES_MAX);
    assert_int_equal(mcp_session_seal(&own, &session, &a).n, 0);
    arena_deinit(&a);
}

static void test_random_names_survive_aliases_headers_and_handles(void **state)
{
    const struct mcp_sealer by = {key, SLICE("a")};
    char name[MCP_TOOL_NAME_BYTES_MAX];
    struct arena a;
    struct rng rng;

    (void)state;
    rng_init_seed(&rng, 35);
    arena_init(&a, NULL);
    for (int round = 0; round < 2000; round++) {
        struct slice tool = slice_of(name, 1 + rng_below(&rng, sizeof name)), server, rest, text;
        struct mcp_handle h = {SLICE("s"), SLICE("t"), tool, tool.n % 2 == 0};
        for (size_t i = 0; i < tool.n; i++) {
            name[i] = "ab_ =?\xc3\xa9"[rng_below(&rng, 8)];
        }
        text = mcp_tool_alias(SLICE("s"), SLICE("x"), &a);
        assert_true(slice_eq(text, SLICE("s__x")));
        assert_true(mcp_split(mcp_join(SLICE("s"), tool, &a), &server, &rest));
        assert_true(slice_eq(server, SLICE("s")) && slice_eq(rest, tool));
        assert_in_range(mcp_tool_alias(SLICE("s"), tool, &a).n, 4, MCP_ALIAS_BYTES_MAX);
        text = mcp_header_encode(tool, &a);
        assert_true(header_value_ok(text) && mcp_header_decode(text, &a, &rest));
        assert_true(slice_eq(rest, tool));
        text = mcp_handle_sign(&by, MCP_HANDLE_TASK, &h, &a);
        assert_false(mcp_handle_open(&by, MCP_HANDLE_EVENT, text, &a, &h));
        assert_true(mcp_handle_open(&by, MCP_HANDLE_TASK, text, &a, &h) && slice_eq(h.value, tool));
    }
    arena_deinit(&a);
}

static bool same_digest(const char *one, const char *other)
{
    const char *const texts[] = {one, other};
    char digests[2][MCP_DIGEST_CHARS + 1];

    for (size_t i = 0; i < 2; i++) {
        struct mcp_message m;
        struct errmsg err;
        (void)mcp_message_parse(slice_str(texts[i]), &m, &err);
        assert_non_null(m.doc);
        mcp_tool_digest(yyjson_mut_doc_get_root(m.doc), digests[i]);
        mcp_message_deinit(&m);
    }
    return strcmp(digests[0], digests[1]) == 0;
}

static void test_a_digest_follows_the_definition_and_not_its_spelling(void **state)
{
    (void)state;
    assert_true(
        same_digest("{\"name\":\"a\",\"inputSchema\":{\"x\":1,\"y\":[]}}",
                    "{\"inputSchema\":{\"y\":[ ],\"x\":1},\"name\":\"\\u0061\",\"_meta\":1}"));
    assert_false(same_digest("{\"description\":\"a\"}", "{\"title\":\"a\"}"));
    assert_false(same_digest("{\"inputSchema\":{\"x\":1}}", "{\"inputSchema\":{\"x\":\"1\"}}"));
    assert_false(same_digest("{\"annotations\":{\"x\":true}}", "{\"annotations\":{\"x\":false}}"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_session_opens_only_for_its_caller_and_until_it_expires),
        cmocka_unit_test(test_random_names_survive_aliases_headers_and_handles),
        cmocka_unit_test(test_a_digest_follows_the_definition_and_not_its_spelling),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
