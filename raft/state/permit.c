/* Pools and shares in the state machine. Policy is outside: what a command wants to grant is
 * clipped to what nobody holds, so the sum of all shares never exceeds the limit, whoever proposed
 * it. When a limit is lowered below that sum nothing is granted until enough has come back. */
#include "raft/state/permit.h"

#include "base/check.h"
#include "base/plant.h"
#include "raft/state/fsm_i.h"

/* The size of a first share is a rule of the log, so these two must not change. */
#define PERMIT_OPEN_REQUESTS 4     /* It has room for this many requests, */
#define PERMIT_OPEN_SPARE_MS 60000 /* and for windows up to this, for half of the rest. */

/* --- reading --- */

const struct permit_pool *permit_pool_get(const struct fsm *f, struct slice key)
{
    return table_head(table_get(&f->tables[FSM_T_POOL], key));
}

const struct permit_pool *permit_pool_next(const struct fsm *f, const struct permit_pool *after)
{
    return table_head(
        table_next(&f->tables[FSM_T_POOL], after == NULL ? SLICE("") : after->key, false));
}

const struct permit_pool *permit_learned_next(const struct fsm *f, const struct permit_pool *after)
{
    const char owner = KIND_MODEL;
    const struct permit_pool first = {.key = slice_of(&owner, 1)};
    const struct permit_pool *p = permit_pool_next(f, after != NULL ? after : &first);

    return p != NULL && p->owner == KIND_MODEL ? p : NULL;
}

const struct permit_share *permit_share_next(const struct fsm *f, struct slice pool,
                                             const struct permit_share *after)
{
    struct slice from = after == NULL ? pool : table_key(table_of_head(after));
    const struct table_rec *rec = table_next(&f->tables[FSM_T_SHARE], from, false);

    return rec != NULL && slice_starts(table_key(rec), pool) ? table_head(rec) : NULL;
}

const struct permit_share *permit_share_get(const struct fsm *f, struct slice pool,
                                            struct slice node, uint32_t inc)
{
    const struct fsm_member *m = fsm_member_find(f, node);

    return m != NULL ? permit_share_find(f, pool, m->node, inc) : NULL;
}

/* Whose it is, and whether that life still goes on. A removed member's does not. */
struct slice permit_share_owner(const struct fsm *f, const struct permit_share *s, bool *ret_lives)
{
    const struct fsm_member *m = fsm_member_by_node(f, s->node);

    *ret_lives = m != NULL && !m->removed && m->pub.inc == s->inc;
    return m != NULL ? m->pub.name : SLICE("");
}

int64_t permit_floor(const struct fsm *f, int64_t limit)
{
    return limit * PERMIT_FLOOR_PERCENT / 100 / (f->n_registered > 0 ? f->n_registered : 1);
}

/* --- operations --- */

static bool permit_may_get(const struct fsm *f, const struct permit_op *op)
{
    const struct fsm_member *m = fsm_member_find(f, op->node);

    return m != NULL && !m->removed && m->pub.inc == op->inc && op->inc > 0 && !m->pub.fenced;
}

/* A pool whose limit is gone stays until nobody holds any of it. */
static void permit_pool_tidy(struct fsm *f, struct slice key)
{
    const struct permit_pool *p = permit_pool_get(f, key);

    if (p != NULL && !p->live && permit_share_next(f, key, NULL) == NULL) {
        (void)table_remove(&f->tables[FSM_T_POOL], key);
    }
}

static void permit_share_change(struct fsm *f, struct permit_share *s)
{
    s->ver = f->s.applied;
    if (s->G == s->R) {
        permit_share_remove(f, s);
    } else {
        ASSERT(s->R >= 0 && s->floor >= 0 && s->floor <= s->G - s->R);
        permit_share_put(f, s);
    }
}

