/* Users' logins at MCP servers: the replicated table, and the documents of OAuth. Nothing here
 * opens a connection. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/check.h"
#include "base/rng.h"
#include "node/mcp/login/oauth.h"

static const struct table_type type = {"logins", 1, 0, mcp_logins_bind, 0};
static struct table table;
static struct arena arena;
static struct mcp_logins_context context;

static bool exists(const void *arg, struct slice server, struct slice team)
{
    (void)arg;
    return !slice_eq(server, SLICE("gone")) && !slice_eq(team, SLICE("gone"));
}

static int set_up(void **state)
{
    (void)state;
    table_init(&table, &type);
    arena_init(&arena, NULL);
    context = (struct mcp_logins_context){.now_ms = 1000, .exists = exists};
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    table_deinit(&table);
    arena_deinit(&arena);
    return 0;
}

static struct mcp_login_id id_of(const char *realm, const char *user, const char *server)
{
    return (struct mcp_login_id){slice_str(realm), slice_str(user), slice_str(server)};
}

static int apply(enum mcp_login_op op, struct mcp_login_id id, uint64_t version, uint64_t claim)
{
    struct buf bytes;
    int rv;

    buf_init(&bytes, 4096);
    mcp_logins_encode(&(struct mcp_login_change){op, id, version, claim, SLICE("sealed")}, &bytes);
    context.index++;
    rv = mcp_logins_apply(&table, buf_slice(&bytes), &context);
    buf_deinit(&bytes);
    return rv;
}

static void test_one_node_at_a_time_has_the_claim(void **state)
{
    const struct mcp_login_id id = id_of("sso", "ada", "wiki");
    struct mcp_login l;

    (void)state;
    assert_int_equal(apply(MCP_LOGIN_CREATE, id, 0, 0), 0);
    assert_int_equal(apply(MCP_LOGIN_CLAIM, id, 1, 7), 0);
    assert_int_equal(apply(MCP_LOGIN_RESEAL, id, 1, 0), 0);
    assert_int_equal(apply(MCP_LOGIN_RELEASE, id, 1, 8), Q_EBUSY);
    context.now_ms += MCP_LOGIN_CLAIM_MS - 1;
    assert_int_equal(apply(MCP_LOGIN_CLAIM, id, 1, 8), Q_EBUSY);
    context.now_ms++;
    assert_int_equal(apply(MCP_LOGIN_CLAIM, id, 1, 8), 0);
    /* The slow node's tokens are kept, and the other's refusal does not delete them. */
    assert_int_equal(apply(MCP_LOGIN_REFRESH, id, 1, 7), 0);
    assert_int_equal(apply(MCP_LOGIN_DELETE, id, 1, 8), Q_ECONFLICT);
    assert_true(mcp_logins_get(&table, &id, &l));
    assert_int_equal(l.claim_until_ms, 0);
    /* A refresh that ends after a logout does not bring the login back. */
    assert_int_equal(apply(MCP_LOGIN_DELETE_ALL, id, 0, 0), 0);
    assert_int_equal(apply(MCP_LOGIN_REFRESH, id, l.version, 7), Q_ECONFLICT);
    assert_int_equal(apply(MCP_LOGIN_CREATE, id_of("sso", "ada", "gone"), 0, 0), Q_ENOTFOUND);
    assert_int_equal(apply(MCP_LOGIN_CREATE, id_of("key:gone", "ada", "wiki"), 0, 0), Q_ENOTFOUND);
    assert_int_equal(table.n, 0);
}

static void test_a_full_team_displaces_only_its_own_idle_logins(void **state)
{
    const struct mcp_login_id other = id_of("key:b", "new", "s"), first = id_of("key:a", "0", "s");
    struct mcp_login l;
    char user[16];

    (void)state;
    assert_int_equal(apply(MCP_LOGIN_CREATE, id_of("key:b", "old", "s"), 0, 0), 0);
    for (int i = 0; i < MCP_LOGINS_TEAM_MAX; i++, context.now_ms++) {
        (void)snprintf(user, sizeof user, "%d", i);
        assert_int_equal(apply(MCP_LOGIN_CREATE, id_of("key:a", user, "s"), 0, 0), 0);
    }
    assert_int_equal(apply(MCP_LOGIN_CREATE, id_of("key:a", "new", "s"), 0, 0), Q_EQUOTA);
    assert_int_equal(apply(MCP_LOGIN_CREATE, id_of("key:a", "5", "s"), 0, 0), 0);
    assert_int_equal(apply(MCP_LOGIN_CREATE, other, 0, 0), 0);
    context.now_ms += MCP_LOGIN_IDLE_MS;
    assert_int_equal(apply(MCP_LOGIN_CREATE, id_of("key:a", "new", "s"), 0, 0), 0);
    assert_false(mcp_logins_get(&table, &first, &l));
    assert_int_equal(table.n, MCP_LOGINS_TEAM_MAX + 2);
}

/* Names that are prefixes of each other must not match. */
static void test_random_filters_delete_exactly_what_they_name(void **state)
{
    static const char *const names[] = {"a", "aa", "ab", ""};
    struct rng rng;

    (void)state;
    rng_init_seed(&rng, 36);
    for (int round = 0; round < 300; round++) {
        const uint64_t want[3] = {rng_below(&rng, 4), rng_below(&rng, 4), rng_below(&rng, 4)};
        const struct mcp_login_id filter = id_of(names[want[0]], names[want[1]], names[want[2]]);
        uint64_t expected = 1, listed = 0;
        for (size_t i = 0; i < 27; i++) {
            (void)apply(MCP_LOGIN_CREATE, id_of(names[i % 3], names[i / 3 % 3], names[i / 9]), 0,
                        0);
        }
        for (size_t i = 0; i < 3; i++) {
            expected *= want[i] == 3 ? 3 : 1;
        }
        for (struct mcp_login at = {0}; mcp_logins_next(&table, &filter, &at);) {
            listed++;
        }
        assert_int_equal(listed, expected);
        assert_int_equal(mcp_logins_delete(&table, &filter), expected);
        assert_int_equal(table.n, 27 - expected);
    }
}

