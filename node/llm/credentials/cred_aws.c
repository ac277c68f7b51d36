/* Finds AWS access keys, and obtains temporary ones from STS, container and instance metadata
 * services. */
#include "base/clock.h"
#include "base/json.h"
#include "base/text/percent.h"
#include "base/text/split.h"
#include "node/llm/credentials/cred.h"

#define AWS_ID_CHARS_MIN 11
#define AWS_TASK_URL     "http://169.254.170.2"
#define AWS_HOST_URL     "http://169.254.169.254"
#define AWS_HOST_PATH    "/latest/meta-data/iam/security-credentials/"

/* --- configured keys --- */

/* Recognizes an access key ID such as "AKIA...", to tell it from other API keys that contain a
 * colon. */
static bool aws_is_id(struct slice s)
{
    if (s.n < AWS_ID_CHARS_MIN ||
        (!slice_starts(s, SLICE("AK")) && !slice_starts(s, SLICE("AS")))) {
        return false;
    }
    for (size_t i = 0; i < s.n; i++) {
        if (!((s.p[i] >= 'A' && s.p[i] <= 'Z') || (s.p[i] >= '0' && s.p[i] <= '9'))) {
            return false;
        }
    }
    return true;
}

/* Parses "ID:SECRET" or "ID:SECRET:SESSION". */
static bool aws_read_line(struct slice text, struct cred_source *ret)
{
    size_t first = slice_find(text, ':'), second;
    struct slice rest;

    if (first == text.n || !aws_is_id(slice_of(text.p, first))) {
        return false;
    }
    rest = slice_of(text.p + first + 1, text.n - first - 1);
    second = slice_find(rest, ':');
    ret->aws.id = slice_of(text.p, first);
    ret->aws.secret = slice_of(rest.p, second);
    if (second < rest.n) {
        ret->aws.session = slice_of(rest.p + second + 1, rest.n - second - 1);
    }
    return ret->aws.secret.n > 0;
}

static void aws_read_setting(struct slice line, struct sigv4_key *k)
{
    size_t eq = slice_find(line, '=');
    struct slice name = slice_trim(slice_of(line.p, eq)), value;

    if (eq == line.n) {
        return;
    }
    value = slice_trim(slice_of(line.p + eq + 1, line.n - eq - 1));
    if (slice_ieq(name, SLICE("aws_access_key_id"))) {
        k->id = value;
    } else if (slice_ieq(name, SLICE("aws_secret_access_key"))) {
        k->secret = value;
    } else if (slice_ieq(name, SLICE("aws_session_token"))) {
        k->session = value;
    }
}

/* Matches a section header such as "[default]" or "[profile work]". */
static bool aws_is_profile(struct slice line, struct slice profile)
{
    struct slice name = slice_trim(slice_of(line.p + 1, slice_find(line, ']') - 1));

    if (slice_starts(name, SLICE("profile "))) {
        name = slice_trim(slice_of(name.p + 8, name.n - 8));
    }
    return slice_eq(name, profile.n > 0 ? profile : SLICE("default"));
}

bool cred_aws_read(struct slice text, struct slice profile, struct cred_source *ret)
{
    struct sigv4_key k = {.id = SLICE("")};
    bool in_profile = true; /* Settings before the first section apply too. */

    if (aws_read_line(text, ret)) {
        ret->kind = CRED_AWS_KEY;
        return true;
    }
    while (text.n > 0) {
        struct slice line = slice_trim(split_next(&text, '\n'));
        if (line.n > 1 && line.p[0] == '[') {
            in_profile = aws_is_profile(line, profile);
        } else if (in_profile && line.n > 0 && line.p[0] != '#' && line.p[0] != ';') {
            aws_read_setting(line, &k);
        }
    }
    if (k.id.n == 0 || k.secret.n == 0) {
        return false;
    }
    ret->kind = CRED_AWS_KEY;
    ret->aws = k;
    return true;
}

/* --- machine identity --- */

static bool aws_find_file(struct arena *a, struct cred_source *ret)
{
    struct slice name = cred_env("AWS_SHARED_CREDENTIALS_FILE"), text;
    struct errmsg ignored;

    if (name.n == 0) {
        name = slice_str(arena_join(a, cred_env("HOME"), SLICE("/.aws/credentials")));
    }
    return cred_file(name, a, &text, &ignored) == 0 &&
           cred_aws_read(text, cred_env("AWS_PROFILE"), ret);
}

static struct slice aws_find_region(void)
{
    return cred_env(cred_env("AWS_REGION").n > 0 ? "AWS_REGION" : "AWS_DEFAULT_REGION");
}

static struct slice aws_sts_url(struct arena *a)
{
    struct slice url = cred_env("AWS_ENDPOINT_URL_STS"), region = aws_find_region();

    if (url.n > 0) {
        return url;
    }
    return region.n > 0
               ? slice_str(arena_printf(a, "https://sts.%.*s.amazonaws.com%s", SLICE_FMT(region),
                                        slice_starts(region, SLICE("cn-")) ? ".cn" : ""))
               : SLICE("https://sts.amazonaws.com");
}

