#include "node/mcp/login/oauth.h"

#include <strings.h>

#include "base/check.h"
#include "base/crypto.h"
#include "base/http/url.h"
#include "base/mem.h"
#include "base/net/listener.h"
#include "raft/table/record.h"

#define URL_BYTES_MAX    512
#define CLIENT_BYTES_MAX 1024 /* Of its id, and of its secret. */
#define SCOPE_BYTES_MAX  2048
#define ERROR_BYTES_MAX  64
#define SETUP_BYTES      16
#define RENEW_EARLY_MS   60000
#define LIFETIME_S_MAX   315360000
#define TOKENS_FORMAT    1

static bool text_is_visible(struct slice text, size_t max, char lowest)
{
    for (size_t i = 0; i < text.n; i++) {
        if (text.p[i] < lowest || text.p[i] > '~') {
            return false;
        }
    }
    return text.n <= max;
}

static struct slice text_member(yyjson_val *obj, const char *name, struct arena *a)
{
    return arena_slice(a, json_slice(yyjson_obj_get(obj, name)));
}

static bool list_has(yyjson_val *obj, const char *name, const char *word)
{
    yyjson_val *item;
    size_t i, n;

    yyjson_arr_foreach(yyjson_obj_get(obj, name), i, n, item)
    {
        if (yyjson_equals_str(item, word)) {
            return true;
        }
    }
    return false;
}

/* Returns NULL, which has no members, if @json is malformed. */
static yyjson_doc *document_parse(struct slice json)
{
    yyjson_doc *doc = NULL;

    return json.n > 0 && json_parse_raw_numbers(json, &doc, NULL) == 0 ? doc : NULL;
}

/* --- settings and URLs --- */

struct slice mcp_oauth_setup(const struct spec_mcp_server *s, struct arena *a)
{
    const struct spec_mcp_user_oauth *o = &s->user_oauth;
    const struct slice parts[] = {s->url, o->issuer, o->client_id, o->scope, o->resource};
    uint8_t hash[SHA256_BYTES];
    struct buf all;

    buf_init(&all, SPEC_BYTES_MAX);
    for (size_t i = 0; i < ARRAY_LEN(parts); i++) {
        buf_add_u32le(&all, (uint32_t)parts[i].n);
        buf_add_slice(&all, parts[i]);
    }
    crypto_sha256(buf_slice(&all), hash);
    buf_deinit(&all);
    return arena_slice(a, slice_of((const char *)hash, SETUP_BYTES));
}

static bool url_is_at(const struct url *u, struct slice configured)
{
    struct errmsg err;
    struct url known;

    return configured.n > 0 && url_parse(configured, &known, &err) == 0 &&
           (u->https || !known.https) &&
           (strcasecmp(u->host, known.host) == 0 ||
            (addr_is_loopback(u->host) && addr_is_loopback(known.host)));
}

bool mcp_oauth_url_ok(const struct spec_mcp_server *s, struct slice url)
{
    struct errmsg err;
    struct url u;

    if (!text_is_visible(url, URL_BYTES_MAX, '!') || slice_find(url, '#') < url.n ||
        slice_find(url, '\\') < url.n ||
        url_parse(slice_of(url.p, slice_find(url, '?')), &u, &err) != 0) {
        return false;
    }
    return url_is_at(&u, s->url) || url_is_at(&u, s->user_oauth.issuer) ||
           (u.https && (s->allow_private || !addr_is_near(u.host)));
}

static struct slice url_trim(struct slice url)
{
    url.n -= slice_ends(url, SLICE("/"));
    return url;
}

struct slice mcp_oauth_origin(struct slice url, struct slice *ret_path)
{
    size_t n = slice_search(url, SLICE("//"));

    n = n < url.n ? n + 2 : n;
    n += slice_find(slice_of(url.p + n, url.n - n), '/');
    *ret_path = url_trim(slice_of(url.p + n, url.n - n));
    return slice_of(url.p, n);
}

/* --- discovery --- */

static void challenge_skip(struct slice *rest, const char *chars)
{
    while (rest->n > 0 && rest->p[0] != 0 && strchr(chars, rest->p[0]) != NULL) {
        *rest = slice_of(rest->p + 1, rest->n - 1);
    }
}

