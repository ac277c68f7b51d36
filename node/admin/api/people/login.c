/* Single sign-on with an OIDC issuer (node/auth/). The dashboard gets the issuer's settings with
 * GET oidc, and exchanges an authorization code or a refresh token for a token with POST oidc.
 * Neither call needs a token.
 *
 * The browser gets the issuer's refresh token only sealed, together with the time of the login. A
 * refreshed token is new to the issuer, so without that time it would outlive a logout. */
#include <string.h>

#include "base/check.h"
#include "base/crypto.h"
#include "base/mem.h"
#include "node/admin/api/api_i.h"
#include "node/admin/self/caller.h"
#include "node/auth/oidc.h"

#define LOGIN_REFRESH_PLACE SLICE("oidc refresh token")
#define LOGIN_REFRESH_BYTES ((size_t)4 * JWT_BYTES_MAX)

struct login { /* In the call's arena. */
    struct call *call;
    struct oidc_wait wait;
    struct oidc_redeem redeem;
    struct slice token;
    struct slice team; /* The team that the person acts for; "" selects their first. */
    int64_t began_ms;  /* When the login that is being refreshed began; otherwise 0. */
    unsigned n_fetches;
};

static struct login *login_new(struct call *c)
{
    struct login *l = arena_zalloc(&c->arena, sizeof *l);

    l->call = c;
    return l;
}

/* --- validating a token --- */

/* Returns the team that @group names after @prefix, or "". If @group also starts with @other, the
 * longer prefix decides, so that "team-admin-x" does not name a team "admin-x" after "team-". */
static struct slice login_team_of(struct slice group, const char *prefix, const char *other)
{
    struct errmsg err = {{0}};
    struct slice team;

    if (prefix == NULL || !slice_starts(group, slice_str(prefix)) ||
        (other != NULL && strlen(other) > strlen(prefix) &&
         slice_starts(group, slice_str(other)))) {
        return SLICE("");
    }
    team = slice_of(group.p + strlen(prefix), group.n - strlen(prefix));
    return spec_check_name(KIND_TEAM, team, &err) == 0 ? team : SLICE("");
}

/* A team keeps the role with which it was added first. */
static void login_add_team(struct login *l, struct slice team, enum token_role role)
{
    struct call *c = l->call;
    bool is_new = team.n > 0;

    for (size_t i = 0; i < c->n_teams && is_new; i++) {
        is_new = !slice_eq(c->teams[i], team);
    }
    if (!is_new) {
        return;
    }
    c->teams[c->n_teams++] = team;
    if (l->team.n == 0 ? c->n_teams == 1 : slice_eq(team, l->team)) {
        c->team = team;
        c->is_developer = role == TOKEN_DEVELOPER;
    }
}

static void login_teams(struct login *l, const struct oidc_user *who, const struct oidc_cfg *cfg)
{
    const char *admins = cfg->team_admin_prefix, *developers = cfg->developer_prefix;
    struct call *c = l->call;

    c->teams = arena_alloc(&c->arena, (who->groups.n + 1) * sizeof *c->teams);
    for (size_t i = 0; i < who->groups.n; i++) {
        login_add_team(l, login_team_of(who->groups.v[i], admins, developers), TOKEN_TEAM);
    }
    for (size_t i = 0; i < who->groups.n; i++) {
        login_add_team(l, login_team_of(who->groups.v[i], developers, admins), TOKEN_DEVELOPER);
    }
}

/* Maps the person's groups to a role and teams. */
static int login_rights(struct login *l, const struct oidc_user *who, struct errmsg *err)
{
    struct call *c = l->call;
    const struct oidc_cfg *cfg = oidc_cfg(c->api->cfg.oidc);

    c->credential.claims = arena_dup(&c->arena, &who->claims, sizeof who->claims);
    c->who = who->claims.name;
    c->credential.login_ms = l->began_ms != 0 ? l->began_ms : who->claims.issued_ms;
    c->role = oidc_in_group(who, cfg->admin_group)      ? TOKEN_ADMIN
              : oidc_in_group(who, cfg->operator_group) ? TOKEN_OPERATOR
              : oidc_in_group(who, cfg->read_group)     ? TOKEN_READ
              : oidc_in_group(who, cfg->analyst_group)  ? TOKEN_ANALYST
                                                        : TOKEN_TEAM;
    login_teams(l, who, cfg);
    c->self = arena_alloc(&c->arena, sizeof *c->self);
    *c->self = (struct self_caller){
        .groups = who->groups.v, .n_groups = who->groups.n, .key = SLICE(""), .team = SLICE("")};
    if (c->role != TOKEN_TEAM || c->team.n > 0) {
        return 0;
    }
    errmsg_set(err, "%.*s is in no group that has access%s%s", SLICE_FMT(c->who),
               l->team.n > 0 ? " to that team" : "", oidc_groups_hint(who));
    if (c->n_teams > 0) {
        return Q_EPERM;
    }
    /* Only the Raft loop knows whether self-service is on. */
    c->self->refusal = arena_strdup(&c->arena, slice_str(err->text));
    c->role = TOKEN_ANALYST;
    c->is_self = true;
    return 0;
}