/* ECS provides a path, and EKS a full URL. */
static int aws_find_task(struct arena *a, struct cred_source *ret, struct errmsg *err)
{
    struct slice path = cred_env("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
    struct slice file = cred_env("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE");

    ret->kind = CRED_AWS_TASK;
    ret->url = path.n > 0 ? slice_str(arena_join(a, SLICE(AWS_TASK_URL), path))
                          : cred_env("AWS_CONTAINER_CREDENTIALS_FULL_URI");
    ret->secret = cred_env("AWS_CONTAINER_AUTHORIZATION_TOKEN");
    return file.n > 0 ? cred_file(file, a, &ret->secret, err) : 0;
}

int cred_aws_find(struct arena *a, struct cred_source *ret, struct errmsg *err)
{
    struct slice host = cred_env("AWS_EC2_METADATA_SERVICE_ENDPOINT");

    ret->aws = (struct sigv4_key){.id = cred_env("AWS_ACCESS_KEY_ID"),
                                  .secret = cred_env("AWS_SECRET_ACCESS_KEY"),
                                  .session = cred_env("AWS_SESSION_TOKEN")};
    if (ret->aws.id.n > 0 && ret->aws.secret.n > 0) {
        ret->kind = CRED_AWS_KEY;
        return 0;
    }
    ret->file = cred_env("AWS_WEB_IDENTITY_TOKEN_FILE");
    ret->id = cred_env("AWS_ROLE_ARN");
    if (ret->file.n > 0 && ret->id.n > 0) {
        ret->kind = CRED_AWS_ROLE;
        ret->session = cred_env("AWS_ROLE_SESSION_NAME");
        ret->url = aws_sts_url(a);
        return 0;
    }
    if (aws_find_file(a, ret)) {
        return 0;
    }
    if (cred_env("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI").n > 0 ||
        cred_env("AWS_CONTAINER_CREDENTIALS_FULL_URI").n > 0) {
        return aws_find_task(a, ret, err);
    }
    if (slice_ieq(cred_env("AWS_EC2_METADATA_DISABLED"), SLICE("true"))) {
        errmsg_set(err,
                   "no AWS credentials found in this node's environment, credentials file or role");
        return Q_ENOTFOUND;
    }
    ret->kind = CRED_AWS_INSTANCE;
    ret->url = host.n > 0 ? host : SLICE(AWS_HOST_URL);
    return 0;
}

/* --- token exchange --- */

static int aws_request_role(const struct cred_source *c, struct arena *a, struct cred_request *ret,
                            struct errmsg *err)
{
    struct slice token;
    struct buf body;

    if (cred_file(c->file, a, &token, err) != 0) {
        return Q_EINVAL;
    }
    buf_init(&body, 4 * CRED_TEXT_BYTES_MAX);
    percent_add_param(&body, "Action", SLICE("AssumeRoleWithWebIdentity"));
    percent_add_param(&body, "Version", SLICE("2011-06-15"));
    percent_add_param(&body, "RoleArn", c->id);
    percent_add_param(&body, "RoleSessionName", c->session.n > 0 ? c->session : SLICE("quorate"));
    percent_add_param(&body, "WebIdentityToken", token);
    ret->body = arena_slice(a, buf_slice(&body));
    buf_deinit(&body);
    headers_add_str(&ret->headers, "content-type", "application/x-www-form-urlencoded");
    return cred_url(c->url, a, ret, err);
}

/* IMDSv2 takes three requests: a session token, the role's name, and the role's key. */
static int aws_request_host(const struct cred_source *c, const struct cred_exchange *t,
                            struct arena *a, struct cred_request *ret, struct errmsg *err)
{
    struct slice url = c->url;

    while (url.n > 0 && url.p[url.n - 1] == '/') {
        url.n--;
    }
    ret->method = t->step == 0 ? "PUT" : "GET";
    if (t->step == 0) {
        headers_add_str(&ret->headers, "x-aws-ec2-metadata-token-ttl-seconds", "21600");
        return cred_url(slice_str(arena_join(a, url, SLICE("/latest/api/token"))), a, ret, err);
    }
    headers_add(&ret->headers, SLICE("x-aws-ec2-metadata-token"), t->session);
    ret->rest = arena_strdup(a, slice_str(t->step == 1 ? "/" : ""));
    return cred_url(
        slice_str(arena_printf(a, "%.*s" AWS_HOST_PATH "%.*s", SLICE_FMT(url), SLICE_FMT(t->name))),
        a, ret, err);
}

int cred_aws_request(const struct cred_source *c, const struct cred_exchange *t, struct arena *a,
                     struct cred_request *ret, struct errmsg *err)
{
    if (c->kind == CRED_AWS_ROLE) {
        return aws_request_role(c, a, ret, err);
    }
    if (c->kind == CRED_AWS_INSTANCE) {
        return aws_request_host(c, t, a, ret, err);
    }
    ret->method = "GET";
    if (c->secret.n > 0) {
        headers_add(&ret->headers, SLICE("authorization"), c->secret);
    }
    return cred_url(c->url, a, ret, err);
}

void cred_aws_sign_request(struct sigv4 q, const struct sigv4_key *key, struct cred_request *ret)
{
    struct headers *h = &ret->headers;
    struct sigv4_headers signature;

    q.host = url_host_text(ret->url.https, ret->url.host, ret->url.port, h->arena);
    q.target = slice_str(ret->url.path[0] != 0 ? ret->url.path : "/");
    crypto_sha256(ret->body, q.body);
    sigv4_sign(&q, key, h->arena, &signature);
    headers_set(h, "content-type", q.content_type);
    sigv4_set_headers(&signature, key, h);
    if (q.operation != NULL) {
        headers_add_str(h, "x-amz-target", q.operation);
    }
}

int cred_aws_request_identity(const struct sigv4_key *key, struct slice audience, int64_t now_ms,
                              struct arena *a, struct cred_request *ret, struct errmsg *err)
{
    const struct sigv4 q = {.region = aws_find_region(),
                            .service = SLICE("sts"),
                            .content_type =
                                SLICE("application/x-www-form-urlencoded; charset=utf-8"),
                            .now_ms = now_ms};

    if (q.region.n == 0) { /* The global endpoint lacks this call. */
        errmsg_set(err, "its federation needs AWS_REGION on this node");
        return Q_EINVAL;
    }
    if (cred_url(aws_sts_url(a), a, ret, err) != 0) {
        return Q_EINVAL;
    }
    ret->body = slice_str(arena_join(a,
                                     SLICE("Action=GetWebIdentityToken&Version=2011-06-15&"
                                           "SigningAlgorithm=RS256&Audience.member.1="),
                                     percent_encode_copy(a, audience, PERCENT_UNRESERVED)));
    cred_aws_sign_request(q, key, ret);
    return 0;
}

/* Returns the text after the tag @begin. The elements of interest contain no markup. */
static struct slice aws_element(struct slice xml, const char *begin, struct arena *a)
{
    size_t at = slice_search(xml, slice_str(begin)) + strlen(begin);

    if (at > xml.n) {
        return SLICE("");
    }
    xml = slice_of(xml.p + at, xml.n - at);
    return arena_slice(a, slice_trim(slice_of(xml.p, slice_find(xml, '<'))));
}

struct slice cred_aws_read_identity(struct slice body, struct arena *a)
{
    return aws_element(body, "<WebIdentityToken>", a);
}

static void aws_read_json(struct slice body, struct arena *a, struct cred_grant *ret,
                          struct slice *ret_expires)
{
    yyjson_doc *doc = NULL;
    yyjson_val *root;

    if (json_parse_loose(body, &doc) == 0) {
        root = yyjson_doc_get_root(doc);
        ret->aws.id = arena_slice(a, json_slice(yyjson_obj_get(root, "AccessKeyId")));
        ret->aws.secret = arena_slice(a, json_slice(yyjson_obj_get(root, "SecretAccessKey")));
        ret->aws.session = arena_slice(a, json_slice(yyjson_obj_get(root, "Token")));
        *ret_expires = arena_slice(a, json_slice(yyjson_obj_get(root, "Expiration")));
        yyjson_doc_free(doc);
    }
}

static int aws_read_step(struct cred_exchange *t, struct slice body, struct arena *a,
                         struct errmsg *err)
{
    struct slice line = slice_trim(slice_of(body.p, slice_find(body, '\n')));

    if (line.n == 0 || !header_value_ok(line)) {
        errmsg_set(err, t->step == 0 ? "the instance metadata service returned no session token"
                                     : "this instance has no IAM role");
        return Q_EPROTO;
    }
    if (t->step == 0) {
        t->session = arena_slice(a, line);
    } else {
        t->name = arena_slice(a, line);
    }
    t->step++;
    return Q_EAGAIN;
}

int cred_aws_read_response(const struct cred_source *c, struct cred_exchange *t, struct slice body,
                           struct arena *a, struct cred_grant *ret, struct errmsg *err)
{
    struct slice expires = SLICE("");

    if (c->kind == CRED_AWS_INSTANCE && t->step < 2) {
        return aws_read_step(t, body, a, err);
    }
    if (c->kind == CRED_AWS_ROLE) {
        ret->aws.id = aws_element(body, "<AccessKeyId>", a);
        ret->aws.secret = aws_element(body, "<SecretAccessKey>", a);
        ret->aws.session = aws_element(body, "<SessionToken>", a);
        expires = aws_element(body, "<Expiration>", a);
    } else {
        aws_read_json(body, a, ret, &expires);
    }
    if (ret->aws.id.n == 0 || ret->aws.secret.n == 0 || !header_value_ok(ret->aws.id) ||
        (ret->aws.session.n > 0 && !header_value_ok(ret->aws.session))) {
        errmsg_set(err, "its identity service returned no access key");
        return Q_EPROTO;
    }
    if (expires.n > 0 && civil_parse_any(arena_strdup(a, expires), &ret->expires_ms) != 0) {
        ret->expires_ms = 0;
    }
    return 0;
}
