/* Walks through the addresses of cluster.join. A name is resolved again in every round, and each of
 * its addresses gets a turn: a headless service lists all servers, often this one first. */
#include <stdio.h>

#include "base/check.h"
#include "raft/cluster/consensus_i.h"

static void seeds_on_resolved(struct resolve *r, const char *why)
{
    struct consensus *c = CONTAINER_OF(r, struct consensus, seeds.resolve);
    char text[512];

    c->seeds.resolving = false;
    if (r->n == 0) {
        (void)snprintf(text, sizeof text, "%s: %s", c->cfg.join[c->seeds.next - 1], why);
        join_cannot(c, slice_str(text));
    }
    timer_start(&c->join_timer, 1);
}

enum seeds_result seeds_next(struct consensus *c, const char **ret_addr)
{
    struct seeds *s = &c->seeds;
    const char *seed;

    if (s->resolving) {
        return SEEDS_WAIT;
    }
    if (s->next_addr < s->resolve.n) {
        *ret_addr = s->resolve.addrs[s->next_addr++];
        return SEEDS_ADDRESS;
    }
    if (s->next == c->cfg.n_join) {
        s->next = 0;
        return SEEDS_END;
    }
    seed = c->cfg.join[s->next++];
    s->next_addr = 0;
    s->resolving = true;
    s->resolve.cb = seeds_on_resolved;
    if (resolve_start(&s->resolve, c->loop, seed) != 0) {
        consensus_fatal(c, "cluster.join: \"%s\" is not HOST:PORT", seed);
    }
    return SEEDS_WAIT;
}