static void login_validate(struct login *l);

static void login_on_keys(struct oidc_wait *w)
{
    login_validate(CONTAINER_OF(w, struct login, wait));
}

static void login_validate(struct login *l)
{
    struct call *c = l->call;
    struct oidc *o = c->api->cfg.oidc;
    struct errmsg err = {{0}};
    struct oidc_user who;
    int rv = oidc_user(o, l->token, OIDC_LOGIN, &c->arena, &who, &err);

    l->wait.cb = login_on_keys;
    if (rv == Q_EAGAIN && l->n_fetches++ < OIDC_FETCHES_MAX && oidc_fetch(&who, &l->wait)) {
        return;
    }
    rv = rv != 0 ? rv : login_rights(l, &who, &err);
    if (rv != 0) {
        call_refuse(c, 401, "unauthorized", "The login was rejected: %s.", err.text);
        return;
    }
    auth_verify(c);
}

void login_verify(struct call *c, struct slice token)
{
    struct login *l = login_new(c);

    l->token = arena_slice(&c->arena, token);
    l->team = arena_slice(&c->arena,
                          headers_get(&exchange_request(c->exchange)->headers, "x-quorate-team"));
    login_validate(l);
}

/* --- logging in --- */

/* Raft loop: `self_service` says whether an API key can log in. */
static void login_end_config(struct call *c)
{
    struct jsonw *w = CALL_STATE(c, jsonw);

    jsonw_kbool(w, "self_service",
                self_is_enabled(consensus_fsm(c->api->cfg.consensus), &c->arena, NULL));
    jsonw_obj_end(w);
    call_answer(c, 200);
}

/* `issuer` is null without single sign-on. `trouble` says why the issuer cannot be used. */
static void login_reply_config(struct call *c)
{
    const struct oidc *o = c->api->cfg.oidc;
    struct jsonw *w = CALL_STATE_NEW(c, jsonw);

    jsonw_init_obj(w, &c->out);
    jsonw_key(w, "issuer");
    if (o == NULL) {
        jsonw_null(w);
    } else {
        jsonw_str(w, oidc_cfg(o)->issuer);
        jsonw_kstr(w, "trouble", oidc_last_error(o));
        jsonw_kstr(w, "authorization_endpoint", oidc_authorize_url(o));
        jsonw_kstr(w, "client_id", oidc_cfg(o)->client_id);
        jsonw_kstr(w, "scope", oidc_cfg(o)->scope);
    }
    call_to_raft(c, login_end_config, false);
}

static struct slice login_seal_refresh(struct call *c, int64_t began_ms, struct slice refresh_token)
{
    struct buf plain, sealed, text;
    struct slice result;

    buf_init(&plain, LOGIN_REFRESH_BYTES);
    buf_init(&sealed, LOGIN_REFRESH_BYTES);
    buf_init(&text, 2 * LOGIN_REFRESH_BYTES);
    buf_printf(&plain, "%lld %.*s", (long long)began_ms, SLICE_FMT(refresh_token));
    crypto_seal(gov_seal_key(c->api->cfg.gov), LOGIN_REFRESH_PLACE, buf_slice(&plain), &sealed);
    base64url_encode(buf_slice(&sealed), &text);
    result = arena_slice(&c->arena, buf_slice(&text));
    mem_wipe(plain.p, plain.n);
    buf_deinit(&plain);
    buf_deinit(&sealed);
    buf_deinit(&text);
    return result;
}

/* Sets l->began_ms and the token to redeem. Returns false if this cluster did not seal @text. */
static bool login_open_refresh(struct login *l, struct slice text)
{
    struct call *c = l->call;
    struct buf sealed, plain;
    struct slice began;
    bool ok;

    buf_init(&sealed, LOGIN_REFRESH_BYTES);
    buf_init(&plain, LOGIN_REFRESH_BYTES);
    ok = base64url_decode(text, &sealed) == 0 &&
         crypto_open(gov_seal_key(c->api->cfg.gov), LOGIN_REFRESH_PLACE, buf_slice(&sealed),
                     &plain) == 0;
    l->redeem.refresh_token = arena_slice(&c->arena, buf_slice(&plain));
    mem_wipe(plain.p, plain.n);
    buf_deinit(&plain);
    buf_deinit(&sealed);
    return ok && scan_token(&l->redeem.refresh_token, ' ', SLICE_U64_BYTES, &began) == 0 &&
           scan_i64(began, 1, INT64_MAX - LOGIN_MS_MAX, &l->began_ms) == 0;
}

