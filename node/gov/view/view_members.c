/* Nodes of a view, for those that ask each other. */
#include <stdio.h>
#include <string.h>

#include "base/crypto.h"
#include "node/gov/view/view_i.h"

/* Members have no revision: their reported fields take its place. */
uint64_t view_members_stamp(const struct fsm *f)
{
    uint64_t stamp = 0;

    for (const struct member *m = NULL; (m = fsm_node_next(f, m)) != NULL;) {
        stamp += slice_hash(m->name, slice_hash(m->gateway_addr, slice_hash(m->region, 1)));
    }
    return stamp;
}

/* "http://0.0.0.0:8080" is where it listens: it is reached where its peers reach it. */
static void member_url(const struct member *m, struct url *ret)
{
    struct errmsg ignored;
    struct slice host = slice_of(m->peer_addr.p, m->peer_addr.n);

    if (url_parse(m->gateway_addr, ret, &ignored) != 0) {
        memset(ret, 0, sizeof *ret);
        return;
    }
    while (host.n > 0 && host.p[host.n - 1] != ':') {
        host.n--;
    }
    host.n -= host.n > 0;
    if (host.n > 2 && host.p[0] == '[') {
        host = slice_of(host.p + 1, host.n - 2);
    }
    if (strcmp(ret->host, "0.0.0.0") == 0 || strcmp(ret->host, "::") == 0) {
        (void)slice_copy_str(host, ret->host, sizeof ret->host);
    }
}

static void members_add(struct view_table *t, const struct fsm *f, bool gateways)
{
    for (const struct member *m = NULL; (m = fsm_node_next(f, m)) != NULL;) {
        struct view_member *one = &t->members[t->n_nodes];

        if (m->gateway == gateways) {
            one->name = arena_slice(&t->arena, m->name);
            one->region = arena_slice(&t->arena, m->region);
            member_url(m, &one->url);
            t->n_nodes += one->url.host[0] != 0;
        }
    }
}

struct view_table *view_build_members(const struct fsm *f, uint64_t stamp)
{
    struct view_table *t = view_table_new(stamp);
    size_t n = 0;

    for (const struct member *m = NULL; (m = fsm_node_next(f, m)) != NULL;) {
        n++;
    }
    t->members = arena_zalloc(&t->arena, (n + 1) * sizeof *t->members);
    members_add(t, f, false);
    t->n_members = t->n_nodes;
    members_add(t, f, true);
    return t;
}

const struct view_member *view_node_next(const struct view *v, const struct view_member *after)
{
    const struct view_member *next = after == NULL ? v->members->members : after + 1;

    return next < v->members->members + v->members->n_nodes ? next : NULL;
}

const struct view_member *view_member_next(const struct view *v, const struct view_member *after)
{
    const struct view_member *next = after == NULL ? v->members->members : after + 1;

    return next < v->members->members + v->members->n_members ? next : NULL;
}

const struct view_member *view_member_find(const struct view *v, struct slice name)
{
    const struct view_member *m = NULL;

    while ((m = view_member_next(v, m)) != NULL && !slice_eq(m->name, name)) {
    }
    return m;
}

bool view_has_members(const struct view *v, struct slice region)
{
    const struct view_member *m = NULL;
    size_t n = 0;

    while ((m = view_member_next(v, m)) != NULL) {
        n += slice_eq(m->region, region);
    }
    return n > 1;
}

void view_flight_mac(const struct view *v, const uint8_t key[32], struct slice node,
                     uint8_t ret[32])
{
    char text[NAME_BYTES_MAX + 96], hex[65];
    int n;

    hex_encode(key, 32, hex);
    n = snprintf(text, sizeof text, "flight %s %.*s", hex, SLICE_FMT(node));
    crypto_hmac_sha256(v->pepper, sizeof v->pepper, slice_of(text, (size_t)n), ret);
}
