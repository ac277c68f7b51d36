/* A person raises their own budget by one step (node/admin/self/README.md). The proof is an
 * authorization code from a login for this very step. The node redeems it and discards the tokens,
 * so no bearer token ever has the right to approve. */
#include "base/clock.h"
#include "base/jsonw.h"
#include "node/admin/api/api_i.h"
#include "node/admin/api/budgets.h"
#include "node/admin/self/entitlements.h"
#include "node/auth/fresh_login.h"
#include "node/auth/oauth/sealed.h"
#include "node/auth/oidc.h"

#define APPROVAL_PURPOSE  "budget step"
#define APPROVAL_MINUTES  10
#define APPROVAL_MS       (APPROVAL_MINUTES * 60000ll)
#define APPROVAL_REQUIRED (FIELD_REQUIRED | FIELD_FILLED)

enum { APPROVAL_SUBJECT, APPROVAL_BUDGET, APPROVAL_LIMIT, APPROVAL_FIELDS }; /* Of a challenge. */

struct approval { /* In the call's arena. */
    struct call *call;
    struct slice budget, limit, challenge;
    int64_t began_ms;
    struct oidc_redeem redeem;
    struct oidc_wait wait;
    struct slice token;
    unsigned n_fetches;
};

static const struct field approval_begin_rows[] = {
    {"budget", FIELD_TEXT, APPROVAL_REQUIRED, FIELD_AT(approval, budget), NAME_BYTES_MAX},
    {"limit", FIELD_TEXT, APPROVAL_REQUIRED, FIELD_AT(approval, limit), AMOUNT_TEXT_BYTES},
};
static const struct field approval_confirm_rows[] = {
    {"challenge", FIELD_TEXT, APPROVAL_REQUIRED, FIELD_AT(approval, challenge), JWT_BYTES_MAX},
    {"code", FIELD_TEXT, APPROVAL_REQUIRED, FIELD_AT(approval, redeem.code), JWT_BYTES_MAX},
    {"verifier", FIELD_TEXT, APPROVAL_REQUIRED, FIELD_AT(approval, redeem.verifier), 128},
    {"redirect_uri", FIELD_TEXT, APPROVAL_REQUIRED, FIELD_AT(approval, redeem.redirect),
     ISSUER_URL_BYTES},
};
static const struct field_table approval_begin_table = {FIELD_ROWS(approval_begin_rows)},
                                approval_confirm_table = {FIELD_ROWS(approval_confirm_rows)};

static struct oauth_sealer approval_sealer(const struct call *c)
{
    return (struct oauth_sealer){.key = gov_seal_key(c->api->cfg.gov),
                                 .now_ms = clock_expiry_ms(clock_system()),
                                 .clock = clock_system()};
}

/* Worker. On NULL, the error response has been sent. */
static struct approval *approval_read(struct call *c, const struct field_table *t)
{
    struct approval *p = CALL_STATE_NEW(c, approval);

    if (c->self == NULL || c->credential.claims == NULL || !c->credential.claims->is_home ||
        c->credential.claims->subject.n == 0) {
        call_refuse(c, 403, "forbidden",
                    "Approving your own budget needs self-service, and a single sign-on login in "
                    "the dashboard. No key or admin token is accepted.");
        return NULL;
    }
    p->call = c;
    return self_read_body(c, t, p) ? p : NULL;
}

/* Raft loop. Returns the caller's budget if the step is its next one, so that no challenge can
 * be prepared for a later one. On NULL, the error response has been sent. */
static const struct self_budget *approval_find(struct call *c, i128 *ret_limit)
{
    const struct self_world world = self_world_of(c);
    const struct self_budgets *own = self_budgets_find(&world, c->self);
    const struct approval *p = CALL_STATE(c, approval);
    const struct self_budget *b = own->v;
    struct budget_step step;

    while (b < own->v + own->n && !slice_eq(b->name, p->budget)) {
        b++;
    }
    if (b == own->v + own->n) {
        call_error(c, 404, "not_found", "No budget of that name applies to you.");
        return NULL;
    }
    if (amount_parse(p->limit, unit_decimals(b->spec.unit), ret_limit) != 0) {
        call_error(c, 400, "invalid_request", "limit: expected the budget's next_limit.");
        return NULL;
    }
    step = budgets_own_step(c, b);
    if (step.refusal != NULL || step.limit != *ret_limit) {
        call_error(c, 409, "conflict", "%s",
                   step.refusal != NULL
                       ? step.refusal
                       : "This step was already approved, or the limit has changed.");
        return NULL;
    }
    return b;
}

/* --- before the login --- */

