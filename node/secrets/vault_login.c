#include "node/secrets/vault_login.h"

#include "base/json.h"
#include "base/mem.h"
#include "base/net/listener.h"
#include "base/text/textfile.h"
#include "node/llm/credentials/cred.h"
#include "node/secrets/vault_response.h"

#define VAULT_TOKEN_BYTES    16384
#define VAULT_RESPONSE_BYTES (1u << 20)
#define VAULT_TIMEOUT_MS     10000

int vault_login_load_ca(struct vault_login *l, struct errmsg *err)
{
    struct tls_ctx *tls = NULL;

    if (l->cfg->ca != NULL && tls_ctx_trusting(slice_str(l->cfg->ca), &tls, err) != 0) {
        errmsg_wrap(err, "secrets.vault.ca");
        return Q_EINVAL;
    }
    tls_ctx_unref(l->tls);
    l->tls = tls;
    return 0;
}

int vault_login_init(struct vault_login *l, const struct config_vault *cfg, struct errmsg *err)
{
    *l = (struct vault_login){.cfg = cfg};
    buf_init(&l->token, VAULT_TOKEN_BYTES);
    if (url_parse(slice_str(cfg->address), &l->url, err) != 0) {
        errmsg_wrap(err, "secrets.vault.address");
    } else if (!l->url.https && !addr_is_loopback(l->url.host)) {
        errmsg_set(err, "secrets.vault.address: expected https, except on loopback");
    } else if (cfg->auth != CONFIG_VAULT_TOKEN && cfg->role == NULL) {
        errmsg_set(err, "secrets.vault.role: required for kubernetes and approle");
    } else if (cfg->auth == CONFIG_VAULT_TOKEN && (cfg->role != NULL || cfg->auth_path != NULL)) {
        errmsg_set(err, "secrets.vault: role and auth_path need auth kubernetes or approle");
    } else {
        return vault_login_load_ca(l, err);
    }
    return Q_EINVAL;
}

void vault_login_forget(struct vault_login *l)
{
    mem_wipe(l->token.p, l->token.n);
    buf_clear(&l->token);
}

void vault_login_deinit(struct vault_login *l)
{
    vault_login_forget(l);
    buf_deinit(&l->token);
    tls_ctx_unref(l->tls);
}

static struct post *vault_login_post(const struct vault_login *l, void (*done)(struct post *p),
                                     void *owner)
{
    struct post *p = post_new(l->poster, done, owner);

    p->url = l->url;
    p->tls = l->tls != NULL ? tls_ctx_ref(l->tls) : NULL;
    p->allow_private = true;
    p->keeps = true;
    p->answer_max = VAULT_RESPONSE_BYTES;
    p->total_ms = VAULT_TIMEOUT_MS;
    headers_add_str(&p->headers, "x-vault-request", "true"); /* Vault Proxy can require it. */
    if (l->cfg->namespace != NULL) {
        headers_add_str(&p->headers, "x-vault-namespace", l->cfg->namespace);
    }
    return p;
}

struct post *vault_login_get(const struct vault_login *l, struct slice path,
                             void (*done)(struct post *p), void *owner)
{
    struct post *p = vault_login_post(l, done, owner);

    p->method = "GET";
    p->rest = arena_printf(&p->arena, "/v1/%.*s", SLICE_FMT(path));
    headers_add(&p->headers, SLICE("x-vault-token"), buf_slice(&l->token));
    return p;
}

static void vault_login_write(const struct config_vault *cfg, struct slice credential,
                              struct post *p)
{
    const bool is_approle = cfg->auth == CONFIG_VAULT_APPROLE;
    const char *method = is_approle ? "approle" : "kubernetes";
    struct buf body;
    struct jsonw w;

    buf_init(&body, (size_t)8 * VAULT_TOKEN_BYTES);
    jsonw_init(&w, &body);
    jsonw_obj(&w);
    jsonw_kstr(&w, is_approle ? "role_id" : "role", cfg->role);
    jsonw_kslice(&w, is_approle ? "secret_id" : "jwt", credential);
    jsonw_obj_end(&w);
    p->rest = arena_printf(&p->arena, "/v1/auth/%s/login",
                           cfg->auth_path != NULL ? cfg->auth_path : method);
    p->body = arena_slice(&p->arena, buf_slice(&body));
    headers_add_str(&p->headers, "content-type", "application/json");
    mem_wipe(body.p, body.n);
    buf_deinit(&body);
}

/* The file is read each time, because Vault Agent and the kubelet replace it. */
int vault_login_begin(struct vault_login *l, uint64_t now_ms, void (*done)(struct post *p),
                      void *owner, struct post **ret, struct errmsg *err)
{
    char text[VAULT_TOKEN_BYTES];
    struct slice credential;
    int rv = 0;

    if (l->token.n > 0 && now_ms < l->renew_ms) {
        return 0;
    }
    vault_login_forget(l);
    if (l->cfg->credential_file == NULL) { /* A command runs without a node's configuration. */
        buf_add_slice(&l->token, cred_env("VAULT_TOKEN"));
        if (l->token.n == 0) {
            errmsg_set(err, "VAULT_TOKEN is not set");
            rv = Q_ENOTFOUND;
        }
    } else if (textfile_read(l->cfg->credential_file, text, sizeof text, &credential) != 0 ||
               credential.n == 0) {
        errmsg_set(err, "secrets.vault.credential_file is empty or cannot be read");
        rv = Q_ENOTFOUND;
    } else if (l->cfg->auth == CONFIG_VAULT_TOKEN) {
        buf_add_slice(&l->token, credential);
    } else {
        *ret = vault_login_post(l, done, owner);
        vault_login_write(l->cfg, credential, *ret);
        rv = Q_EAGAIN;
    }
    mem_wipe(text, sizeof text);
    return rv;
}

int vault_login_finish(struct vault_login *l, uint64_t now_ms, const struct post *p,
                       struct errmsg *err)
{
    uint64_t lifetime_s = 0;

    if (p->status == 0) {
        errmsg_set(err, "Vault cannot be reached: %s", p->why);
        return Q_EREFUSED;
    }
    if (vault_login_parse(p->status, buf_slice(&p->answer), &l->token, &lifetime_s, err) != 0) {
        errmsg_wrap(err, "the login failed");
        return Q_EPERM;
    }
    l->renew_ms = lifetime_s == 0 ? UINT64_MAX : now_ms + lifetime_s * 1000 * 2 / 3;
    return 0;
}