static struct slice challenge_word(struct slice *rest, const char *ends)
{
    struct slice word = slice_of(rest->p, 0);

    while (word.n < rest->n && (rest->p[word.n] == 0 || strchr(ends, rest->p[word.n]) == NULL)) {
        word.n++;
    }
    *rest = slice_of(rest->p + word.n, rest->n - word.n);
    return word;
}

/* Writes a token or a quoted string to @out, which has room for @rest. */
static struct slice challenge_value(struct slice *rest, char *out)
{
    size_t at = 1, n = 0;

    if (!slice_starts(*rest, SLICE("\""))) {
        return challenge_word(rest, " \t,");
    }
    for (; at < rest->n && rest->p[at] != '"'; at++) {
        at += rest->p[at] == '\\' && at + 1 < rest->n;
        out[n++] = rest->p[at];
    }
    at += at < rest->n;
    *rest = slice_of(rest->p + at, rest->n - at);
    return slice_of(out, n);
}

struct slice mcp_oauth_challenge(struct slice header, const char *name, struct arena *a)
{
    char *room = arena_alloc(a, header.n + 1);
    bool is_bearer = false;

    for (challenge_skip(&header, " \t,"); header.n > 0; challenge_skip(&header, " \t,")) {
        const struct slice word = challenge_word(&header, " \t,=");
        struct slice value;
        challenge_skip(&header, " \t");
        if (!slice_starts(header, SLICE("="))) {
            is_bearer = slice_ieq(word, SLICE("Bearer"));
            continue;
        }
        challenge_skip(&header, "= \t");
        value = challenge_value(&header, room);
        if (is_bearer && slice_ieq(word, slice_str(name))) {
            return text_is_visible(value, SCOPE_BYTES_MAX, ' ') ? arena_slice(a, value) : SLICE("");
        }
    }
    return SLICE("");
}

/* A server that could name another's resource would be sent tokens that are valid there. */
static bool resource_covers(struct slice resource, struct slice url)
{
    struct slice own_path, path;
    struct url own, named;
    struct errmsg err;

    (void)mcp_oauth_origin(url, &own_path);
    (void)mcp_oauth_origin(resource, &path);
    return text_is_visible(resource, URL_BYTES_MAX, '!') && url_parse(url, &own, &err) == 0 &&
           url_parse(resource, &named, &err) == 0 && own.https == named.https &&
           own.port == named.port && strcasecmp(own.host, named.host) == 0 &&
           slice_starts(own_path, path) && (own_path.n == path.n || own_path.p[path.n] == '/');
}

static struct slice resource_scope(yyjson_val *scopes, struct arena *a)
{
    struct slice scope;
    yyjson_val *item;
    struct buf text;
    size_t i, n;

    buf_init(&text, SCOPE_BYTES_MAX + 1);
    yyjson_arr_foreach(scopes, i, n, item)
    {
        buf_add_str(&text, i > 0 ? " " : "");
        buf_add_slice(&text, json_slice(item));
    }
    scope = text.full ? SLICE("\n") : arena_slice(a, buf_slice(&text));
    buf_deinit(&text);
    return scope;
}

int mcp_oauth_read_resource(const struct spec_mcp_server *s, struct slice json, struct arena *a,
                            struct mcp_resource *ret, struct errmsg *err)
{
    const struct spec_mcp_user_oauth *o = &s->user_oauth;
    yyjson_doc *doc = document_parse(json);
    yyjson_val *root = yyjson_doc_get_root(doc);
    const char *why = NULL;

    ret->resource = text_member(root, "resource", a);
    ret->issuer = arena_slice(
        a, json_slice(yyjson_arr_get(yyjson_obj_get(root, "authorization_servers"), 0)));
    ret->scope = resource_scope(yyjson_obj_get(root, "scopes_supported"), a);
    yyjson_doc_free(doc);
    if (ret->resource.n == 0) {
        errmsg_set(err, "its resource metadata is not valid");
        return Q_ENOTFOUND;
    }
    if (o->resource.n == 0 && !resource_covers(ret->resource, s->url)) {
        why = "describes another URL than the server's; set user_oauth.resource";
    } else if (o->issuer.n == 0 && !mcp_oauth_url_ok(s, ret->issuer)) {
        why = "names no authorization server at a public https URL; set user_oauth.issuer";
    } else if (o->scope.n == 0 && !text_is_visible(ret->scope, SCOPE_BYTES_MAX, ' ')) {
        why = "has too many scopes, or invalid ones; set user_oauth.scope";
    }
    if (why != NULL) {
        errmsg_set(err, "its resource metadata %s", why);
    }
    return why != NULL ? Q_EPROTO : 0;
}

