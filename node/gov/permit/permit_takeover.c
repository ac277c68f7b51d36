/* Moves the rate limit shares of this node's earlier incarnations to the current one, so that the
 * first request is served after a restart of the whole cluster.
 *
 * Once the node is registered and has a view, it proposes PERMIT_MOVE. What was used within the
 * window becomes its share, and the rest is freed. It requests nothing from the leader before that,
 * so `free` is short by exactly what was used. Without a quorum the command is retried.
 *
 * An incarnation whose use is not counted here (permit_store_since) keeps its share until the
 * leader sees that the window has passed. So do all while a member does not support the command. */
#include <string.h>

#include "base/check.h"
#include "base/mem.h"
#include "node/gov/permit/permit_manager.h"

#define TAKEOVER_AGAIN_MS 200

struct takeover_ops {
    struct permit_op *v;
    size_t n, bytes;
};

static bool takeover_is_ours(const struct permit_manager *m, const struct permit_share *s)
{
    bool is_current;

    return slice_eq(permit_share_owner(consensus_fsm(m->consensus), s, &is_current),
                    slice_str(m->name));
}

/* Whether an earlier incarnation whose use is counted here has a share of @pool. */
static bool takeover_is_due(const struct permit_manager *m, const struct permit_pool *pool,
                            uint32_t inc)
{
    const struct permit_share *s = NULL;

    while ((s = permit_share_next(consensus_fsm(m->consensus), pool->key, s)) != NULL) {
        if (s->inc < inc && s->inc >= permit_store_since(m->store) && takeover_is_ours(m, s)) {
            return true;
        }
    }
    return false;
}

static void takeover_pool(struct permit_manager *m, const struct permit_pool *pool, uint32_t inc,
                          struct takeover_ops *ops)
{
    struct permit *p = pool->live ? m->ops->find(m->arg, pool->key) : NULL;
    int64_t used;

    if (p == NULL || !takeover_is_due(m, pool, inc)) {
        return;
    }
    (void)permit_cool(p, loop_now_us(m->loop));
    used = -atomic_load(&p->free); /* It has no share yet. */
    if (used <= 0 && pool->meter != METER_CONCURRENCY &&
        permit_store_may_miss(m->store, pool->key)) {
        return; /* The old share is free when its window has passed. */
    }
    ops->v[ops->n++] =
        (struct permit_op){.what = PERMIT_MOVE,
                           .pool = pool->key,
                           .node = slice_str(m->name),
                           .inc = inc,
                           .epoch = permit_store_since(m->store),
                           .g = used > 0 ? used : 0,
                           .floor = permit_floor(consensus_fsm(m->consensus), pool->limit)};
    ops->bytes += cmd_permit_bytes(&ops->v[ops->n - 1]);
}

/* Loads the shares that this incarnation now has. */
static void takeover_learn(struct permit_manager *m, uint32_t inc)
{
    const struct fsm *f = consensus_fsm(m->consensus);
    const struct permit_share *s = NULL;

    while ((s = permit_share_any(f, s)) != NULL) {
        struct permit *p =
            s->inc == inc && takeover_is_ours(m, s) ? m->ops->find(m->arg, s->pool) : NULL;
        if (p != NULL) {
            permit_learn(p, s->epoch, s->ver, s->G, s->floor);
            permit_manager_watch(m, p);
        }
    }
    m->takeover.due = false;
    m->heard_us = loop_now_us(m->loop); /* Nothing was requested until now. */
    atomic_store(&m->contact->lost, false);
    if (!list_empty(&m->permits)) {
        permit_manager_soon(m);
    }
}

static void takeover_done(struct submit *s)
{
    struct permit_manager *m = CONTAINER_OF(s, struct permit_manager, takeover.submit);

    m->takeover.busy = false;
    if (s->result.status == 0) {
        permit_takeover_look(m); /* There may be more than fits into one command. */
    } else {
        timer_start(&m->takeover.timer, TAKEOVER_AGAIN_MS);
    }
}

static void takeover_submit(struct permit_manager *m, const struct takeover_ops *ops)
{
    struct cmd c = {.type = CMD_PERMITS, .permits = {ops->v, ops->n}};
    int rv;

    buf_clear(&m->takeover.cmd);
    rv = cmd_encode(&c, &m->takeover.cmd);
    ASSERT(rv == 0);
    m->takeover.submit = (struct submit){.cmd = buf_slice(&m->takeover.cmd), .cb = takeover_done};
    m->takeover.busy = true;
    consensus_submit(m->consensus, &m->takeover.submit);
}

void permit_takeover_look(struct permit_manager *m)
{
    bool ends = false;
    uint32_t inc = m->takeover.due && !m->takeover.busy ? m->ops->life(m->arg, &ends) : 0;
    const struct permit_pool *pool = NULL;
    struct takeover_ops ops = {0};

    if (inc == 0 || ends || !m->ops->is_built(m->arg)) {
        return;
    }
    ops.v = mem_alloc(PERMIT_OPS_MAX * sizeof *ops.v);
    while (fsm_level(consensus_fsm(m->consensus)) >= CMD_LEVEL_MOVE &&
           cmd_permits_has_room(ops.n, ops.bytes) &&
           (pool = permit_pool_next(consensus_fsm(m->consensus), pool)) != NULL) {
        takeover_pool(m, pool, inc, &ops);
    }
    if (ops.n > 0) {
        takeover_submit(m, &ops);
    } else {
        takeover_learn(m, inc);
    }
    mem_free(ops.v);
}

static void takeover_on_timer(struct timer *t)
{
    permit_takeover_look(CONTAINER_OF(t, struct permit_manager, takeover.timer));
}

void permit_takeover_begin(struct permit_manager *m)
{
    m->takeover.due = true;
}

void permit_takeover_init(struct permit_manager *m)
{
    buf_init(&m->takeover.cmd, CMD_BYTES_MAX);
    timer_init(&m->takeover.timer, m->loop, takeover_on_timer);
}

void permit_takeover_deinit(struct permit_manager *m)
{
    timer_stop(&m->takeover.timer);
    buf_deinit(&m->takeover.cmd);
}
