/* A JWT from the configured issuer can stand in for a key. The request then uses the key whose
 * `oidc_group` the token names, and its user is the token's subject.
 *
 * Each worker has its own copy of the issuer's signing keys. A request waits while they are
 * fetched, at most once, and then the auth step runs again. */
#include "base/check.h"
#include "base/metrics.h"
#include "node/auth/oidc.h"
#include "node/gov/view/view_logouts.h"
#include "node/pipeline/request/auth.h"

/* The auth step's state, once the request has asked for the signing keys. */
struct req_jwt {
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

bool auth_jwt_is_waiting(const struct req *r)
{
    const struct req_jwt *j = r->step_state;

    return j != NULL && j->waits;
}

void auth_jwt_cancel(struct req *r)
{
    struct req_jwt *j = r->step_state;

    if (auth_jwt_is_waiting(r)) {
        list_remove(&j->wait.link);
        j->waits = false;
    }
}

/* Asks for fresh signing keys, unless this request already has. Returns whether it must wait. */
static bool req_jwt_waits(struct req *r)
{
    struct req_jwt *j = r->step_state;

    if (j == NULL) {
        j = r->step_state = arena_zalloc(r->arena, sizeof *j);
        j->req = r;
        j->wait.cb = req_jwt_on_keys;
        j->waits = oidc_refresh(r->worker->oidc, &j->wait);
    }
    return j->waits;
}

static enum step_result req_jwt_refuse(struct req *r, const char *why)
{
    metric_inc(METRIC_auth_refused_total);
    return req_fail(r, 401, "invalid_api_key", "The token was rejected: %s.", why);
}

enum step_result auth_jwt(struct req *r, struct slice token, enum key_verdict *ret)
{
    struct view_groups groups = {.team = req_own_header(r, "x-quorate-team")};
    struct errmsg err = {{0}};
    struct oidc_user who;
    int rv = oidc_user(r->worker->oidc, token, OIDC_CLIENT, r->arena, &who, &err);

    if (rv == Q_EAGAIN && req_jwt_waits(r)) {
        view_unref(r->view);
        r->view = NULL;
        return STEP_WAIT;
    }
    if (rv != 0) {
        return req_jwt_refuse(r, err.text);
    }
    if (who.issued_ms + LOGIN_MS_MAX <= view_logout_ms(r->view, who.name)) {
        return req_jwt_refuse(r, "its session was logged out; log in again");
    }
    groups.groups = who.groups;
    groups.n = who.n_groups;
    *ret = view_key_of_groups(r->view, &groups, loop_wall_ms(r->worker->loop), &r->caller.key);
    if (groups.several) {
        return req_jwt_refuse(r, "its groups map to several teams; name one in x-quorate-team");
    }
    if (*ret == KEY_UNKNOWN) {
        return req_jwt_refuse(r, "none of its groups is the oidc_group of a key");
    }
    r->caller.subject = who.name;
    return STEP_NEXT;
}
