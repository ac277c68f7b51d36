/* Tests credential parsing and token exchanges, with documented and malformed responses. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/rng.h"
#include "node/llm/credentials/refresher.h"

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

static struct cred_source assert_reads(const char *text, enum cred_kind kind)
{
    struct errmsg err = {{0}};
    struct cred_source c;

    if (cred_read(slice_str(text), &arena, &c, &err) != 0) {
        fail_msg("%s: %s", text, err.text);
    }
    assert_int_equal(c.kind, kind);
    return c;
}

static void assert_rejected(const char *text, const char *why)
{
    struct errmsg err = {{0}};
    struct cred_source c;

    assert_int_not_equal(cred_read(slice_str(text), &arena, &c, &err), 0);
    if (strstr(err.text, why) == NULL) {
        fail_msg("%s: \"%s\" does not say \"%s\"", text, err.text, why);
    }
}

static void assert_text(struct slice s, const char *text)
{
    assert_int_equal(s.n, strlen(text));
    assert_memory_equal(s.p, text, s.n);
}

static void test_configured_credentials(void **state)
{
    struct cred_source c;

    (void)state;
    assert_reads("sk-proj-1234", CRED_KEY);
    assert_reads("0123:4567:89", CRED_KEY); /* Some vendors' keys have colons. */
    c = assert_reads("AKIDEXAMPLE:a/b+c", CRED_AWS_KEY);
    assert_text(c.aws.id, "AKIDEXAMPLE");
    assert_text(c.aws.secret, "a/b+c");
    c = assert_reads("ASIAEXAMPLE1:s:t==", CRED_AWS_KEY);
    assert_text(c.aws.session, "t==");
    c = assert_reads("# mine\n[work]\naws_access_key_id=W\naws_secret_access_key=X\n"
                     "[default]\r\naws_access_key_id = A\r\naws_secret_access_key = B=\r\n",
                     CRED_AWS_KEY);
    assert_text(c.aws.id, "A");
    assert_text(c.aws.secret, "B=");
    c = assert_reads("{\"AccessKeyId\":\"A\",\"SecretAccessKey\":\"B\",\"SessionToken\":\"C\"}",
                     CRED_AWS_KEY);
    assert_text(c.aws.session, "C");
    c = assert_reads("{\"type\":\"service_account\",\"client_email\":\"e\",\"private_key\":\"k\"}",
                     CRED_GOOGLE_ACCOUNT);
    assert_text(c.url, "https://oauth2.googleapis.com/token");
    assert_reads("{\"type\":\"authorized_user\",\"client_id\":\"i\",\"client_secret\":\"s\","
                 "\"refresh_token\":\"r\"}",
                 CRED_GOOGLE_USER);
    c = assert_reads("{\"appId\":\"i\",\"password\":\"s\",\"tenant\":\"t\"}", CRED_AZURE_APP);
    assert_text(c.tenant, "t");
    assert_reads("{\"clientId\":\"i\",\"clientSecret\":\"s\",\"tenantId\":\"t\"}", CRED_AZURE_APP);
    assert_rejected("{\"type\":\"service_account\",\"client_email\":\"e\"}",
                    "private_key is missing");
    assert_rejected("{\"type\":\"external_account\"}", "external_account must be set in each node");
    assert_rejected("{\"a\":1}", "not a Google, Azure or AWS credential");
    assert_rejected("{\"a\":", "starts with { but is not valid JSON");
    assert_rejected("[default]\nregion = x", "nor an AWS credentials file");
}

static int read_response(const struct cred_source *c, struct cred_exchange *t, int status,
                         const char *body, struct cred_grant *ret, struct errmsg *err)
{
    return cred_read_response(c, t, status, slice_str(body), NOW_MS, &arena, ret, err);
}

