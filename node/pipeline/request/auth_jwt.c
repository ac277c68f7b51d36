/* A JWT from a configured issuer can stand in for a key. The request then uses the key whose
 * `oidc_group` the token names, and its user is the person who holds the token.
 *
 * Each worker has its own copy of the issuer's signing keys. A request waits while they or its
 * groups are fetched, and then the auth step runs again. It does the same when its token tells
 * the cluster a new name, so that what was spent under that name counts from this request on. */
#include "base/check.h"
#include "base/metrics.h"
#include "node/auth/oidc.h"
#include "node/gov/lease/learn.h"
#include "node/gov/view/people/view_people.h"
#include "node/pipeline/request/auth.h"

#define JWT_NAME_WAIT_MS 1000

/* The auth step's state, once the request has had to wait. */
struct req_jwt {
    struct oidc_wait wait;
    struct req *req;
    struct learn *learn; /* In progress, or NULL. */
    bool waits;          /* For the issuer. */
    bool has_learned;
    unsigned n_fetches;
    uint64_t name_until_ms; /* 0 until it waits for its name. */
};

static struct req_jwt *req_jwt_state(struct req *r)
{
    struct req_jwt *j = r->step_state;

    if (j == NULL) {
        j = r->step_state = arena_zalloc(r->arena, sizeof *j);
        j->req = r;
    }
    return j;
}

static void req_jwt_on_keys(struct oidc_wait *w)
{
    struct req_jwt *j = CONTAINER_OF(w, struct req_jwt, wait);

    j->waits = false;
    req_resume(j->req, STEP_AGAIN);
}

bool auth_jwt_is_waiting(const struct req *r)
{
    const struct req_jwt *j = r->step_state;

    return j != NULL && (j->waits || j->learn != NULL);
}

void auth_jwt_cancel(struct req *r)
{
    struct req_jwt *j = r->step_state;

    if (j != NULL && j->learn != NULL) {
        learn_cancel(j->learn);
        j->learn = NULL;
    }
    if (j != NULL && j->waits) {
        list_remove(&j->wait.link);
        j->waits = false;
    }
}

/* Asks the issuer for what is missing about @who. Returns whether the request must wait. */
static bool req_jwt_waits(struct req *r, const struct oidc_user *who)
{
    struct req_jwt *j = req_jwt_state(r);

    if (j->n_fetches++ < OIDC_FETCHES_MAX) {
        j->wait.cb = req_jwt_on_keys;
        j->waits = oidc_fetch(who, &j->wait);
    }
    return j->waits;
}

static void req_jwt_on_learned(void *owner)
{
    struct req_jwt *j = owner;

    j->learn = NULL;
    req_resume(j->req, STEP_AGAIN);
}

/* Tells the cluster @news, unless this request already has. Returns whether it must wait. */
static bool req_jwt_learns(struct req *r, const struct cmd_person *news)
{
    struct req_jwt *j = req_jwt_state(r);

    if (!j->has_learned) {
        j->has_learned = true;
        j->learn = learn_person(r->worker->gov, news, req_jwt_on_learned, j);
    }
    return j->learn != NULL;
}

static enum step_result req_jwt_wait(struct req *r)
{
    view_unref(r->view);
    r->view = NULL;
    return STEP_WAIT;
}

/* Nobody acts under a name that is still another's. The view follows the log a little later. */
static enum step_result req_jwt_await_name(struct req *r)
{
    const uint64_t now_ms = loop_now_ms(r->worker->loop);
    struct req_jwt *j = req_jwt_state(r);

    if (j->name_until_ms == 0) {
        j->name_until_ms = now_ms + JWT_NAME_WAIT_MS;
    }
    if (now_ms < j->name_until_ms) {
        return auth_await_view(r, j->name_until_ms - now_ms);
    }
    (void)req_fail(r, 503, "not_ready", "Your name cannot be assigned to you yet. Retry.");
    r->error.retry_after_s = 1;
    r->error.should_retry = 1;
    return STEP_REFUSED;
}

static enum step_result req_jwt_refuse(struct req *r, const char *why)
{
    metric_inc(METRIC_auth_refused_total);
    return req_fail(r, 401, "invalid_api_key", "The token was rejected: %s.", why);
}

void auth_set_person(struct req *r, const struct view_person *person, enum key_verdict v)
{
    r->caller.subject = person->name;
    if (v == KEY_OK && r->caller.key->user.n == 0) { /* Otherwise the key names the user. */
        r->caller.attribution.aliases =
            view_people_aliases(r->view, person, r->arena, &r->caller.attribution.n_aliases);
    }
}

enum step_result auth_jwt(struct req *r, struct slice token, enum key_verdict *ret)
{
    struct view_groups groups = {.team = req_own_header(r, "x-quorate-team")};
    struct errmsg err = {{0}};
    struct view_person person;
    struct oidc_user who;
    int rv = oidc_user(r->worker->oidc, token, OIDC_CLIENT, r->arena, &who, &err);

    if (rv == Q_EAGAIN && req_jwt_waits(r, &who)) {
        return req_jwt_wait(r);
    }
    if (rv != 0) {
        return req_jwt_refuse(r, err.text);
    }
    view_person(r->view, &who.claims, r->arena, &person);
    if (person.is_minor) {
        (void)learn_person(r->worker->gov, &person.news, NULL, NULL);
    } else if (person.has_news && req_jwt_learns(r, &person.news)) {
        return req_jwt_wait(r);
    } else if (person.awaits_name) {
        return req_jwt_await_name(r);
    }
    if (who.claims.issued_ms + LOGIN_MS_MAX <= person.logout_ms) {
        auth_audit_refusal(r, person.name, person.is_locked_out ? "locked_out" : "logged_out");
        return req_jwt_refuse(r, person.is_locked_out ? person.refusal
                                                      : "its session was logged out; log in again");
    }
    groups.groups = who.groups.v;
    groups.n = who.groups.n;
    *ret = view_key_of_groups(r->view, &groups, loop_expiry_ms(r->worker->loop), &r->caller.key);
    if (groups.several) {
        return req_jwt_refuse(r, "its groups map to several teams; name one in x-quorate-team");
    }
    if (*ret == KEY_UNKNOWN) {
        return req_jwt_refuse(r, arena_printf(r->arena,
                                              "none of its groups is the oidc_group of a key%s",
                                              oidc_groups_hint(&who)));
    }
    r->caller.access_token = token;
    r->caller.claims = arena_dup(r->arena, &who.claims, sizeof who.claims);
    if (*ret == KEY_OK) {
        view_people_name_customer(r->view, r->caller.key, &who.claims, &person);
    }
    auth_set_person(r, &person, *ret);
    return STEP_NEXT;
}
