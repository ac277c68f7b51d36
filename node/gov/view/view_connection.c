/* How this node connects to a provider: whom it trusts, and through which proxy. */
#include "base/crypto.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text/percent.h"
#include "node/gov/view/view_i.h"

#define VIEW_PROXY_CREDENTIALS_BYTES 1024

static void view_connection_trust(const struct view_secrets *secrets, struct arena *a,
                                  struct view_provider *p)
{
    struct errmsg err = {{0}};

    if (secrets->hooks.on_file != NULL && !tls_ca_is_pem(p->spec.ca)) {
        secrets->hooks.on_file(secrets->hooks.arg, arena_strdup(a, p->spec.ca));
    }
    if (tls_ctx_trusting(p->spec.ca, &p->tls, &err) != 0) {
        LOG_WARN("a provider's ca is not usable", LOG_SLICE("provider", p->name),
                 LOG_STR("why", err.text));
        view_trouble(p, "upstream_tls", "its ca cannot be used on this node");
    }
}

/* Returns @url, which starts with http://, with @credentials in it. */
static const char *view_connection_proxy_url(struct slice url, struct slice credentials,
                                             struct arena *a)
{
    const size_t scheme = sizeof "http://" - 1;
    const char *joined;
    struct buf escaped;

    buf_init(&escaped, 3 * credentials.n + 1);
    percent_encode_all(&escaped, credentials, PERCENT_LOWER);
    buf_add_u8(&escaped, 0);
    joined = arena_printf(a, "http://%s@%.*s", escaped.p, (int)(url.n - scheme), url.p + scheme);
    mem_wipe(escaped.p, escaped.n);
    buf_deinit(&escaped);
    return joined;
}

static void view_connection_proxy(const struct view_secrets *secrets, struct arena *a,
                                  struct view_provider *p)
{
    const struct spec_secret file = {SPEC_SECRET_FILE, p->spec.proxy_credentials_file};
    struct buf credentials;

    p->proxy = slice_eq(p->spec.proxy, SLICE("none")) ? "" : arena_strdup(a, p->spec.proxy);
    if (file.text.n == 0 || p->proxy[0] == 0) {
        return;
    }
    buf_init(&credentials, VIEW_PROXY_CREDENTIALS_BYTES);
    if (view_secret_read(secrets, &file, &credentials) != NULL) {
        view_trouble(p, "no_healthy_upstream",
                     "its proxy_credentials_file cannot be read from secrets.dir on this node");
    } else {
        p->proxy = view_connection_proxy_url(p->spec.proxy, buf_slice(&credentials), a);
    }
    mem_wipe(credentials.p, credentials.n);
    buf_deinit(&credentials);
}

void view_connection(const struct view_secrets *secrets, struct arena *a, struct view_provider *p)
{
    if (p->spec.ca.n > 0) {
        view_connection_trust(secrets, a, p);
    }
    if (p->spec.proxy.n > 0) {
        view_connection_proxy(secrets, a, p);
    }
}
