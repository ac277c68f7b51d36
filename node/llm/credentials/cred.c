/* Parses credentials, and holds the parts of the token exchange that all clouds share. */
#include "node/llm/credentials/cred.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/json.h"
#include "base/mem.h"
#include "base/text/textfile.h"

#define CRED_WHY_CHARS      160
#define CRED_PART_BYTES     12 /* An error body with this much of the secret is not quoted. */
#define CRED_LIFE_S_MAX     (400ll * 86400)
#define CRED_VENDOR_LIFE_MS 3600000 /* The default of OpenAI's SDK. */
#define CRED_STATUS_TEXT    "its identity service returned status %d"

struct slice cred_env(const char *name)
{
    const char *value = getenv(name);

    return slice_trim(slice_str(value != NULL ? value : ""));
}

int cred_file(struct slice name, struct arena *a, struct slice *ret, struct errmsg *err)
{
    char *text = mem_alloc(CRED_TEXT_BYTES_MAX);
    struct slice found;

    (void)textfile_read(arena_strdup(a, name), text, CRED_TEXT_BYTES_MAX, &found);
    *ret = arena_slice(a, found);
    mem_wipe(text, CRED_TEXT_BYTES_MAX);
    mem_free(text);
    if (ret->n == 0) {
        errmsg_set(err, "%.*s cannot be read on this node, or is empty", SLICE_FMT(name));
        return Q_EINVAL;
    }
    return 0;
}

int cred_url(struct slice text, struct arena *a, struct cred_request *ret, struct errmsg *err)
{
    size_t query = slice_find(text, '?');
    int rv = url_parse(slice_of(text.p, query), &ret->url, err);

    if (query < text.n) {
        ret->rest = arena_strdup(a, slice_of(text.p + query, text.n - query));
    }
    if (rv != 0) {
        errmsg_wrap(err, "the URL of its identity service");
    }
    return rv;
}

/* --- configured credentials --- */

/* Returns the first of @names that has a value. */
static struct slice cred_member(yyjson_val *obj, const char *const names[2], struct arena *a)
{
    struct slice s = json_slice(yyjson_obj_get(obj, names[0]));

    return arena_slice(a, s.n > 0 ? s : json_slice(yyjson_obj_get(obj, names[1])));
}
#define MEMBER(obj, a, ...)   cred_member(obj, (const char *const[2]){__VA_ARGS__, ""}, a)
#define MEMBERS(obj, a, x, y) cred_member(obj, (const char *const[2]){x, y}, a)

static int cred_read_google(yyjson_val *obj, struct slice type, struct arena *a,
                            struct cred_source *ret, struct errmsg *err)
{
    bool account = slice_eq(type, SLICE("service_account"));

    if (slice_eq(type, SLICE("external_account"))) {
        /* It names local files, which a remote configuration must not be able to read. */
        errmsg_set(err, "credentials of type external_account must be set in each node's "
                        "GOOGLE_APPLICATION_CREDENTIALS, with `identity: google`");
        return Q_EINVAL;
    }
    if (!account && !slice_eq(type, SLICE("authorized_user"))) {
        errmsg_set(err,
                   "credentials of type %.*s are not supported; use service_account "
                   "or authorized_user",
                   type.n < 40 ? (int)type.n : 40, type.p);
        return Q_EINVAL;
    }
    ret->kind = account ? CRED_GOOGLE_ACCOUNT : CRED_GOOGLE_USER;
    ret->id = account ? MEMBER(obj, a, "client_email") : MEMBER(obj, a, "client_id");
    ret->secret = account ? MEMBER(obj, a, "private_key") : MEMBER(obj, a, "client_secret");
    ret->refresh = MEMBER(obj, a, "refresh_token");
    ret->url = MEMBER(obj, a, "token_uri");
    if (ret->url.n == 0) {
        ret->url = SLICE("https://oauth2.googleapis.com/token");
    }
    if (ret->id.n == 0 || ret->secret.n == 0 || (!account && ret->refresh.n == 0)) {
        const char *missing = "refresh_token";
        if (ret->id.n == 0) {
            missing = account ? "client_email" : "client_id";
        } else if (ret->secret.n == 0) {
            missing = account ? "private_key" : "client_secret";
        }
        errmsg_set(err, "the Google credential is incomplete: %s is missing", missing);
        return Q_EINVAL;
    }
    return 0;
}

