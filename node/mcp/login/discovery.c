#include "node/mcp/login/discovery.h"

#include "base/check.h"
#include "base/text/percent.h"
#include "node/llm/credentials/cred.h"

#define RESOURCE_METADATA "/.well-known/oauth-protected-resource"
#define ISSUER_METADATA   "/.well-known/oauth-authorization-server"
#define OPENID_METADATA   "/.well-known/openid-configuration"
#define OFFLINE_ACCESS    "offline_access"
#define TEXT_BYTES_MAX    65536

static struct mcp_discovery *discovery_of(struct post *p)
{
    return CONTAINER_OF(p->owner, struct mcp_discovery, work);
}

static const struct spec_mcp_server *discovery_spec(const struct mcp_discovery *d)
{
    return &d->work.server->spec;
}

static void discovery_finish(struct mcp_discovery *d, int status)
{
    d->status = status;
    d->done(d);
}

static void discovery_add_url(struct mcp_discovery *d, struct slice head, const char *middle,
                              struct slice tail)
{
    d->urls[d->n_urls++] = slice_str(
        arena_printf(&d->work.arena, "%.*s%s%.*s", SLICE_FMT(head), middle, SLICE_FMT(tail)));
}

/* Returns false if all URLs have been tried. */
static bool discovery_try_next(struct mcp_discovery *d, void (*done)(struct post *p))
{
    if (d->n_tried == d->n_urls) {
        return false;
    }
    mcp_work_send(&d->work, mcp_work_post(&d->work, "GET", d->urls[d->n_tried++], done));
    return true;
}

/* Frees @p. Returns Q_ENOTFOUND if another URL may have the document. */
static int discovery_take(struct post *p, const char *whose, struct slice *ret)
{
    struct mcp_discovery *d = discovery_of(p);
    int rv = p->status == 200 ? 0 : Q_ENOTFOUND;

    if (p->status == 0 || p->status == 429 || p->status >= 500) {
        errmsg_set(&d->err, "%s did not respond (%s)", whose,
                   p->status == 0 ? p->why : arena_printf(&p->arena, "status %d", p->status));
        rv = Q_EREFUSED;
    }
    *ret = arena_slice(&d->work.arena, buf_slice(&p->answer));
    post_free(p);
    return rv;
}

static bool scope_has(struct slice scope, struct slice word)
{
    while (scope.n > 0) {
        if (slice_eq(scan_word(&scope), word)) {
            return true;
        }
    }
    return false;
}

/* --- registration --- */

static void discovery_on_registered(struct post *p)
{
    struct mcp_discovery *d = discovery_of(p);
    const int status = p->status;
    struct slice json;
    const int rv = discovery_take(p, "its authorization server", &json);

    discovery_finish(d, rv == Q_EREFUSED ? rv
                                         : mcp_oauth_read_client(status, json, &d->work.arena,
                                                                 &d->client, &d->err));
}

static void discovery_register(struct mcp_discovery *d)
{
    const struct mcp_issuer *i = &d->issuer;
    struct post *p = mcp_work_post(&d->work, "POST", i->register_url, discovery_on_registered);
    struct buf body;
    struct jsonw w;

    buf_init(&body, TEXT_BYTES_MAX);
    jsonw_init(&w, &body);
    jsonw_obj(&w);
    jsonw_kstr(&w, "client_name", "Quorate");
    jsonw_kstr(&w, "application_type", "web");
    jsonw_key(&w, "redirect_uris");
    jsonw_arr(&w);
    jsonw_slice(&w, d->redirect);
    jsonw_arr_end(&w);
    jsonw_key(&w, "response_types");
    jsonw_raw(&w, SLICE("[\"code\"]"));
    jsonw_key(&w, "grant_types");
    jsonw_raw(&w, i->has_refresh ? SLICE("[\"authorization_code\",\"refresh_token\"]")
                                 : SLICE("[\"authorization_code\"]"));
    /* The secrets of registered clients often expire, which would end the login. */
    jsonw_kstr(&w, "token_endpoint_auth_method",
               i->has_public_clients ? "none"
               : i->secret_in_form   ? "client_secret_post"
                                     : "client_secret_basic");
    if (d->scope.n > 0) {
        jsonw_kslice(&w, "scope", d->scope);
    }
    jsonw_obj_end(&w);
    p->body = arena_slice(&p->arena, buf_slice(&body));
    buf_deinit(&body);
    headers_add_str(&p->headers, "content-type", "application/json");
    mcp_work_send(&d->work, p);
}

