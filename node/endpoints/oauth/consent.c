/* The consent page. Its form carries the sealed flow, and is accepted only from the browser that
 * it was sent to. The answer is the first thing that a login stores. */
#include "base/check.h"
#include "node/auth/oauth/client.h"
#include "node/auth/oauth/user_code.h"
#include "node/endpoints/oauth/oauth_i.h"
#include "node/endpoints/oauth/page.h"
#include "node/gov/logins.h"
#include "node/gov/view/people/view_logins.h"

#define CONSENT_PURPOSE      "consent"
#define CONSENT_GROUPS_BYTES 16384
#define CONSENT_ID_CHARS     22

struct consent {
    struct visit *visit;
    struct flow flow;
    struct slice ticket;          /* The sealed flow. */
    const struct view_key **keys; /* One for each of the person's teams. */
    size_t n_keys;
    struct gov_login store;
};

static bool consent_is_for_device(const struct consent *c)
{
    return c->flow.f[FLOW_REDIRECT].n == 0;
}

static void consent_fail(struct consent *c, int status, const char *why)
{
    page_message(c->visit, status, "The login failed", why);
}

/* --- the page --- */

static void consent_describe_client(const struct consent *c, struct buf *page)
{
    const struct slice *f = c->flow.f, audience = f[FLOW_AUDIENCE];
    const size_t skip = strlen("/mcp/");

    page_add(page, "<p><b><bdi>%s</bdi></b> asks to use ", f[FLOW_CLIENT_NAME]);
    if (audience.n > skip) {
        page_add(page, "the MCP server <b>%s</b>", slice_of(audience.p + skip, audience.n - skip));
    } else {
        page_add(page, audience.n > 0 ? "your MCP tools" : "your models and tools");
    }
    page_add(
        page,
        " as <b>%s</b>, at your team's expense.</p><p class=\"note\">The application chose its "
        "own name. It is at %s%s. Allow this only if you have just started this login.</p>",
        f[FLOW_PERSON], f[FLOW_REDIRECT],
        oauth_uri_is_loopback(f[FLOW_REDIRECT]) ? SLICE(", on this computer") : SLICE(""));
}

static void consent_describe_device(const struct consent *c, struct buf *page)
{
    page_add(
        page,
        "<p>The terminal that shows this code will use your models and tools as <b>%s</b>, at "
        "your team's expense.</p><label>Code<input name=\"user_code\" value=\"%s\" required "
        "autocomplete=\"off\" spellcheck=\"false\"></label><p class=\"note\">Allow this only if "
        "your own terminal shows the same code. Deny it if someone has sent you this link or "
        "code.</p>",
        c->flow.f[FLOW_PERSON], c->flow.f[FLOW_USER_CODE]);
}

static void consent_offer_teams(const struct consent *c, struct buf *page)
{
    page_add(page, "<label>Team<select name=\"team\">");
    for (size_t i = 0; i < c->n_keys; i++) {
        const struct slice team = c->keys[i]->spec.team;
        page_add(page, "<option value=\"%s\"%s>%s</option>", team,
                 slice_eq(team, visit_param(c->visit, "team")) ? SLICE(" selected") : SLICE(""),
                 team.n > 0 ? team : SLICE("No team"));
    }
    page_add(page, "</select></label>");
}

/* @error is NULL unless the form has to be corrected. */
static void consent_show(struct consent *c, int status, const char *error)
{
    struct buf page;

    page_open(&page, "Allow access?");
    if (error != NULL) {
        page_add(&page, "<p class=\"error\" role=\"alert\">%s</p>", slice_str(error));
    }
    page_add(&page,
             "<form method=\"post\" action=\"/oauth/consent\">"
             "<input type=\"hidden\" name=\"ticket\" value=\"%s\">",
             c->ticket);
    if (consent_is_for_device(c)) {
        consent_describe_device(c, &page);
    } else {
        consent_describe_client(c, &page);
    }
    consent_offer_teams(c, &page);
    page_add(&page,
             "<button name=\"answer\" value=\"allow\">Allow</button>"
             "<button name=\"answer\" value=\"deny\" class=\"secondary\">Deny</button></form>");
    page_send(c->visit, status, &page, c->flow.f[FLOW_REDIRECT]);
}

/* Returns false, after responding, if none of @groups leads to a key. */
static bool consent_find_keys(struct consent *c, const struct view_groups *groups, const char *hint)
{
    struct visit *v = c->visit;

    c->n_keys = view_login_keys(v->view, groups, v->sealer.now_ms, &v->arena, &c->keys);
    if (c->n_keys > 0) {
        return true;
    }
    consent_fail(c, 403,
                 arena_printf(&v->arena,
                              "%.*s has no access to this gateway. None of your groups is the "
                              "oidc_group of a key%s.",
                              SLICE_FMT(c->flow.f[FLOW_PERSON]), hint));
    return false;
}