static const char *issuer_fault(const struct spec_mcp_server *s, struct slice expected,
                                yyjson_val *root, const struct mcp_issuer *i)
{
    const char *pkce = "code_challenge_methods_supported";

    if (!slice_eq(url_trim(i->name), url_trim(expected))) {
        return "names another issuer";
    }
    if (!mcp_oauth_url_ok(s, i->authorize_url) || !mcp_oauth_url_ok(s, i->token_url) ||
        (i->register_url.n > 0 && !mcp_oauth_url_ok(s, i->register_url)) ||
        (i->revoke_url.n > 0 && !mcp_oauth_url_ok(s, i->revoke_url))) {
        return "lacks an endpoint, or has one that is not a public https URL";
    }
    /* Microsoft Entra ID supports PKCE without saying so. The operator vouches for a client. */
    if (!list_has(root, pkce, "S256") &&
        (yyjson_obj_get(root, pkce) != NULL || s->user_oauth.client_id.n == 0)) {
        return "does not offer PKCE with S256";
    }
    if (i->register_url.n == 0 && s->user_oauth.client_id.n == 0) {
        return "offers no client registration; register a client, and set user_oauth.client_id";
    }
    return NULL;
}

int mcp_oauth_read_issuer(const struct spec_mcp_server *s, struct slice expected, struct slice json,
                          struct arena *a, struct mcp_issuer *ret, struct errmsg *err)
{
    const char *methods = "token_endpoint_auth_methods_supported";
    yyjson_doc *doc = document_parse(json);
    yyjson_val *root = yyjson_doc_get_root(doc);
    const char *why;

    *ret = (struct mcp_issuer){
        .name = text_member(root, "issuer", a),
        .authorize_url = text_member(root, "authorization_endpoint", a),
        .token_url = text_member(root, "token_endpoint", a),
        .register_url = text_member(root, "registration_endpoint", a),
        .revoke_url = text_member(root, "revocation_endpoint", a),
        .sends_iss =
            yyjson_is_true(yyjson_obj_get(root, "authorization_response_iss_parameter_supported")),
        .has_offline_access = list_has(root, "scopes_supported", "offline_access"),
        .has_refresh = yyjson_obj_get(root, "grant_types_supported") == NULL ||
                       list_has(root, "grant_types_supported", "refresh_token"),
        .has_public_clients = list_has(root, methods, "none"),
        .secret_in_form = list_has(root, methods, "client_secret_post") &&
                          !list_has(root, methods, "client_secret_basic")};
    why = issuer_fault(s, expected, root, ret);
    yyjson_doc_free(doc);
    if (why != NULL) {
        errmsg_set(err, "the metadata of its authorization server %s", why);
    }
    return why == NULL ? 0 : ret->name.n == 0 ? Q_ENOTFOUND : Q_EPROTO;
}

struct slice mcp_oauth_error_code(struct slice code)
{
    bool is_code = code.n > 0 && code.n <= ERROR_BYTES_MAX;

    for (size_t i = 0; is_code && i < code.n; i++) {
        is_code = (code.p[i] >= 'a' && code.p[i] <= 'z') || code.p[i] == '_';
    }
    return is_code ? code : SLICE("unknown");
}

int mcp_oauth_read_client(int status, struct slice json, struct arena *a, struct mcp_client *ret,
                          struct errmsg *err)
{
    yyjson_doc *doc = document_parse(json);
    yyjson_val *root = yyjson_doc_get_root(doc);
    const struct slice method = text_member(root, "token_endpoint_auth_method", a);
    const struct slice code = mcp_oauth_error_code(text_member(root, "error", a));

