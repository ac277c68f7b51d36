#include "tests/sim/probes.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/mem.h"
#include "node/gov/gov.h"
#include "tests/sim/check.h"
#include "tests/sim/hot.h"
#include "tests/sim/node.h"

#define PROBES_PROVIDERS 3
#define PROBES_TOKENS    4096

static struct {
    uint64_t tokens[PROBES_PROVIDERS][PROBES_TOKENS]; /* Used: of one entry each may have one. */
    size_t n[PROBES_PROVIDERS];
} probes;

void probes_init(void)
{
    memset(&probes, 0, sizeof probes);
}

enum probes_mood { PROBES_GOOD, PROBES_BAD, PROBES_BUSY };

/* Of a minute each fails for 15 s and has too much to do for 5 s, one after the other. */
static enum probes_mood probes_mood(unsigned provider)
{
    uint64_t s = (sim.now_us / SIM_S + 20 * provider) % 60;

    return s < 15 ? PROBES_BAD : s < 20 ? PROBES_BUSY : PROBES_GOOD;
}

static void probes_check_token(const struct sim_node *n, const struct probes_use *u)
{
    uint64_t *used = probes.tokens[u->provider], token = u->token;
    /* One entry may give a token to each region. */
    const uint64_t key = slice_hash(slice_str(n->region), token);

    for (size_t i = 0; i < probes.n[u->provider] && i < PROBES_TOKENS; i++) {
        if (used[i] == key) {
            sim_fail("two requests were sent by the probe's token %llu", (unsigned long long)token);
        }
    }
    used[probes.n[u->provider]++ % PROBES_TOKENS] = key;
    for (const struct breaker *b = NULL; (b = breaker_next(check_reference(), b)) != NULL;) {
        struct slice owner = breaker_owner(check_reference(), b);
        if (b->token == token && slice_eq(b->cell, slice_of(u->record->name, u->record->name_n)) &&
            slice_eq(b->region, slice_str(n->region)) && !slice_eq(owner, slice_str(n->name))) {
            sim_fail("%s sent a request by another's token %llu", n->name,
                     (unsigned long long)token);
        }
    }
}

void probes_sent(struct probes_use *u, const struct sim_node *n, unsigned worker)
{
    struct health *h = gov_health(n->workers[worker]);
    uint64_t now_us = loop_now_us(n->worker_loops[worker]);
    char name[8];

    u->provider = (unsigned)(sim.n_requests % PROBES_PROVIDERS);
    (void)snprintf(name, sizeof name, "m%u", u->provider);
    u->record = health_find(h, SLICE("p"), slice_str(name), true);
    u->way = health_way(h, u->record, now_us, (unsigned)(sim.n_requests % 100));
    if ((u->way == HEALTH_PROBE || u->way == HEALTH_COOLING) &&
        !health_claim(h, u->record, u->way, now_us, &u->token)) {
        u->way = u->way == HEALTH_PROBE ? HEALTH_ILL : HEALTH_COOLING;
        u->record = u->way == HEALTH_COOLING ? NULL : u->record;
    }
    if (u->way == HEALTH_ILL && sim.n_requests % 8 != 0) { /* One of eight has no other way. */
        atomic_fetch_add(&u->record->wanted, 1);
        u->record = NULL;
    }
    if (u->token != 0) {
        probes_check_token(n, u);
        hot_probe_sent(n);
    }
}

void probes_answered(const struct probes_use *u, const struct sim_node *n, unsigned worker)
{
    uint64_t now_us = loop_now_us(n->worker_loops[worker]);
    struct gov_worker *w = n->workers[worker];

    if (u->record == NULL) {
        return;
    }
    switch (probes_mood(u->provider)) {
    case PROBES_GOOD:
        (void)health_good(gov_health(w), u->record, u->way, u->token, now_us);
        break;
    case PROBES_BAD:
        health_bad(u->record, u->token, now_us);
        break;
    case PROBES_BUSY:
        health_cool(u->record, u->token, 5000, now_us);
        break;
    }
    if (health_take_news(u->record)) {
        gov_health_news(w);
    }
}
