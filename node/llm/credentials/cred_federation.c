/* Google's workload identity federation. A token from a cluster, CI service or other cloud is
 * exchanged for a Google token, which may then impersonate a service account:
 *
 *   file -> sts.googleapis.com -> [iamcredentials.googleapis.com] -> access token */
#include "base/clock.h"
#include "base/json.h"
#include "base/text/percent.h"
#include "node/llm/credentials/cred.h"

#define FEDERATION_SCOPE      "https://www.googleapis.com/auth/cloud-platform"
#define FEDERATION_GRANT      "urn:ietf:params:oauth:grant-type:token-exchange"
#define FEDERATION_TOKEN_TYPE "urn:ietf:params:oauth:token-type:access_token"
#define FEDERATION_STS        "https://sts.googleapis.com/v1/token"

static struct slice federation_member(yyjson_val *obj, const char *name, struct arena *a)
{
    return arena_slice(a, json_slice(yyjson_obj_get(obj, name)));
}

int cred_federation_read(struct slice text, struct arena *a, struct cred_source *ret,
                         struct errmsg *err)
{
    yyjson_doc *doc = NULL;
    yyjson_val *root, *source;

    if (json_parse_loose(text, &doc) != 0) {
        return 1;
    }
    root = yyjson_doc_get_root(doc);
    if (!slice_eq(json_slice(yyjson_obj_get(root, "type")), SLICE("external_account"))) {
        yyjson_doc_free(doc);
        return 1;
    }
    source = yyjson_obj_get(root, "credential_source");
    *ret = (struct cred_source){
        .kind = CRED_GOOGLE_FEDERATION,
        .file = federation_member(source, "file", a),
        .field = federation_member(yyjson_obj_get(source, "format"), "subject_token_field_name", a),
        .url = federation_member(root, "token_url", a),
        .audience = federation_member(root, "audience", a),
        .token_type = federation_member(root, "subject_token_type", a),
        .impersonation_url = federation_member(root, "service_account_impersonation_url", a)};
    yyjson_doc_free(doc);
    ret->url = ret->url.n > 0 ? ret->url : SLICE(FEDERATION_STS);
    if (ret->file.n == 0) {
        errmsg_set(err, "an external_account credential must have credential_source.file");
        return Q_EINVAL;
    }
    return 0;
}

/* The file holds the bare token, or a JSON object with the token in a named field. */
static int federation_subject(const struct cred_source *c, struct arena *a, struct slice *ret,
                              struct errmsg *err)
{
    yyjson_doc *doc = NULL;

    if (cred_file(c->file, a, ret, err) != 0) {
        return Q_EINVAL;
    }
    if (c->field.n > 0 && json_parse_loose(*ret, &doc) == 0) {
        *ret = federation_member(yyjson_doc_get_root(doc), arena_strdup(a, c->field), a);
        yyjson_doc_free(doc);
    }
    return 0;
}

int cred_federation_request(const struct cred_source *c, const struct cred_exchange *t,
                            struct arena *a, struct cred_request *ret, struct errmsg *err)
{
    struct slice subject;
    struct buf body;

    if (t->step > 0) {
        headers_add_str(&ret->headers, "content-type", "application/json");
        headers_add(&ret->headers, SLICE("authorization"),
                    slice_str(arena_join(a, SLICE("Bearer "), t->session)));
        ret->body = SLICE("{\"scope\":[\"" FEDERATION_SCOPE "\"]}");
        return cred_url(c->impersonation_url, a, ret, err);
    }
    if (federation_subject(c, a, &subject, err) != 0) {
        return Q_EINVAL;
    }
    buf_init(&body, 4 * CRED_TEXT_BYTES_MAX);
    percent_add_param(&body, "grant_type", SLICE(FEDERATION_GRANT));
    percent_add_param(&body, "audience", c->audience);
    percent_add_param(&body, "scope", SLICE(FEDERATION_SCOPE));
    percent_add_param(&body, "requested_token_type", SLICE(FEDERATION_TOKEN_TYPE));
    percent_add_param(&body, "subject_token_type", c->token_type);
    percent_add_param(&body, "subject_token", subject);
    ret->body = arena_slice(a, buf_slice(&body));
    buf_deinit(&body);
    headers_add_str(&ret->headers, "content-type", "application/x-www-form-urlencoded");
    return cred_url(c->url, a, ret, err);
}

int cred_federation_read_response(const struct cred_source *c, struct cred_exchange *t,
                                  struct slice body, int64_t now_ms, struct arena *a,
                                  struct cred_grant *ret, struct errmsg *err)
{
    yyjson_doc *doc = NULL;
    struct slice expires;
    int rv;

    if (t->step == 0) {
        rv = cred_read_token(body, now_ms, a, ret, err);
        if (rv == 0 && c->impersonation_url.n > 0) {
            t->session = ret->token;
            t->step = 1;
            return Q_EAGAIN;
        }
        return rv;
    }
    if (json_parse_loose(body, &doc) == 0) {
        ret->token = federation_member(yyjson_doc_get_root(doc), "accessToken", a);
        expires = federation_member(yyjson_doc_get_root(doc), "expireTime", a);
        if (expires.n > 0 && civil_parse_any(arena_strdup(a, expires), &ret->expires_ms) != 0) {
            ret->expires_ms = 0;
        }
        yyjson_doc_free(doc);
    }
    if (ret->token.n == 0 || !header_value_ok(ret->token)) {
        errmsg_set(err, "its identity service returned no token");
        return Q_EPROTO;
    }
    return 0;
}
