/* Credentials as their owners have them, and the talk with identity services: answers from the
 * clouds' documents, and what else may come. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/rng.h"
#include "node/llm/credentials/keeper.h"

#define NOW_MS 1766380000000 /* 2025-12-22 */

static struct arena arena;

static int set_up(void **state)
{
    (void)state;
    arena_init(&arena, NULL);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    arena_deinit(&arena);
    return 0;
}

static struct cred reads(const char *text, enum cred_kind kind)
{
    struct errmsg err = {{0}};
    struct cred c;

    if (cred_read(slice_str(text), &arena, &c, &err) != 0) {
        fail_msg("%s: %s", text, err.text);
    }
    assert_int_equal(c.kind, kind);
    return c;
}

static void refuses(const char *text, const char *why)
{
    struct errmsg err = {{0}};
    struct cred c;

    assert_int_not_equal(cred_read(slice_str(text), &arena, &c, &err), 0);
    if (strstr(err.text, why) == NULL) {
        fail_msg("%s: \"%s\" does not say \"%s\"", text, err.text, why);
    }
}

static void is(struct slice s, const char *text)
{
    assert_int_equal(s.n, strlen(text));
    assert_memory_equal(s.p, text, s.n);
}

static void what_is_written(void **state)
{
    struct cred c;

    (void)state;
    reads("sk-proj-1234", CRED_KEY);
    reads("0123:4567:89", CRED_KEY); /* Some vendors' keys have colons. */
    c = reads("AKIDEXAMPLE:a/b+c", CRED_AWS_KEY);
    is(c.aws.id, "AKIDEXAMPLE");
    is(c.aws.secret, "a/b+c");
    c = reads("ASIAEXAMPLE1:s:t==", CRED_AWS_KEY);
    is(c.aws.session, "t==");
    c = reads("# mine\n[work]\naws_access_key_id=W\naws_secret_access_key=X\n"
              "[default]\r\naws_access_key_id = A\r\naws_secret_access_key = B=\r\n",
              CRED_AWS_KEY);
    is(c.aws.id, "A");
    is(c.aws.secret, "B=");
    c = reads("{\"AccessKeyId\":\"A\",\"SecretAccessKey\":\"B\",\"SessionToken\":\"C\"}",
              CRED_AWS_KEY);
    is(c.aws.session, "C");
    c = reads("{\"type\":\"service_account\",\"client_email\":\"e\",\"private_key\":\"k\"}",
              CRED_GOOGLE_ACCOUNT);
    is(c.url, "https://oauth2.googleapis.com/token");
    reads("{\"type\":\"authorized_user\",\"client_id\":\"i\",\"client_secret\":\"s\","
          "\"refresh_token\":\"r\"}",
          CRED_GOOGLE_USER);
    c = reads("{\"appId\":\"i\",\"password\":\"s\",\"tenant\":\"t\"}", CRED_AZURE_APP);
    is(c.tenant, "t");
    reads("{\"clientId\":\"i\",\"clientSecret\":\"s\",\"tenantId\":\"t\"}", CRED_AZURE_APP);
    refuses("{\"type\":\"service_account\",\"client_email\":\"e\"}", "private_key is missing");
    refuses("{\"type\":\"external_account\"}", "external_account are taken from each node");
    refuses("{\"a\":1}", "no credential that");
    refuses("{\"a\":", "begins as a JSON object");
    refuses("[default]\nregion = x", "no file of access keys");
}

static int hears(const struct cred *c, struct cred_talk *t, int status, const char *body,
                 struct cred_grant *ret, struct errmsg *err)
{
    return cred_hear(c, t, status, slice_str(body), NOW_MS, &arena, ret, err);
}

