#include "node/admin/advice/advice_address.h"

#include "base/net/listener.h"

const char *advice_address_fault(const struct fsm *f, struct slice provider, const struct url *url,
                                 struct arena *a)
{
    /* A reverse proxy may serve other programs under other paths of the same address. */
    if (url->path[0] != 0 && !slice_starts(slice_str(url->path), SLICE("/v1"))) {
        return NULL;
    }
    for (const struct member *m = NULL; (m = fsm_node_next(f, m)) != NULL;) {
        struct errmsg ignored;
        struct url own;
        if (url_parse(m->gateway_addr, &own, &ignored) != 0 || own.port != url->port) {
            continue;
        }
        /* Only the advertised address is known here, but most nodes also listen on loopback. */
        const bool is_same = slice_ieq(slice_str(own.host), slice_str(url->host));
        if (is_same || addr_is_loopback(url->host)) {
            return arena_printf(a,
                                "its base_url is %sthe gateway's own address (node %.*s). Start "
                                "the model server on a port other than %u, and run `quoratectl "
                                "set provider %.*s base_url=URL`",
                                is_same ? "" : "probably ", SLICE_FMT(m->name), url->port,
                                SLICE_FMT(provider));
        }
    }
    return NULL;
}
