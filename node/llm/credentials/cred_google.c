/* Obtains Google access tokens for service accounts, users and the machine's identity. */
#include <inttypes.h>

#include "base/json.h"
#include "base/mem.h"
#include "base/text/percent.h"
#include "node/llm/credentials/cred.h"

#define GOOGLE_SCOPE      "https://www.googleapis.com/auth/cloud-platform"
#define GOOGLE_GRANT      "urn:ietf:params:oauth:grant-type:jwt-bearer"
#define GOOGLE_LIFE_S     3600
#define GOOGLE_HOST       "metadata.google.internal"
#define GOOGLE_HOST_PATH  "/computeMetadata/v1/instance/service-accounts/default/"
#define GOOGLE_LOCAL_FILE "/.config/gcloud/application_default_credentials.json"

void cred_google_find_metadata(const char *what, struct arena *a, struct cred_source *ret)
{
    const struct slice host = cred_env("GCE_METADATA_HOST");

    ret->kind = CRED_GOOGLE_METADATA;
    ret->url = slice_str(arena_printf(a, "http://%.*s" GOOGLE_HOST_PATH "%s",
                                      SLICE_FMT(host.n > 0 ? host : SLICE(GOOGLE_HOST)), what));
}

int cred_google_find(struct arena *a, struct cred_source *ret, struct errmsg *err)
{
    struct slice file = cred_env("GOOGLE_APPLICATION_CREDENTIALS"), text;
    struct errmsg ignored;

    if (file.n > 0) {
        int rv = cred_file(file, a, &text, err) != 0 ? Q_EINVAL
                                                     : cred_federation_read(text, a, ret, err);
        return rv == 1 ? cred_read(text, a, ret, err) : rv;
    }
    file = slice_str(arena_join(a, cred_env("HOME"), SLICE(GOOGLE_LOCAL_FILE)));
    if (cred_file(file, a, &text, &ignored) == 0) {
        return cred_read(text, a, ret, err);
    }
    cred_google_find_metadata("token", a, ret);
    return 0;
}

/* Builds the signed JWT that a service account exchanges for an access token. */
static int google_assertion(const struct cred_source *c, int64_t now_s, struct buf *out,
                            struct errmsg *err)
{
    struct buf claims, signature;
    struct jsonw w;
    int rv;

    buf_init(&claims, CRED_TEXT_BYTES_MAX);
    buf_init(&signature, CRED_TEXT_BYTES_MAX);
    jsonw_init(&w, &claims);
    jsonw_obj(&w);
    jsonw_kslice(&w, "iss", c->id);
    jsonw_kstr(&w, "scope", GOOGLE_SCOPE);
    jsonw_kslice(&w, "aud", c->url);
    jsonw_ki64(&w, "iat", now_s);
    jsonw_ki64(&w, "exp", now_s + GOOGLE_LIFE_S);
    jsonw_obj_end(&w);
    base64url_encode(SLICE("{\"alg\":\"RS256\",\"typ\":\"JWT\"}"), out);
    buf_add_u8(out, '.');
    base64url_encode(buf_slice(&claims), out);
    rv = crypto_sign_rs256(c->secret, buf_slice(out), &signature);
    buf_add_u8(out, '.');
    base64url_encode(buf_slice(&signature), out);
    if (rv != 0) {
        errmsg_set(err, "its private_key is not a valid private key");
    }
    buf_deinit(&claims);
    buf_deinit(&signature);
    return rv;
}

int cred_google_request(const struct cred_source *c, int64_t now_ms, struct arena *a,
                        struct cred_request *ret, struct errmsg *err)
{
    struct buf body, assertion;
    int rv = 0;

    if (c->kind == CRED_GOOGLE_METADATA) {
        ret->method = "GET";
        headers_add_str(&ret->headers, "metadata-flavor", "Google");
        return cred_url(c->url, a, ret, err);
    }
    buf_init(&body, 4 * CRED_TEXT_BYTES_MAX);
    buf_init(&assertion, CRED_TEXT_BYTES_MAX);
    if (c->kind == CRED_GOOGLE_ACCOUNT) {
        rv = google_assertion(c, now_ms / 1000, &assertion, err);
        percent_add_param(&body, "grant_type", SLICE(GOOGLE_GRANT));
        percent_add_param(&body, "assertion", buf_slice(&assertion));
    } else {
        percent_add_param(&body, "grant_type", SLICE("refresh_token"));
        percent_add_param(&body, "client_id", c->id);
        percent_add_param(&body, "client_secret", c->secret);
        percent_add_param(&body, "refresh_token", c->refresh);
    }
    ret->body = arena_slice(a, buf_slice(&body));
    buf_deinit(&body);
    buf_deinit(&assertion);
    headers_add_str(&ret->headers, "content-type", "application/x-www-form-urlencoded");
    return rv != 0 ? rv : cred_url(c->url, a, ret, err);
}
