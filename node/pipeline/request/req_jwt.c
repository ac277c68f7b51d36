/* Step auth, for a JWT of the issuer in place of a key: the request is one of the key whose
 * `oidc_group` the token names, and its user is who the token says.
 *
 * Each worker has the issuer's keys of its own. While it asks for them the request waits; then the
 * step is run anew. */
#include "base/check.h"
#include "base/metrics.h"
#include "node/auth/oidc.h"
#include "node/gov/view/view_logouts.h"
#include "node/pipeline/request/req.h"

struct req_jwt { /* In the request's arena, once it has had to wait. */
    struct oidc_wait wait;
    struct req *req;
    bool waits;
};

static void req_jwt_on_keys(struct oidc_wait *w)
{
    struct req_jwt *j = CONTAINER_OF(w, struct req_jwt, wait);

    j->waits = false;
    req_resume(j->req, STEP_AGAIN);
}

void req_jwt_leave(struct req *r)
{
    if (r->jwt != NULL && r->jwt->waits) {
        list_remove(&r->jwt->wait.link);
        r->jwt->waits = false;
    }
}

bool req_jwt_waits(struct req *r)
{
    if (r->jwt == NULL) {
        r->jwt = arena_zalloc(r->arena, sizeof *r->jwt);
        r->jwt->req = r;
        r->jwt->wait.cb = req_jwt_on_keys;
        r->jwt->waits = oidc_refresh(r->worker->oidc, &r->jwt->wait);
    }
    return r->jwt->waits;
}

static enum step_next req_jwt_refuse(struct req *r, const char *why)
{
    metric_inc(METRIC_auth_refused_total);
    return req_fail(r, 401, "invalid_api_key", "This token is not taken: %s.", why);
}

enum step_next req_jwt(struct req *r, struct slice token, enum key_verdict *ret)
{
    struct view_groups asked = {.team = req_own_header(r, "x-quorate-team")};
    struct errmsg err = {{0}};
    struct oidc_person who;
    int rv = oidc_person(r->worker->oidc, token, OIDC_CLIENT, r->arena, &who, &err);

    if (rv == Q_EAGAIN && req_jwt_waits(r)) {
        view_unref(r->view);
        r->view = NULL;
        return STEP_WAIT;
    }
    if (rv != 0) {
        return req_jwt_refuse(r, err.text);
    }
    if (who.issued_ms + LOGIN_MS_MAX <= view_logout_ms(r->view, who.name)) {
        return req_jwt_refuse(r, "its login has been ended; log in again");
    }
    asked.groups = who.groups;
    asked.n = who.n_groups;
    *ret = view_key_of_groups(r->view, &asked, loop_wall_ms(r->worker->loop), &r->key);
    if (asked.several) {
        return req_jwt_refuse(r, "its groups lead to several teams; name one in x-quorate-team");
    }
    if (*ret == KEY_UNKNOWN) {
        return req_jwt_refuse(r, "none of its groups is the oidc_group of a key");
    }
    r->person = who.name;
    return STEP_ON;
}
