/* Google's workload identity federation: who is known to a cluster, a CI service or another cloud
 * is a guest at Google. The token that it has in a file is exchanged, and what comes of it may act
 * for a service account:
 *
 *   file -> sts.googleapis.com -> [iamcredentials.googleapis.com] -> a token */
#include "base/clock.h"
#include "base/json.h"
#include "node/llm/credentials/cred.h"

#define GUEST_SCOPE "https://www.googleapis.com/auth/cloud-platform"
#define GUEST_GRANT "urn:ietf:params:oauth:grant-type:token-exchange"
#define GUEST_WANTS "urn:ietf:params:oauth:token-type:access_token"
#define GUEST_STS   "https://sts.googleapis.com/v1/token"

static struct slice guest_member(yyjson_val *obj, const char *name, struct arena *a)
{
    return arena_slice(a, json_slice(yyjson_obj_get(obj, name)));
}

int cred_google_read_guest(struct slice text, struct arena *a, struct cred *ret, struct errmsg *err)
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
    *ret = (struct cred){
        .kind = CRED_GOOGLE_GUEST,
        .file = guest_member(source, "file", a),
        .field = guest_member(yyjson_obj_get(source, "format"), "subject_token_field_name", a),
        .url = guest_member(root, "token_url", a),
        .audience = guest_member(root, "audience", a),
        .token_type = guest_member(root, "subject_token_type", a),
        .acts_url = guest_member(root, "service_account_impersonation_url", a)};
    yyjson_doc_free(doc);
    ret->url = ret->url.n > 0 ? ret->url : SLICE(GUEST_STS);
    if (ret->file.n == 0) {
        errmsg_set(err, "of external accounts, those with a credential_source.file are known here");
        return Q_EINVAL;
    }
    return 0;
}

/* The token itself, or a member of an object. */
static int guest_subject(const struct cred *c, struct arena *a, struct slice *ret,
                         struct errmsg *err)
{
    yyjson_doc *doc = NULL;

    if (cred_file(c->file, a, ret, err) != 0) {
        return Q_EINVAL;
    }
    if (c->field.n > 0 && json_parse_loose(*ret, &doc) == 0) {
        *ret = guest_member(yyjson_doc_get_root(doc), arena_strdup(a, c->field), a);
        yyjson_doc_free(doc);
    }
    return 0;
}

int cred_google_ask_guest(const struct cred *c, const struct cred_talk *t, struct arena *a,
                          struct cred_ask *ret, struct errmsg *err)
{
    struct slice subject;
    struct buf body;

    if (t->step > 0) {
        headers_add_str(&ret->headers, "content-type", "application/json");
        headers_add(&ret->headers, SLICE("authorization"),
                    slice_str(arena_join(a, SLICE("Bearer "), t->session)));
        ret->body = SLICE("{\"scope\":[\"" GUEST_SCOPE "\"]}");
        return cred_url(c->acts_url, a, ret, err);
    }
    if (guest_subject(c, a, &subject, err) != 0) {
        return Q_EINVAL;
    }
    buf_init(&body, 4 * CRED_TEXT_BYTES_MAX);
    cred_form(&body, "grant_type", SLICE(GUEST_GRANT));
    cred_form(&body, "audience", c->audience);
    cred_form(&body, "scope", SLICE(GUEST_SCOPE));
    cred_form(&body, "requested_token_type", SLICE(GUEST_WANTS));
    cred_form(&body, "subject_token_type", c->token_type);
    cred_form(&body, "subject_token", subject);
    ret->body = arena_slice(a, buf_slice(&body));
    buf_deinit(&body);
    headers_add_str(&ret->headers, "content-type", "application/x-www-form-urlencoded");
    return cred_url(c->url, a, ret, err);
}

int cred_google_hear_guest(const struct cred *c, struct cred_talk *t, struct slice body,
                           int64_t now_ms, struct arena *a, struct cred_grant *ret,
                           struct errmsg *err)
{
    yyjson_doc *doc = NULL;
    struct slice ends;
    int rv;

    if (t->step == 0) {
        rv = cred_hear_token(body, now_ms, a, ret, err);
        if (rv == 0 && c->acts_url.n > 0) {
            t->session = ret->token;
            t->step = 1;
            return Q_EAGAIN;
        }
        return rv;
    }
    if (json_parse_loose(body, &doc) == 0) {
        ret->token = guest_member(yyjson_doc_get_root(doc), "accessToken", a);
        ends = guest_member(yyjson_doc_get_root(doc), "expireTime", a);
        if (ends.n > 0 && civil_parse_any(arena_strdup(a, ends), &ret->ends_ms) != 0) {
            ret->ends_ms = 0;
        }
        yyjson_doc_free(doc);
    }
    if (ret->token.n == 0 || !header_value_ok(ret->token)) {
        errmsg_set(err, "its identity service answered without a token");
        return Q_EPROTO;
    }
    return 0;
}
