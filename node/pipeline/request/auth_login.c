/* An access token of the gateway's own issuer (node/endpoints/oauth/) can stand in for a key. It
 * names the key and the user, and is checked against the view alone. */
#include "base/metrics.h"
#include "node/auth/oauth/access.h"
#include "node/auth/oidc.h"
#include "node/gov/view/people/view_logins.h"
#include "node/http/server/subrequest.h"
#include "node/pipeline/request/auth.h"

static enum step_result login_refuse(struct req *r, const char *code, const char *message)
{
    metric_inc(METRIC_auth_refused_total);
    return req_fail(r, 401, code, "%s", message);
}

/* A refresh cannot help, and without the header Claude Code would retry for minutes. */
static enum step_result login_refuse_for_good(struct req *r, const char *code, const char *message)
{
    (void)login_refuse(r, code, message);
    r->error.should_retry = 0;
    return STEP_REFUSED;
}

/* What the gateway asks on the caller's behalf, such as a guardrail's judge, may go to any path. */
static bool login_reaches(const struct req *r, struct slice audience)
{
    return exchange_is_subrequest(r->exchange) ||
           access_covers(audience, exchange_request(r->exchange)->path);
}

enum step_result auth_login(struct req *r, struct slice token, enum key_verdict *ret)
{
    const struct config_login *cfg = oidc_login(r->worker->oidc);
    const int64_t now_ms = loop_expiry_ms(r->worker->loop);
    const struct view_key *key;
    struct oauth_sealer sealer;
    struct person_claims *claims;
    struct view_person person;
    struct access_token t;
    int rv;

    if (cfg == NULL) {
        return login_refuse_for_good(r, "invalid_api_key", "This gateway does not accept logins.");
    }
    sealer = view_sealer(r->view, now_ms, cfg->token_ms);
    rv = access_open(&sealer, token, &t, r->arena);
    if (rv == Q_EPERM) {
        return login_refuse(r, "invalid_api_key", "The access token is not valid. Log in again.");
    }
    if (view_login_has_ended(r->view, t.login)) {
        auth_audit_refusal(r, t.user, "logged_out");
        return login_refuse_for_good(r, "key_revoked", "This login has ended. Log in again.");
    }
    if (rv != 0) {
        return login_refuse(r, "key_expired", "The access token has expired. Refresh it.");
    }
    if (!login_reaches(r, t.audience)) {
        return login_refuse_for_good(
            r, "invalid_api_key",
            arena_printf(r->arena, "The access token is only for %.*s.", SLICE_FMT(t.audience)));
    }
    key = view_key_find(r->view, t.key);
    if (key == NULL || !slice_eq(key->spec.oidc_group, t.group)) {
        return login_refuse(r, "key_expired",
                            "The key of your group has changed. Refresh the access token.");
    }
    r->caller.access_token = token;
    *ret = view_key_of_id(r->view, t.key, now_ms, &r->caller.key);
    claims = arena_alloc(r->arena, sizeof *claims);
    *claims = (struct person_claims){.name = t.user,
                                     .address = t.user,
                                     .subject = SLICE(""),
                                     .subject_name = SLICE(""),
                                     .login = SLICE("")};
    r->caller.claims = claims;
    view_person(r->view, claims, r->arena, &person);
    if (person.is_locked_out) {
        auth_audit_refusal(r, t.user, "locked_out");
        return login_refuse_for_good(
            r, "key_revoked", arena_printf(r->arena, "This login has ended: %s.", person.refusal));
    }
    auth_set_person(r, &person, *ret);
    return STEP_NEXT;
}

struct slice auth_login_id(struct req *r)
{
    struct oauth_sealer sealer;
    struct access_token t;

    if (!access_is_token(r->caller.access_token)) {
        return SLICE("");
    }
    sealer = view_sealer(r->view, loop_expiry_ms(r->worker->loop),
                         oidc_login(r->worker->oidc)->token_ms);
    return access_open(&sealer, r->caller.access_token, &t, r->arena) != Q_EPERM ? t.login
                                                                                 : SLICE("");
}

const char *auth_challenge(struct req *r)
{
    const struct slice path = exchange_request(r->exchange)->path;

    return oidc_login(r->worker->oidc) != NULL && access_is_audience(path)
               ? arena_printf(r->arena,
                              "Bearer realm=\"quorate\", "
                              "resource_metadata=\"%s/.well-known/oauth-protected-resource%.*s\"",
                              r->worker->public_url, SLICE_FMT(path))
               : "Bearer realm=\"quorate\"";
}
