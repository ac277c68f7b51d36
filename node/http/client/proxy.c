#include "node/http/client/proxy.h"

#include <stdio.h>

#include "base/arena.h"
#include "base/crypto.h"
#include "base/ip/ip.h"
#include "base/mem.h"
#include "base/net/listener.h"
#include "base/text/textfile.h"

static struct proxy_rules proxy_node_rules;

void proxy_setup(const struct proxy_rules *rules)
{
    proxy_node_rules = *rules;
}

static bool proxy_domain_matches(struct slice domain, struct slice host)
{
    const size_t skipped = slice_starts(domain, SLICE("*.")) ? 2 : slice_starts(domain, SLICE("."));

    domain = slice_of(domain.p + skipped, domain.n - skipped);
    domain.n -= slice_ends(domain, SLICE("."));
    host.n -= slice_ends(host, SLICE("."));
    return domain.n > 0 && host.n >= domain.n &&
           slice_ieq(slice_of(host.p + host.n - domain.n, domain.n), domain) &&
           (host.n == domain.n || host.p[host.n - domain.n - 1] == '.');
}

static bool proxy_entry_matches(struct slice entry, struct slice host, uint16_t port)
{
    char suffix[sizeof ":65535"];
    struct ip_range range;
    struct ip address;

    if (slice_eq(entry, SLICE("*"))) {
        return true;
    }
    (void)snprintf(suffix, sizeof suffix, ":%u", port);
    if (!ip_range_parse(entry, &range) && slice_ends(entry, slice_str(suffix))) {
        entry.n -= strlen(suffix);
    }
    if (slice_starts(entry, SLICE("[")) && slice_ends(entry, SLICE("]"))) {
        entry = slice_of(entry.p + 1, entry.n - 2);
    }
    if (!ip_parse(host, &address)) {
        return proxy_domain_matches(entry, host);
    }
    return ip_range_parse(entry, &range) &&
           ip_ranges_contain(&(struct ip_ranges){&range, 1}, &address);
}

/* Removes the first entry from @list and returns it. It may be empty. */
static struct slice proxy_list_take(struct slice *list)
{
    const size_t end = slice_find(slice_of(list->p, slice_find(*list, ',')), ' ');
    const struct slice entry = slice_trim(slice_of(list->p, end));

    *list = end < list->n ? slice_of(list->p + end + 1, list->n - end - 1) : SLICE("");
    return entry;
}

bool proxy_list_matches(struct slice list, const char *host, uint16_t port)
{
    while (list.n > 0) {
        if (proxy_entry_matches(proxy_list_take(&list), slice_str(host), port)) {
            return true;
        }
    }
    return false;
}

struct slice proxy_list_find_invalid(struct slice list)
{
    while (list.n > 0) {
        const struct slice entry = proxy_list_take(&list);
        const size_t skipped = slice_starts(entry, SLICE("*."));
        const struct slice authority = slice_of(entry.p + skipped, entry.n - skipped);
        struct ip_range range;
        struct proxy_url url;
        if (entry.n > 0 && !slice_eq(entry, SLICE("*")) && !ip_range_parse(entry, &range) &&
            (slice_find(entry, '/') < entry.n || slice_find(entry, '@') < entry.n ||
             proxy_url_parse(authority, &url) != NULL)) {
            return entry;
        }
    }
    return SLICE("");
}

/* A proxy on another machine would reach its own loopback interface instead of the node's. */
static bool proxy_is_bypassed(const struct origin *o, const struct proxy_url *url)
{
    for (size_t i = 0; i < proxy_node_rules.n_no_proxy; i++) {
        if (proxy_list_matches(slice_str(proxy_node_rules.no_proxy[i]), o->host, o->port)) {
            return true;
        }
    }
    return addr_is_loopback(o->host) && !addr_is_loopback(url->host);
}

static int proxy_authorize(struct proxy_route *route, const char *file, struct errmsg *err)
{
    char text[PROXY_CREDENTIALS_BYTES];
    struct slice credentials;
    struct arena arena;
    struct buf value;
    int rv = 0;

    arena_init(&arena, NULL);
    buf_init(&value, sizeof route->authorization - 1);
    credentials = percent_decode(&arena, route->url.userinfo);
    if (file != NULL &&
        (textfile_read(file, text, sizeof text, &credentials) != 0 || credentials.n == 0)) {
        errmsg_set(err, "proxy.credentials_file is empty or cannot be read");
        rv = Q_EREFUSED;
    } else if (credentials.n > PROXY_CREDENTIALS_BYTES) {
        errmsg_set(err, "the proxy's credentials are longer than %d bytes",
                   PROXY_CREDENTIALS_BYTES);
        rv = Q_EREFUSED;
    } else if (credentials.n > 0) {
        buf_add_str(&value, "Basic ");
        base64_encode(credentials, &value);
        (void)slice_copy_str(buf_slice(&value), route->authorization, sizeof route->authorization);
    }
    mem_wipe(text, sizeof text);
    mem_wipe(value.p, value.n);
    buf_deinit(&value);
    arena_deinit(&arena);
    return rv;
}

int proxy_route_find(const struct origin *o, struct proxy_route *ret, struct errmsg *err)
{
    const struct proxy_rules *rules = &proxy_node_rules;
    const char *url = o->proxy != NULL ? o->proxy : o->https ? rules->https_url : rules->http_url;

    ret->authorization[0] = 0;
    ret->is_direct = url == NULL || url[0] == 0;
    if (ret->is_direct) {
        return 0;
    }
    if (proxy_url_parse(slice_str(url), &ret->url) != NULL) {
        errmsg_set(err, "the proxy's URL is invalid");
        return Q_EINVAL;
    }
    if (o->proxy != NULL) {
        return proxy_authorize(ret, NULL, err);
    }
    ret->is_direct = proxy_is_bypassed(o, &ret->url);
    return ret->is_direct ? 0 : proxy_authorize(ret, rules->credentials_file, err);
}

void proxy_route_tunnel(const struct proxy_route *route, struct stream_dial *d)
{
    if (!route->is_direct) {
        d->proxy_host = route->url.host;
        d->proxy_port = route->url.port;
        d->proxy_authorization = route->authorization[0] != 0 ? route->authorization : NULL;
    }
}
