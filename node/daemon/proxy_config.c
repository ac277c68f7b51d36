#include "node/daemon/proxy_config.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/log.h"
#include "node/http/client/proxy.h"

/* As in curl, the lower-case name wins. Returns NULL if neither is set. */
static const char *proxy_config_variable(const char *lower, const char *upper)
{
    const char *value = getenv(lower);

    value = value != NULL && value[0] != 0 ? value : getenv(upper);
    return value != NULL && value[0] != 0 ? value : NULL;
}

static int proxy_config_check_url(const char *name, const char *text, bool allows_credentials,
                                  struct errmsg *err)
{
    struct proxy_url url = {.port = 0};
    const char *fault = text != NULL ? proxy_url_parse(slice_str(text), &url) : NULL;

    if (fault != NULL) {
        errmsg_set(err, "%s: expected %s", name, fault);
    } else if (url.userinfo.n > 0 && !allows_credentials) {
        errmsg_set(err, "%s must not contain credentials; use proxy.credentials_file", name);
    } else {
        return 0;
    }
    return Q_EINVAL;
}

static int proxy_config_check_no_proxy(const struct config *c, struct errmsg *err)
{
    for (size_t i = 0; i < c->no_proxy.n; i++) {
        const struct slice invalid = proxy_list_find_invalid(slice_str(c->no_proxy.v[i]));
        if (invalid.n > 0) {
            errmsg_set(err,
                       "proxy.no_proxy: expected a domain, an address, or a CIDR range with no "
                       "bits set after its prefix, not %.*s",
                       SLICE_FMT(invalid));
            return Q_EINVAL;
        }
    }
    return 0;
}

static int proxy_config_from_env(const struct config *c, struct proxy_rules *rules,
                                 struct errmsg *err)
{
    static const char *no_proxy[CONFIG_TEXTS_MAX + 1];
    const char *listed = proxy_config_variable("no_proxy", "NO_PROXY");
    const struct slice invalid = proxy_list_find_invalid(slice_str(listed != NULL ? listed : ""));
    int rv;

    if (invalid.n > 0) { /* Other programs share the variable, and may understand the entry. */
        LOG_WARN("an entry of NO_PROXY is ignored, because it is not a domain, an address or a "
                 "CIDR range",
                 LOG_SLICE("entry", invalid));
    }
    for (size_t i = 0; i < c->no_proxy.n; i++) {
        no_proxy[i] = c->no_proxy.v[i];
    }
    no_proxy[c->no_proxy.n] = listed != NULL ? listed : "";
    rules->no_proxy = no_proxy;
    rules->n_no_proxy = c->no_proxy.n + 1;
    rules->https_url = proxy_config_variable("https_proxy", "HTTPS_PROXY");
    rules->http_url = proxy_config_variable("http_proxy", "HTTP_PROXY");
    if (rules->https_url == NULL && rules->http_url == NULL) {
        LOG_WARN("proxy.from_env is set, but HTTPS_PROXY and HTTP_PROXY are not; connections are "
                 "direct");
    }
    rv = proxy_config_check_url("HTTPS_PROXY", rules->https_url, true, err);
    return rv != 0 ? rv : proxy_config_check_url("HTTP_PROXY", rules->http_url, true, err);
}

static void proxy_config_warn(const struct config *c)
{
    static const char *const names[][2] = {
        {"https_proxy", "HTTPS_PROXY"}, {"http_proxy", "HTTP_PROXY"}, {"all_proxy", "ALL_PROXY"}};

    for (size_t i = 0; i < ARRAY_LEN(names) && c->proxy_url == NULL && !c->proxy_from_env; i++) {
        if (proxy_config_variable(names[i][0], names[i][1]) != NULL) {
            LOG_WARN("the environment names a proxy, which is not used; set proxy.from_env or "
                     "proxy.url to use one",
                     LOG_STR("variable", names[i][1]));
            return;
        }
    }
}

int proxy_config_apply(const struct config *c, struct errmsg *err)
{
    struct proxy_rules rules = {c->proxy_url, c->proxy_url, c->proxy_credentials_file,
                                c->no_proxy.v, c->no_proxy.n};
    int rv = Q_EINVAL;

    if (c->proxy_url != NULL && c->proxy_from_env) {
        errmsg_set(err, "proxy: set url or from_env, not both");
    } else if (c->proxy_from_env) {
        rv = proxy_config_from_env(c, &rules, err);
    } else if (c->proxy_url == NULL && (c->proxy_credentials_file != NULL || c->no_proxy.n > 0)) {
        errmsg_set(err, "proxy: credentials_file and no_proxy need url or from_env");
    } else {
        rv = proxy_config_check_url("proxy.url", c->proxy_url, false, err);
    }
    rv = rv != 0 ? rv : proxy_config_check_no_proxy(c, err);
    if (rv == 0) {
        proxy_config_warn(c);
        proxy_setup(&rules);
    }
    return rv;
}
