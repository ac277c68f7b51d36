/* A browser's way to the identity provider and back. The flow travels sealed in the `state`
 * parameter, and a cookie ties it to the browser that began it.
 *
 *   /oauth/authorize or /oauth/device -> identity provider -> /oauth/callback -> consent.c */
#include "base/check.h"
#include "base/text/percent.h"
#include "node/auth/oauth/client.h"
#include "node/endpoints/oauth/oauth_i.h"
#include "node/endpoints/oauth/page.h"
#include "node/llm/credentials/cred.h"
#include "raft/state/login/logins.h"

#define FLOW_PURPOSE     "state"
#define FLOW_COOKIE      "quorate-returned"
#define FLOW_STATE_BYTES 1024
#define FLOW_CODE_BYTES  32
#define PKCE_HASH_CHARS  43
/* Anyone can make a worker wait for the identity provider, so this bounds how many do. */
#define FLOW_CALLBACKS_MAX 32
#define FLOW_BUSY          "Too many people are logging in. Reload this page in a moment."

struct flow_step {
    struct flow flow;
    struct provider_check check;
};

struct flow flow_new(void)
{
    struct flow flow;

    for (size_t i = 0; i < FLOW_N_; i++) {
        flow.f[i] = SLICE("");
    }
    return flow;
}

struct slice flow_url(struct visit *v, struct slice url, struct buf *query)
{
    const char *text =
        arena_printf(&v->arena, "%.*s%c%.*s", SLICE_FMT(url),
                     slice_find(url, '?') < url.n ? '&' : '?', (int)query->n, query->p);

    buf_deinit(query);
    return slice_str(text);
}

static struct slice flow_callback_url(struct visit *v)
{
    return slice_str(arena_printf(&v->arena, "%s/oauth/callback", v->worker->public_url));
}

static void flow_fail(struct visit *v, int status, const char *why)
{
    page_message(v, status, "The login failed", why);
}

bool flow_resume(struct visit *v, const char *param, const char *purpose, struct flow *ret)
{
    if (oauth_open(&v->sealer, purpose, visit_param(v, param), ret->f, FLOW_N_, &v->arena) != 0) {
        flow_fail(v, 400, "This login has expired. Start it again from your application.");
        return false;
    }
    if (!visit_is_from(v, ret->f[FLOW_BROWSER])) {
        flow_fail(v, 403,
                  "This login was started in another browser, or cookies are blocked. Start it "
                  "again from your application.");
        return false;
    }
    return true;
}

static void flow_return_with(struct visit *v, const struct flow *flow, struct buf *query)
{
    if (flow->f[FLOW_STATE].n > 0) {
        percent_add_param(query, "state", flow->f[FLOW_STATE]);
    }
    percent_add_param(query, "iss", slice_str(v->worker->public_url));
    visit_redirect(v, flow_url(v, flow->f[FLOW_REDIRECT], query));
}

void flow_return(struct visit *v, const struct flow *flow, const char *name, struct slice value)
{
    struct buf query;

    buf_init(&query, FLOW_QUERY_BYTES);
    percent_add_param(&query, name, value);
    flow_return_with(v, flow, &query);
}

static void flow_reject(struct visit *v, const struct flow *flow, const char *error,
                        const char *description)
{
    struct buf query;

    buf_init(&query, FLOW_QUERY_BYTES);
    percent_add_param(&query, "error", slice_str(error));
    percent_add_param(&query, "error_description", slice_str(description));
    flow_return_with(v, flow, &query);
}

/* --- to the identity provider --- */

static void flow_leave(struct oidc_wait *wait)
{
    struct flow_step *s = CONTAINER_OF(wait, struct flow_step, check.wait);
    struct visit *v = s->check.visit;
    const struct oidc *o = v->worker->oidc;
    const char *scope = oauth_cfg(v)->scope != NULL ? oauth_cfg(v)->scope : oidc_cfg(o)->scope;
    struct buf query;

    v->worker->n_callbacks--;
    if (oidc_authorize_url(o)[0] == 0) {
        flow_fail(v, 503,
                  arena_printf(&v->arena, "The identity provider is unavailable: %s.",
                               oidc_last_error(o)));
        return;
    }
    s->flow.f[FLOW_BROWSER] = visit_browser(v);
    s->flow.f[FLOW_VERIFIER] = oauth_random(&v->arena);
    buf_init(&query, FLOW_QUERY_BYTES);
    percent_add_param(&query, "response_type", SLICE("code"));
    percent_add_param(&query, "client_id", slice_str(oidc_cfg(o)->client_id));
    percent_add_param(&query, "redirect_uri", flow_callback_url(v));
    percent_add_param(&query, "scope", slice_str(scope));
    percent_add_param(&query, "code_challenge_method", SLICE("S256"));
    percent_add_param(&query, "code_challenge",
                      oauth_pkce_challenge(s->flow.f[FLOW_VERIFIER], &v->arena));
    percent_add_param(&query, "state",
                      oauth_seal(&v->sealer, FLOW_PURPOSE, v->sealer.now_ms + LOGIN_FLOW_MS,
                                 s->flow.f, FLOW_N_, &v->arena));
    visit_redirect(v, flow_url(v, slice_str(oidc_authorize_url(o)), &query));
}