static void permit_apply_share(struct fsm *f, const struct permit_pool *p,
                               const struct permit_op *op)
{
    const struct fsm_member *m = fsm_member_find(f, op->node);
    const struct permit_share *old = permit_share_get(f, op->pool, op->node, op->inc);
    const int64_t held = permit_held(f, p->key);
    int64_t avail = p->live && permit_may_get(f, op) ? p->limit - held : 0;
    struct permit_share s;

    if (m == NULL || (old != NULL && old->epoch != op->epoch)) {
        return;
    }
    s = old != NULL ? *old
                    : (struct permit_share){.node = m->node, .inc = op->inc, .epoch = f->s.applied};
    s.pool = op->pool;
    if (old != NULL) {
        int64_t back = MIN(op->R, s.G) - s.R;
        back = back > 0 ? back : 0;
        s.R += back;
        avail += p->live && permit_may_get(f, op) ? back : 0;
        s.floor = MIN(s.floor, s.G - s.R);
    }
    if (avail > 0 && op->g > 0) {
        int64_t floor;
        s.G += PLANTED(permits_unclipped) ? op->g : MIN(avail, op->g);
        floor = MIN(op->floor, s.G - s.R);
        s.floor = floor > s.floor ? floor : s.floor;
    }
    ASSERT(old == NULL || (s.G >= old->G && s.R >= old->R));
    if (old == NULL ? s.G > 0 : s.G != old->G || s.R != old->R) {
        permit_share_change(f, &s);
    }
    /* Only a limit that has been lowered is below the sum of its shares, which then cannot rise. */
    ASSERT(permit_held(f, p->key) <= MAX(held, p->limit) || PLANTED(permits_unclipped));
}

/* This is about what the leader's policy would grant, so that no second entry follows. */
static int64_t permit_first_share(const struct fsm *f, const struct permit_pool *p, int64_t request)
{
    const int64_t avail = p->limit - permit_held(f, p->key);
    int64_t share = MAX(permit_floor(f, p->limit), PERMIT_OPEN_REQUESTS * request);

    if (avail < request) {
        return 0;
    }
    if (share < avail && permit_window_ms(p->meter) <= PERMIT_OPEN_SPARE_MS) {
        share += (avail - share) / 2;
    }
    return share;
}

void permit_open(struct fsm *f, struct slice limit, struct slice node, uint32_t inc, int64_t tokens)
{
    char bytes[PERMIT_KEY_BYTES];

    tokens = MAX(MIN(tokens, PERMIT_MAX), 0);
    for (int m = 0; m < METER_N_; m++) {
        const struct slice key = permit_key(bytes, KIND_LIMIT, (enum meter)m, limit);
        const struct permit_pool *p = permit_pool_get(f, key);
        struct permit_op op = {.what = PERMIT_SHARE, .pool = key, .node = node, .inc = inc};
        if (p != NULL && permit_share_get(f, key, node, inc) == NULL) {
            op.g = permit_first_share(f, p, permit_unit(p->meter) == UNIT_REQUESTS ? 1 : tokens);
            op.floor = permit_floor(f, p->limit);
            permit_apply_share(f, p, &op);
        }
    }
}

static void permit_apply_end(struct fsm *f, const struct permit_op *op)
{
    const struct permit_share *old = permit_share_get(f, op->pool, op->node, op->inc);
    struct permit_share s;
    bool lives;

    if (old == NULL || old->ver != op->ver) {
        return;
    }
    (void)permit_share_owner(f, old, &lives);
    if (lives != (op->what == PERMIT_CUT)) {
        return;
    }
    s = *old;
    s.pool = op->pool;
    s.epoch = f->s.applied;
    s.G = lives ? s.floor : 0;
    s.R = 0;
    permit_share_change(f, &s);
}

/* Of one command, so that nobody is lent what still cools; of a life that is over it does nothing,
 * however late it comes. */
static void permit_apply_move(struct fsm *f, const struct permit_op *op)
{
    const struct fsm_member *m = fsm_member_find(f, op->node);
    const struct permit_share *old = NULL;
    struct permit_share s = {.inc = op->inc, .epoch = f->s.applied};
    int64_t moved = 0;

    if (!permit_may_get(f, op)) {
        return;
    }
    while ((old = permit_share_next(f, op->pool, old)) != NULL) {
        struct permit_share gone = *old;
        if (old->node == m->node && old->inc >= op->epoch && old->inc < op->inc) {
            moved += old->G - old->R;
            gone.pool = op->pool;
            permit_share_remove(f, &gone);
            old = NULL; /* The table has changed: from the beginning. */
        }
    }
    moved = MIN(moved, op->g);
    if (moved == 0) {
        return;
    }
    old = permit_share_get(f, op->pool, op->node, op->inc);
    s = old != NULL ? *old : s;
    s.node = m->node;
    s.pool = op->pool;
    s.G += moved;
    s.floor = MIN(s.floor > op->floor ? s.floor : op->floor, s.G - s.R);
    permit_share_change(f, &s);
}