static void tokens(void **state)
{
    const struct cred google = {.kind = CRED_GOOGLE_HOST}, azure = {.kind = CRED_AZURE_SITE};
    struct cred_talk t = {.step = 0};
    struct errmsg err = {{0}};
    struct cred_grant g;

    (void)state;
    assert_int_equal(hears(&google, &t, 200,
                           "{\"access_token\":\"ya29.x\",\"expires_in\":3599,"
                           "\"token_type\":\"Bearer\"}",
                           &g, &err),
                     0);
    is(g.token, "ya29.x");
    assert_int_equal(g.ends_ms, NOW_MS + 3599000);
    assert_int_equal(
        hears(&azure, &t, 200, "{\"access_token\":\"ey\",\"expires_on\":\"1766383600\"}", &g, &err),
        0);
    assert_int_equal(g.ends_ms, 1766383600000);
    assert_int_not_equal(hears(&google, &t, 200, "<html>", &g, &err), 0);
    assert_int_not_equal(hears(&google, &t, 200, "{\"access_token\":\"a\\nb: c\"}", &g, &err), 0);
}

static void a_guest_of_google(void **state)
{
    const struct cred c = {.kind = CRED_GOOGLE_GUEST, .acts_url = SLICE("http://127.0.0.1:9/acts")};
    struct cred_talk t = {.step = 0};
    struct errmsg err = {{0}};
    struct cred_grant g;
    struct cred_ask ask;
    struct cred read;

    (void)state;
    assert_int_equal(
        cred_google_read_guest(SLICE("{\"type\":\"service_account\"}"), &arena, &read, &err), 1);
    assert_int_equal(
        hears(&c, &t, 200, "{\"access_token\":\"guest\",\"expires_in\":3599}", &g, &err), Q_EAGAIN);
    assert_int_equal(cred_ask(&c, &t, NOW_MS, &arena, &ask, &err), 0);
    is(headers_get(&ask.headers, "authorization"), "Bearer guest");
    assert_int_equal(
        hears(&c, &t, 200,
              "{\"accessToken\":\"ya29.acts\",\"expireTime\":\"2025-12-22T07:00:00Z\"}", &g, &err),
        0);
    is(g.token, "ya29.acts");
    assert_int_equal(g.ends_ms, 1766386800000);
    assert_int_not_equal(hears(&c, &t, 200, "{}", &g, &err), 0);
}

static void refusals(void **state)
{
    const struct cred c = {.kind = CRED_GOOGLE_USER, .secret = SLICE("GOCSPX-very-secret")};
    struct cred_talk t = {.step = 0};
    struct errmsg err = {{0}};
    struct cred_grant g;

    (void)state;
    assert_int_equal(hears(&c, &t, 400,
                           "{\"error\":\"invalid_grant\",\"error_description\":\"Bad Request\"}",
                           &g, &err),
                     Q_EPERM);
    assert_string_equal(err.text, "its identity service answered 400: invalid_grant: Bad Request");
    assert_int_equal(hears(&c, &t, 401,
                           "{\"error\":\"invalid_client\",\"error_description\":"
                           "\"GOCSPX-very-secret is wrong\"}",
                           &g, &err),
                     Q_EPERM);
    assert_string_equal(err.text, "its identity service answered 401");
    assert_int_equal(hears(&c, &t, 502, "", &g, &err), Q_EPERM);
    assert_string_equal(err.text, "its identity service answered 502");
}

