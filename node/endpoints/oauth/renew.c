/* Issues tokens for a code or a refresh token:
 *
 *   read the login -> claim it -> ask the identity provider -> store the next generation -> respond
 *
 * The claim lets only one request use the identity provider's refresh token, which may itself work
 * only once. Other requests wait, and then share the result. If the provider refuses, the login
 * ends. If it fails, the claim is released and the client's token stays valid. If the node fails,
 * the claim expires. */
#include "base/check.h"
#include "base/json.h"
#include "base/log.h"
#include "base/metrics.h"
#include "node/auth/oauth/access.h"
#include "node/auth/oauth/rotation.h"
#include "node/endpoints/oauth/oauth_i.h"
#include "node/gov/logins.h"
#include "node/gov/view/people/view_logins.h"

#define REFRESH_PURPOSE "refresh token"
#define RENEW_CLAIM_MS  30000 /* Twice the longest call to the identity provider. */
#define RENEW_RETRY_MS  1000  /* The pause after a failure there. */
#define RENEW_WAIT_MS   15000
#define RENEW_BYTES     16384

enum {
    REFRESH_PERSON,
    REFRESH_LOGIN,
    REFRESH_GENERATION,
    REFRESH_CLIENT,
    REFRESH_AUDIENCE,
    REFRESH_N_
};

struct renewal { /* In the visit's arena. */
    struct visit *visit;
    struct renew_request request;
    struct gov_login store;
    struct login_record *login; /* In `store`. */
    struct slice grant[GRANT_N_];
    struct provider_check check;
    const char *why; /* For the response that follows a write. */
};

/* --- sealed forms --- */

/* These outlive rotations of the master key, and are worth nothing without the login's record. */
static struct oauth_sealer renew_sealer(const struct visit *v)
{
    return (struct oauth_sealer){v->sealer.key, v->sealer.now_ms, true, v->sealer.clock};
}

static const char *grant_purpose(struct visit *v, struct slice login)
{
    return arena_join(&v->arena, SLICE("grant "), login);
}

struct slice renew_seal_grant(struct visit *v, struct slice login,
                              const struct slice fields[GRANT_N_])
{
    const struct slice text =
        oauth_seal(&v->sealer, grant_purpose(v, login), OAUTH_NEVER, fields, GRANT_N_, &v->arena);

    return text.n <= LOGIN_GRANT_BYTES ? text : SLICE("");
}

static const char *renew_seal_token(const struct renewal *r)
{
    struct arena *a = &r->visit->arena;
    const struct slice f[REFRESH_N_] = {r->login->person, r->login->id,
                                        slice_str(arena_u64(a, r->login->generation)),
                                        r->request.client, r->request.audience};

    return arena_join(
        a, SLICE(REFRESH_PREFIX),
        oauth_seal(&r->visit->sealer, REFRESH_PURPOSE, r->login->until_ms, f, REFRESH_N_, a));
}

bool renew_open_token(struct visit *v, struct slice token, struct renew_request *ret)
{
    const struct oauth_sealer sealer = renew_sealer(v);
    const size_t skip = sizeof REFRESH_PREFIX - 1;
    struct slice f[REFRESH_N_];
    uint64_t generation;

    if (!slice_starts(token, SLICE(REFRESH_PREFIX)) ||
        oauth_open(&sealer, REFRESH_PURPOSE, slice_of(token.p + skip, token.n - skip), f,
                   REFRESH_N_, &v->arena) != 0 ||
        scan_u64(f[REFRESH_GENERATION], UINT64_MAX, &generation) != 0) {
        return false;
    }
    *ret = (struct renew_request){.person = f[REFRESH_PERSON],
                                  .login = f[REFRESH_LOGIN],
                                  .generation = generation,
                                  .client = f[REFRESH_CLIENT],
                                  .audience = f[REFRESH_AUDIENCE]};
    return true;
}

/* --- responses --- */

/* Claude Code, which sends no client id, ends its login only on a 401. */
void renew_refuse(struct visit *v, const char *description)
{
    const bool is_claude =
        visit_param(v, "refresh_token").n > 0 && visit_param(v, "client_id").n == 0;

    if (is_claude) {
        headers_add_str(&v->headers, "www-authenticate", "Bearer realm=\"quorate\"");
    }
    visit_refuse(v, is_claude ? 401 : 400, "invalid_grant", description);
}

/* A device keeps polling after slow_down, but not after other errors. */
static void renew_postpone(struct renewal *r, const char *description)
{
    if (r->request.is_device_code) {
        visit_refuse(r->visit, 400, "slow_down", description);
    } else {
        visit_refuse(r->visit, 503, "temporarily_unavailable", description);
    }
}

static int64_t renew_now_ms(const struct renewal *r)
{
    return loop_cluster_ms(r->visit->worker->loop);
}

