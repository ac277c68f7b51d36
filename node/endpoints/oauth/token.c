/* The endpoints that clients post to: device authorization (RFC 8628), tokens, and revocation
 * (RFC 7009). What is forged, expired or still waiting for a person is answered from the view, so
 * only the holder of a login can make a node ask the cluster. */
#include "base/check.h"
#include "base/crypto.h"
#include "base/json.h"
#include "node/auth/oauth/access.h"
#include "node/auth/oauth/client.h"
#include "node/auth/oauth/user_code.h"
#include "node/endpoints/oauth/oauth_i.h"
#include "node/gov/logins.h"
#include "node/gov/view/people/view_logins.h"

#define CODE_PURPOSE      "authorization code"
#define DEVICE_PURPOSE    "device code"
#define DEVICE_INTERVAL_S 2
#define DEVICE_BYTES      8192
#define VERIFIER_MIN      43

enum {
    CODE_PERSON,
    CODE_LOGIN,
    CODE_CLIENT,
    CODE_REDIRECT,
    CODE_CHALLENGE,
    CODE_AUDIENCE,
    CODE_N_
};
enum { DEVICE_SECRET, DEVICE_USER_CODE, DEVICE_CLIENT, DEVICE_NAME, DEVICE_AUDIENCE, DEVICE_N_ };

/* Claude Code sends no client id. */
static struct slice token_client(struct visit *v)
{
    const struct slice id = visit_param(v, "client_id");

    return id.n > 0 ? oauth_pkce_challenge(id, &v->arena) : SLICE("");
}

/* --- device authorization --- */

static void token_begin_device(struct visit *v)
{
    const bool is_claude = slice_eq(visit_param(v, "surface"), SLICE("claude_code"));
    struct oauth_client client = {.name = is_claude ? SLICE("Claude Code") : SLICE("A device")};
    struct slice f[DEVICE_N_] = {oauth_random(&v->arena), user_code_new(&v->sealer, &v->arena),
                                 token_client(v)};
    const char *page = arena_printf(&v->arena, "%s/oauth/device", v->worker->public_url);
    struct jsonw w;
    struct buf out;

    if (f[DEVICE_CLIENT].n > 0 &&
        !oauth_client_find(&v->sealer, visit_param(v, "client_id"), &client, &v->arena)) {
        visit_refuse(v, 400, "invalid_client", "The client is not registered with this gateway.");
        return;
    }
    if (!oauth_read_audience(v, &f[DEVICE_AUDIENCE])) {
        visit_refuse(v, 400, "invalid_target", OAUTH_BAD_RESOURCE);
        return;
    }
    f[DEVICE_NAME] = client.name;
    buf_init(&out, DEVICE_BYTES);
    jsonw_init(&w, &out);
    jsonw_obj(&w);
    jsonw_kslice(&w, "device_code",
                 oauth_seal(&v->sealer, DEVICE_PURPOSE, v->sealer.now_ms + USER_CODE_MS, f,
                            DEVICE_N_, &v->arena));
    jsonw_kslice(&w, "user_code", f[DEVICE_USER_CODE]);
    jsonw_kstr(&w, "verification_uri", page);
    jsonw_kstr(&w, "verification_uri_complete",
               arena_printf(&v->arena, "%s?user_code=%.*s", page, SLICE_FMT(f[DEVICE_USER_CODE])));
    jsonw_ki64(&w, "expires_in", USER_CODE_MS / 1000);
    jsonw_ki64(&w, "interval", DEVICE_INTERVAL_S);
    jsonw_obj_end(&w);
    visit_reply_json(v, 200, &out);
}

OAUTH_HANDLER(oauth_device_code, token_begin_device);

/* --- the token endpoint --- */

/* A request may narrow the audience of its access token, but not widen it. */
static void token_continue(struct visit *v, struct renew_request *q)
{
    if (!slice_eq(q->client, token_client(v))) {
        renew_refuse(v, "It was issued to another client_id.");
    } else if (view_login_has_ended(v->view, q->login)) {
        renew_refuse(v, "This login has ended. Log in again.");
    } else if (visit_param(v, "resource").n == 0) {
        q->narrowed = q->audience;
        renew(v, q);
    } else if (oauth_read_audience(v, &q->narrowed) && access_covers(q->audience, q->narrowed)) {
        renew(v, q);
    } else {
        visit_refuse(v, 400, "invalid_target", "The login does not cover this resource.");
    }
}

struct slice token_seal_code(struct visit *v, const struct flow *flow)
{
    const struct slice *f = flow->f;
    const struct slice code[CODE_N_] = {f[FLOW_PERSON],   f[FLOW_LOGIN],     f[FLOW_CLIENT],
                                        f[FLOW_REDIRECT], f[FLOW_CHALLENGE], f[FLOW_AUDIENCE]};

    return oauth_seal(&v->sealer, CODE_PURPOSE, v->sealer.now_ms + TOKEN_CODE_MS, code, CODE_N_,
                      &v->arena);
}