static void test_only_the_bearer_challenge_is_read(void **state)
{
    static const char *const cases[][2] = {
        {"Bearer scope=\"a b\"", "a b"},
        {"bearer error=invalid_token ,SCOPE = a", "a"},
        {"Basic scope=\"x\", Bearer realm=\"scope=\\\"y\\\", z\", scope=\"a\\\\\"", "a\\"},
        {"Bearer realm=\"r\", DPoP scope=\"x\"", ""},
        {"Bearer scope=\"a\tb\"", ""},
    };

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const struct slice got = mcp_oauth_challenge(slice_str(cases[i][0]), "scope", &arena);
        assert_string_equal(arena_strdup(&arena, got), cases[i][1]);
    }
}

static void test_a_server_cannot_name_a_weaker_url_or_another_resource(void **state)
{
    static const char *const resources[] = {"https://localhost/mcp/", "https://LOCALHOST:443",
                                            "https://localhost/mc", "https://localhost:8/mcp"};
    const struct spec_mcp_server near = {.url = SLICE("https://localhost/mcp")};
    struct spec_mcp_server far = {.url = SLICE("https://example.com/mcp")};
    struct mcp_resource found;
    struct errmsg err;

    (void)state;
    assert_true(mcp_oauth_url_ok(&near, SLICE("https://127.0.0.1:9/token?tenant=1")));
    assert_false(mcp_oauth_url_ok(&near, SLICE("http://localhost/token")));
    assert_false(mcp_oauth_url_ok(&near, SLICE("javascript:alert(1)")));
    assert_false(mcp_oauth_url_ok(&far, SLICE("https://127.0.0.1/token")));
    far.user_oauth.issuer = SLICE("https://localhost");
    assert_true(mcp_oauth_url_ok(&far, SLICE("https://127.0.0.1/token")));
    for (size_t i = 0; i < ARRAY_LEN(resources); i++) {
        const char *json = arena_printf(
            &arena, "{\"resource\":\"%s\",\"authorization_servers\":[\"https://localhost\"]}",
            resources[i]);
        assert_int_equal(mcp_oauth_read_resource(&near, slice_str(json), &arena, &found, &err),
                         i < 2 ? 0 : Q_EPROTO);
    }
}

static void test_an_issuer_needs_its_own_name_and_pkce(void **state)
{
    static const char *const cases[][3] = {{"https://localhost/", "S256", NULL},
                                           {"https://localhost/other", "S256", "another issuer"},
                                           {"https://localhost", "plain", "PKCE"}};
    const struct spec_mcp_server s = {.url = SLICE("https://localhost/mcp"),
                                      .user_oauth.client_id = SLICE("c")};
    struct mcp_issuer issuer;
    struct errmsg err;

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const char *json =
            arena_printf(&arena,
                         "{\"issuer\":\"%s\",\"code_challenge_methods_supported\":[\"%s\"],"
                         "\"authorization_endpoint\":\"https://localhost/a\","
                         "\"token_endpoint\":\"https://localhost/t\"}",
                         cases[i][0], cases[i][1]);
        const int rv = mcp_oauth_read_issuer(&s, SLICE("https://localhost"), slice_str(json),
                                             &arena, &issuer, &err);
        assert_true(cases[i][2] == NULL ? rv == 0 : rv != 0 && strstr(err.text, cases[i][2]));
    }
}

static void test_only_a_final_refusal_ends_a_login(void **state)
{
    static const struct {
        int status, rv;
        const char *json;
    } cases[] = {{400, Q_EPERM, "{\"error\":\"invalid_grant\"}"},
                 {200, Q_EPERM, "{\"error\":\"bad_refresh_token\"}"},
                 {500, Q_EPROTO, "{\"error\":\"invalid_grant\"}"},
                 {401, Q_EPROTO, "{\"error\":\"invalid_client\"}"},
                 {200, Q_EPROTO, "{\"access_token\":\"a\\r\\nb\"}"},
                 {200, 0, "{\"access_token\":\"new\",\"expires_in\":\"3600\"}"}};
    static const uint8_t key[32] = {1};
    struct mcp_tokens t = {.refresh = SLICE("kept")}, back;
    struct mcp_login l = {.id = id_of("sso", "ada", "wiki")};
    struct errmsg err;

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        assert_int_equal(
            mcp_oauth_read_tokens(cases[i].status, slice_str(cases[i].json), 0, &arena, &t, &err),
            cases[i].rv);
    }
    l.sealed = mcp_oauth_seal(key, &l.id, &t, &arena);
    assert_true(mcp_oauth_open(key, &l, &arena, &back));
    assert_true(slice_eq(back.refresh, SLICE("kept")) && slice_eq(back.access, SLICE("new")));
    assert_int_equal(back.renew_ms, 3540000);
    l.id.user = SLICE("eve");
    assert_false(mcp_oauth_open(key, &l, &arena, &back));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_one_node_at_a_time_has_the_claim),
        TEST(test_a_full_team_displaces_only_its_own_idle_logins),
        TEST(test_random_filters_delete_exactly_what_they_name),
        TEST(test_only_the_bearer_challenge_is_read),
        TEST(test_a_server_cannot_name_a_weaker_url_or_another_resource),
        TEST(test_an_issuer_needs_its_own_name_and_pkce),
        TEST(test_only_a_final_refusal_ends_a_login)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