static void access_keys(void **state)
{
    static const char xml[] =
        "<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials>"
        "<AccessKeyId>ASIA1</AccessKeyId><SecretAccessKey>s/1</SecretAccessKey>"
        "<SessionToken>t==</SessionToken><Expiration>2025-12-22T07:00:00Z</Expiration>"
        "</Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>";
    const struct cred role = {.kind = CRED_AWS_ROLE};
    const struct cred host = {.kind = CRED_AWS_HOST, .url = SLICE("http://127.0.0.1:9/")};
    struct cred_talk t = {.step = 0};
    struct errmsg err = {{0}};
    struct cred_grant g;
    struct cred_ask ask;

    (void)state;
    assert_int_equal(hears(&role, &t, 200, xml, &g, &err), 0);
    is(g.aws.secret, "s/1");
    assert_int_equal(g.ends_ms, 1766386800000);
    assert_int_equal(hears(&role, &t, 400,
                           "<ErrorResponse><Error><Code>ExpiredTokenException</Code><Message>Token "
                           "expired</Message></Error></ErrorResponse>",
                           &g, &err),
                     Q_EPERM);
    assert_non_null(strstr(err.text, "Token expired"));

    assert_int_equal(cred_ask(&host, &t, NOW_MS, &arena, &ask, &err), 0);
    assert_string_equal(ask.method, "PUT");
    assert_int_equal(hears(&host, &t, 200, "session", &g, &err), Q_EAGAIN);
    assert_int_equal(cred_ask(&host, &t, NOW_MS, &arena, &ask, &err), 0);
    assert_string_equal(ask.url.path, "/latest/meta-data/iam/security-credentials");
    assert_string_equal(ask.rest, "/");
    is(headers_get(&ask.headers, "x-aws-ec2-metadata-token"), "session");
    assert_int_equal(hears(&host, &t, 200, "role-1\n", &g, &err), Q_EAGAIN);
    assert_int_equal(cred_ask(&host, &t, NOW_MS, &arena, &ask, &err), 0);
    assert_string_equal(ask.url.path, "/latest/meta-data/iam/security-credentials/role-1");
    assert_int_equal(hears(&host, &t, 200,
                           "{\"Code\":\"Success\",\"AccessKeyId\":\"ASIA2\","
                           "\"SecretAccessKey\":\"s\",\"Token\":\"t\","
                           "\"Expiration\":\"2025-12-22T07:00:00Z\"}",
                           &g, &err),
                     0);
    is(g.aws.session, "t");
}

static void when_it_is_renewed(void **state)
{
    (void)state;
    for (uint64_t dice = 0; dice < 200000; dice += 7919) {
        int64_t due_ms = keeper_due_ms(NOW_MS, NOW_MS + 3600000, dice);
        assert_in_range(due_ms, NOW_MS + 3600000 - 360000, NOW_MS + 3600000 - 300000);
    }
    assert_int_equal(keeper_due_ms(NOW_MS, NOW_MS + 200000, 5), NOW_MS + 100000);
    assert_int_equal(keeper_due_ms(NOW_MS, NOW_MS - 5, 5), NOW_MS);
    assert_true(keeper_due_ms(NOW_MS, 0, 5) > NOW_MS);
}

/* Whatever is written or answered: a grant fits into headers, nothing is read beyond its end. */
static void any_bytes(void **state)
{
    static const char *const parts[] = {"{\"type\":\"service_account\"",
                                        "AKIAEXAMPLE1:",
                                        "[default]",
                                        "aws_access_key_id=",
                                        "<AccessKeyId>",
                                        "</",
                                        "\"",
                                        "}",
                                        ":",
                                        "\n",
                                        "\r",
                                        "{\"access_token\":",
                                        "x",
                                        "=",
                                        ","};
    struct rng rng;

    (void)state;
    rng_init_seed(&rng, 7);
    for (int i = 0; i < 20000; i++) {
        char text[256];
        size_t n = 0;
        struct cred c;
        struct cred_grant g;
        struct cred_talk t = {.step = (unsigned)i % 3};
        while (n < sizeof text - 40 && rng_below(&rng, 8) > 0) {
            const char *part = parts[rng_below(&rng, 15)];
            memcpy(text + n, part, strlen(part));
            n += strlen(part);
        }
        if (cred_read(slice_of(text, n), &arena, &c, NULL) == 0 && c.kind == CRED_KEY) {
            assert_true(n == 0 || header_value_ok(c.text));
        }
        c.kind = (enum cred_kind)(CRED_AWS_ROLE + i % 9);
        if (cred_hear(&c, &t, 200, slice_of(text, n), NOW_MS, &arena, &g, NULL) == 0) {
            assert_true(header_value_ok(g.token.n > 0 ? g.token : g.aws.id));
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(what_is_written, set_up, tear_down),
        cmocka_unit_test_setup_teardown(tokens, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_guest_of_google, set_up, tear_down),
        cmocka_unit_test_setup_teardown(refusals, set_up, tear_down),
        cmocka_unit_test_setup_teardown(access_keys, set_up, tear_down),
        cmocka_unit_test(when_it_is_renewed),
        cmocka_unit_test_setup_teardown(any_bytes, set_up, tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