static void token_of_code(struct visit *v)
{
    const struct slice verifier = visit_param(v, "code_verifier");
    const struct slice redirect = visit_param(v, "redirect_uri");
    struct slice f[CODE_N_];

    if (oauth_open(&v->sealer, CODE_PURPOSE, visit_param(v, "code"), f, CODE_N_, &v->arena) != 0) {
        renew_refuse(v, "The code is not valid, or has expired.");
    } else if (verifier.n < VERIFIER_MIN ||
               !slice_eq(oauth_pkce_challenge(verifier, &v->arena), f[CODE_CHALLENGE])) {
        renew_refuse(v, "The code_verifier does not match the code_challenge.");
    } else if (redirect.n > 0 &&
               !slice_eq(redirect, f[CODE_REDIRECT])) { /* Optional in OAuth 2.1. */
        renew_refuse(v, "The code was issued for another redirect_uri.");
    } else {
        token_continue(v, &(struct renew_request){.person = f[CODE_PERSON],
                                                  .login = f[CODE_LOGIN],
                                                  .client = f[CODE_CLIENT],
                                                  .audience = f[CODE_AUDIENCE]});
    }
}

static void token_of_device(struct visit *v)
{
    struct slice f[DEVICE_N_];
    const int rv = oauth_open(&v->sealer, DEVICE_PURPOSE, visit_param(v, "device_code"), f,
                              DEVICE_N_, &v->arena);
    const struct view_login *login =
        rv == 0 ? view_login_of_code(v->view, f[DEVICE_USER_CODE]) : NULL;

    if (rv == Q_ETIMEDOUT) {
        visit_refuse(v, 400, "expired_token", "The code has expired. Log in again.");
    } else if (rv != 0) {
        renew_refuse(v, "The device_code is not valid.");
    } else if (login == NULL) {
        visit_refuse(v, 400, "authorization_pending", "Nobody has answered the code yet.");
    } else {
        token_continue(v, &(struct renew_request){.person = login->person,
                                                  .login = login->id,
                                                  .is_device_code = true,
                                                  .client = f[DEVICE_CLIENT],
                                                  .client_name = f[DEVICE_NAME],
                                                  .audience = f[DEVICE_AUDIENCE]});
    }
}

static void token_grant(struct visit *v)
{
    const struct slice type = visit_param(v, "grant_type");
    struct renew_request q;

    if (slice_eq(type, SLICE("authorization_code"))) {
        token_of_code(v);
    } else if (slice_eq(type, SLICE("urn:ietf:params:oauth:grant-type:device_code"))) {
        token_of_device(v);
    } else if (!slice_eq(type, SLICE("refresh_token"))) {
        visit_refuse(v, 400, type.n > 0 ? "unsupported_grant_type" : "invalid_request",
                     "Expected a form with the grant_type authorization_code, refresh_token or "
                     "urn:ietf:params:oauth:grant-type:device_code.");
    } else if (renew_open_token(v, visit_param(v, "refresh_token"), &q)) {
        token_continue(v, &q);
    } else {
        renew_refuse(v, "The refresh token is not valid. Log in again.");
    }
}

OAUTH_HANDLER(oauth_token, token_grant);

/* --- revocation --- */

struct revocation {
    struct visit *visit;
    struct gov_login store;
};

static void token_on_revoked(struct gov_login *store)
{
    struct visit *v = CONTAINER_OF(store, struct revocation, store)->visit;

    if (store->status == 0 || store->status == Q_ENOTFOUND) {
        visit_reply(v, 200, NULL, SLICE(""));
    } else {
        visit_refuse(v, 503, "temporarily_unavailable", "The cluster is unavailable. Try again.");
    }
}

static void token_on_found(struct gov_login *store)
{
    if (store->status != 0 || store->change.record.stage == LOGIN_ENDED) {
        token_on_revoked(store);
        return;
    }
    store->cb = token_on_revoked;
    store->change.op = LOGIN_END_REVOKED;
    visit_write_login(CONTAINER_OF(store, struct revocation, store)->visit, store);
}

/* Either token ends the whole login. An invalid one is not an error. */
static void token_revoke(struct visit *v)
{
    struct revocation *r = arena_zalloc(&v->arena, sizeof *r);
    const struct slice token = visit_param(v, "token");
    struct renew_request q = {.login = SLICE("")};
    struct access_token t;

    if (token.n == 0) {
        visit_refuse(v, 400, "invalid_request", "Expected a form with token.");
        return;
    }
    v->sealer = view_sealer(v->view, v->sealer.now_ms, oauth_cfg(v)->token_ms);
    if (!renew_open_token(v, token, &q) && access_open(&v->sealer, token, &t, &v->arena) == 0) {
        q = (struct renew_request){.person = t.person, .login = t.login};
    }
    if (q.login.n == 0 || view_login_has_ended(v->view, q.login)) {
        visit_reply(v, 200, NULL, SLICE(""));
        return;
    }
    r->visit = v;
    r->store = (struct gov_login){
        .cb = token_on_found,
        .change = {.record = {.person = q.person, .id = q.login}, .code = SLICE("")}};
    gov_login_read(v->worker->gov, &r->store, &v->arena);
}

OAUTH_HANDLER(oauth_revoke, token_revoke);
