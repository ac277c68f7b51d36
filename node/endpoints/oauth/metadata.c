/* How clients find the issuer and introduce themselves: its metadata (RFC 8414), that of the
 * resources (RFC 9728), and registration (RFC 7591). Nothing here is stored. */
#include "base/check.h"
#include "base/json.h"
#include "node/auth/oauth/access.h"
#include "node/auth/oauth/client.h"
#include "node/endpoints/oauth/oauth_i.h"

#define METADATA_BYTES 32768
#define GRANT_TYPES \
    "[\"authorization_code\",\"refresh_token\",\"urn:ietf:params:oauth:grant-type:device_code\"]"

bool oauth_accepts(const struct req_worker *w, const struct exchange_request *q)
{
    (void)q;
    return oidc_login(w->oidc) != NULL;
}

bool oauth_read_audience(const struct visit *v, struct slice *ret)
{
    const struct slice resource = visit_param(v, "resource");
    const struct slice origin = slice_str(v->worker->public_url);

    *ret = SLICE("");
    if (resource.n < origin.n || !slice_ieq(slice_of(resource.p, origin.n), origin)) {
        return resource.n == 0;
    }
    *ret = slice_of(resource.p + origin.n, resource.n - origin.n);
    ret->n -= slice_ends(*ret, SLICE("/"));
    return ret->n == 0 || access_is_audience(*ret);
}

static void metadata_begin(struct jsonw *w, struct buf *out)
{
    buf_init(out, METADATA_BYTES);
    jsonw_init(w, out);
    jsonw_obj(w);
}

static void metadata_raw(struct jsonw *w, const char *key, const char *json)
{
    jsonw_key(w, key);
    jsonw_raw(w, slice_str(json));
}

static void metadata_of_server(struct visit *v)
{
    static const char *const urls[][2] = {{"issuer", ""},
                                          {"authorization_endpoint", "/oauth/authorize"},
                                          {"token_endpoint", "/oauth/token"},
                                          {"device_authorization_endpoint", "/oauth/device/code"},
                                          {"registration_endpoint", "/oauth/register"},
                                          {"revocation_endpoint", "/oauth/revoke"}};
    struct jsonw w;
    struct buf out;

    metadata_begin(&w, &out);
    for (size_t i = 0; i < ARRAY_LEN(urls); i++) {
        jsonw_kstr(&w, urls[i][0],
                   arena_printf(&v->arena, "%s%s", v->worker->public_url, urls[i][1]));
    }
    metadata_raw(&w, "grant_types_supported", GRANT_TYPES);
    metadata_raw(&w, "response_types_supported", "[\"code\"]");
    metadata_raw(&w, "response_modes_supported", "[\"query\"]");
    metadata_raw(&w, "code_challenge_methods_supported", "[\"S256\"]");
    metadata_raw(&w, "token_endpoint_auth_methods_supported", "[\"none\"]");
    metadata_raw(&w, "revocation_endpoint_auth_methods_supported", "[\"none\"]");
    jsonw_kbool(&w, "authorization_response_iss_parameter_supported", true);
    jsonw_obj_end(&w);
    visit_reply_json(v, 200, &out);
}

OAUTH_HANDLER(oauth_server, metadata_of_server);

/* It does not tell which MCP servers exist. */
static void metadata_of_resource(struct visit *v)
{
    const size_t skip = strlen("/.well-known/oauth-protected-resource");
    const struct slice path = slice_of(v->path.p + skip, v->path.n - skip);
    struct jsonw w;
    struct buf out;

    if (path.n > 0 && !access_is_audience(path)) {
        visit_refuse(v, 404, "invalid_target", OAUTH_BAD_RESOURCE);
        return;
    }
    metadata_begin(&w, &out);
    jsonw_kstr(&w, "resource", arena_join(&v->arena, slice_str(v->worker->public_url), path));
    jsonw_key(&w, "authorization_servers");
    jsonw_arr(&w);
    jsonw_str(&w, v->worker->public_url);
    jsonw_arr_end(&w);
    metadata_raw(&w, "bearer_methods_supported", "[\"header\"]");
    jsonw_kstr(&w, "resource_name", "Quorate");
    jsonw_obj_end(&w);
    visit_reply_json(v, 200, &out);
}

OAUTH_HANDLER(oauth_resource, metadata_of_resource);

/* Every client is public, whatever it has asked for, and the response says so. */
static void metadata_register(struct visit *v)
{
    struct oauth_client client;
    struct errmsg err;
    struct jsonw w;
    struct buf out;
    const char *error = oauth_client_read(buf_slice(&v->body), &oauth_cfg(v)->redirect_uris,
                                          &client, &v->arena, &err);

    if (error != NULL) {
        visit_refuse(v, 400, error, err.text);
        return;
    }
    metadata_begin(&w, &out);
    jsonw_kslice(&w, "client_id", oauth_client_id(&v->sealer, &client, &v->arena));
    jsonw_ki64(&w, "client_id_issued_at", v->sealer.now_ms / 1000);
    jsonw_kslice(&w, "client_name", client.name);
    jsonw_key(&w, "redirect_uris");
    jsonw_arr(&w);
    for (size_t i = 0; i < OAUTH_CLIENT_URIS && client.uris[i].n > 0; i++) {
        jsonw_slice(&w, client.uris[i]);
    }
    jsonw_arr_end(&w);
    metadata_raw(&w, "grant_types", GRANT_TYPES);
    metadata_raw(&w, "response_types", "[\"code\"]");
    jsonw_kstr(&w, "token_endpoint_auth_method", "none");
    jsonw_obj_end(&w);
    visit_reply_json(v, 201, &out);
}

OAUTH_HANDLER(oauth_register, metadata_register);