static int cred_read_oauth(yyjson_val *obj, struct arena *a, struct cred_source *ret,
                           struct errmsg *err)
{
    ret->kind = CRED_OAUTH_CLIENT;
    ret->url = MEMBER(obj, a, "token_url");
    ret->id = MEMBER(obj, a, "client_id");
    ret->secret = MEMBER(obj, a, "client_secret");
    ret->scope = MEMBER(obj, a, "scope");
    ret->audience = MEMBER(obj, a, "resource");
    ret->ca = MEMBER(obj, a, "ca");
    ret->allow_private = yyjson_is_true(yyjson_obj_get(obj, "allow_private"));
    ret->secret_in_form = yyjson_is_true(yyjson_obj_get(obj, "secret_in_form"));
    if (ret->url.n == 0 || ret->id.n == 0 || ret->secret.n == 0) {
        errmsg_set(err, "an OAuth client needs token_url, client_id and client_secret");
        return Q_EINVAL;
    }
    return 0;
}

static int cred_read_object(yyjson_val *obj, struct arena *a, struct cred_source *ret,
                            struct errmsg *err)
{
    struct slice type = json_slice(yyjson_obj_get(obj, "type"));

    if (slice_eq(type, SLICE("oauth_client"))) {
        return cred_read_oauth(obj, a, ret, err);
    }
    if (type.n > 0) {
        return cred_read_google(obj, type, a, ret, err);
    }
    if (yyjson_is_obj(yyjson_obj_get(obj, "Credentials"))) { /* `aws sts` prints this wrapper. */
        obj = yyjson_obj_get(obj, "Credentials");
    }
    ret->aws.id = MEMBERS(obj, a, "AccessKeyId", "aws_access_key_id");
    ret->aws.secret = MEMBERS(obj, a, "SecretAccessKey", "aws_secret_access_key");
    ret->aws.session = MEMBERS(obj, a, "SessionToken", "aws_session_token");
    if (ret->aws.id.n > 0 && ret->aws.secret.n > 0) {
        ret->kind = CRED_AWS_KEY;
        return 0;
    }
    ret->tenant = MEMBERS(obj, a, "tenantId", "tenant");
    ret->id = MEMBERS(obj, a, "clientId", "appId");
    ret->secret = MEMBERS(obj, a, "clientSecret", "password");
    ret->url = MEMBER(obj, a, "activeDirectoryEndpointUrl");
    if (ret->tenant.n > 0 && ret->id.n > 0 && ret->secret.n > 0) {
        ret->kind = CRED_AZURE_APP;
        return 0;
    }
    errmsg_set(err, "it is a JSON object, but not a Google, Azure or AWS credential");
    return Q_EINVAL;
}

int cred_read(struct slice text, struct arena *a, struct cred_source *ret, struct errmsg *err)
{
    yyjson_doc *doc;
    int rv;

    *ret = (struct cred_source){.kind = CRED_KEY, .text = text};
    if (text.n == 0 || text.p[0] != '{') {
        if (!cred_aws_read(text, cred_env("AWS_PROFILE"), ret) && text.n > 0 &&
            !header_value_ok(text)) {
            errmsg_set(err, "it is neither a valid header value nor an AWS credentials file");
            return Q_EINVAL;
        }
        return 0;
    }
    if (json_parse(text, &doc, NULL) != 0) {
        errmsg_set(err, "it starts with { but is not valid JSON");
        return Q_EINVAL;
    }
    rv = cred_read_object(yyjson_doc_get_root(doc), a, ret, err);
    yyjson_doc_free(doc);
    return rv;
}

/* --- machine identity --- */