static void renew_respond(struct renewal *r)
{
    struct visit *v = r->visit;
    const struct access_token t = {.person = r->login->person,
                                   .login = r->login->id,
                                   .user = r->grant[GRANT_USER],
                                   .key = r->grant[GRANT_KEY],
                                   .group = r->grant[GRANT_GROUP],
                                   .audience = r->request.narrowed};
    const int64_t left_ms = r->login->access_until_ms - renew_now_ms(r);
    struct jsonw w;
    struct buf out;

    if (left_ms <= 0) {
        renew_refuse(v, "This login has expired. Log in again.");
        return;
    }
    buf_init(&out, RENEW_BYTES);
    jsonw_init(&w, &out);
    jsonw_obj(&w);
    jsonw_kslice(&w, "access_token",
                 access_seal(&v->sealer, &t, r->login->access_until_ms, &v->arena));
    jsonw_kstr(&w, "token_type", "Bearer");
    jsonw_ki64(&w, "expires_in", (left_ms + 999) / 1000);
    if (r->grant[GRANT_REFRESH_TOKEN].n > 0) {
        jsonw_kstr(&w, "refresh_token", renew_seal_token(r));
    }
    jsonw_kslice(&w, "email", t.user);
    jsonw_kslice(&w, "team", r->login->team);
    jsonw_obj_end(&w);
    visit_reply_json(v, 200, &out);
}

/* --- the steps, from last to first --- */

static void renew_read(struct renewal *r);

static struct renewal *renew_of(struct gov_login *store)
{
    return CONTAINER_OF(store, struct renewal, store);
}

static void renew_write(struct renewal *r, enum login_op op, void (*cb)(struct gov_login *store))
{
    r->store.change.op = op;
    r->store.cb = cb;
    visit_write_login(r->visit, &r->store);
}

/* Returns false, having taken another step, unless the write has succeeded. */
static bool renew_is_stored(struct renewal *r)
{
    if (r->store.status == Q_ECONFLICT) {
        renew_read(r);
    } else if (r->store.status != 0) {
        renew_postpone(r, "The cluster is unavailable. Try again.");
    } else {
        return true;
    }
    return false;
}

static void renew_on_rotated(struct gov_login *store)
{
    struct renewal *r = renew_of(store);

    if (renew_is_stored(r)) {
        metric_inc(r->login->generation == 1 ? METRIC_logins_total : METRIC_login_refreshes_total);
        renew_respond(r);
    }
}

static void renew_on_released(struct gov_login *store)
{
    renew_postpone(renew_of(store), renew_of(store)->why);
}

static void renew_on_ended(struct gov_login *store)
{
    if (renew_is_stored(renew_of(store))) {
        renew_refuse(renew_of(store)->visit, renew_of(store)->why);
    }
}

static void renew_end(struct renewal *r, enum login_op op, const char *why)
{
    r->why = arena_printf(&r->visit->arena, "This login has ended: %s. Log in again.", why);
    renew_write(r, op, renew_on_ended);
}

/* Returns false if the person's groups no longer lead to a key of the login's team. */
static bool renew_choose_key(struct renewal *r)
{
    struct visit *v = r->visit;
    const struct view_key **keys;
    const size_t n = view_login_keys(v->view, &r->check.groups, renew_now_ms(r), &v->arena, &keys);

    for (size_t i = 0; i < n; i++) {
        if (slice_eq(keys[i]->spec.team, r->login->team)) {
            /* A login may keep a former name. It takes none, whose handover would not end it. */
            if (!slice_eq(r->grant[GRANT_USER], provider_user(&r->check, keys + i, 1))) {
                r->grant[GRANT_USER] = r->check.person;
            }
            r->grant[GRANT_KEY] = keys[i]->id;
            r->grant[GRANT_GROUP] = keys[i]->spec.oidc_group;
            return true;
        }
    }
    return false;
}

static void renew_on_checked(struct provider_check *c)
{
    struct renewal *r = CONTAINER_OF(c, struct renewal, check);
    struct visit *v = r->visit;
    const bool is_confirmed = c->verdict == PROVIDER_CONFIRMED;

    if (c->verdict == PROVIDER_REFUSED) {
        renew_end(r, LOGIN_END_REFUSED, c->why);
        return;
    }
    if (is_confirmed && (!slice_eq(c->subject, r->grant[GRANT_SUBJECT]) || !renew_choose_key(r))) {
        renew_end(r, LOGIN_END_REFUSED, "none of your groups has access to its team any more");
        return;
    }
    r->grant[GRANT_REFRESH_TOKEN] = c->refresh_token;
    r->login->grant = renew_seal_grant(v, r->login->id, r->grant);
    if (r->login->grant.n == 0) {
        renew_end(r, LOGIN_END_REFUSED, "the identity provider's refresh token is too large");
    } else if (is_confirmed && v->exchange != NULL) {
        rotation_advance(r->login, oauth_cfg(v), renew_now_ms(r));
        renew_write(r, LOGIN_PUT, renew_on_rotated);
    } else { /* A client that has left keeps its token too, and its retry is not a replay. */
        if (!is_confirmed) {
            LOG_WARN("a login could not be refreshed", LOG_STR("why", c->why));
        }
        r->why = arena_printf(&v->arena, "The login was not refreshed: %s.", c->why);
        r->login->claimed_until_ms = renew_now_ms(r) + RENEW_RETRY_MS;
        renew_write(r, LOGIN_PUT, renew_on_released);
    }
}