/* --- the authorization server --- */

static void discovery_choose_client(struct mcp_discovery *d)
{
    const struct spec_mcp_user_oauth *o = &discovery_spec(d)->user_oauth;
    struct mcp_client *c = &d->client;

    if (o->scope.n > 0) {
        d->scope = o->scope;
    } else if (d->scope.n > 0 && d->issuer.has_offline_access &&
               !scope_has(d->scope, SLICE(OFFLINE_ACCESS))) {
        d->scope = slice_str(arena_join(&d->work.arena, d->scope, SLICE(" " OFFLINE_ACCESS)));
    }
    if (o->resource.n > 0) {
        c->resource = slice_eq(o->resource, SLICE("none")) ? SLICE("") : o->resource;
    }
    c->setup = mcp_oauth_setup(discovery_spec(d), &d->work.arena);
    c->issuer = d->issuer.name;
    c->token_url = d->issuer.token_url;
    c->revoke_url = d->issuer.revoke_url;
    c->id = o->client_id;
    c->is_registered = o->client_id.n == 0;
    c->secret_in_form = d->issuer.secret_in_form;
    if (c->is_registered && d->redirect.n > 0) {
        discovery_register(d);
    } else {
        discovery_finish(d, 0);
    }
}

static void discovery_on_issuer(struct post *p)
{
    struct mcp_discovery *d = discovery_of(p);
    struct slice json;
    int rv = discovery_take(p, "its authorization server", &json);

    rv = rv != 0 ? rv
                 : mcp_oauth_read_issuer(discovery_spec(d), d->expected_issuer, json,
                                         &d->work.arena, &d->issuer, &d->err);
    if (rv == 0) {
        discovery_choose_client(d);
    } else if (rv != Q_ENOTFOUND) {
        discovery_finish(d, rv);
    } else if (!discovery_try_next(d, discovery_on_issuer)) {
        errmsg_set(&d->err, "no OAuth metadata was found at %.*s; check user_oauth.issuer",
                   SLICE_FMT(d->expected_issuer));
        discovery_finish(d, rv);
    }
}

static void discovery_find_issuer(struct mcp_discovery *d, struct slice named)
{
    const struct slice configured = discovery_spec(d)->user_oauth.issuer;
    struct slice origin, path;

    d->expected_issuer = configured.n > 0 ? configured : named;
    origin = mcp_oauth_origin(d->expected_issuer, &path);
    d->n_urls = d->n_tried = 0;
    discovery_add_url(d, origin, ISSUER_METADATA, path);
    discovery_add_url(d, origin, OPENID_METADATA, path);
    if (path.n > 0) {
        discovery_add_url(d, slice_of(origin.p, origin.n + path.n), OPENID_METADATA, SLICE(""));
    }
    (void)discovery_try_next(d, discovery_on_issuer);
}

/* --- the MCP server --- */

static void discovery_on_resource(struct post *p)
{
    struct mcp_discovery *d = discovery_of(p);
    const struct spec_mcp_server *spec = discovery_spec(d);
    struct mcp_resource found;
    struct slice json, path;
    int rv = discovery_take(p, "it", &json);

    rv = rv != 0 ? rv : mcp_oauth_read_resource(spec, json, &d->work.arena, &found, &d->err);
    if (rv == 0) {
        d->client.resource = found.resource;
        d->scope = d->scope.n > 0 ? d->scope : found.scope;
        discovery_find_issuer(d, found.issuer);
    } else if (rv != Q_ENOTFOUND) {
        discovery_finish(d, rv);
    } else if (!discovery_try_next(d, discovery_on_resource)) {
        /* In the revision 2025-03-26, a server is its own issuer. */
        d->client.resource = spec->url;
        discovery_find_issuer(d, mcp_oauth_origin(spec->url, &path));
    }
}