static void test_tokens(void **state)
{
    const struct cred_source google = {.kind = CRED_GOOGLE_METADATA},
                             azure = {.kind = CRED_AZURE_APP_SERVICE};
    struct cred_exchange t = {.step = 0};
    struct errmsg err = {{0}};
    struct cred_grant g;

    (void)state;
    assert_int_equal(read_response(&google, &t, 200,
                                   "{\"access_token\":\"ya29.x\",\"expires_in\":3599,"
                                   "\"token_type\":\"Bearer\"}",
                                   &g, &err),
                     0);
    assert_text(g.token, "ya29.x");
    assert_int_equal(g.expires_ms, NOW_MS + 3599000);
    assert_int_equal(read_response(&azure, &t, 200,
                                   "{\"access_token\":\"ey\",\"expires_on\":\"1766383600\"}", &g,
                                   &err),
                     0);
    assert_int_equal(g.expires_ms, 1766383600000);
    assert_int_not_equal(read_response(&google, &t, 200, "<html>", &g, &err), 0);
    assert_int_not_equal(
        read_response(&google, &t, 200, "{\"access_token\":\"a\\nb: c\"}", &g, &err), 0);
}

static void test_google_federation(void **state)
{
    const struct cred_source c = {.kind = CRED_GOOGLE_FEDERATION,
                                  .impersonation_url = SLICE("http://127.0.0.1:9/acts")};
    struct cred_exchange t = {.step = 0};
    struct errmsg err = {{0}};
    struct cred_grant g;
    struct cred_request request;
    struct cred_source read;

    (void)state;
    assert_int_equal(
        cred_federation_read(SLICE("{\"type\":\"service_account\"}"), &arena, &read, &err), 1);
    assert_int_equal(
        read_response(&c, &t, 200, "{\"access_token\":\"guest\",\"expires_in\":3599}", &g, &err),
        Q_EAGAIN);
    assert_int_equal(cred_build_request(&c, &t, NOW_MS, &arena, &request, &err), 0);
    assert_text(headers_get(&request.headers, "authorization"), "Bearer guest");
    assert_int_equal(
        read_response(&c, &t, 200,
                      "{\"accessToken\":\"ya29.acts\",\"expireTime\":\"2025-12-22T07:00:00Z\"}", &g,
                      &err),
        0);
    assert_text(g.token, "ya29.acts");
    assert_int_equal(g.expires_ms, 1766386800000);
    assert_int_not_equal(read_response(&c, &t, 200, "{}", &g, &err), 0);
}

static void test_rejections(void **state)
{
    const struct cred_source c = {.kind = CRED_GOOGLE_USER, .secret = SLICE("GOCSPX-very-secret")};
    struct cred_exchange t = {.step = 0};
    struct errmsg err = {{0}};
    struct cred_grant g;

    (void)state;
    assert_int_equal(
        read_response(&c, &t, 400,
                      "{\"error\":\"invalid_grant\",\"error_description\":\"Bad Request\"}", &g,
                      &err),
        Q_EPERM);
    assert_string_equal(err.text,
                        "its identity service returned status 400: invalid_grant: Bad Request");
    assert_int_equal(read_response(&c, &t, 401,
                                   "{\"error\":\"invalid_client\",\"error_description\":"
                                   "\"GOCSPX-very-secret is wrong\"}",
                                   &g, &err),
                     Q_EPERM);
    assert_string_equal(err.text, "its identity service returned status 401");
    assert_int_equal(read_response(&c, &t, 502, "", &g, &err), Q_EPERM);
    assert_string_equal(err.text, "its identity service returned status 502");
}