    ret->id = text_member(root, "client_id", a);
    ret->secret =
        slice_eq(method, SLICE("none")) ? SLICE("") : text_member(root, "client_secret", a);
    if (method.n > 0) {
        ret->secret_in_form = slice_eq(method, SLICE("client_secret_post"));
    }
    yyjson_doc_free(doc);
    if (status / 100 == 2 && ret->id.n > 0 && text_is_visible(ret->id, CLIENT_BYTES_MAX, ' ') &&
        text_is_visible(ret->secret, CLIENT_BYTES_MAX, ' ')) {
        return 0;
    }
    errmsg_set(err, "its authorization server did not register the gateway (status %d, error %.*s)",
               status, SLICE_FMT(code));
    return Q_EPROTO;
}

/* --- tokens --- */

/* A registered client that the issuer has forgotten is replaced by a new login. The secret of a
 * configured one can be corrected, so its logins are kept. */
static int tokens_refused(int status, struct slice code, const struct mcp_client *client,
                          struct errmsg *err)
{
    const bool is_over = slice_eq(code, SLICE("invalid_grant")) ||
                         slice_eq(code, SLICE("bad_refresh_token")) || /* GitHub, Slack */
                         slice_eq(code, SLICE("invalid_refresh_token")) ||
                         (client->is_registered && (slice_eq(code, SLICE("invalid_client")) ||
                                                    slice_eq(code, SLICE("unauthorized_client"))));

    errmsg_set(err, "its authorization server issued no token (status %d, error %.*s)", status,
               SLICE_FMT(mcp_oauth_error_code(code)));
    return is_over && status < 500 && status != 429 ? Q_EPERM : Q_EPROTO;
}

static void tokens_set_lifetime(struct mcp_tokens *t, yyjson_val *v, int64_t now_ms)
{
    struct slice digits =
        yyjson_is_raw(v) ? slice_of(yyjson_get_raw(v), yyjson_get_len(v)) : json_slice(v);
    int64_t seconds;

    digits.n = slice_find(digits, '.');
    if (scan_i64(digits, 1, LIFETIME_S_MAX, &seconds) != 0) {
        t->renew_ms = t->expires_ms = INT64_MAX;
        return;
    }
    t->expires_ms = now_ms + seconds * 1000;
    t->renew_ms = t->expires_ms - (seconds * 250 < RENEW_EARLY_MS ? seconds * 250 : RENEW_EARLY_MS);
}

int mcp_oauth_read_tokens(int status, struct slice json, int64_t now_ms, struct arena *a,
                          struct mcp_tokens *t, struct errmsg *err)
{
    yyjson_doc *doc = document_parse(json);
    yyjson_val *root = yyjson_doc_get_root(doc);
    const struct slice access = text_member(root, "access_token", a);
    const struct slice refresh = text_member(root, "refresh_token", a);
    const struct slice scope = text_member(root, "scope", a);
    int rv = 0;

    if (status != 200 || access.n == 0) {
        rv = tokens_refused(status, text_member(root, "error", a), &t->client, err);
    } else if (!text_is_visible(access, MCP_OAUTH_TOKEN_BYTES_MAX, '!') ||
               !text_is_visible(refresh, MCP_OAUTH_TOKEN_BYTES_MAX, ' ') ||
               slice_ieq(text_member(root, "token_type", a), SLICE("DPoP"))) {
        errmsg_set(err, "its authorization server issued no bearer token of at most %d bytes",
                   MCP_OAUTH_TOKEN_BYTES_MAX);
        rv = Q_EPROTO;
    } else {
        t->access = access;
        t->refresh = refresh.n > 0 ? refresh : t->refresh;
        t->scope = scope.n > 0 && text_is_visible(scope, SCOPE_BYTES_MAX, ' ') ? scope : t->scope;
        tokens_set_lifetime(t, yyjson_obj_get(root, "expires_in"), now_ms);
    }
    yyjson_doc_free(doc);
    return rv;
}

/* --- the stored form --- */

/* Moves @b into the arena. */
static struct slice bytes_take(struct buf *b, struct arena *a)
{
    const struct slice bytes = arena_slice(a, buf_slice(b));

    ASSERT(!b->full);
    mem_wipe(b->p, b->n);
    buf_deinit(b);
    return bytes;
}

struct slice mcp_oauth_pack_client(const struct mcp_client *c, struct arena *a)
{
    const struct slice texts[] = {c->setup,    c->issuer, c->token_url, c->revoke_url,
                                  c->resource, c->id,     c->secret};
    struct buf out;

