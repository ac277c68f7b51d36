/* Exchanges a workload's identity token for an access token of OpenAI or Anthropic. The identity
 * token comes from a file, Google's metadata server, Microsoft Entra or AWS STS. */
#include "base/json.h"
#include "base/jsonw.h"
#include "base/text/percent.h"
#include "node/llm/credentials/cred.h"

#define VENDOR_URN "urn:ietf:params:oauth:"

static int vendor_find_file(bool is_anthropic, struct arena *a, struct cred_source *ret,
                            struct errmsg *err)
{
    const char *name =
        is_anthropic ? "ANTHROPIC_IDENTITY_TOKEN_FILE" : "OPENAI_IDENTITY_TOKEN_FILE";

    if (cred_env(name).n == 0) {
        errmsg_set(err, "its identity is a file, but %s is not set on this node", name);
        return Q_ENOTFOUND;
    }
    return cred_file(cred_env(name), a, &ret->text, err);
}

static struct slice vendor_setting(yyjson_doc *doc, const char *name, struct arena *a)
{
    return arena_slice(a, json_slice(yyjson_obj_get(yyjson_doc_get_root(doc), name)));
}

int cred_vendor_find(enum cred_cloud cloud, struct slice settings, struct arena *a,
                     struct cred_source *ret, struct errmsg *err)
{
    struct cred_vendor *v = arena_alloc(a, sizeof *v);
    struct slice audience;
    yyjson_doc *doc;
    int rv = json_parse(settings, &doc, err);

    if (rv != 0) {
        return rv;
    }
    *v = (struct cred_vendor){
        .url = vendor_setting(doc, "url", a),
        .ids = vendor_setting(doc, "ids", a),
        .ca = vendor_setting(doc, "ca", a),
        .proxy = vendor_setting(doc, "proxy", a),
        .is_anthropic = yyjson_is_true(yyjson_obj_get(yyjson_doc_get_root(doc), "anthropic"))};
    audience = vendor_setting(doc, "audience", a);
    yyjson_doc_free(doc);
    *ret = (struct cred_source){.kind = CRED_KEY};
    if (cloud == CRED_CLOUD_FILE) {
        rv = vendor_find_file(v->is_anthropic, a, ret, err);
    } else if (cloud == CRED_CLOUD_GOOGLE) {
        const struct slice escaped = percent_encode_copy(a, audience, PERCENT_UNRESERVED);
        /* Anthropic's rules match the email claim, which only the full format has. */
        cred_google_find_metadata(arena_printf(a, "identity?audience=%.*s%s", SLICE_FMT(escaped),
                                               v->is_anthropic ? "&format=full" : ""),
                                  a, ret);
    } else {
        rv = cred_find(cloud, a, ret, err);
    }
    ret->audience = audience;
    ret->vendor = v;
    return rv;
}

int cred_vendor_request(const struct cred_source *c, struct slice token, struct arena *a,
                        struct cred_request *ret, struct errmsg *err)
{
    const struct cred_vendor *v = c->vendor;
    struct jsonw_object body;
    struct jsonw *w = jsonw_begin(&body);

    if (v->is_anthropic) {
        headers_add_str(&ret->headers, "anthropic-beta",
                        CRED_ANTHROPIC_BETA ",oidc-federation-2026-04-01");
        jsonw_kstr(w, "grant_type", VENDOR_URN "grant-type:jwt-bearer");
        jsonw_kslice(w, "assertion", token);
    } else {
        jsonw_kstr(w, "grant_type", VENDOR_URN "grant-type:token-exchange");
        jsonw_kslice(w, "subject_token", token);
        jsonw_kstr(w, "subject_token_type",
                   c->kind == CRED_GOOGLE_METADATA ? VENDOR_URN "token-type:id_token"
                                                   : VENDOR_URN "token-type:jwt");
    }
    jsonw_items(w, v->ids);
    headers_add_str(&ret->headers, "content-type", "application/json");
    ret->body = jsonw_finish(&body, a);
    ret->ca = v->ca;
    if (v->proxy.n > 0) {
        ret->proxy = slice_eq(v->proxy, SLICE("none")) ? "" : arena_strdup(a, v->proxy);
    }
    return cred_url(v->url, a, ret, err);
}
