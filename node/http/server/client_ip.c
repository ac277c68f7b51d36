/* Finds the address of a request's client, behind any trusted proxies. */
#include "base/ip/forwarded.h"
#include "base/net/listener.h"
#include "node/http/server/session.h"

/* The stream has the address as "192.0.2.1:4711" or "[2001:db8::1]:4711". */
static void client_ip_learn_peer(struct session *s, const char *peer_addr)
{
    const char *colon = strrchr(peer_addr, ':');
    const size_t bracket = peer_addr[0] == '[';
    struct ip peer;

    s->peer_ip = colon != NULL
                     ? slice_of(peer_addr + bracket, (size_t)(colon - peer_addr) - 2 * bracket)
                     : SLICE("unknown");
    s->peer_is_trusted = s->serve->cfg.trusted_proxies.n > 0 && ip_parse(s->peer_ip, &peer) &&
                         ip_ranges_contain(&s->serve->cfg.trusted_proxies, &peer);
}

static struct slice client_ip_forwarded(struct exchange *e)
{
    const struct serve_cfg *cfg = &e->session->serve->cfg;
    const struct headers *h = &e->request.headers;
    const struct slice name = slice_str(cfg->client_ip_header);
    enum forwarded_result result = FORWARDED_TRUSTED;
    struct ip client;

    (void)ip_parse(e->session->peer_ip, &client);
    for (size_t i = h->n; i-- > 0 && result == FORWARDED_TRUSTED;) {
        if (h->v[i].name.n == name.n && slice_ieq(h->v[i].name, name)) {
            result = forwarded_parse(h->v[i].value, slice_ieq(name, SLICE("forwarded")),
                                     &cfg->trusted_proxies, &client);
        }
    }
    return result == FORWARDED_UNKNOWN ? SLICE("unknown")
                                       : ip_text(&client, arena_alloc(&e->arena, IP_TEXT_BYTES));
}

struct slice client_ip_find(struct exchange *e)
{
    struct session *s = e->session;

    if (s->peer_ip.n == 0) {
        client_ip_learn_peer(s, e->request.peer_addr);
    }
    return s->peer_is_trusted ? client_ip_forwarded(e) : s->peer_ip;
}

bool exchange_is_protected(struct exchange *e)
{
    const struct slice mapped = SLICE("::ffff:127."), peer = e->session->peer_ip;

    return peer.n > 0 &&
           (e->request.tls || e->session->peer_is_trusted || slice_starts(peer, mapped) ||
            addr_is_loopback(arena_strdup(&e->arena, peer)));
}