static void test_access_keys(void **state)
{
    static const char xml[] =
        "<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials>"
        "<AccessKeyId>ASIA1</AccessKeyId><SecretAccessKey>s/1</SecretAccessKey>"
        "<SessionToken>t==</SessionToken><Expiration>2025-12-22T07:00:00Z</Expiration>"
        "</Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>";
    const struct cred_source role = {.kind = CRED_AWS_ROLE};
    const struct cred_source host = {.kind = CRED_AWS_INSTANCE,
                                     .url = SLICE("http://127.0.0.1:9/")};
    struct cred_exchange t = {.step = 0};
    struct errmsg err = {{0}};
    struct cred_grant g;
    struct cred_request request;

    (void)state;
    assert_int_equal(read_response(&role, &t, 200, xml, &g, &err), 0);
    assert_text(g.aws.secret, "s/1");
    assert_int_equal(g.expires_ms, 1766386800000);
    assert_int_equal(
        read_response(&role, &t, 400,
                      "<ErrorResponse><Error><Code>ExpiredTokenException</Code><Message>Token "
                      "expired</Message></Error></ErrorResponse>",
                      &g, &err),
        Q_EPERM);
    assert_non_null(strstr(err.text, "Token expired"));

    assert_int_equal(cred_build_request(&host, &t, NOW_MS, &arena, &request, &err), 0);
    assert_string_equal(request.method, "PUT");
    assert_int_equal(read_response(&host, &t, 200, "session", &g, &err), Q_EAGAIN);
    assert_int_equal(cred_build_request(&host, &t, NOW_MS, &arena, &request, &err), 0);
    assert_string_equal(request.url.path, "/latest/meta-data/iam/security-credentials");
    assert_string_equal(request.rest, "/");
    assert_text(headers_get(&request.headers, "x-aws-ec2-metadata-token"), "session");
    assert_int_equal(read_response(&host, &t, 200, "role-1\n", &g, &err), Q_EAGAIN);
    assert_int_equal(cred_build_request(&host, &t, NOW_MS, &arena, &request, &err), 0);
    assert_string_equal(request.url.path, "/latest/meta-data/iam/security-credentials/role-1");
    assert_int_equal(read_response(&host, &t, 200,
                                   "{\"Code\":\"Success\",\"AccessKeyId\":\"ASIA2\","
                                   "\"SecretAccessKey\":\"s\",\"Token\":\"t\","
                                   "\"Expiration\":\"2025-12-22T07:00:00Z\"}",
                                   &g, &err),
                     0);
    assert_text(g.aws.session, "t");
}

static void test_refresh_schedule(void **state)
{
    (void)state;
    for (uint64_t jitter = 0; jitter < 200000; jitter += 7919) {
        int64_t due_ms = refresher_due_ms(NOW_MS, NOW_MS + 3600000, jitter);
        assert_in_range(due_ms, NOW_MS + 3600000 - 360000, NOW_MS + 3600000 - 300000);
    }
    assert_int_equal(refresher_due_ms(NOW_MS, NOW_MS + 200000, 5), NOW_MS + 100000);
    assert_int_equal(refresher_due_ms(NOW_MS, NOW_MS - 5, 5), NOW_MS);
    assert_true(refresher_due_ms(NOW_MS, 0, 5) > NOW_MS);
}

/* On random input, any accepted token must be a valid header value and no read may overrun. */
static void test_random_input(void **state)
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
        struct cred_source c;
        struct cred_grant g;
        struct cred_exchange t = {.step = (unsigned)i % 3};
        while (n < sizeof text - 40 && rng_below(&rng, 8) > 0) {
            const char *part = parts[rng_below(&rng, 15)];
            memcpy(text + n, part, strlen(part));
            n += strlen(part);
        }
        if (cred_read(slice_of(text, n), &arena, &c, NULL) == 0 && c.kind == CRED_KEY) {
            assert_true(n == 0 || header_value_ok(c.text));
        }
        c.kind = (enum cred_kind)(CRED_AWS_ROLE + i % 9);
        if (cred_read_response(&c, &t, 200, slice_of(text, n), NOW_MS, &arena, &g, NULL) == 0) {
            assert_true(header_value_ok(g.token.n > 0 ? g.token : g.aws.id));
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_configured_credentials, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_tokens, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_google_federation, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_rejections, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_access_keys, set_up, tear_down),
        cmocka_unit_test(test_refresh_schedule),
        cmocka_unit_test_setup_teardown(test_random_input, set_up, tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
