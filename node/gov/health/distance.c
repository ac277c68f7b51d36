/* An echo a second to each region. Queues only add to a round trip, so the shortest counts.
 * A region whose nodes do not answer stays as far as it was: its providers may be well. */
#include "node/gov/health/distance.h"

#include "base/check.h"
#include "base/mem.h"
#include "base/net/loop.h"
#include "raft/cluster/consensus.h"

#define DISTANCE_SAMPLES 60 /* After so many that were all longer, the way has become longer. */

struct distance_echo {
    struct consensus_call call;
    struct loop *loop;
    _Atomic uint32_t *steps;
    uint64_t sent_us;  /* 0: none is under way. */
    uint32_t least, n; /* Of the present run of samples. */
};
struct distance_meter {
    struct distances *all;
    struct distance_echo echoes[MEMBERS_MAX];
};

static uint64_t distance_key(struct slice region)
{
    return slice_hash(region, 0) | 1;
}

/* Where it is, or would be; MEMBERS_MAX: there is no room. */
static size_t distance_find(const struct distances *d, uint64_t key)
{
    size_t i = 0;

    while (i < MEMBERS_MAX && atomic_load(&d->of[i].region) != 0 &&
           atomic_load(&d->of[i].region) != key) {
        i++;
    }
    return i;
}

uint32_t distance_to(struct distances *d, struct slice region)
{
    size_t i = distance_find(d, distance_key(region));
    uint32_t steps = i < MEMBERS_MAX ? atomic_load(&d->of[i].steps) : 0;

    if (!atomic_load(&d->wanted)) {
        atomic_store(&d->wanted, true);
    }
    return steps > 0 ? steps : DISTANCE_UNKNOWN;
}

static void distance_on_echo(struct consensus_call *k, int status, struct slice answer)
{
    struct distance_echo *e = CONTAINER_OF(k, struct distance_echo, call);
    uint32_t steps = (uint32_t)((loop_now_us(e->loop) - e->sent_us) / DISTANCE_STEP_US) + 1;
    uint32_t known = atomic_load(e->steps);

    (void)answer;
    e->sent_us = 0;
    if (status != 0) {
        return;
    }
    e->least = e->n == 0 || steps < e->least ? steps : e->least;
    e->n = (e->n + 1) % DISTANCE_SAMPLES;
    if (known == 0 || e->least < known || e->n == 0) {
        atomic_store(e->steps, e->least);
    }
}

struct distance_meter *distance_meter_new(struct loop *l, struct distances *d)
{
    struct distance_meter *m = mem_zalloc(sizeof *m);

    m->all = d;
    for (size_t i = 0; i < MEMBERS_MAX; i++) {
        m->echoes[i].loop = l;
        m->echoes[i].steps = &d->of[i].steps;
    }
    return m;
}

void distance_meter_free(struct distance_meter *m)
{
    mem_free(m);
}

void distance_measure(struct distance_meter *m, struct consensus *c, struct slice name)
{
    const struct fsm *f = consensus_fsm(c);
    const struct member *me = atomic_load(&m->all->wanted) ? fsm_member(f, name) : NULL;
    uint64_t others[MEMBERS_MAX];
    size_t n = me != NULL ? consensus_others(c, others, ARRAY_LEN(others)) : 0;

    for (size_t k = 0; k < n; k++) {
        struct slice region = fsm_member_by_raft_id(f, others[k])->region;
        size_t i = distance_find(m->all, distance_key(region));
        struct distance_echo *e = m->echoes + i;
        if (i == MEMBERS_MAX || slice_eq(region, me->region) || e->sent_us != 0) {
            continue;
        }
        atomic_store(&m->all->of[i].region, distance_key(region));
        e->sent_us = loop_now_us(e->loop);
        e->call = (struct consensus_call){.to = others[k],
                                          .what = CONSENSUS_CALL_ECHO,
                                          .body = SLICE(""),
                                          .cb = distance_on_echo};
        consensus_call(c, &e->call);
    }
}
