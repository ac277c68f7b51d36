#include "tests/sim/rates.h"

#include <string.h>

#include "base/check.h"
#include "base/mem.h"
#include "base/strmap.h"
#include "node/gov/lease/manager.h"
#include "tests/sim/check.h"
#include "tests/sim/node.h"

/* Clocks go wrong by up to 5 % here, against the 200 ppm that limits allow for: a
 * window that a node waits for may be so much shorter. Until the first does, the whole window must
 * hold. */
#define RATES_SHORT_PERCENT 95
/* A bucket of the ring is free when it has ended a window ago. */
#define RATES_SLOP(window_us) ((window_us) + 3 * (window_us) / PERMIT_BUCKETS)

struct rates_stamp {
    uint64_t us, local_us;
    unsigned node;
    uint32_t life;
};
struct rates_window { /* The stamps of the last @us. */
    uint64_t us;
    size_t from;
};
struct rates_pool {
    struct rates_stamp *stamps;
    size_t n, alloc;
    struct rates_window whole, brief;
    int64_t taken[SIM_NODES_MAX]; /* Of the life, */
    uint32_t lives[SIM_NODES_MAX];
    uint64_t began_us[SIM_NODES_MAX]; /* The first request of that life. */
};

static struct {
    struct strmap pools; /* permit key -> struct rates_pool */
    struct list open;    /* struct rates_use */
} rates;

void rates_init(void)
{
    memset(&rates, 0, sizeof rates);
    strmap_init(&rates.pools);
    list_init(&rates.open);
}

static struct rates_pool *rates_pool(const struct permit *p)
{
    struct slice key = permit_key_of(p);
    struct rates_pool *rp = strmap_get(&rates.pools, key);

    if (rp != NULL) {
        return rp;
    }
    rp = mem_zalloc(sizeof *rp);
    (void)strmap_put(&rates.pools, key, rp);
    rp->whole.us = (uint64_t)permit_window_ms(p->meter) * 1000;
    rp->brief.us = rp->whole.us * RATES_SHORT_PERCENT / 100;
    return rp;
}

/* --- windows --- */

static size_t rates_within(const struct rates_pool *rp, struct rates_window *w)
{
    while (sim.now_us - rp->stamps[w->from].us >= w->us) {
        w->from++;
    }
    return rp->n - w->from;
}

static void rates_stamp(struct rates_pool *rp, const struct permit *p, const struct sim_node *n)
{
    int64_t limit = atomic_load(&p->limit);
    bool clocks_are_right = sim.counts[SIM_clock_drift] == 0;

    if (rp->n == rp->alloc) {
        rp->alloc = rp->alloc * 2 + 256;
        rp->stamps = mem_realloc(rp->stamps, rp->alloc * sizeof *rp->stamps);
    }
    rp->stamps[rp->n++] = (struct rates_stamp){sim.now_us, node_local_us(n), n->no, n->life};
    if ((int64_t)rates_within(rp, clocks_are_right ? &rp->whole : &rp->brief) > limit) {
        sim_fail("more than %lld requests have left within %s of the window of %s",
                 (long long)limit, clocks_are_right ? "the whole" : "95 %",
                 permit_meter_name(p->meter));
    }
}

/* --- concurrency --- */

/* Of a life that the ledger has closed, requests may be under way that count no more. */
static bool rates_counts(const struct rates_use *u, const struct permit *p)
{
    const struct sim_node *n = u->node;

    if (n->life != u->life || n->gov == NULL || n->gov->meta.registered != u->inc ||
        n->gov->sm.state == GOV_STATE_FENCED) {
        return false;
    }
    for (size_t i = 0; i < u->hold->path.n; i++) {
        if (slice_eq(permit_key_of(u->hold->path.permits[i]), permit_key_of(p))) {
            return true;
        }
    }
    return false;
}

/* The slots of a fenced node go to the others, so its requests count only within what it keeps,
 * also after it has resumed. */
static bool rates_is_cut(const struct rates_use *u, const struct permit *p, int64_t counted)
{
    const struct slice name = slice_str(u->node->name);
    const struct member *m = fsm_member(check_reference(), name);
    const struct permit_share *s =
        permit_share_get(check_reference(), permit_key_of(p), name, u->inc);

    return (m == NULL ? sim.shape.partitions : m->fenced || m->resumes > u->resumes) &&
           counted >= (s != NULL ? s->G - s->R : 0);
}