static void approval_run_begin(struct call *c)
{
    const struct approval *p = CALL_STATE(c, approval);
    const struct slice fields[APPROVAL_FIELDS] = {c->credential.claims->subject, p->budget,
                                                  p->limit};
    const struct oauth_sealer by = approval_sealer(c);
    struct slice challenge;
    struct jsonw w;
    i128 limit;

    if (approval_find(c, &limit) == NULL) {
        return;
    }
    challenge = oauth_seal(&by, APPROVAL_PURPOSE, by.now_ms + APPROVAL_MS, fields, APPROVAL_FIELDS,
                           &c->arena);
    jsonw_init_obj(&w, &c->out);
    jsonw_kslice(&w, "challenge", challenge);
    jsonw_kslice(&w, "nonce", oauth_pkce_challenge(challenge, &c->arena));
    jsonw_obj_end(&w);
    call_answer(c, 200);
}

void self_approval_begin(struct call *c)
{
    if (approval_read(c, &approval_begin_table) != NULL) {
        call_to_raft(c, approval_run_begin, true);
    }
}

/* --- after the login --- */

static void approval_on_applied(struct submit *s)
{
    self_request_respond(CONTAINER_OF(s, struct call, submit), 200, NULL);
}

static void approval_run_confirm(struct call *c)
{
    struct cmd cmd = {.type = CMD_BUDGET_REQUEST};
    const struct self_budget *b;
    i128 limit;

    if (auth_has_ended(c)) {
        call_error(c, 401, "token_expired", "This session has ended. Log in again.");
        return;
    }
    b = approval_find(c, &limit);
    if (b == NULL) {
        return;
    }
    c->within = arena_slice(&c->arena, b->team);
    cmd.budget_request = (struct cmd_budget_request){.what = CMD_BUDGET_STEP,
                                                     .budget = b->parent,
                                                     .value = b->value,
                                                     .amount = limit,
                                                     .reason = SLICE("")};
    if (call_submit(c, &cmd, approval_on_applied) != 0) {
        call_too_large(c);
    }
}

/* A 401 would end the dashboard's session, which is still valid. */
static void approval_refuse(struct call *c, const char *why)
{
    call_refuse(c, 403, "forbidden", "This login cannot approve the step: %s.", why);
}

static void approval_refuse_for_issuer(struct call *c, const char *why)
{
    call_refuse(c, 503, "issuer_unavailable", "The login cannot be checked: %s.", why);
}

static void approval_verify(struct oidc_wait *w)
{
    struct approval *p = CONTAINER_OF(w, struct approval, wait);
    struct call *c = p->call;
    struct errmsg err = {{0}};
    struct oidc_user who;
    const int rv = oidc_user(c->api->cfg.oidc, p->token, OIDC_LOGIN, &c->arena, &who, &err);
    const char *refusal;

    w->cb = approval_verify;
    if (rv == Q_EAGAIN && p->n_fetches++ < OIDC_FETCHES_MAX && oidc_fetch(&who, w)) {
        return;
    }
    if (rv != 0) {
        refusal = err.text;
    } else if (!who.claims.is_home ||
               !slice_eq(who.claims.subject, c->credential.claims->subject)) {
        refusal = "it is another person's";
    } else {
        refusal = fresh_login_refusal(p->token, oauth_pkce_challenge(p->challenge, &c->arena),
                                      p->began_ms, clock_expiry_ms(clock_system()), &c->arena);
    }
    if (refusal != NULL) {
        approval_refuse(c, refusal);
    } else {
        call_to_raft(c, approval_run_confirm, true);
    }
}

static void approval_on_redeemed(struct oidc_redeem *r, const struct oidc_grant *grant)
{
    struct approval *p = CONTAINER_OF(r, struct approval, redeem);

    if (grant != NULL) {
        p->token = arena_slice(&p->call->arena, grant->token);
        approval_verify(&p->wait);
    } else if (r->is_unavailable) {
        approval_refuse_for_issuer(p->call, r->err.text);
    } else {
        approval_refuse(p->call, r->err.text);
    }
}

void self_approval_confirm(struct call *c)
{
    const struct oauth_sealer by = approval_sealer(c);
    struct approval *p = approval_read(c, &approval_confirm_table);
    struct slice fields[APPROVAL_FIELDS];
    int64_t expires_ms;

    if (p == NULL) {
        return;
    }
    if (oauth_open_until(&by, APPROVAL_PURPOSE, p->challenge, fields, APPROVAL_FIELDS, &expires_ms,
                         &c->arena) != 0 ||
        !slice_eq(fields[APPROVAL_SUBJECT], c->credential.claims->subject)) {
        call_refuse(c, 403, "forbidden",
                    "You did not begin this approval within the last %d minutes. Try again.",
                    APPROVAL_MINUTES);
        return;
    }
    p->budget = fields[APPROVAL_BUDGET];
    p->limit = fields[APPROVAL_LIMIT];
    p->began_ms = expires_ms - APPROVAL_MS;
    p->redeem.cb = approval_on_redeemed;
    /* Discovery has succeeded, because the same issuer has signed the session's token. */
    if (oidc_redeem(c->api->cfg.oidc, &p->redeem) != 0) {
        approval_refuse_for_issuer(c, p->redeem.err.text);
    }
}