    buf_init(&out, MCP_LOGIN_SEALED_BYTES_MAX);
    for (size_t i = 0; i < ARRAY_LEN(texts); i++) {
        record_add_text(&out, texts[i]);
    }
    buf_add_u8(&out, c->is_registered);
    buf_add_u8(&out, c->secret_in_form);
    return bytes_take(&out, a);
}

bool mcp_oauth_unpack_client(struct slice bytes, struct mcp_client *ret)
{
    struct slice *const texts[] = {&ret->setup,    &ret->issuer, &ret->token_url, &ret->revoke_url,
                                   &ret->resource, &ret->id,     &ret->secret};
    struct record_reader r = {bytes, false};

    for (size_t i = 0; i < ARRAY_LEN(texts); i++) {
        *texts[i] = record_text(&r);
    }
    ret->is_registered = record_bool(&r);
    ret->secret_in_form = record_bool(&r);
    return record_end(&r) == 0;
}

/* The limits of the readers keep the result below MCP_LOGIN_SEALED_BYTES_MAX. */
struct slice mcp_oauth_seal(const uint8_t *key, const struct mcp_login_id *id,
                            const struct mcp_tokens *t, struct arena *a)
{
    char room[MCP_LOGIN_KEY_BYTES_MAX];
    struct buf plain, sealed;

    buf_init(&plain, MCP_LOGIN_SEALED_BYTES_MAX);
    buf_init(&sealed, MCP_LOGIN_SEALED_BYTES_MAX);
    buf_add_u8(&plain, TOKENS_FORMAT);
    record_add_text(&plain, mcp_oauth_pack_client(&t->client, a));
    record_add_text(&plain, t->access);
    record_add_text(&plain, t->refresh);
    record_add_text(&plain, t->scope);
    buf_add_u64le(&plain, (uint64_t)t->renew_ms);
    buf_add_u64le(&plain, (uint64_t)t->expires_ms);
    crypto_seal(key, mcp_logins_key(id, room), bytes_take(&plain, a), &sealed);
    return bytes_take(&sealed, a);
}

bool mcp_oauth_open(const uint8_t *key, const struct mcp_login *l, struct arena *a,
                    struct mcp_tokens *ret)
{
    char room[MCP_LOGIN_KEY_BYTES_MAX];
    struct record_reader r;
    struct buf plain;
    bool ok;

    buf_init(&plain, MCP_LOGIN_SEALED_BYTES_MAX);
    ok = crypto_open(key, mcp_logins_key(&l->id, room), l->sealed, &plain) == 0;
    r = (struct record_reader){bytes_take(&plain, a), false};
    ok = ok && record_u8(&r) == TOKENS_FORMAT &&
         mcp_oauth_unpack_client(record_text(&r), &ret->client);
    ret->access = record_text(&r);
    ret->refresh = record_text(&r);
    ret->scope = record_text(&r);
    ret->renew_ms = record_i64(&r);
    ret->expires_ms = record_i64(&r);
    return ok && record_end(&r) == 0;
}

bool mcp_oauth_open_for(const struct spec_mcp_server *s, const uint8_t *key,
                        const struct mcp_login *l, struct arena *a, struct mcp_tokens *ret)
{
    return mcp_oauth_open(key, l, a, ret) && slice_eq(ret->client.setup, mcp_oauth_setup(s, a));
}

struct slice mcp_oauth_reseal(const uint8_t *key, const struct mcp_login *l, struct arena *a)
{
    char room[MCP_LOGIN_KEY_BYTES_MAX];
    struct mcp_tokens t;

    return !crypto_ring_is_current(key, mcp_logins_key(&l->id, room), l->sealed) &&
                   mcp_oauth_open(key, l, a, &t)
               ? mcp_oauth_seal(key, &l->id, &t, a)
               : SLICE("");
}

void mcp_oauth_write_times(const struct mcp_login *l, struct jsonw *w)
{
    char text[CIVIL_TEXT_BYTES];

    civil_text(l->created_ms, text);
    jsonw_kstr(w, "created_at", text);
    if (l->refreshed_ms > 0) {
        civil_text(l->refreshed_ms, text);
        jsonw_kstr(w, "refreshed_at", text);
    }
}