static void renew_on_claimed(struct gov_login *store)
{
    struct renewal *r = renew_of(store);

    if (renew_is_stored(r)) {
        r->check = (struct provider_check){.visit = r->visit,
                                           .redeem.refresh_token = r->grant[GRANT_REFRESH_TOKEN],
                                           .done = renew_on_checked};
        provider_check(&r->check);
    }
}

static void renew_ask(struct renewal *r)
{
    struct login_record *l = r->login;

    l->client = r->request.is_device_code ? r->request.client_name : l->client;
    if (r->grant[GRANT_REFRESH_TOKEN].n > 0) {
        l->claimed_until_ms = renew_now_ms(r) + RENEW_CLAIM_MS;
        renew_write(r, LOGIN_PUT, renew_on_claimed);
        return;
    }
    LOG_WARN("the identity provider gave no refresh token, so a login ends with its first access "
             "token; add offline_access to oidc.login.scope");
    rotation_advance(l, oauth_cfg(r->visit), l->issued_ms[0]);
    l->until_ms = l->access_until_ms > l->issued_ms[0] + 2 * LOGIN_FLOW_MS
                      ? l->access_until_ms
                      : l->issued_ms[0] + 2 * LOGIN_FLOW_MS; /* It must outlast its code. */
    renew_write(r, LOGIN_PUT, renew_on_rotated);
}

static void renew_on_changed(struct gov_login *store)
{
    renew_read(renew_of(store));
}

/* Waits for the pause between refreshes, or for the request that has claimed the login. */
static void renew_await(struct renewal *r)
{
    const i128 free_ms = r->login->claimed_until_ms > renew_now_ms(r)
                             ? r->login->claimed_until_ms
                             : r->login->issued_ms[0] + ROTATION_PAUSE_MS;
    const i128 until_ms = i128_min(free_ms, r->visit->sealer.now_ms + RENEW_WAIT_MS);

    r->store.cb = renew_on_changed;
    gov_login_await(&r->store, (uint64_t)MAX(0, until_ms - renew_now_ms(r)) + 1);
}

static void renew_take_step(struct renewal *r, enum rotation_step step)
{
    switch (step) {
    case ROTATION_ASK:
        renew_ask(r);
        break;
    case ROTATION_WAIT:
        renew_await(r);
        break;
    case ROTATION_SHARE:
        renew_respond(r);
        break;
    case ROTATION_REPLAYED:
        if (r->request.is_device_code) { /* Polls may overlap, which is no sign of theft. */
            renew_refuse(r->visit, "The device_code has already been used.");
            break;
        }
        metric_inc(METRIC_login_replays_total);
        renew_end(r, LOGIN_END_REPLAYED, "its code or refresh token was used twice");
        break;
    case ROTATION_DENIED:
        visit_refuse(r->visit, 400, "access_denied", "The login was denied.");
        break;
    case ROTATION_OVER:
        renew_refuse(r->visit, "This login has ended. Log in again.");
        break;
    }
}

static void renew_on_read(struct gov_login *store)
{
    struct renewal *r = renew_of(store);
    struct visit *v = r->visit;
    const struct oauth_sealer sealer = renew_sealer(v);
    enum rotation_step step = ROTATION_OVER;

    if (store->status != Q_ENOTFOUND && !renew_is_stored(r)) {
        return;
    }
    if (store->status == 0) {
        step = rotation_decide(r->login, oauth_cfg(v), r->request.generation, v->sealer.now_ms,
                               renew_now_ms(r));
    }
    if ((step == ROTATION_ASK || step == ROTATION_SHARE) &&
        oauth_open(&sealer, grant_purpose(v, r->login->id), r->login->grant, r->grant, GRANT_N_,
                   &v->arena) != 0) {
        renew_postpone(r, "This node lacks the master key of the login. Try again.");
        return;
    }
    renew_take_step(r, step);
}

static void renew_read(struct renewal *r)
{
    struct visit *v = r->visit;

    if (v->exchange == NULL || renew_now_ms(r) > v->sealer.now_ms + RENEW_WAIT_MS) {
        renew_postpone(r, "Another request is refreshing this login. Try again.");
        return;
    }
    r->store.cb = renew_on_read;
    gov_login_read(v->worker->gov, &r->store, &v->arena);
}

void renew(struct visit *v, const struct renew_request *q)
{
    struct renewal *r = arena_zalloc(&v->arena, sizeof *r);

    r->visit = v;
    r->request = *q;
    r->store.change =
        (struct login_change){.record = {.person = q->person, .id = q->login}, .code = SLICE("")};
    r->login = &r->store.change.record;
    renew_read(r);
}