void flow_begin(struct visit *v, const struct flow *flow)
{
    struct flow_step *s = arena_zalloc(&v->arena, sizeof *s);

    if (oidc_authorize_url(v->worker->oidc)[0] == 0 &&
        v->worker->n_callbacks >= FLOW_CALLBACKS_MAX) {
        flow_fail(v, 503, FLOW_BUSY);
        return;
    }
    v->worker->n_callbacks++;
    s->flow = *flow;
    s->check.visit = v;
    s->check.wait.cb = flow_leave;
    oidc_discover(v->worker->oidc, &s->check.wait);
}

/* An error goes to the redirect URI only once that is known to be the client's. */
static void flow_authorize(struct visit *v)
{
    struct flow flow = flow_new();
    struct oauth_client client;

    flow.f[FLOW_REDIRECT] = visit_param(v, "redirect_uri");
    flow.f[FLOW_STATE] = visit_param(v, "state");
    flow.f[FLOW_CHALLENGE] = visit_param(v, "code_challenge");
    if (!oauth_client_find(&v->sealer, visit_param(v, "client_id"), &client, &v->arena)) {
        flow_fail(v, 400, "The application is not registered with this gateway.");
    } else if (!oauth_client_redirects_to(&client, &oauth_cfg(v)->redirect_uris,
                                          flow.f[FLOW_REDIRECT])) {
        flow_fail(v, 400, "The application has not registered this redirect_uri.");
    } else if (flow.f[FLOW_STATE].n > FLOW_STATE_BYTES) {
        flow_fail(v, 400, "The application's state parameter is longer than 1024 bytes.");
    } else if (!slice_eq(visit_param(v, "response_type"), SLICE("code"))) {
        flow_reject(v, &flow, "unsupported_response_type", "Expected response_type=code.");
    } else if (flow.f[FLOW_CHALLENGE].n != PKCE_HASH_CHARS ||
               !slice_eq(visit_param(v, "code_challenge_method"), SLICE("S256"))) {
        flow_reject(v, &flow, "invalid_request", "Expected a code_challenge with the method S256.");
    } else if (!oauth_read_audience(v, &flow.f[FLOW_AUDIENCE])) {
        flow_reject(v, &flow, "invalid_target", OAUTH_BAD_RESOURCE);
    } else {
        flow.f[FLOW_CLIENT] = oauth_pkce_challenge(visit_param(v, "client_id"), &v->arena);
        flow.f[FLOW_CLIENT_NAME] = client.name;
        flow_begin(v, &flow);
    }
}

OAUTH_HANDLER(oauth_authorize, flow_authorize);

/* The code is asked for after the login, so that no stranger can try codes. */
static void flow_device(struct visit *v)
{
    const struct slice code = visit_param(v, "user_code");
    struct flow flow = flow_new();

    flow.f[FLOW_USER_CODE] = code.n <= FLOW_CODE_BYTES ? code : SLICE("");
    flow_begin(v, &flow);
}

OAUTH_HANDLER(oauth_device, flow_device);

/* --- back from it --- */

static void flow_on_person(struct provider_check *c)
{
    struct flow_step *s = CONTAINER_OF(c, struct flow_step, check);
    struct visit *v = c->visit;

    v->worker->n_callbacks--;
    if (c->verdict != PROVIDER_CONFIRMED) {
        flow_fail(v, c->verdict == PROVIDER_REFUSED ? 400 : 503,
                  arena_printf(&v->arena, "You could not be identified: %s.", c->why));
    } else if (s->flow.f[FLOW_TARGET].n > 0) {
        identify_finish(v, &s->flow, c->person);
    } else {
        consent_ask(v, &s->flow, c);
    }
}

/* The identity provider ends a login whose code is redeemed twice. A cookie therefore notes the
 * last return, and reloading the page, or going back to it, fetches a new code. */
static void flow_callback(struct visit *v)
{
    struct flow_step *s = arena_zalloc(&v->arena, sizeof *s);
    const struct slice mark = oauth_pkce_challenge(visit_param(v, "state"), &v->arena);
    const struct slice error = visit_param(v, "error");

    if (!flow_resume(v, "state", FLOW_PURPOSE, &s->flow)) {
        return;
    }
    s->check = (struct provider_check){.visit = v,
                                       .redeem = {.code = visit_param(v, "code"),
                                                  .verifier = s->flow.f[FLOW_VERIFIER],
                                                  .redirect = flow_callback_url(v)},
                                       .done = flow_on_person};
    if (s->check.redeem.code.n == 0) {
        const char *why = arena_printf(&v->arena, "The identity provider refused the login (%.*s).",
                                       (int)(error.n < 64 ? error.n : 64), error.p);
        if (s->flow.f[FLOW_REDIRECT].n > 0) {
            flow_reject(v, &s->flow, "access_denied", why);
        } else {
            flow_fail(v, 403, why);
        }
    } else if (slice_eq(visit_cookie(v, FLOW_COOKIE), mark)) {
        flow_begin(v, &s->flow);
    } else if (v->worker->n_callbacks >= FLOW_CALLBACKS_MAX) {
        flow_fail(v, 503, FLOW_BUSY);
    } else {
        v->worker->n_callbacks++;
        visit_set_cookie(v, FLOW_COOKIE, mark, "/oauth/callback");
        provider_check(&s->check);
    }
}

OAUTH_HANDLER(oauth_callback, flow_callback);