static void discovery_on_head(struct post *p, const struct headers *h)
{
    struct mcp_discovery *d = discovery_of(p);

    for (size_t i = 0; i < h->n; i++) {
        const struct slice value = h->v[i].value;
        if (slice_eq(h->v[i].name, SLICE("www-authenticate")) && d->metadata_url.n == 0 &&
            d->scope.n == 0) {
            d->metadata_url = mcp_oauth_challenge(value, "resource_metadata", &d->work.arena);
            d->scope = mcp_oauth_challenge(value, "scope", &d->work.arena);
        }
    }
}

static void discovery_on_challenge(struct post *p)
{
    struct mcp_discovery *d = discovery_of(p);
    struct slice body, path;
    const struct slice origin = mcp_oauth_origin(discovery_spec(d)->url, &path);

    if (discovery_take(p, "it", &body) == Q_EREFUSED) {
        discovery_finish(d, Q_EREFUSED);
        return;
    }
    if (mcp_oauth_url_ok(discovery_spec(d), d->metadata_url)) {
        d->urls[d->n_urls++] = d->metadata_url;
    }
    if (path.n > 0) {
        discovery_add_url(d, origin, RESOURCE_METADATA, path);
    }
    discovery_add_url(d, origin, RESOURCE_METADATA, SLICE(""));
    (void)discovery_try_next(d, discovery_on_resource);
}

void mcp_discovery_start(struct mcp_discovery *d)
{
    const struct spec_mcp_server *spec = discovery_spec(d);
    struct post *p = mcp_work_post(&d->work, "POST", spec->full_url, discovery_on_challenge);

    headers_set(&p->headers, "accept", SLICE("application/json, text/event-stream"));
    headers_add_str(&p->headers, "content-type", "application/json");
    for (size_t i = 0; i < spec->n_headers; i++) {
        const struct slice name = header_name_copy(&p->arena, spec->headers[i].key);
        headers_set(&p->headers, arena_strdup(&p->arena, name), spec->headers[i].value);
    }
    p->body = SLICE("{\"jsonrpc\":\"2.0\",\"id\":1,\"method\":\"tools/list\"}");
    p->on_head = discovery_on_head;
    mcp_work_send(&d->work, p);
}

struct slice mcp_discovery_authorize_url(struct mcp_discovery *d, struct slice state,
                                         struct slice challenge)
{
    const struct spec_mcp_user_oauth *o = &discovery_spec(d)->user_oauth;
    const struct slice base = d->issuer.authorize_url;
    /* OpenID Connect ignores offline_access without it. */
    bool needs_prompt = scope_has(d->scope, SLICE(OFFLINE_ACCESS));
    struct slice url;
    struct buf query;

    buf_init(&query, TEXT_BYTES_MAX);
    percent_add_param(&query, "response_type", SLICE("code"));
    percent_add_param(&query, "client_id", d->client.id);
    percent_add_param(&query, "redirect_uri", d->redirect);
    percent_add_param(&query, "state", state);
    percent_add_param(&query, "code_challenge", challenge);
    percent_add_param(&query, "code_challenge_method", SLICE("S256"));
    if (d->scope.n > 0) {
        percent_add_param(&query, "scope", d->scope);
    }
    if (d->client.resource.n > 0) {
        percent_add_param(&query, "resource", d->client.resource);
    }
    for (size_t i = 0; i < o->n_params; i++) {
        percent_add_param(&query, arena_strdup(&d->work.arena, o->params[i].key),
                          o->params[i].value);
        needs_prompt = needs_prompt && !slice_eq(o->params[i].key, SLICE("prompt"));
    }
    if (needs_prompt) {
        percent_add_param(&query, "prompt", SLICE("consent"));
    }
    url = slice_str(arena_printf(&d->work.arena, "%.*s%c%.*s", SLICE_FMT(base),
                                 slice_find(base, '?') < base.n ? '&' : '?',
                                 SLICE_FMT(buf_slice(&query))));
    buf_deinit(&query);
    return url;
}