static void rates_count(const struct permit *p)
{
    int64_t n = 0, of_node[SIM_NODES_MAX] = {0};

    LIST_EACH_SAFE (it, &rates.open) {
        struct rates_use *u = LIST_ENTRY(it, struct rates_use, link);
        if (u->node->life != u->life) {
            list_remove(it); /* It died with its node. */
            continue;
        }
        n += rates_counts(u, p) && !rates_is_cut(u, p, of_node[u->node->no]++);
    }
    if (n > atomic_load(&p->limit)) {
        sim_fail("%lld requests are under way at once, of %lld", (long long)n,
                 (long long)atomic_load(&p->limit));
    }
}

/* --- requests --- */

void rates_taken(struct sim_node *n, const struct permit_hold *h, int64_t more)
{
    for (size_t i = 0; i < h->path.n; i++) {
        struct rates_pool *rp = rates_pool(h->path.permits[i]);
        if (rp->lives[n->no] != n->life) {
            rp->lives[n->no] = n->life;
            rp->began_us[n->no] = sim.now_us;
            rp->taken[n->no] = 0;
        }
        rp->taken[n->no] += more;
    }
}

void rates_sent(struct rates_use *u, struct sim_node *n, const struct permit_hold *h)
{
    *u = (struct rates_use){.hold = h,
                            .node = n,
                            .life = n->life,
                            .inc = n->gov->meta.registered,
                            .resumes = n->gov->resumes};
    list_push_back(&rates.open, &u->link);
    for (size_t i = 0; i < h->path.n; i++) {
        const struct permit *p = h->path.permits[i];
        if (p->meter == METER_CONCURRENCY) {
            rates_count(p);
        } else {
            rates_stamp(rates_pool(p), p, n);
        }
    }
}

void rates_ended(struct rates_use *u)
{
    list_remove(&u->link);
}

/* What @n used in the last window by its own clock, and what it has taken. What its former lives
 * used counts as well; the clock may have begun anew since. */
static int64_t rates_used_by(const struct rates_pool *rp, const struct sim_node *n)
{
    uint64_t now_us = node_local_us(n);
    int64_t used = rp->lives[n->no] == n->life ? rp->taken[n->no] : 0;

    for (size_t i = rp->n; i > 0 && rp->stamps[i - 1].us + 2 * rp->whole.us > sim.now_us; i--) {
        const struct rates_stamp *s = &rp->stamps[i - 1];
        uint64_t ago_us = s->life == n->life ? now_us - s->local_us : sim.now_us - s->us;
        used += s->node == n->no && ago_us < RATES_SLOP(rp->whole.us);
    }
    return used;
}

void rates_refused(const struct sim_node *n, const struct permit_hold *h,
                   const struct permit_refusal *why)
{
    const struct permit *p = h->path.permits[h->short_of];
    const struct rates_pool *rp;
    int64_t used;

    if (!(why->degraded || why->undecided) || p->meter == METER_CONCURRENCY) {
        return;
    }
    rp = rates_pool(p);
    if (sim.counts[SIM_clock_step] > 0 &&
        (rp->lives[n->no] != n->life || sim.now_us - rp->began_us[n->no] < 2 * rp->whole.us)) {
        return; /* A clock was set: what a former life has used may cool later. */
    }
    used = rates_used_by(rp, n);
    if (used + h->amounts[h->short_of] <= p->floor) {
        sim_fail("%s refuses without a leader what its floor admits: %lld of %lld are used",
                 n->name, (long long)used, (long long)p->floor);
    }
}

void rates_applied(const struct fsm *f)
{
    const struct permit_pool *p = NULL;

    while ((p = permit_pool_next(f, p)) != NULL) {
        int64_t held = 0;
        for (const struct permit_share *s = NULL; (s = permit_share_next(f, p->key, s)) != NULL;) {
            held += s->G - s->R;
        }
        if (held > p->limit || held != permit_held(f, p->key)) {
            sim_fail("the shares of %s are %lld of %lld, and their index says %lld",
                     permit_meter_name(p->meter), (long long)held, (long long)p->limit,
                     (long long)permit_held(f, p->key));
        }
    }
}