static size_t permit_learned_pools(const struct fsm *f)
{
    const struct permit_pool *p = NULL;
    size_t n = 0;

    while ((p = permit_learned_next(f, p)) != NULL) {
        n++;
    }
    return n;
}

/* Views look at the revision of limits. */
static void permit_apply_learn(struct fsm *f, const struct permit_op *op)
{
    struct permit_pool p = {.key = op->pool, .limit = op->g, .live = true};
    const struct permit_pool *old = permit_pool_get(f, op->pool);
    size_t slash;

    if (permit_key_parts(op->pool, &p.owner, &p.meter, &p.name) != 0 || p.owner != KIND_MODEL ||
        op->g > PERMIT_MAX || (old == NULL && permit_learned_pools(f) >= PERMIT_LEARNED_MAX)) {
        return;
    }
    slash = slice_find(p.name, '/');
    if (slash == p.name.n || !fsm_get(f, KIND_PROVIDER, slice_of(p.name.p, slash), NULL) ||
        (old != NULL && old->live && old->limit == p.limit)) {
        return;
    }
    permit_pool_put(f, &p);
    f->s.revision++;
    f->s.kind_revision[KIND_LIMIT] = f->s.revision;
}

void permit_forget(struct fsm *f, struct slice provider)
{
    char bytes[PERMIT_KEY_BYTES] = {KIND_MODEL};
    const struct permit_pool *p;
    struct slice key = slice_of(bytes, 1);

    /* The table changes on the way: each step begins at the key before. */
    while ((p = permit_learned_next(f, &(struct permit_pool){.key = key})) != NULL) {
        struct permit_pool gone = *p;
        memcpy(bytes, p->key.p, p->key.n);
        key = slice_of(bytes, p->key.n);
        if (p->name.n > provider.n && p->name.p[provider.n] == '/' &&
            slice_starts(p->name, provider)) {
            gone.key = key;
            gone.live = false;
            permit_pool_put(f, &gone);
            permit_pool_tidy(f, key);
        }
    }
}

void permit_apply(struct fsm *f, const struct cmd *c)
{
    for (size_t i = 0; i < c->permits.n; i++) {
        const struct permit_op *op = &c->permits.ops[i];
        const struct permit_pool *p = permit_pool_get(f, op->pool);
        if (op->what == PERMIT_LEARN) {
            permit_apply_learn(f, op);
            continue;
        }
        if (p == NULL) {
            continue;
        }
        if (op->what == PERMIT_SHARE) {
            permit_apply_share(f, p, op);
        } else if (op->what == PERMIT_MOVE) {
            permit_apply_move(f, op);
        } else {
            permit_apply_end(f, op);
        }
        permit_pool_tidy(f, op->pool);
    }
}

/* --- limits --- */

void permit_set(struct fsm *f, enum kind owner, struct slice name, const struct spec_rates *rates)
{
    char bytes[PERMIT_KEY_BYTES];

    for (int m = 0; m < METER_N_; m++) {
        struct slice key = permit_key(bytes, owner, (enum meter)m, name);
        const struct permit_pool *old = permit_pool_get(f, key);
        int64_t limit = rates != NULL ? rates->of[m] : -1;
        struct permit_pool p = {.key = key, .limit = limit, .live = true};
        if (limit < 0 && old == NULL) {
            continue;
        }
        if (limit < 0) {
            p.limit = old->limit;
            p.live = false;
        }
        permit_pool_put(f, &p);
        permit_pool_tidy(f, key);
    }
}

int permit_check(const struct fsm *f, struct errmsg *err)
{
    struct permit_cursor at = {.n = 0};
    const struct permit_share *s;

    while ((s = permit_cursor_next(f, &at)) != NULL) {
        if (permit_pool_get(f, s->pool) == NULL || fsm_member_by_node(f, s->node) == NULL ||
            s->G == s->R || s->ver > f->s.applied || s->epoch > s->ver) {
            errmsg_set(err, "the snapshot's shares of rate limits contradict its other tables");
            return Q_EPROTO;
        }
    }
    return 0;
}