void consent_ask(struct visit *v, struct flow *flow, const struct provider_check *who)
{
    struct consent c = {.visit = v, .flow = *flow};
    struct slice *f = c.flow.f;
    struct buf groups;

    f[FLOW_PERSON] = who->person;
    if (!consent_find_keys(&c, &who->groups, oidc_groups_hint(&who->user))) {
        return;
    }
    f[FLOW_PERSON] = provider_user(who, c.keys, c.n_keys);
    buf_init(&groups, CONSENT_GROUPS_BYTES);
    for (size_t i = 0; i < c.n_keys; i++) {
        buf_printf(&groups, "%.*s\n", SLICE_FMT(c.keys[i]->spec.oidc_group));
    }
    f[FLOW_GROUPS] = buf_slice(&groups);
    f[FLOW_LOGIN] = slice_of(oauth_random(&v->arena).p, CONSENT_ID_CHARS);
    f[FLOW_SUBJECT] = who->subject;
    f[FLOW_REFRESH_TOKEN] = who->refresh_token;
    f[FLOW_CONFIRMED_MS] = slice_str(arena_u64(&v->arena, (uint64_t)v->sealer.now_ms));
    c.ticket = groups.full ? SLICE("")
                           : oauth_seal(&v->sealer, CONSENT_PURPOSE,
                                        v->sealer.now_ms + LOGIN_FLOW_MS, f, FLOW_N_, &v->arena);
    buf_deinit(&groups);
    if (c.ticket.n == 0) {
        consent_fail(&c, 500, "Your groups or the identity provider's tokens are too large.");
    } else {
        consent_show(&c, 200, NULL);
    }
}

/* --- the answer --- */

static void consent_on_stored(struct gov_login *store)
{
    struct consent *c = CONTAINER_OF(store, struct consent, store);

    if (store->status == Q_ECONFLICT || store->status == Q_EEXIST) {
        consent_fail(c, 409, "This login has already been answered. Return to your application.");
    } else if (store->status == Q_EPERM) {
        consent_fail(c, 403, "The identity provider has deactivated your account.");
    } else if (store->status == Q_EQUOTA) {
        consent_fail(c, 429, "You have started too many logins. Try again in a few minutes.");
    } else if (store->status == Q_EVERSION) {
        consent_fail(c, 503, "Logins are possible once the gateway's upgrade has finished.");
    } else if (store->status != 0) {
        consent_show(c, 503, "The gateway could not store your answer. Try again.");
    } else if (!consent_is_for_device(c)) {
        flow_return(c->visit, &c->flow, "code", token_seal_code(c->visit, &c->flow));
    } else if (store->change.record.stage == LOGIN_DENIED) {
        page_message(c->visit, 200, "Access denied", "The terminal was not given access.");
    } else {
        page_message(c->visit, 200, "You are logged in",
                     "Return to your terminal. You can close this page.");
    }
}

/* @key is NULL for a denial. The record outlasts the ticket, which therefore works only once. */
static void consent_store(struct consent *c, const struct view_key *key, struct slice user_code)
{
    const struct slice *f = c->flow.f;
    struct login_record *l = &c->store.change.record;

    c->store = (struct gov_login){.cb = consent_on_stored, .change.code = user_code};
    *l = (struct login_record){.person = f[FLOW_PERSON],
                               .id = f[FLOW_LOGIN],
                               .stage = key != NULL ? LOGIN_APPROVED : LOGIN_DENIED,
                               .until_ms = c->visit->sealer.now_ms + LOGIN_FLOW_MS,
                               .client = f[FLOW_CLIENT_NAME],
                               .team = key != NULL ? key->spec.team : SLICE(""),
                               .grant = SLICE("")};
    (void)scan_i64(f[FLOW_CONFIRMED_MS], 0, INT64_MAX, &l->issued_ms[0]);
    if (key != NULL) {
        const struct slice grant[GRANT_N_] = {f[FLOW_REFRESH_TOKEN], f[FLOW_SUBJECT],
                                              f[FLOW_PERSON], key->id, key->spec.oidc_group};
        l->grant = renew_seal_grant(c->visit, l->id, grant);
        if (l->grant.n == 0) {
            consent_fail(c, 500, "The identity provider's refresh token is too large.");
            return;
        }
    }
    visit_write_login(c->visit, &c->store);
}

static struct view_groups consent_read_groups(struct slice text, struct arena *a)
{
    struct slice *groups = arena_alloc(a, (text.n + 1) * sizeof *groups);
    size_t n = 0;

    while (text.n > 0 && scan_token(&text, '\n', CONSENT_GROUPS_BYTES, &groups[n]) == 0) {
        n++;
    }
    return (struct view_groups){.groups = groups, .n = n};
}

static void consent_answer(struct visit *v)
{
    struct consent *c = arena_zalloc(&v->arena, sizeof *c);
    const bool allows = slice_eq(visit_param(v, "answer"), SLICE("allow"));
    const struct view_key *key = NULL;
    struct slice user_code = SLICE("");
    struct view_groups groups;

    c->visit = v;
    c->ticket = visit_param(v, "ticket");
    if (!flow_resume(v, "ticket", CONSENT_PURPOSE, &c->flow)) {
        return;
    }
    groups = consent_read_groups(c->flow.f[FLOW_GROUPS], &v->arena);
    if (!consent_find_keys(c, &groups, "")) {
        return;
    }
    for (size_t i = 0; i < c->n_keys; i++) {
        key = slice_eq(c->keys[i]->spec.team, visit_param(v, "team")) ? c->keys[i] : key;
    }
    if (consent_is_for_device(c)) {
        c->flow.f[FLOW_USER_CODE] = visit_param(v, "user_code");
        user_code = user_code_read(&v->sealer, c->flow.f[FLOW_USER_CODE], &v->arena);
    }
    if (consent_is_for_device(c) && user_code.n == 0) {
        consent_show(c, 400, "This code is wrong, or has expired.");
    } else if (!allows && !consent_is_for_device(c)) {
        flow_return(v, &c->flow, "error", SLICE("access_denied"));
    } else if (allows && key == NULL) {
        consent_show(c, 400, "Choose one of your teams.");
    } else {
        consent_store(c, allows ? key : NULL, user_code);
    }
}

OAUTH_HANDLER(oauth_consent, consent_answer);
