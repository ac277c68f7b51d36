/* Obtains Microsoft Entra tokens for applications, federated workloads and managed identities. */
#include "base/text/percent.h"
#include "node/llm/credentials/cred.h"

#define AZURE_LOGIN     "https://login.microsoftonline.com"
#define AZURE_HOST_URL  "http://169.254.169.254"
#define AZURE_RESOURCE  "https://cognitiveservices.azure.com"
#define AZURE_ASSERTION "urn:ietf:params:oauth:client-assertion-type:jwt-bearer"

int cred_azure_find(struct cred_source *ret)
{
    struct slice host = cred_env("AZURE_POD_IDENTITY_AUTHORITY_HOST");

    ret->tenant = cred_env("AZURE_TENANT_ID");
    ret->id = cred_env("AZURE_CLIENT_ID");
    ret->secret = cred_env("AZURE_CLIENT_SECRET");
    ret->file = cred_env("AZURE_FEDERATED_TOKEN_FILE");
    if (ret->tenant.n > 0 && ret->id.n > 0 && (ret->secret.n > 0 || ret->file.n > 0)) {
        ret->kind = CRED_AZURE_APP;
        return 0;
    }
    ret->url = cred_env("IDENTITY_ENDPOINT");
    ret->secret = cred_env("IDENTITY_HEADER");
    if (ret->url.n > 0 && ret->secret.n > 0) {
        ret->kind = CRED_AZURE_APP_SERVICE;
        return 0;
    }
    ret->kind = CRED_AZURE_VM;
    ret->url = host.n > 0 ? host : SLICE(AZURE_HOST_URL);
    return 0;
}

static struct slice azure_resource(const struct cred_source *c)
{
    return c->audience.n > 0 ? c->audience : SLICE(AZURE_RESOURCE);
}

static int azure_request_app(const struct cred_source *c, struct arena *a, struct cred_request *ret,
                             struct errmsg *err)
{
    struct slice login = c->url.n > 0 ? c->url : cred_env("AZURE_AUTHORITY_HOST"), assertion;
    struct buf body;

    if (c->secret.n == 0 && cred_file(c->file, a, &assertion, err) != 0) {
        return Q_EINVAL;
    }
    login = login.n > 0 ? login : SLICE(AZURE_LOGIN);
    while (login.n > 0 && login.p[login.n - 1] == '/') {
        login.n--;
    }
    buf_init(&body, 4 * CRED_TEXT_BYTES_MAX);
    percent_add_param(&body, "grant_type", SLICE("client_credentials"));
    percent_add_param(&body, "client_id", c->id);
    percent_add_param(&body, "scope",
                      slice_str(arena_join(a, azure_resource(c), SLICE("/.default"))));
    if (c->secret.n > 0) {
        percent_add_param(&body, "client_secret", c->secret);
    } else {
        percent_add_param(&body, "client_assertion_type", SLICE(AZURE_ASSERTION));
        percent_add_param(&body, "client_assertion", assertion);
    }
    ret->body = arena_slice(a, buf_slice(&body));
    buf_deinit(&body);
    headers_add_str(&ret->headers, "content-type", "application/x-www-form-urlencoded");
    return cred_url(slice_str(arena_printf(a, "%.*s/%.*s/oauth2/v2.0/token", SLICE_FMT(login),
                                           SLICE_FMT(c->tenant))),
                    a, ret, err);
}

int cred_azure_request(const struct cred_source *c, struct arena *a, struct cred_request *ret,
                       struct errmsg *err)
{
    bool site = c->kind == CRED_AZURE_APP_SERVICE;
    struct slice url = c->url;
    struct buf query;
    int rv;

    if (c->kind == CRED_AZURE_APP) {
        return azure_request_app(c, a, ret, err);
    }
    ret->method = "GET";
    headers_add(&ret->headers, site ? SLICE("x-identity-header") : SLICE("metadata"),
                site ? c->secret : SLICE("true"));
    if (!site) {
        url = slice_str(arena_join(a, url, SLICE("/metadata/identity/oauth2/token")));
    }
    rv = cred_url(url, a, ret, err);
    buf_init(&query, CRED_TEXT_BYTES_MAX);
    percent_add_param(&query, "api-version", site ? SLICE("2019-08-01") : SLICE("2018-02-01"));
    percent_add_param(&query, "resource", azure_resource(c));
    if (c->id.n > 0) { /* Select one of several managed identities. */
        percent_add_param(&query, "client_id", c->id);
    }
    ret->rest = arena_printf(a, "?%.*s", SLICE_FMT(buf_slice(&query)));
    buf_deinit(&query);
    return rv;
}