static void login_write_grant(const struct login *l, const struct oidc_grant *grant,
                              struct buf *out)
{
    /* An issuer that does not rotate refresh tokens sends none with a refresh. */
    const struct slice refresh_token =
        grant->refresh_token.n > 0 ? grant->refresh_token : l->redeem.refresh_token;
    struct jsonw w;

    jsonw_init_obj(&w, out);
    jsonw_kslice(&w, "token", grant->token);
    jsonw_ki64(&w, "expires_in", grant->lifetime_s);
    if (refresh_token.n > 0) {
        jsonw_kslice(&w, "refresh_token",
                     login_seal_refresh(l->call, l->began_ms != 0 ? l->began_ms : grant->issued_ms,
                                        refresh_token));
    }
    jsonw_obj_end(&w);
}

static void login_redeemed(struct oidc_redeem *r, const struct oidc_grant *grant)
{
    struct login *l = CONTAINER_OF(r, struct login, redeem);
    struct call *c = l->call;

    if (grant == NULL && l->began_ms != 0 && r->is_unavailable) {
        call_refuse(c, 503, "issuer_unavailable", "The login was not refreshed: %s.", r->err.text);
    } else if (grant == NULL) {
        call_refuse(c, 401, "unauthorized", "The login failed: %s.", r->err.text);
    } else if (l->began_ms == 0) {
        login_write_grant(l, grant, &c->out);
        call_reply(c, 200);
    } else { /* The response is held back, and login_route() runs again if the login still holds. */
        login_write_grant(l, grant, &c->out);
        c->wanted = arena_slice(&c->arena, buf_slice(&c->out));
        buf_clear(&c->out);
        l->token = arena_slice(&c->arena, grant->token);
        login_validate(l);
    }
}

static void login_redeem(struct login *l)
{
    struct call *c = l->call;
    struct errmsg err = {{0}};
    struct slice refresh;
    yyjson_val *root;
    yyjson_doc *doc;

    if (oidc_authorize_url(c->api->cfg.oidc)[0] == 0) {
        call_refuse(c, 503, "issuer_unavailable", "The issuer cannot be used: %s.",
                    oidc_last_error(c->api->cfg.oidc));
        return;
    }
    if (json_parse(buf_slice(&c->body), &doc, &err) != 0) {
        call_refuse(c, 400, "invalid_request", "Expected a JSON object. %s", err.text);
        return;
    }
    root = yyjson_doc_get_root(doc);
    l->redeem.cb = login_redeemed;
    l->redeem.code = arena_slice(&c->arena, json_slice(yyjson_obj_get(root, "code")));
    l->redeem.verifier = arena_slice(&c->arena, json_slice(yyjson_obj_get(root, "verifier")));
    l->redeem.redirect = arena_slice(&c->arena, json_slice(yyjson_obj_get(root, "redirect_uri")));
    refresh = arena_slice(&c->arena, json_slice(yyjson_obj_get(root, "refresh_token")));
    yyjson_doc_free(doc);
    if (refresh.n == 0 &&
        (l->redeem.code.n == 0 || l->redeem.verifier.n == 0 || l->redeem.redirect.n == 0)) {
        call_refuse(c, 400, "invalid_request",
                    "Expected code, verifier and redirect_uri, or refresh_token.");
    } else if (refresh.n > 0 && !login_open_refresh(l, refresh)) {
        call_refuse(c, 401, "unauthorized", "This refresh token is not valid. Log in again.");
    } else if (refresh.n > 0 && l->began_ms + LOGIN_MS_MAX <= loop_expiry_ms(c->api->cfg.loop)) {
        call_refuse(c, 401, "token_expired", "This session has ended. Log in again.");
    } else if (oidc_redeem(c->api->cfg.oidc, &l->redeem) != 0) {
        call_refuse(c, 503, "issuer_unavailable", "The issuer cannot be used: %s.",
                    l->redeem.err.text);
    }
}

static void login_continue(struct login *l)
{
    if (slice_eq(l->call->method, SLICE("POST"))) {
        login_redeem(l);
    } else {
        login_reply_config(l->call);
    }
}

static void login_on_issuer(struct oidc_wait *w)
{
    login_continue(CONTAINER_OF(w, struct login, wait));
}

bool login_is_path(struct slice path)
{
    return slice_eq(path, SLICE("/admin/v1/oidc"));
}

void login_route(struct call *c)
{
    struct login *l = login_new(c);

    if (c->credential.claims != NULL) { /* A refreshed token has been verified. */
        buf_add_slice(&c->out, c->wanted);
        call_reply(c, 200);
        return;
    }
    if (c->api->cfg.oidc == NULL) {
        login_reply_config(c);
        return;
    }
    l->wait.cb = login_on_issuer;
    if (oidc_authorize_url(c->api->cfg.oidc)[0] != 0 || !oidc_refresh(c->api->cfg.oidc, &l->wait)) {
        login_continue(l);
    }
}