int cred_find(enum cred_cloud cloud, struct arena *a, struct cred_source *ret, struct errmsg *err)
{
    *ret = (struct cred_source){.kind = CRED_KEY};
    switch (cloud) {
    case CRED_CLOUD_AWS:
        return cred_aws_find(a, ret, err);
    case CRED_CLOUD_GOOGLE:
        return cred_google_find(a, ret, err);
    case CRED_CLOUD_AZURE:
        return cred_azure_find(ret);
    case CRED_CLOUD_NONE:
    case CRED_CLOUD_FILE:
        break;
    }
    UNREACHABLE();
}

/* --- token exchange --- */

bool cred_is_static(const struct cred_source *c)
{
    return c->vendor == NULL && (c->kind == CRED_KEY || c->kind == CRED_AWS_KEY);
}

/* Returns what a vendor's exchange has so far: nothing, an AWS key, or the identity token. */
static struct cred_grant cred_own(const struct cred_source *c, const struct cred_exchange *t)
{
    if (c->vendor == NULL || t->own.token.n > 0) {
        return t->own;
    }
    return (struct cred_grant){.token = c->text,
                               .aws = c->kind == CRED_AWS_KEY ? c->aws : t->own.aws};
}

int cred_build_request(const struct cred_source *c, const struct cred_exchange *t, int64_t now_ms,
                       struct arena *a, struct cred_request *ret, struct errmsg *err)
{
    const struct cred_grant own = cred_own(c, t);

    *ret = (struct cred_request){.method = "POST", .rest = ""};
    headers_init(&ret->headers, a);
    if (own.token.n > 0) {
        return cred_vendor_request(c, own.token, a, ret, err);
    }
    if (own.aws.id.n > 0) {
        return cred_aws_request_identity(&own.aws, c->audience, now_ms, a, ret, err);
    }
    switch (c->kind) {
    case CRED_KEY:
    case CRED_AWS_KEY:
        break;
    case CRED_AWS_ROLE:
    case CRED_AWS_TASK:
    case CRED_AWS_INSTANCE:
        return cred_aws_request(c, t, a, ret, err);
    case CRED_GOOGLE_ACCOUNT:
    case CRED_GOOGLE_USER:
    case CRED_GOOGLE_METADATA:
        return cred_google_request(c, now_ms, a, ret, err);
    case CRED_GOOGLE_FEDERATION:
        return cred_federation_request(c, t, a, ret, err);
    case CRED_AZURE_APP:
    case CRED_AZURE_APP_SERVICE:
    case CRED_AZURE_VM:
        return cred_azure_request(c, a, ret, err);
    case CRED_OAUTH_CLIENT:
        return cred_oauth_request(c, a, ret, err);
    }
    UNREACHABLE();
}

/* Reports the service's reason for a rejection, unless the response echoes the secret. */
static void cred_refused(struct slice secret, int status, struct slice body, struct errmsg *err)
{
    struct slice code = SLICE(""), why = SLICE("");
    struct slice part = secret.n > CRED_PART_BYTES ? slice_of(secret.p, CRED_PART_BYTES) : secret;
    char text[CRED_WHY_CHARS + 1];
    yyjson_doc *doc = NULL;
    size_t n;

    if (json_parse_loose(body, &doc) == 0) {
        yyjson_val *root = yyjson_doc_get_root(doc);
        yyjson_val *error = yyjson_obj_get(root, "error");
        code = json_slice(yyjson_is_obj(error) ? yyjson_obj_get(error, "type") : error);
        why = json_slice(yyjson_is_obj(error) ? yyjson_obj_get(error, "message")
                                              : yyjson_obj_get(root, "error_description"));
    } else {
        size_t at = slice_search(body, SLICE("<Message>"));
        code = at < body.n ? SLICE("refused") : code;
        why = at < body.n ? slice_of(body.p + at + 9, body.n - at - 9) : why;
        why.n = slice_find(why, '<');
    }
    n = why.n < CRED_WHY_CHARS ? why.n : CRED_WHY_CHARS;
    for (size_t i = 0; i < n; i++) {
        text[i] = why.p[i] >= 0x20 && why.p[i] < 0x7f ? why.p[i] : ' ';
    }
    text[n] = 0;
    if (code.n == 0 || code.n > CRED_WHY_CHARS ||
        (part.n > 0 && slice_search(body, part) < body.n)) {
        errmsg_set(err, CRED_STATUS_TEXT, status);
    } else {
        errmsg_set(err, CRED_STATUS_TEXT ": %.*s%s%s", status, SLICE_FMT(code),
                   text[0] != 0 ? ": " : "", text);
    }
    yyjson_doc_free(doc);
}

/* Accepts a number or a numeric string. */
static int64_t cred_number(yyjson_val *v)
{
    struct slice s = json_slice(v);
    uint64_t n = 0;

    if (yyjson_is_num(v)) {
        double d = yyjson_get_num(v);
        return d >= 0 && d < 1e15 ? (int64_t)d : 0;
    }
    return scan_u64(s, 1ull << 50, &n) == 0 ? (int64_t)n : 0;
}

int cred_read_token(struct slice body, int64_t now_ms, struct arena *a, struct cred_grant *ret,
                    struct errmsg *err)
{
    yyjson_doc *doc = NULL;
    yyjson_val *root;
    int64_t life_s, expires_s;

    if (json_parse_loose(body, &doc) != 0) {
        errmsg_set(err, "its identity service returned invalid JSON");
        return Q_EPROTO;
    }
    root = yyjson_doc_get_root(doc);
    ret->token = arena_slice(a, json_slice(yyjson_obj_get(root, "access_token")));
    life_s = cred_number(yyjson_obj_get(root, "expires_in"));
    expires_s = cred_number(yyjson_obj_get(root, "expires_on")); /* App Service sends only this. */
    yyjson_doc_free(doc);
    if (life_s > 0 && life_s < CRED_LIFE_S_MAX) {
        ret->expires_ms = now_ms + life_s * 1000;
    } else if (expires_s > 0) {
        ret->expires_ms = expires_s * 1000;
    }
    if (ret->token.n == 0 || !header_value_ok(ret->token)) {
        errmsg_set(err, "its identity service returned no token");
        return Q_EPROTO;
    }
    return 0;
}

static int cred_read_grant(const struct cred_source *c, struct cred_exchange *t, struct slice body,
                           int64_t now_ms, struct arena *a, struct cred_grant *ret,
                           struct errmsg *err)
{
    if (c->kind == CRED_GOOGLE_FEDERATION) {
        return cred_federation_read_response(c, t, body, now_ms, a, ret, err);
    }
    return c->kind == CRED_AWS_ROLE || c->kind == CRED_AWS_TASK || c->kind == CRED_AWS_INSTANCE
               ? cred_aws_read_response(c, t, body, a, ret, err)
               : cred_read_token(body, now_ms, a, ret, err);
}

int cred_read_response(const struct cred_source *c, struct cred_exchange *t, int status,
                       struct slice body, int64_t now_ms, struct arena *a, struct cred_grant *ret,
                       struct errmsg *err)
{
    const struct cred_grant own = cred_own(c, t);

    *ret = (struct cred_grant){.expires_ms = 0};
    if (status != 200) {
        cred_refused(own.token.n > 0 ? own.token : c->secret, status, body, err);
        return Q_EPERM;
    }
    if (c->vendor == NULL) {
        return cred_read_grant(c, t, body, now_ms, a, ret, err);
    }
    if (own.token.n > 0) {
        ret->expires_ms = now_ms + CRED_VENDOR_LIFE_MS;
        return cred_read_token(body, now_ms, a, ret, err);
    }
    if (own.aws.id.n == 0 && c->kind != CRED_GOOGLE_METADATA) {
        const int rv = cred_read_grant(c, t, body, now_ms, a, &t->own, err);
        return rv != 0 ? rv : Q_EAGAIN;
    }
    t->own.token =
        own.aws.id.n > 0 ? cred_aws_read_identity(body, a) : arena_slice(a, slice_trim(body));
    if (t->own.token.n == 0) {
        errmsg_set(err, "its identity service returned no token");
        return Q_EPROTO;
    }
    return Q_EAGAIN;
}
